"""Choosing the event loop of an async handler."""

from __future__ import annotations

import asyncio
import contextvars
import threading
from collections.abc import Awaitable, Callable

from ._attempt import Attempt
from ._http import log
from ._loop import EventLoop


class Coroutines:
    """Runs handlers on the shared loop, except those of a kind that has blocked it with job.sleep or Client.wait.

    Each attempt of such a kind gets a loop of its own, or it could wait forever for a job on the loop that it blocks.
    """

    def __init__(self, loop: EventLoop, finish: Callable[[Attempt, bytes], None]) -> None:
        self.on_loop: set[Attempt] = set()
        self._loop, self._finish = loop, finish
        self._unbegun: dict[Attempt, tuple[contextvars.Context, Awaitable[bytes]]] = {}  # whoever removes one runs it
        self._blocking: set[tuple[str, bool]] = set()  # keys of handlers

    def start(self, items: dict[Attempt, Awaitable[bytes]]) -> None:
        context = contextvars.copy_context()
        self.on_loop.update(items)
        self._unbegun.update({attempt: (context, item) for attempt, item in items.items()})
        self._loop.start([self._run_shared(attempt) for attempt in items])

    def supervise(self) -> None:
        """Moves handlers out of the way of one that is blocking the loop."""
        if not self._loop.owned:
            return
        attempts = self.on_loop.copy()
        for blocker in [attempt for attempt in attempts if attempt.blocks]:
            self._note(blocker)
            awaited = blocker.awaited
            for attempt in attempts - {blocker}:
                if awaited or attempt.handler_key in self._blocking:  # the awaited job may need any other
                    self._run_apart(attempt)
                if awaited and attempt in self.on_loop and awaited in map(attempt.facts.get, ("id", "parent_id", "root_id")):
                    self.release(attempt)

    def release(self, attempt: Attempt) -> None:
        """Gives back a job that cannot go on while the loop is blocked."""
        if not attempt.must_stop:
            attempt.interrupt("shutdown")
            self._finish(attempt, attempt.given_up())

    def _note(self, attempt: Attempt) -> None:
        if self._loop.owned and attempt.handler_key not in self._blocking:
            self._blocking.add(attempt.handler_key)
            log.warning("coppice: %s blocks the event loop, so its kind no longer shares it; use asyncio.sleep and AsyncClient", attempt)

    async def _run_shared(self, attempt: Attempt) -> None:
        if attempt.handler_key in self._blocking:
            self._run_apart(attempt)
        elif taken := self._unbegun.pop(attempt, None):
            await self._run(attempt, taken[1])
            self.on_loop.discard(attempt)
            if attempt.blocks:
                self._note(attempt)

    def _run_apart(self, attempt: Attempt) -> None:
        if taken := self._unbegun.pop(attempt, None):
            self.on_loop.discard(attempt)
            context, coroutine = taken[0].copy(), self._run(attempt, taken[1])
            threading.Thread(target=context.run, args=(asyncio.run, coroutine), name="coppice-handler", daemon=True).start()

    async def _run(self, attempt: Attempt, item: Awaitable[bytes]) -> None:
        self._finish(attempt, await item)
