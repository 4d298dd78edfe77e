"""python -m coppice worker module:name"""

from __future__ import annotations

import argparse
import dataclasses
import importlib
import inspect
import logging
import os
import sys
import threading

from ._errors import CoppiceError
from ._worker import Worker

_EXIT_WAIT = 5  # seconds for the threads that handlers have left


def main() -> None:
    root = argparse.ArgumentParser(prog="python -m coppice")
    parser = root.add_subparsers(required=True, metavar="COMMAND").add_parser(
        "worker",
        help="run a worker",
        description="Run a worker until SIGINT or SIGTERM. The options replace the worker's own.",
        argument_default=argparse.SUPPRESS,
    )
    add = parser.add_argument
    add("target", metavar="module:name", help="a coppice.Worker, or a function that returns one")
    add("--queue", dest="queues", action="append", metavar="NAME", help="a queue to claim from; may be repeated")
    mode = parser.add_mutually_exclusive_group().add_argument
    mode("--concurrency", type=int, metavar="N", help="run N jobs at once in this process")
    mode("--processes", type=int, nargs="?", const=True, metavar="N", help="run jobs in N child processes; without N, one for each core")
    add("--max-jobs-per-process", type=int, metavar="N", help="replace a process after N jobs")
    add("--max-memory-per-process", type=float, metavar="MIB", help="replace a process that is larger than this after a job")
    add("--health", metavar="[HOST:]PORT", help="serve /healthz and /readyz; the default host is 127.0.0.1")
    add("--until-idle", action="store_true", default=False, help="exit when no job runs or is due")
    add("--wait-for-retries", action="store_true", default=False, help="with --until-idle, also wait for retries")
    options = vars(root.parse_args())
    run = {name: options.pop(name) for name in ("until_idle", "wait_for_retries")}
    worker = _load(parser, options.pop("target"))
    logging.basicConfig(level=logging.INFO, format="%(asctime)s %(levelname)s %(message)s")  # unless the module has set up logging
    if "concurrency" in options or options.get("processes") == 0:
        options = {"processes": 0, "max_jobs_per_process": None, "max_memory_per_process": None, **options}
    elif "processes" in options:
        options["prefetch"] = 0
    try:
        worker._settings = dataclasses.replace(worker._settings, **options)
        worker.run(**run)
    except ValueError as error:
        parser.error(str(error))
    except CoppiceError as error:
        print(f"coppice: {error}", file=sys.stderr)
        _exit(1)
    _exit(0)


def _exit(status: int) -> None:
    sys.stdout.flush()
    timer = threading.Timer(_EXIT_WAIT, os._exit, [status])
    timer.daemon = True
    timer.start()
    sys.exit(status)


def _load(parser: argparse.ArgumentParser, target: str) -> Worker:
    path, _, name = target.partition(":")
    if not all(path.split(".")) or not name:
        parser.error(f"name a module and its worker, as in app.jobs:worker, not {target!r}")
    try:
        module = importlib.import_module(path)
    except ModuleNotFoundError as error:
        if not f"{path}.".startswith(f"{error.name}."):
            raise  # one of the module's own imports, so the traceback helps
        parser.error(f"there is no module {path!r} in the current directory or on Python's path")
    if not hasattr(module, name):
        parser.error(f"module {path!r} has no {name!r}")
    worker = getattr(module, name)
    if inspect.isfunction(worker) and worker.__code__.co_argcount == len(worker.__defaults__ or ()):
        worker = worker()
    if not isinstance(worker, Worker):
        parser.error(f"{target} gives a {type(worker).__name__}, not a coppice.Worker")
    return worker


if __name__ == "__main__":
    main()
