"""Running one handler, and turning how it ended into an outcome."""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import inspect
import os
import sys
import threading
import time
import traceback
from collections.abc import Awaitable, Callable, Coroutine, Sequence
from typing import Any

from . import _trace
from ._claim import Claim, current
from ._failures import clean, describe, members, stack, unwrap
from ._http import log
from ._job import Children, Job
from ._outcomes import Cancel, FanOut, Fatal, Interrupted, NotDone, RetryAfter, Skip, Snooze
from ._spans import end_span, start_span
from ._typed import BadArgs

_UNSENT = {"complete": "bad_result", "fan_out": "bad_fan_out"}  # the failure of an outcome that cannot be sent
_LOG_STATUS = {"retry": "failed", "fatal": "failed", "release": "interrupted", "snooze": "snoozed"}  # by outcome; otherwise ok


class Attempt(Claim):
    """A claimed job, from its claim until its outcome is recorded."""

    cancelled = False  # the handler has ended with CancelledError
    outcome: bytes | None = None  # the item to settle
    refused = False  # the server has refused an outcome
    if_unsent: str | None = None
    log_status = "interrupted"  # until the handler has ended
    weight = 1  # the slots that it blocks if it hangs
    _span: Any = None

    @property
    def members(self) -> Sequence[Attempt]:
        """The jobs that the call of the handler is for."""
        return (self,)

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
            return self.unstarted()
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
        if self.reason in ("cancelled", "shutdown", "lost"):
            return self.unstarted()

        async def invoke() -> object:
            self._begin()
            argument = await asyncio.to_thread(self._argument, handler) if self._has_inputs() else self._argument(handler)
            value = self._invoke(handler, argument)
            return await value if inspect.isawaitable(value) else value

        return await self._await(invoke())

    def _begin(self) -> None:
        self.deadline, self.pid, self._thread = time.monotonic() + self.timeout, os.getpid(), threading.get_ident()
        current.set(self)
        self._span = start_span(self.members)

    def _has_inputs(self) -> bool:
        return "coppice.after" in (self.facts.get("meta") or ())

    def _argument(self, handler: Callable[..., object]) -> Any:
        job: Job = Job(self)
        if self._has_inputs():
            try:
                job.inputs = {row["key"]: row["result"] for page in self.pages("inputs", "results") for row in page}
            except BaseException as error:
                self.not_done.append(error)
                raise
        return job

    def _invoke(self, handler: Callable[..., object], argument: Any) -> object:
        return handler(argument, Children(self)) if argument.finalizer else handler(argument)

    async def _await(self, awaitable: Awaitable[object]) -> bytes:
        self.task, self._thread = asyncio.current_task(), threading.get_ident()
        try:
            if self.reason and self.must_stop:  # before there was a task to cancel
                asyncio.ensure_future(awaitable).cancel()
                raise Interrupted(self.reason)
            value = await awaitable
        except asyncio.CancelledError as error:
            with contextlib.suppress(asyncio.CancelledError):
                await asyncio.sleep(0)  # if the application is cancelling every task, the worker now learns that it must stop
            self.cancelled = True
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
            if isinstance(value, BaseException) and outcome != "fan_out" and self._says_not_done(value):
                fields["nothing_done"] = True
            return self.item(**fields)
        except BaseException as error:
            what = {"complete": "result", "fan_out": "children"}.get(outcome, "outcome")
            return self.fatal(f"the {what} cannot be encoded as JSON: {describe(error)}")

    def _says_not_done(self, raised: BaseException) -> bool:
        """Reports whether an error shows that once-only work did not happen.

        After an interruption, a Skip, Snooze or Cancel may be a reaction to it, and the request may have gone out.
        """
        says = (NotDone, BadArgs) if self.reason else (NotDone, BadArgs, Skip, Snooze, Cancel)
        known = set(map(id, self.not_done))
        return bool(self.facts.get("once")) and all(isinstance(error, says) or id(error) in known for error in members(raised))

    def unstarted(self) -> bytes:
        """Returns the item to settle for a job whose handler was not called, and will not be."""
        return self.item(outcome="release", nothing_done=True) if self.facts.get("once") else self.item(outcome="release")

    def given_up(self) -> bytes:
        """Returns the item to settle for an interrupted handler that has not ended, with the place where it hangs."""
        fields = self._failure(Interrupted(self.reason or "lost"))
        if "stack" in fields:
            frame = sys._current_frames().get(self._thread)
            fields["stack"] = clean("".join(traceback.format_stack(frame))) if frame else ""
            if frame and (self.facts.get("once") or self.steps):
                fields["error"] += "; the attempt may still be running, so make sure that it has ended before you decide"
        self.log_status = _LOG_STATUS[fields["outcome"]]
        return self.item(**fields)

    def crashed(self, error: str) -> bytes:
        """Returns the item to settle for a handler whose process has died."""
        log.warning("coppice: %s failed in attempt %d: %s", self, self.facts["attempt"], error)
        self.log_status = "failed"
        return self.item(outcome="fatal" if self.facts.get("on_lost") == "dead_letter" else "retry", error=error, failure="panic")

    def fatal(self, error: str) -> bytes:
        """Returns the item to settle instead of an outcome that cannot be sent."""
        log.warning("coppice: %s failed: %s", self, error)
        self.log_status = "failed"
        return self.item(outcome="fatal", error=clean(error), failure=self.if_unsent or "error")

    def _failure(self, raised: BaseException) -> dict[str, Any]:
        errors = unwrap(raised)
        error = errors[0]
        if _would_drop_another(error, errors):
            error = RuntimeError("a group has several outcomes, of which only one could apply")
            errors.insert(0, error)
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


def _would_drop_another(deciding: BaseException, errors: list[BaseException]) -> bool:
    """Reports whether an outcome that records no failure would hide another, or the children of a second fan-out."""
    if isinstance(deciding, FanOut):
        return any(other is not deciding for other in errors)
    return any(isinstance(deciding, kind) and not isinstance(other, kind) for kind in (Cancel, Skip, Snooze) for other in errors)
