"""Running one handler, and turning how it ended into an outcome."""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import inspect
import math
import os
import sys
import threading
import time
import traceback
from collections.abc import Awaitable, Callable, Coroutine, Iterator, Sequence
from typing import TYPE_CHECKING, Any

from . import _json, _trace
from ._errors import APIError, UnavailableError
from ._failures import clean, describe, stack, unwrap
from ._http import Abort, Aborted, Transport, log
from ._job import Children, Job
from ._logs import Log, current
from ._outcomes import Cancel, FanOut, Fatal, Interrupted, Reason, RetryAfter, Skip, Snooze
from ._policy import Policy
from ._spans import end_span, start_span
from ._typed import BadArgs

if TYPE_CHECKING:
    from ._batch import Batch

TIMEOUT_GRACE = 1  # seconds in which a handler may end by itself after its timeout
_NOTICE = 3  # seconds that a coroutine which checks for interruptions has before it is cancelled, except after a timeout
_UNSENT = {"complete": "bad_result", "fan_out": "bad_fan_out"}  # the failure of an outcome that cannot be sent
_LOG_STATUS = {"retry": "failed", "fatal": "failed", "release": "interrupted"}  # by outcome; otherwise ok
_creating = threading.Lock()


class Attempt:
    """A claimed job, from its claim until its outcome is recorded."""

    # Most attempts change few of these, so the class holds their first values.
    deadline = interrupted_at = math.inf  # the timeout counts from the start of the handler
    retry_by = math.inf  # a later failure may make it a dead letter, because of its maximum age
    reason: Reason | None = None
    lease_end: float | None = None  # set while heartbeats do not reach its node of a cluster
    stale = False  # the job is no longer this worker's, so there is nothing to settle
    progress: float | None = None
    sent_progress: float | None = None
    cancelled = False  # the handler has ended with CancelledError
    checks = False  # the handler has looked for an interruption
    blocks = False  # its coroutine has called job.sleep or Client.wait
    awaited: int | None = None  # the job for which that call is waiting
    returned = False  # the handler has ended
    outcome: bytes | None = None  # the item to settle
    refused = False  # the server has refused an outcome
    if_unsent: str | None = None
    log: Log | None = None
    log_status = "interrupted"  # until the handler has ended
    task: asyncio.Task[Any] | None = None
    batch: Batch | None = None  # the call that it is part of
    weight = 1  # the slots that it blocks if it hangs
    pid = _thread = 0  # in which the handler was called
    _abort: Abort | None = None
    _span: Any = None

    def __init__(self, transport: Transport, worker: str, facts: dict[str, Any], policy: Policy) -> None:
        self.transport, self.worker, self.facts, self.policy = transport, worker, facts, policy
        self.handler_key: tuple[str, bool] = facts["kind"], facts.get("finalizer", False)
        self.timeout: float = facts.get("timeout", policy.timeout) or math.inf
        self.steps: dict[str, object] = {}  # the once-only steps that have begun and not ended
        if "retry_within" in facts:
            self.retry_by = time.monotonic() + facts["retry_within"] - 1  # the outcome takes time to arrive

    @property
    def fence(self) -> dict[str, int]:
        return {"id": self.facts["id"], "claim": self.facts["claim"]}

    @property
    def enforces_timeout(self) -> bool:
        return self.policy.enforces_timeout(self.members[0].facts)

    @property
    def must_stop(self) -> bool:
        """It has been interrupted, and not just by a timeout that its handler may ignore."""
        return self.reason is not None and (self.reason != "timeout" or self.enforces_timeout)

    @property
    def members(self) -> Sequence[Attempt]:
        """The jobs that the call of the handler is for."""
        return (self,)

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
        if self.must_stop or self.reason == reason:  # a second cancellation would cut the handler's cleanup short
            return
        self.interrupted_at, self.reason = time.monotonic(), reason
        if (task := self.task) is not None and self.must_stop and not self.policy.legacy:
            loop, notice = task.get_loop(), TIMEOUT_GRACE / 2 if reason == "timeout" else _NOTICE
            with contextlib.suppress(RuntimeError):  # the loop is closed
                loop.call_soon_threadsafe(lambda: loop.call_later(notice, task.cancel) if self.checks else task.cancel())
        self.abort.set()
        if (batch := self.batch) and self.must_stop:
            batch.note_interrupted(self, reason)

    def note_blocking(self, awaited: int | None = None) -> None:
        """Records that the caller blocks, if it is on the handler's event loop."""
        if self.task is not None and threading.get_ident() == self._thread:
            self.blocks, self.awaited = True, awaited

    def write_log(self, data: bytes) -> None:
        self.log = self.log or Log()
        self.log.write(data)

    def set_progress(self, fraction: float) -> None:
        self.progress = fraction

    def path(self, route: str) -> str:
        return f"{self.worker}/jobs/{self.facts['id']}/{route}"

    def request(self, method: str, route: str, body: bytes | None = None, *, last_tries: float = 0) -> Any:
        """Sends a request of the handler. After an interruption a write is still tried, and repeated for `last_tries` seconds."""
        path = self.path(route)
        try:
            try:
                return self.transport.request(method, path, body, abort=self.abort)
            except Aborted:
                if method == "POST" and not self.stale:
                    return self.transport.request(method, path, body, timeout=5, retry_for=last_tries)
        except UnavailableError:
            pass
        except APIError as error:
            if error.type not in ("stale-claim", "worker-gone", "encrypted-job"):
                raise
            log.warning("coppice: %s is no longer held by this worker: %s", self, error.detail)
            self.interrupt("lost", stale=True)
        raise Interrupted(self.reason or "lost")

    def pages(self, route: str, field: str, round: int | None = None) -> Iterator[list[dict[str, Any]]]:
        first = path = f"{route}?claim={self.facts['claim']}" + (f"&round={round:d}" if round else "")
        while True:
            page = self.request("GET", path)
            yield page[field]
            if not page.get("next"):
                return
            path = f"{first}&after={page['next']}"

    def run(self, handler: Callable[..., object]) -> bytes:
        """Runs a handler without a worker, and returns the item to settle."""
        context = contextvars.copy_context()
        item = context.run(self.call, handler)
        return item if isinstance(item, bytes) else context.run(asyncio.run, item)

    async def run_async(self, handler: Callable[..., object]) -> bytes:
        """Is like run, on the caller's event loop."""
        return await asyncio.create_task(self.call_async(handler))

    def call(self, handler: Callable[..., object]) -> bytes | Coroutine[None, None, bytes]:
        """Returns the item to settle, whatever the handler does, or a coroutine that does. It needs a context of its own."""
        if self.reason in ("cancelled", "shutdown", "lost"):
            return self.item(outcome="release")
        try:
            self._begin()
            value = self._invoke(handler, self._argument(handler))
            if value is not None and inspect.isawaitable(value):
                return self._await(value)
        except BaseException as error:
            return self._end(error)
        return self._end(value)

    async def call_async(self, handler: Callable[..., object]) -> bytes:
        """Is like call, but never blocks. It needs a task of its own."""

        async def invoke() -> object:
            self._begin()
            argument = await asyncio.to_thread(self._argument, handler) if self._has_inputs() else self._argument(handler)
            value = self._invoke(handler, argument)
            return await value if inspect.isawaitable(value) else value

        return await self._await(invoke())

    def _begin(self) -> None:
        self.deadline, self.pid, self._thread = time.monotonic() + self.timeout, os.getpid(), threading.get_ident()
        current.set(self)
        self._span = start_span(self)

    def _has_inputs(self) -> bool:
        return "coppice.after" in (self.facts.get("meta") or ())

    def _argument(self, handler: Callable[..., object]) -> Any:
        job: Job = Job(self)
        if self._has_inputs():
            job.inputs = {row["key"]: row["result"] for page in self.pages("inputs", "results") for row in page}
        return job

    def _invoke(self, handler: Callable[..., object], argument: Any) -> object:
        return handler(argument, Children(self)) if argument.finalizer else handler(argument)

    async def _await(self, awaitable: Awaitable[object]) -> bytes:
        self.task, self._thread = asyncio.current_task(), threading.get_ident()
        try:
            if self.reason and self.must_stop and not self.policy.legacy:  # before there was a task to cancel
                asyncio.ensure_future(awaitable).cancel()
                raise Interrupted(self.reason)
            value = await awaitable
        except asyncio.CancelledError as error:
            with contextlib.suppress(asyncio.CancelledError):
                await asyncio.sleep(0)  # if the application is cancelling every task, the worker now learns that it must stop
            self.cancelled = True
            if self.reason == "timeout" and self.enforces_timeout:
                self.policy.suggest(f"the coroutine of {self} was cancelled at its timeout", "coroutines are never cancelled")
            return self._end(error)
        except BaseException as error:
            return self._end(error)
        finally:
            self.task = None
        return self._end(value)

    def _end(self, value: object) -> bytes:
        if self.pid and self.pid != os.getpid():  # the handler forked, and the copy must not go on as a worker
            code = (value.code or 0) if isinstance(value, SystemExit) else isinstance(value, BaseException)
            os._exit(code if isinstance(code, int) else 1)
        item = self.outcome or self._encode(value)
        self.returned = True
        if self._span is not None:
            with contextlib.suppress(Exception):
                end_span(self._span, self.log_status == "failed")
        return item

    def _encode(self, value: object) -> bytes:
        if value is None:
            self.log_status = "ok"
            return b'{"id":%d,"claim":%d,"outcome":"complete"}' % (self.facts["id"], self.facts["claim"])
        outcome = ""
        try:
            fields: dict[str, Any] = self._failure(value) if isinstance(value, BaseException) else {"outcome": "complete", "result": value}
            outcome = str(fields["outcome"])
            self.log_status, self.if_unsent = _LOG_STATUS.get(outcome, "ok"), _UNSENT.get(outcome)
            if outcome == "fan_out" and self._span is not None:  # otherwise the server passes on the job's own context
                context = _trace.current()
                fields["children"] = [_trace.add(child, context) for child in fields["children"]]
            return self.item(**fields)
        except BaseException as error:
            what = {"complete": "result", "fan_out": "children"}.get(outcome, "outcome")
            return self.fatal(f"the {what} cannot be encoded as JSON: {describe(error)}")

    def given_up(self) -> bytes:
        """Returns the item to settle for an interrupted handler that has not ended, with the place where it hangs."""
        fields = self._failure(Interrupted(self.reason or "lost"))
        if "stack" in fields:
            frame = sys._current_frames().get(self._thread)
            fields["stack"] = clean("".join(traceback.format_stack(frame))) if frame else ""
        self.log_status = _LOG_STATUS[fields["outcome"]]
        return self.item(**fields)

    def crashed(self, error: str) -> bytes:
        """Returns the item to settle for a handler whose process has died."""
        log.warning("coppice: %s failed in attempt %d: %s", self, self.facts["attempt"], error)
        self.log_status = "failed"
        return self.item(outcome="fatal" if self.facts.get("on_lost") == "dead_letter" else "retry", error=error, failure="panic")

    def item(self, **fields: object) -> bytes:
        return _json.encode({**self.fence, **fields})

    def fatal(self, error: str) -> bytes:
        """Returns the item to settle instead of an outcome that cannot be sent."""
        log.warning("coppice: %s failed: %s", self, error)
        self.log_status = "failed"
        return self.item(outcome="fatal", error=clean(error), failure=self.if_unsent or "error")

    def _failure(self, raised: BaseException) -> dict[str, Any]:
        errors = [raised] if self.policy.legacy else unwrap(raised)
        error = errors[0]
        if error is not raised and isinstance(error, (Cancel, FanOut, Fatal, RetryAfter, Snooze)):
            self.policy.suggest(f"a {type(error).__name__} in a group of errors decides the outcome of {self}", "a group is retried")
        if isinstance(error, Skip):
            return {"outcome": "skip", "error": describe(error) if error.args and error.args[0] else ""}
        if self.reason == "cancelled":
            return {"outcome": "release"}
        if isinstance(error, FanOut):
            return {"outcome": "fan_out", "children": error.children}
        if isinstance(error, Snooze):
            return {"outcome": "snooze", "delay": error.delay}
        text = clean("; ".join(dict.fromkeys(map(describe, errors))))
        if isinstance(error, Cancel):
            return {"outcome": "cancel", "error": text if error.args else ""}
        fields: dict[str, object] = {"outcome": "retry"}
        if isinstance(error, BadArgs):
            fields = {"outcome": "fatal", "failure": "undecodable"}
        elif isinstance(error, Fatal):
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
        return {**fields, "error": text, "stack": stack(raised)}
