"""What a running handler shares with its worker."""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import math
import threading
import time
from collections.abc import Iterator
from typing import Any

from . import _json
from ._errors import APIError, UnavailableError
from ._http import Abort, Aborted, Transport, log
from ._log_buffer import Log
from ._outcomes import Interrupted, Reason
from ._policy import Policy

TIMEOUT_GRACE = 1  # seconds in which a handler may end by itself after its timeout
_NOTICE = 3  # seconds that a coroutine which checks for interruptions has before it is cancelled, except after a timeout
_creating = threading.Lock()

current: contextvars.ContextVar[Claim | None] = contextvars.ContextVar("coppice_attempt", default=None)


class Claim:
    """A worker's hold on a job, with its requests, log and interruptions. Attempt adds the call of the handler and its outcome."""

    # Most attempts change few of these, so the class holds their first values.
    deadline = interrupted_at = math.inf  # the timeout counts from the start of the handler
    retry_by = math.inf  # a later failure may make it a dead letter, because of its maximum age
    reason: Reason | None = None
    lease_end: float | None = None  # set while heartbeats do not reach its node of a cluster
    stale = False  # the job is no longer this worker's, so there is nothing to settle
    progress: float | None = None
    sent_progress: float | None = None
    checks = False  # the handler has looked for an interruption
    blocks = False  # its coroutine has called job.sleep or Client.wait
    awaited: int | None = None  # the job for which that call is waiting
    returned = False  # the handler has ended
    log: Log | None = None
    task: asyncio.Task[Any] | None = None
    batch: Claim | None = None  # the call that it is part of
    pid = _thread = 0  # in which the handler was called
    _abort: Abort | None = None

    def __init__(self, transport: Transport, worker: str, facts: dict[str, Any], policy: Policy) -> None:
        self.transport, self.worker, self.facts, self.policy = transport, worker, facts, policy
        self.handler_key: tuple[str, bool] = facts["kind"], facts.get("finalizer", False)
        self.timeout: float = facts.get("timeout", policy.timeout) or math.inf
        self.steps: dict[str, object] = {}  # the once-only steps that have begun and not ended
        self.not_done: list[BaseException] = []  # errors that count as NotDone: those of steps, and those before the handler
        if "retry_within" in facts:
            self.retry_by = time.monotonic() + facts["retry_within"] - 1  # the outcome takes time to arrive

    @property
    def fence(self) -> dict[str, int]:
        return {"id": self.facts["id"], "claim": self.facts["claim"]}

    @property
    def enforces_timeout(self) -> bool:
        return self.policy.enforces_timeout(self.facts)

    @property
    def must_stop(self) -> bool:
        """It has been interrupted, and not just by a timeout that its handler may ignore."""
        return self.reason is not None and (self.reason != "timeout" or self.enforces_timeout)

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
        if (task := self.task) is not None and self.must_stop:
            loop, notice = task.get_loop(), TIMEOUT_GRACE / 2 if reason == "timeout" else _NOTICE
            with contextlib.suppress(RuntimeError):  # the loop is closed
                loop.call_soon_threadsafe(lambda: loop.call_later(notice, task.cancel) if self.checks else task.cancel())
        self.abort.set()
        if (batch := self.batch) and self.must_stop:
            batch.note_interrupted(self, reason)

    def note_interrupted(self, member: Claim, reason: Reason) -> None:
        """Tells a batch that one of its members must stop."""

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

    def item(self, **fields: object) -> bytes:
        return _json.encode({**self.fence, **fields})
