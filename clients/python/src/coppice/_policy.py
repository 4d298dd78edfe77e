"""How strictly a worker treats its handlers."""

from __future__ import annotations

import contextlib
import inspect
import threading
from dataclasses import dataclass
from types import FunctionType, MethodType, ModuleType
from typing import Any


class DefaultTimeout(int):
    """Tells the default timeout from the same number of seconds that a program has passed."""


DEFAULT_TIMEOUT = DefaultTimeout(600)


@dataclass
class Policy:
    """The settings that all attempts of a worker share."""

    timeout: float | None = None  # of jobs without their own
    isolated: bool = False  # handlers run in child processes

    def enforces_timeout(self, facts: dict[str, Any]) -> bool:
        """Returns whether a job's attempt ends at its timeout even if the handler goes on.

        A thread cannot be killed, and would run beside its retry. That risk is taken only for a timeout that someone has set.
        """
        return self.isolated or "timeout" in facts or not isinstance(self.timeout, DefaultTimeout)


def find_thread_local(handler: object) -> str | None:
    """Returns the name of a threading.local that a handler uses, directly or through functions of its own package.

    Coroutines that share a thread overwrite each other's values there, and nothing at run time shows it.
    """
    package = _package(handler)
    unread, seen = [("", handler)], set()
    while unread:
        name, value = unread.pop()
        if issubclass(type(value), threading.local):  # isinstance would evaluate a lazy proxy
            return name
        if type(value) in (FunctionType, MethodType) and id(value) not in seen and _package(value) == package:
            seen.add(id(value))
            unread += _variables(value)
    return None


def _package(function: object) -> str:
    return str(getattr(function, "__module__", "")).partition(".")[0]


def _variables(function: Any) -> list[tuple[str, object]]:
    """Returns the outer variables that a function names, and the attributes that it names of modules and of its own object."""
    with contextlib.suppress(ValueError, TypeError):  # a variable is not assigned yet, or the method is not written in Python
        outer = inspect.getclosurevars(function)
        found = [*outer.nonlocals.items(), *outer.globals.items()]
        owners = [getattr(function, "__self__", None), *(value for _, value in found if type(value) is ModuleType)]
        return found + [(name, inspect.getattr_static(owner, name, None)) for owner in owners for name in function.__code__.co_names]
    return []
