"""The one event loop of a worker's async handlers."""

from __future__ import annotations

import asyncio
import contextlib
import sys
import threading
import time
import weakref
from collections.abc import Coroutine, Iterator

from ._threads import DaemonExecutor


class EventLoop:
    """Lets other threads start tasks, and see whether the loop is blocked."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self.loop = loop
        self.owned = False  # by the worker, rather than the application
        self._tasks: set[asyncio.Task[None]] = set()  # the loop's own references are weak
        self._asked: float | None = None  # when a callback that has not yet run was scheduled

    @classmethod
    def create(cls, concurrency: int) -> EventLoop:
        created = None
        if sys.version_info < (3, 10):  # locks and queues that were made at import are already bound to the thread's loop
            with contextlib.suppress(RuntimeError):
                created = cls(asyncio.get_event_loop())
        if created is None or created.loop.is_running() or created.loop.is_closed():
            created = cls(asyncio.new_event_loop())
            weakref.finalize(created, _close, created.loop)
        created.loop.set_default_executor(DaemonExecutor(100 + 4 * concurrency))  # a few hung calls would exhaust the usual one
        created.owned = True
        return created

    def start(self, coroutines: list[Coroutine[None, None, None]]) -> None:
        """Each task gets a copy of the caller's context."""
        self.loop.call_soon_threadsafe(self._create_tasks, coroutines)

    def blocked_for(self) -> float:
        """Returns for how many seconds the loop has not responded to these calls."""
        asked = self._asked
        if asked is not None:
            return time.monotonic() - asked
        if not self.loop.is_closed():
            self._asked = time.monotonic()
            self.loop.call_soon_threadsafe(setattr, self, "_asked", None)
        return 0

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        """Runs the loop in a thread. Afterwards it cancels the tasks that are left, and the loop can run again."""
        loop, ended = self.loop, threading.Event()

        def end() -> None:
            ended.set()
            loop.stop()

        def run() -> None:
            asyncio.set_event_loop(loop)
            while not ended.is_set():
                with contextlib.suppress(SystemExit, KeyboardInterrupt):  # from a task that a handler created
                    loop.run_forever()
            if left := [task for task in asyncio.all_tasks(loop) if task.cancel()]:
                loop.run_until_complete(asyncio.wait(left, timeout=1))

        thread = threading.Thread(target=run, name="coppice-loop", daemon=True)
        thread.start()
        try:
            yield
        finally:
            loop.call_soon_threadsafe(end)
            thread.join(2)

    def _create_tasks(self, coroutines: list[Coroutine[None, None, None]]) -> None:
        for coroutine in coroutines:
            task = self.loop.create_task(coroutine)
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)


def _close(loop: asyncio.AbstractEventLoop) -> None:
    if not loop.is_running():
        loop.close()
