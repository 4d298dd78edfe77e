"""A worker: its handlers and settings, and the signals that stop it."""

from __future__ import annotations

import asyncio
import contextlib
import os
import threading
import time
from collections.abc import Awaitable, Callable, Hashable, Iterable, Iterator, Mapping
from typing import TypeVar, Union

from ._async_client import AsyncClient
from ._batcher import Batcher
from ._client import Client
from ._executor import Executor, LocalExecutor
from ._job import Children, Job
from ._loop import EventLoop
from ._policy import DEFAULT_TIMEOUT
from ._processes import ProcessExecutor
from ._runner import Runner
from ._settings import BatchOptions, Settings
from ._signals import on_stop_signals
from ._threads import DaemonExecutor

_Handler = TypeVar("_Handler", bound=Callable[[Job], object])
_Outcomes = Union[Mapping[int, object], BaseException]
_BatchHandler = TypeVar("_BatchHandler", bound=Callable[[list[Job]], Union[_Outcomes, Awaitable[_Outcomes]]])
_Finalizer = TypeVar("_Finalizer", bound=Callable[[Job, Children], object])

# Requests to stop within these seconds count as one: timeout(1) signals a process and then its group.
_TOGETHER = 0.5


class Worker:
    """Runs the jobs of `queues` whose kinds it has handlers for, up to `concurrency` at once: functions in threads, and
    coroutines on one event loop. For short jobs, `prefetch` claims up to so many more in advance; a crash counts them as started.

    Times are in seconds. Its jobs run again if it is silent for `lease`. `timeout` applies to jobs without their own; None
    means no limit. At shutdown, handlers have `grace` to finish. `name` is shown by `coppice worker list`. `health` is a port on
    the loopback interface, or "HOST:PORT", for /healthz and /readyz. In a cluster, it serves all nodes, or those in `nodes`.
    `version` is the application's version, which attempts and finished jobs record; by default, $COPPICE_APP_VERSION.

    With `processes` (a number, or True for one on each core) every job runs alone in a child process, and `concurrency` does not
    apply. A process is replaced after `max_jobs_per_process`, or when a job leaves it above `max_memory_per_process` MiB.

    Without processes, a handler that ignores its timeout is abandoned only if the job or the worker has set one.
    """

    def __init__(
        self,
        client: Client | AsyncClient,
        *,
        queues: str | Iterable[str] = "default",
        concurrency: int = 10,
        prefetch: int = 0,
        lease: float = 30,
        timeout: float | None = DEFAULT_TIMEOUT,
        grace: float = 10,
        name: str | None = None,
        version: str | None = None,
        processes: int = 0,
        max_jobs_per_process: int | None = None,
        max_memory_per_process: float | None = None,
        health: int | str | None = None,
        nodes: Iterable[int] = (),
    ) -> None:
        listed = [queues] if isinstance(queues, str) else list(queues)
        self._client = client
        self._settings = Settings(
            listed,
            concurrency,
            lease,
            timeout,
            grace,
            name,
            processes,
            max_jobs_per_process,
            max_memory_per_process,
            health,
            prefetch,
            list(nodes),
            version or os.environ.get("COPPICE_APP_VERSION"),
        )
        self._loop: EventLoop | None = None  # kept between runs, since what handlers share is bound to it
        self._running = threading.Lock()
        self._stops = 0  # signal handlers change it, so it must need no lock
        self._stopped_at = 0.0  # when it last rose

    def handler(self, kind: str) -> Callable[[_Handler], _Handler]:
        """Returns a decorator that makes `function(job)` the handler of a kind. What it returns is the job's result."""

        def register(function: _Handler) -> _Handler:
            self._settings.handlers[kind, False] = function
            return function

        self._check_new("handler", kind)
        return register

    def handler_batch(
        self, kind: str, *, size: int, wait: float = 0.05, calls: int | None = None, key: Callable[[Job], Hashable] | None = None
    ) -> Callable[[_BatchHandler], _BatchHandler]:
        """Returns a decorator that makes `function(jobs)` the handler of a kind, for up to `size` jobs at once. It returns a dict
        from each job's id to what an ordinary handler would return or raise.

        A batch waits up to `wait` seconds to fill, and at most `calls` run at once. Jobs share one only if `key(job)` is equal.
        Each job takes one of the worker's slots. The size halves with each attempt, and the last attempt runs alone.
        """

        def register(function: _BatchHandler) -> _BatchHandler:
            self._settings.handlers[kind, False], self._settings.batches[kind, False] = function, options
            return function

        self._check_new("handler", kind)
        options = BatchOptions(size, wait, calls, key)
        self._settings.check_fit(kind, options)
        return register

    def finalizer(self, kind: str) -> Callable[[_Finalizer], _Finalizer]:
        """Returns a decorator that makes `function(job, children)` the finalizer of a kind. It runs after the job's children."""

        def register(function: _Finalizer) -> _Finalizer:
            self._settings.handlers[kind, True] = function
            return function

        self._check_new("finalizer", kind)
        return register

    def run(self, *, until_idle: bool = False, wait_for_retries: bool = False, handle_signals: bool = True) -> None:
        """Runs jobs until stop(), or SIGINT or SIGTERM if this is the main thread. It outlasts outages of the server.

        With `until_idle` it also returns when it runs no job and none is due; with `wait_for_retries` too, only when no retry is
        pending either. It raises APIError if the server refuses its credentials or settings, and CoppiceError if it is stuck.
        """
        with self._one_run(until_idle, wait_for_retries, handle_signals):
            if self._loop is None or self._loop.loop.is_running():  # a handler of the last run still blocks it
                self._loop = EventLoop.create(self._settings.concurrency)
            with self._loop.running():
                self._runner(self._loop, until_idle, wait_for_retries).run()

    async def run_async(self, *, until_idle: bool = False, wait_for_retries: bool = False, handle_signals: bool = False) -> None:
        """Is like run, with async handlers on the caller's event loop. If it is cancelled, it first shuts down as after stop()."""
        loop, cancellation = asyncio.get_running_loop(), None
        with self._one_run(until_idle, wait_for_retries, handle_signals), DaemonExecutor(1) as thread:
            ended = loop.run_in_executor(thread, self._runner(EventLoop(loop), until_idle, wait_for_retries).run)
            while not ended.done():
                try:
                    await asyncio.wait([ended])
                except asyncio.CancelledError as error:
                    cancellation = error
                    self.stop()
            ended.result()
        if cancellation is not None:
            raise cancellation

    def _runner(self, loop: EventLoop, until_idle: bool, wait_for_retries: bool) -> Runner:
        settings, transport = self._settings, self._client._transport
        executor: Executor = ProcessExecutor(settings, transport, self) if settings.processes else LocalExecutor(settings, loop)
        if settings.batches:
            executor = Batcher(executor, settings, lambda: self._stops)
        return Runner(transport, settings, executor, lambda: self._stops, until_idle, wait_for_retries)

    @contextlib.contextmanager
    def _one_run(self, until_idle: bool, wait_for_retries: bool, handle_signals: bool) -> Iterator[None]:
        if wait_for_retries and not until_idle:
            raise ValueError("wait_for_retries needs until_idle")
        if not self._settings.handlers:
            raise ValueError("the worker has no handler or finalizer")
        if not self._running.acquire(blocking=False):
            raise RuntimeError("the worker is already running")
        try:
            with on_stop_signals(self._count_stop) if handle_signals else contextlib.nullcontext():
                yield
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

    def _check_new(self, what: str, kind: str) -> None:
        if not isinstance(kind, str) or not kind:
            raise TypeError(f'name the kind, as in @worker.{what}("resize")')
        if (kind, what == "finalizer") in self._settings.handlers:
            raise ValueError(f"kind {kind!r} already has a {what}")
        if self._running.locked():
            raise RuntimeError(f"add every {what} before the worker runs")
