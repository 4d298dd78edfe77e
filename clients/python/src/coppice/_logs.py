"""Collecting what attempts log, and sending it apart from their outcomes."""

from __future__ import annotations

import contextlib
import functools
import logging
import threading
from collections import deque
from collections.abc import Iterable

from ._claim import Claim, current
from ._errors import CoppiceError
from ._http import Abort, Transport, log
from ._log_buffer import lock

_RUNNING_BYTES = 128 << 10  # of running logs in a second
_BATCH_ITEMS, _BATCH_BYTES = 1_000, 512 << 10
_QUEUED_BYTES = 64 << 20  # beyond which logs are dropped

_formatter = logging.Formatter("%(asctime)s %(levelname)s %(name)s: %(message)s")
_forwarded = logging.getLogger("coppice.job")


def _write(attempt: Claim, record: logging.LogRecord) -> None:
    with contextlib.suppress(Exception):  # the application's handlers report a bad record
        cached = record.exc_text
        data = (_formatter.format(record) + "\n").encode(errors="backslashreplace")
        record.exc_text = cached  # or other formatters would use this one's traceback
        with lock:
            attempt.write_log(data)


class JobLogger(logging.Logger):
    """Logs to one attempt from any thread, and passes the records on to the logger coppice.job."""

    def __init__(self, attempt: Claim) -> None:
        super().__init__(_forwarded.name, logging.DEBUG)
        self._attempt = attempt

    def callHandlers(self, record: logging.LogRecord) -> None:
        _write(self._attempt, record)
        if self.handlers:
            super().callHandlers(record)
        if _forwarded.isEnabledFor(record.levelno):
            _forwarded.handle(record)


@functools.cache
def capture() -> None:
    """Copies records to the current attempt. A root handler would disable basicConfig and the default output to standard error."""
    call_handlers = logging.Logger.callHandlers

    def capturing(self: logging.Logger, record: logging.LogRecord) -> None:
        if (attempt := current.get()) and self.name not in (log.name, _forwarded.name):
            _write(attempt, record)
        call_handlers(self, record)

    logging.Logger.callHandlers = capturing  # type: ignore[method-assign]


class LogSender:
    """Keeps one request in flight, with the logs that have gathered meanwhile. Nothing but a shutdown waits for it."""

    def __init__(self, transport: Transport) -> None:
        self._transport, self._abort = transport, Abort()
        self._warned = False
        self._changed = threading.Condition()  # guards the following
        self._queue: deque[tuple[str, bytes]] = deque()  # with the path of the registration
        self._bytes = 0  # queued or in flight
        with lock:
            capture()

    def add(self, attempt: Claim, status: str) -> int:
        """Queues an attempt's log, if it has one, and returns its size."""
        if attempt.log is None:
            return 0
        if self._bytes > _QUEUED_BYTES:
            self._warn("too many are waiting")
            return 0
        item = attempt.item(attempt=attempt.facts["attempt"], round=attempt.facts.get("round", 0), status=status, **attempt.log.take())
        with self._changed:
            self._queue.append((attempt.worker, item))
            self._bytes += len(item)
            self._changed.notify_all()
        return len(item)

    def add_running(self, attempts: Iterable[Claim]) -> None:
        """Queues the logs that have waited longest. It is called once a second."""
        due = [(a.log.sent_at, a) for a in attempts if a.log and a.log.due()]
        room = _RUNNING_BYTES if self._bytes < _BATCH_BYTES else 0
        for _, attempt in sorted(due, key=lambda pair: pair[0]):
            if room > 0:
                room -= self.add(attempt, "running")

    def close(self, seconds: float) -> None:
        with self._changed:
            if not self._changed.wait_for(lambda: self._bytes == 0, seconds):
                self._warn("the worker is stopping")
            self._abort.set()
            self._changed.notify_all()

    def run(self) -> None:
        while True:
            with self._changed:
                self._changed.wait_for(lambda: self._queue or self._abort.event.is_set())
                if self._abort.event.is_set():
                    return
                worker, size = self._queue[0][0], 0
                items: list[bytes] = []
                while self._queue and self._queue[0][0] == worker and len(items) < _BATCH_ITEMS and size < _BATCH_BYTES:
                    items.append(self._queue.popleft()[1])
                    size += len(items[-1])
            try:
                self._transport.request("POST", worker + "/logs", b'{"logs":[%b]}' % b",".join(items), retry_for=60, abort=self._abort)
            except CoppiceError as error:
                self._warn(error)
            with self._changed:
                self._bytes -= size
                self._changed.notify_all()

    def _warn(self, why: object) -> None:
        if not self._warned:
            log.warning("coppice: job logs are dropped; jobs are not affected: %s", why)
        self._warned = True
