"""Running handlers in the worker's process: functions in threads, and coroutines on one event loop."""

from __future__ import annotations

import asyncio
import contextvars
import inspect
import math
import time
from collections.abc import Callable
from typing import Protocol

from ._attempt import Attempt
from ._claim import TIMEOUT_GRACE
from ._coroutines import Coroutines
from ._errors import CoppiceError
from ._handler_args import adapt
from ._http import log
from ._loop import EventLoop
from ._policy import find_thread_local
from ._settings import Settings
from ._threads import Threads

_MIN_ABANDONED = 100  # handlers that may run on after their timeout, or `concurrency` if that is more
_MAX_STUCK = 60  # seconds, after which a worker that cannot run jobs gives up
_BLOCKED = 0.25  # seconds without a response, after which the event loop counts as blocked

Finish = Callable[[Attempt, bytes], None]
"""Takes the item to settle. Only the first call for an attempt counts."""


class Executor(Protocol):
    ready: bool
    """It can start jobs."""
    stuck: str | None
    """Why only a restart may make it ready."""
    error: Exception | None
    """Why the worker must shut down."""

    @property
    def slots(self) -> int: ...

    def start(self, finish: Finish) -> None: ...

    def submit(self, attempts: list[Attempt]) -> None: ...

    def supervise(self, running: list[Attempt]) -> None:
        """Deals with handlers that do not stop. It is called many times a second."""

    def close(self) -> None: ...


class LocalExecutor:
    """It cannot kill a handler, so it abandons one that ignores an enforced timeout: the attempt fails, and the handler runs on."""

    def __init__(self, settings: Settings, loop: EventLoop) -> None:
        self.slots, self.ready = settings.concurrency, True
        self.stuck: str | None = None
        self.error: Exception | None = None
        self._stuck_since = 0.0
        self._handlers = {key: adapt(function) for key, function in settings.handlers.items()}
        self._asynchronous = {key for key, function in self._handlers.items() if inspect.iscoroutinefunction(function)}
        for key in self._asynchronous:
            if self.slots > 1 and (name := find_thread_local(settings.handlers[key])):
                log.warning("coppice: async jobs of kind %r share the threading.local %r; use a ContextVar", key[0], name)
        self._loop, self._context = loop, contextvars.copy_context()
        self._max_abandoned = max(self.slots, _MIN_ABANDONED)
        self._threads: Threads[Attempt] = Threads(lambda a: self._context.copy().run(self._call, a), self.slots + self._max_abandoned)
        self._overdue: set[Attempt] = set()  # whose handlers have ignored an enforced timeout
        self._late: set[Attempt] = set()  # whose handlers have ignored another timeout, and may finish
        self._supervised, self._warned = time.monotonic(), -math.inf

    def start(self, finish: Finish) -> None:
        self._finish, self._coroutines = finish, Coroutines(self._loop, finish)

    def submit(self, attempts: list[Attempt]) -> None:
        if asynchronous := [a for a in attempts if a.handler_key in self._asynchronous]:
            self._context.copy().run(self._coroutines.start, {a: a.call_async(self._handlers[a.handler_key]) for a in asynchronous})
        self._threads.add([a for a in attempts if a.handler_key not in self._asynchronous])

    def close(self) -> None:
        self._threads.close()

    def _call(self, attempt: Attempt) -> None:
        item = attempt.call(self._handlers[attempt.handler_key])
        if isinstance(item, bytes):
            self._finish(attempt, item)
        else:  # a plain function that wraps an async one
            self._coroutines.start({attempt: item})

    def supervise(self, running: list[Attempt]) -> None:
        now = time.monotonic()
        self._overdue = {attempt for attempt in self._overdue if not attempt.returned}
        self._late.intersection_update(running)
        self._coroutines.supervise()
        stuck = self._check_loop(now)
        for attempt in running:
            if attempt.reason is not None and now > max(attempt.deadline, attempt.interrupted_at) + TIMEOUT_GRACE:
                if attempt.enforces_timeout:
                    self._abandon(attempt)
                elif attempt not in self._late:
                    self._late.add(attempt)
                    hint = "set a timeout on the job or the worker to have such a handler abandoned"
                    log.warning("coppice: %s has timed out, but keeps its slot until its handler returns; %s", attempt, hint)
        if len(self._overdue) >= self._max_abandoned or sum(a.weight for a in self._overdue if a.outcome is None) >= self.slots:
            stuck = f"{len(self._overdue)} handlers still run after their timeout"
        if stuck and not self.stuck:
            log.warning("coppice: the worker claims no jobs while %s", stuck)
            self._stuck_since = now
        elif stuck and now > self._stuck_since + _MAX_STUCK:
            self.error = CoppiceError("the worker needs a restart: " + stuck)
        self.stuck, self.ready, self._supervised = stuck, stuck is None, now

    def _abandon(self, attempt: Attempt) -> None:
        if attempt in self._overdue:
            return
        self._overdue.add(attempt)
        hint = "with processes, it would be killed"
        if attempt.facts.get("group"):  # the group's next job would run beside it
            log.warning("coppice: %s has timed out, but holds its group until its handler returns; %s", attempt, hint)
        else:
            log.warning("coppice: the handler of %s ignores its timeout, and is left running; %s", attempt, hint)
            self._finish(attempt, attempt.given_up())

    def _check_loop(self, now: float) -> str | None:
        """Keeps a handler that blocks the loop from failing the others, and returns why the worker is stuck, if it is."""
        blocked = self._loop.blocked_for() if self._coroutines.on_loop else 0
        if blocked < _BLOCKED:
            return None
        task, attempts = asyncio.current_task(self._loop.loop), self._coroutines.on_loop.copy()
        culprit = next((attempt for attempt in attempts if task is not None and attempt.task is task), None)
        problem = f"{culprit or 'a task or callback'} blocks the event loop"
        if (blocked > 1 or (culprit and len(attempts) > 1)) and now - self._warned > 60:
            log.warning("coppice: %s; move blocking calls to asyncio.to_thread or a plain def handler", problem)
            self._warned = now
        if culprit is None:
            return problem if attempts & self._overdue else None
        for attempt in attempts - {culprit}:
            attempt.deadline += now - self._supervised
            if culprit in self._overdue:
                self._coroutines.release(attempt)
        return problem if culprit in self._overdue else None
