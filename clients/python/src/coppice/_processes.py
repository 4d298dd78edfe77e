"""Running handlers in child processes, which can be killed and replaced."""

from __future__ import annotations

import contextlib
import logging
import math
import multiprocessing
import os
import pickle
import queue
import signal
import socket
import sys
import threading
import time
from pathlib import Path
from types import ModuleType

from . import _child, _main_module
from ._attempt import Attempt
from ._batch import Batch
from ._claim import TIMEOUT_GRACE
from ._errors import CoppiceError
from ._executor import Finish
from ._http import Transport, log
from ._settings import Settings

_STOP_GRACE = 4  # seconds to end after an interruption other than a timeout, and to exit
_STARTS = 5  # tries to replace a child
_RULES = 'define handlers at the top level of a module, and run the worker under if __name__ == "__main__"'
_reaping = threading.Lock()  # starting a process polls all others, and two threads that poll one can lose its exit code


class _Child:
    """Is spawned, because a fork would share the application's connections and copy the locks that its threads hold."""

    def __init__(self, setup: _child.Setup) -> None:
        self.attempt: Attempt | None = None
        self.can_interrupt = False  # it has been sent the attempt, and no interruption
        self.killed = False
        ours, theirs = socket.socketpair()
        self.channel = _child.Channel(ours)
        lifeline, self._lifeline = multiprocessing.Pipe(duplex=False)
        self._process = multiprocessing.get_context("spawn").Process(target=_child.main, args=(theirs, lifeline, setup))
        with theirs, lifeline, _reaping:
            self._process.start()
        assert self._process.pid
        self._group = self._process.pid

    def exit_code(self) -> int | None:
        with _reaping:
            return self._process.exitcode

    def kill(self) -> None:
        if not self.killed:
            self.killed = True
            self._process.kill()  # it may not have its own group yet
            with contextlib.suppress(OSError):
                os.killpg(self._group, signal.SIGKILL)
            self.channel.hang_up()

    def end(self, grace: float = 0) -> str:
        """Kills what is left of it and its subprocesses after `grace`, and returns how it ended."""
        self._wait(grace)
        self.kill()
        code = self._wait(_STOP_GRACE)
        self.channel.close()
        self._lifeline.close()
        if code is None:
            return "ended"
        with contextlib.suppress(ChildProcessError):  # as a container's first process, the worker inherits the subprocesses
            while True:
                os.waitpid(-self._group, 0)
        if code == -signal.SIGKILL:
            return "was killed by SIGKILL, perhaps for lack of memory"
        return f"exited with status {code}" if code >= 0 else f"was killed by signal {-code} ({signal.strsignal(-code)})"

    def _wait(self, seconds: float) -> int | None:
        deadline = time.monotonic() + seconds
        while self.exit_code() is None and time.monotonic() < deadline:
            time.sleep(0.005)
        return self.exit_code()


class ProcessExecutor:
    """Each slot has a thread that keeps a child running and hands it one job or batch at a time."""

    def __init__(self, settings: Settings, transport: Transport, worker: object) -> None:
        if os.name != "posix":
            raise ValueError("processes are not supported on Windows")
        if _main_module.importing.get():
            raise CoppiceError("importing __main__.py runs the worker again")
        self.slots = _cores() if settings.processes is True else settings.processes
        self.ready = False
        self.stuck: str | None = None
        self._settings, self._setup = settings, _setup(settings, transport, worker)
        self._queue: queue.SimpleQueue[Attempt | None] = queue.SimpleQueue()
        self._children: set[_Child] = set()
        self._threads: list[threading.Thread] = []
        self._closed = threading.Event()
        self.error: Exception | None = None

    def start(self, finish: Finish) -> None:
        self._finish = finish
        for _ in range(self.slots):
            thread = threading.Thread(target=self._fill_slot, name="coppice-process", daemon=True)
            thread.start()
            self._threads.append(thread)

    def submit(self, attempts: list[Attempt]) -> None:
        for attempt in attempts:
            self._queue.put(attempt)

    def supervise(self, running: list[Attempt]) -> None:
        for child in self._children.copy():
            attempt = child.attempt
            if child.exit_code() is not None:
                child.kill()  # a process that it forked may keep the channel open
            elif attempt is not None and attempt.reason is not None:
                if child.can_interrupt:
                    child.can_interrupt = False
                    child.channel.send("interrupt", attempt.reason, attempt.stale)
                elif time.monotonic() > attempt.interrupted_at + (TIMEOUT_GRACE if attempt.reason == "timeout" else _STOP_GRACE):
                    child.kill()

    def close(self) -> None:
        self._closed.set()
        for _ in self._threads:
            self._queue.put(None)
        deadline = time.monotonic() + _STOP_GRACE
        for thread in self._threads:
            while thread.is_alive():
                for child in self._children.copy():
                    if child.attempt is not None or time.monotonic() > deadline:
                        child.kill()
                thread.join(0.05)

    def _fill_slot(self) -> None:
        failures = 0
        while not self._closed.wait(failures):
            try:
                self._use_child()
                failures = 0
            except Exception as error:
                failures += 1
                if not self.ready or failures == _STARTS:
                    self.error = error
                    return
                log.warning("coppice: %s", error)

    def _use_child(self) -> None:
        child = _Child(self._setup)
        self._children.add(child)
        try:
            name, *values = child.channel.receive()
            if name != "ready":
                raise CoppiceError(f"cannot start a process: {values[0] if values else 'it ' + child.end(_STOP_GRACE)}; {_RULES}")
            for kind, _ in self._settings.handlers.keys() - pickle.loads(values[0]):
                raise CoppiceError(f"a new process does not find the handler of {kind!r}; {_RULES}")
            self.ready, jobs = True, 0
            while jobs < (self._settings.max_jobs_per_process or math.inf) and (attempt := self._queue.get()) is not None:
                if child.exit_code() is not None:  # while it was idle, so the job is not to blame
                    self._queue.put(attempt)
                    return
                jobs += len(attempt.members)
                if not self._run(child, attempt):
                    break
            child.channel.send("exit")
        finally:
            child.end(_STOP_GRACE)
            self._children.discard(child)

    def _run(self, child: _Child, attempt: Attempt) -> bool:
        """Returns whether the child can have another job."""
        if attempt.reason is not None:
            self._finish(attempt, attempt.unstarted())
            return True
        attempt.deadline = time.monotonic() + attempt.timeout
        child.can_interrupt, child.attempt = False, attempt
        try:
            child.channel.send("run", attempt.worker, [member.facts for member in attempt.members], isinstance(attempt, Batch))
        except ValueError as error:
            self._finish(attempt, attempt.fatal(f"the job cannot be passed to a process: {error}"))
            return False
        child.can_interrupt = True
        members = {(member.facts["id"], member.facts["claim"]): member for member in attempt.members}
        while True:
            name, *values = child.channel.receive()
            if name == "log" and values[0] in members:
                members[values[0]].write_log(values[1])
            elif name == "progress" and values[0] in members:
                members[values[0]].set_progress(values[1])
            elif name == "gone":
                how = child.end(TIMEOUT_GRACE)
                self._finish(attempt, attempt.given_up() if attempt.reason else attempt.crashed("the handler's process " + how))
                return False
            elif name == "done":
                item, states, too_large = values
                for member, state in zip(attempt.members, states):
                    member.log_status, member.if_unsent = state
                child.attempt = None
                if attempt.reason is not None:  # its threads and subprocesses may still be at work
                    child.end()
                self._finish(attempt, item)
                return not (too_large or child.killed)


def _setup(settings: Settings, transport: Transport, worker: object) -> _child.Setup:
    modules = [(name, module) for name, module in sys.modules.copy().items() if type(module) is ModuleType]
    variables = [(name, variable) for name, module in modules for variable, value in vars(module).copy().items() if value is worker]
    try:
        handlers = pickle.dumps(settings.handlers)
        needs_main = b"__main__" in handlers
    except Exception as error:
        if not variables:
            raise ValueError(f"a new process cannot import the handlers: {error}; {_RULES}") from None
        handlers = None
        defined_there = any(getattr(handler, "__module__", None) == "__main__" for handler in settings.handlers.values())
        needs_main = defined_there or all(module in _main_module.NAMES for module, _ in variables)
    return _child.Setup(
        url=transport.url,
        token=transport._token,
        policy=settings.policy(),
        max_memory=settings.max_memory_per_process,
        variables=variables,
        handlers=handlers,
        main_module=_main_module.skipped_name() if needs_main else None,  # otherwise it may have no guard
        log_level=logging.root.level,
        start_method=multiprocessing.get_start_method(allow_none=True),
    )


def _cores() -> int:
    """Counts the cores that this process may use, within its container's quota."""
    cores = len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1
    with contextlib.suppress(OSError, ValueError):
        quota, period = Path("/sys/fs/cgroup/cpu.max").read_text().split()
        cores = min(cores, math.ceil(int(quota) / int(period)))
    return cores
