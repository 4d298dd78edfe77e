"""Threads that never keep a process from ending, as those of ThreadPoolExecutor do when a call hangs."""

from __future__ import annotations

import queue
import threading
from collections import deque
from collections.abc import Callable, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any, Generic, TypeVar

from ._http import log

_T = TypeVar("_T")


class Threads(Generic[_T]):
    """Passes items to `work` in up to `limit` threads, which start on demand. One thread at a time may add items."""

    def __init__(self, work: Callable[[_T], None], limit: int) -> None:
        self._work, self._limit = work, limit
        self._items: deque[_T] = deque()
        self._wakeups: queue.SimpleQueue[bool] = queue.SimpleQueue()  # False ends a thread
        self._waking = False
        self._unfinished: set[_T] = set()
        self._count = 0

    def add(self, items: Sequence[_T]) -> None:
        self._unfinished.update(items)
        while self._count < min(len(self._unfinished), self._limit):  # first, because a start is slow beside threads that compute
            try:
                threading.Thread(target=self._run, name="coppice-handler", daemon=True).start()
                self._count += 1
            except RuntimeError as error:
                if not self._count:
                    raise
                log.warning("coppice: going on with %d threads: %s", self._count, error)
                break
        self._items.extend(items)
        self._wake()

    def close(self) -> None:
        self._wakeups.put(False)

    def _wake(self) -> None:
        """Wakes one thread, which wakes the next. Waking one for each item would cost more than a short handler."""
        if self._items and not self._waking:
            self._waking = True
            self._wakeups.put(True)

    def _run(self) -> None:
        while self._wakeups.get():
            self._waking = False
            while True:
                try:
                    item = self._items.popleft()
                except IndexError:
                    break
                self._wake()
                self._work(item)
                self._unfinished.discard(item)
                del item
        self.close()


class DaemonExecutor(ThreadPoolExecutor):  # asyncio accepts no other class
    """Serves asyncio.to_thread."""

    def __init__(self, limit: int) -> None:
        self._daemons: Threads[Callable[[], None]] = Threads(lambda call: call(), limit)

    def submit(self, fn: Callable[..., _T], /, *args: Any, **kwargs: Any) -> Future[_T]:
        future: Future[_T] = Future()

        def call() -> None:
            if future.set_running_or_notify_cancel():
                try:
                    future.set_result(fn(*args, **kwargs))
                except StopIteration:  # asyncio cannot pass it on, and would wait forever
                    future.set_exception(RuntimeError("the function raised StopIteration"))
                except BaseException as error:
                    future.set_exception(error)

        self._daemons.add([call])
        return future

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        self._daemons.close()
