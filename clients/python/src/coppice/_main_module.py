"""Importing a program's __main__.py in a child process. Module multiprocessing imports every other kind of main module."""

from __future__ import annotations

import contextvars
import importlib.machinery
import importlib.util
import sys
from typing import Any

NAMES = ("__main__", "__mp_main__")  # a child runs the module under the second, so that its guard is false

importing = contextvars.ContextVar("coppice_importing_main", default=False)


def skipped_name() -> str | None:
    """Returns the name under which the main module can be found, if multiprocessing will not import it."""
    name: str = getattr(getattr(sys.modules["__main__"], "__spec__", None), "name", "")
    return name if name.rpartition(".")[2] == "__main__" else None


def load(name: str) -> None:
    """Runs the __main__.py of a package, or of a folder or zip file on Python's path, and makes it the main module."""
    spec: Any = importlib.util.find_spec(name) if "." in name else importlib.machinery.PathFinder.find_spec(name)
    if spec is None:
        raise ModuleNotFoundError(f"there is no module {name!r} on Python's path")
    module = importlib.util.module_from_spec(spec)
    module.__name__ = NAMES[1]
    sys.modules.update(dict.fromkeys(NAMES, module))
    token = importing.set(True)
    try:
        exec(spec.loader.get_code(name), vars(module))
    finally:
        importing.reset(token)
