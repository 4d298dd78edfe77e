"""Running one handler, and turning how it ended into an outcome."""

from __future__ import annotations

import asyncio
import inspect
import math
import threading
import time
import traceback
from collections.abc import Callable, Iterator
from typing import Any

from . import _json
from ._errors import APIError, UnavailableError
from ._http import Abort, Aborted, Transport, log
from ._job import Children, Job
from ._logs import Log, current
from ._outcomes import Cancel, FanOut, Fatal, Interrupted, Reason, RetryAfter, Skip, Snooze

_CONTROLS = (Cancel, FanOut, Fatal, RetryAfter, Skip, Snooze)
_MAX_TEXT = 16_384  # the server keeps no more of an error or a stack
_UNSENT = {"complete": "bad_result", "fan_out": "bad_fan_out"}  # the failure of an outcome that cannot be sent
_LOG_STATUS = {"retry": "failed", "fatal": "failed", "release": "interrupted"}  # by outcome; otherwise ok
_creating = threading.Lock()


class Attempt:
    """A claimed job, from its claim until its outcome is recorded."""

    def __init__(self, transport: Transport, worker: str, facts: dict[str, Any], default_timeout: float | None) -> None:
        self.transport, self.worker, self.facts = transport, worker, facts
        self.fence = {"id": facts["id"], "claim": facts["claim"]}
        self.timeout: float = facts.get("timeout", default_timeout) or math.inf
        self.deadline = time.monotonic() + self.timeout
        self.reason: Reason | None = None
        self.stale = False  # the job is no longer this worker's, so there is nothing to settle
        self.progress: float | None = None
        self.sent_progress: float | None = None
        self.outcome: bytes | None = None  # the item to settle, once the handler has ended
        self.refused = False  # the server has refused an outcome
        self.log: Log | None = None
        self.log_status = "interrupted"  # until the handler has ended
        self._if_unsent: str | None = None
        self._abort: Abort | None = None

    @property
    def abort(self) -> Abort:
        """Is set by an interruption. Most attempts never need it, so it is created on demand."""
        with _creating:
            self._abort = self._abort or Abort()
            return self._abort

    def __str__(self) -> str:
        return f"job {self.facts['id']} ({self.facts['kind']})"

    def interrupt(self, reason: Reason, *, stale: bool = False) -> None:
        self.stale = self.stale or stale
        self.reason = self.reason or reason
        self.abort.set()

    def request(self, method: str, route: str, body: bytes | None = None) -> Any:
        """Sends a request of the handler. After an interruption it is tried once, so that a last checkpoint can be saved."""
        path = f"{self.worker}/jobs/{self.facts['id']}/{route}"
        try:
            try:
                return self.transport.request(method, path, body, abort=self.abort)
            except Aborted:
                if method == "POST" and not self.stale:
                    return self.transport.request(method, path, body, timeout=5, retry_for=0)
        except UnavailableError:
            pass
        except APIError as error:
            if error.type not in ("stale-claim", "worker-gone", "encrypted-job"):
                raise
            log.warning("coppice: %s is no longer held by this worker: %s", self, error.detail)
            self.interrupt("lost", stale=True)
        raise Interrupted(self.reason or "lost")

    def rows(self, route: str, field: str, round: int | None = None) -> Iterator[dict[str, Any]]:
        """Yields the items of a list, a page at a time."""
        first = path = f"{route}?claim={self.facts['claim']}" + (f"&round={round:d}" if round else "")
        while True:
            page = self.request("GET", path)
            yield from page[field]
            if not page.get("next"):
                return
            path = f"{first}&after={page['next']}"

    def run(self, handler: Callable[..., object]) -> bytes:
        """Calls the handler and returns the item to settle, whatever the handler does."""
        token = current.set(self)
        try:
            value = handler(Job(self), Children(self)) if self.facts.get("finalizer") else handler(Job(self))
            if inspect.iscoroutine(value):
                value = asyncio.run(value)
            if value is None:
                self.log_status = "ok"
                return b'{"id":%d,"claim":%d,"outcome":"complete"}' % (self.facts["id"], self.facts["claim"])
            if isinstance(value, BaseException):
                raise value
            fields = {"outcome": "complete", "result": value}
        except BaseException as error:
            fields = self._failure(error)
        finally:
            current.reset(token)
        self.log_status = _LOG_STATUS.get(str(fields["outcome"]), "ok")
        self._if_unsent = _UNSENT.get(str(fields["outcome"]))
        try:
            return self.item(**fields)
        except BaseException as error:
            what = {"complete": "result", "fan_out": "children"}.get(str(fields["outcome"]), "delay")
            return self.fatal(f"the {what} cannot be encoded as JSON: {_describe(error)}")

    def item(self, **fields: object) -> bytes:
        return _json.encode({**self.fence, **fields})

    def fatal(self, error: str) -> bytes:
        """Returns the item to settle instead of an outcome that cannot be sent."""
        log.warning("coppice: %s failed: %s", self, error)
        self.log_status = "failed"
        return self.item(outcome="fatal", error=_clean(error), failure=self._if_unsent or "error")

    def _failure(self, error: BaseException) -> dict[str, object]:
        if isinstance(error, Skip):
            return {"outcome": "skip", "error": _describe(error) if error.args and error.args[0] else ""}
        if self.reason == "cancelled":
            return {"outcome": "release"}
        if isinstance(error, FanOut):
            return {"outcome": "fan_out", "children": error.children}
        if isinstance(error, Snooze):
            return {"outcome": "snooze", "delay": error.delay}
        text = _describe(error)
        if isinstance(error, Cancel):
            return {"outcome": "cancel", "error": text if error.args else ""}
        fields: dict[str, object] = {"outcome": "retry"}
        if isinstance(error, Fatal):
            fields["outcome"] = "fatal"
        elif self.reason == "shutdown":
            return {"outcome": "release"}
        elif isinstance(error, RetryAfter):
            fields["delay"] = error.delay
        elif self.reason == "timeout":
            fields["failure"], text = "timeout", f"timed out after {self.timeout:g}s"
        elif self.reason == "lost":
            text = "the worker's lease could not be renewed"
        elif not isinstance(error, Exception):
            fields["failure"] = "panic"
        if not self.stale:
            log.warning("coppice: %s failed in attempt %d: %s", self, self.facts["attempt"], text)
        return {**fields, "error": text, "stack": _stack(error)}


def _describe(error: BaseException) -> str:
    name = type(error).__name__
    try:
        message = str(error)
    except BaseException:
        message = ""
    return _clean((message if isinstance(error, _CONTROLS) else f"{name}: {message}") if message else name)


def _stack(error: BaseException) -> str:
    try:
        return _clean("".join(traceback.format_exception(type(error), error, error.__traceback__)))
    except BaseException:
        return ""


def _clean(text: str) -> str:
    if len(text) > _MAX_TEXT:
        text = text[: _MAX_TEXT // 2] + "..." + text[-_MAX_TEXT // 2 :]
    return text.encode(errors="backslashreplace").decode()
