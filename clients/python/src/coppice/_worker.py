"""A worker: its handlers and settings, and the signals that stop it."""

from __future__ import annotations

import contextlib
import os
import signal
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from typing import TypeVar

from ._client import Client
from ._job import Children, Job
from ._runner import Runner, Settings

_Handler = TypeVar("_Handler", bound=Callable[[Job], object])
_Finalizer = TypeVar("_Finalizer", bound=Callable[[Job, Children], object])

# Requests to stop within these seconds count as one: timeout(1) signals a process and then its group.
_TOGETHER = 0.5


class Worker:
    """Runs the jobs of `queues` whose kinds it has handlers for, up to `concurrency` at once, each in a thread.

    Times are in seconds. Its jobs run again if it is silent for `lease`. `timeout` applies to jobs without their own; None
    means no limit. At shutdown, handlers have `grace` to finish. `name` is shown by `coppice worker list`.
    """

    def __init__(
        self,
        client: Client,
        *,
        queues: str | Iterable[str] = "default",
        concurrency: int = 10,
        lease: float = 30,
        timeout: float | None = 600,
        grace: float = 10,
        name: str | None = None,
    ) -> None:
        listed = [queues] if isinstance(queues, str) else list(queues)
        if not listed:
            raise ValueError("queues is empty")
        if not isinstance(concurrency, int) or not 1 <= concurrency <= 10_000:
            raise ValueError(f"concurrency is from 1 to 10,000, not {concurrency!r}")
        if not 1 <= lease <= 3600:
            raise ValueError(f"lease is from 1 to 3,600 seconds, not {lease!r}")
        if not (grace >= 0 and (timeout is None or timeout >= 0)):
            raise ValueError("grace and timeout must not be negative")
        self._client = client
        self._settings = Settings(listed, concurrency, lease, timeout, grace, name, {}, {})
        self._running = threading.Lock()
        self._stops = 0  # signal handlers change it, so it must need no lock
        self._stopped_at = 0.0  # when it last rose

    def handler(self, kind: str) -> Callable[[_Handler], _Handler]:
        """Returns a decorator that makes `function(job)` the handler of a kind. What it returns is the job's result."""

        def register(function: _Handler) -> _Handler:
            self._settings.handlers[kind] = function
            return function

        self._check_new("handler", kind, self._settings.handlers)
        return register

    def finalizer(self, kind: str) -> Callable[[_Finalizer], _Finalizer]:
        """Returns a decorator that makes `function(job, children)` the finalizer of a kind. It runs after the job's children."""

        def register(function: _Finalizer) -> _Finalizer:
            self._settings.finalizers[kind] = function
            return function

        self._check_new("finalizer", kind, self._settings.finalizers)
        return register

    def run(self, *, until_idle: bool = False, handle_signals: bool = True) -> None:
        """Runs jobs until stop(), or SIGINT or SIGTERM if this is the main thread. It outlasts outages of the server.

        With `until_idle` it also returns when it runs no job and none is due. It raises APIError if the server refuses its
        credentials or settings.
        """
        if not self._settings.handlers and not self._settings.finalizers:
            raise ValueError("the worker has no handler or finalizer")
        if not self._running.acquire(blocking=False):
            raise RuntimeError("the worker is already running")
        try:
            with self._signals() if handle_signals else contextlib.nullcontext():
                Runner(self._client._transport, self._settings, until_idle, lambda: self._stops).run()
        finally:
            self._stops = 0
            self._running.release()

    def stop(self) -> None:
        """Begins the shutdown, from any thread. Unfinished jobs are released without using an attempt."""
        if not self._stops:
            self._count_stop()

    def _count_stop(self) -> None:
        stops, now = self._stops, time.monotonic()  # another signal's handler may run between any two lines
        if not stops or now - self._stopped_at >= _TOGETHER:
            self._stopped_at, self._stops = now, stops + 1

    def _check_new(self, what: str, kind: str, registered: dict[str, Callable[..., object]]) -> None:
        if not isinstance(kind, str) or not kind:
            raise TypeError(f'name the kind, as in @worker.{what}("resize")')
        if kind in registered:
            raise ValueError(f"kind {kind!r} already has a {what}")
        if self._running.locked():
            raise RuntimeError(f"add every {what} before the worker runs")

    @contextlib.contextmanager
    def _signals(self) -> Iterator[None]:
        pid = os.getpid()

        def on_signal(number: int, _: object) -> None:
            self._count_stop()
            if os.getpid() != pid:  # a process that a handler forked
                signal.signal(number, signal.SIG_DFL)
                signal.raise_signal(number)

        numbers = (signal.SIGINT, signal.SIGTERM) if threading.current_thread() is threading.main_thread() else ()
        previous = {number: signal.signal(number, on_signal) for number in numbers}
        try:
            yield
        finally:
            for number, handler in previous.items():
                signal.signal(number, signal.SIG_DFL if handler is None else handler)
