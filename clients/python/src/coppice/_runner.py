"""One run of a worker: its registration, claims, heartbeats and shutdown."""

from __future__ import annotations

import contextlib
import math
import os
import socket
import threading
import time
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from . import _json
from ._attempt import Attempt
from ._errors import APIError, CoppiceError, UnavailableError
from ._executor import Executor
from ._health import serve_probes
from ._http import Abort, Aborted, Transport, log
from ._logs import LogSender
from ._registered import RegisteredTransport
from ._settings import Settings
from ._settler import Settler

_TICK = 0.05  # between checks of timeouts, the lease and requests to stop
_CLAIM_WAIT = 20
_IDLE_WAIT = 0.25  # replaces _CLAIM_WAIT in a run until idle
_LAST_WAIT = 5  # after the grace period, for interrupted handlers and unsent outcomes
_PREFETCH_FOR = 1  # seconds after the end of a job
_PREFETCH_PAUSE = 60  # seconds after the claim of a job that a crash would kill, even if it had not started
_MAX_HELD = 10_000  # a heartbeat lists no more


@dataclass
class _Registration:
    path: str
    lease: float
    interval: float
    renewed: float  # when the last successful heartbeat was sent
    cursor: str = ""
    gone: bool = False

    def expired(self) -> bool:
        return time.monotonic() > self.renewed + self.lease


class Runner:
    """The caller's thread supervises. Claims, heartbeats, outcomes, logs and progress have threads, and the executor runs handlers."""

    def __init__(
        self,
        transport: Transport,
        settings: Settings,
        executor: Executor,
        stops: Callable[[], int],
        until_idle: bool,
        wait_for_retries: bool,
    ) -> None:
        self._unregistered, self._transport = transport, RegisteredTransport(transport.url, transport._token)
        self._settings, self._executor, self._policy = settings, executor, settings.policy()
        self._until_idle, self._wait_for_retries = until_idle, wait_for_retries
        self._stops = stops  # how often a stop was requested
        self._stopping, self._ended = Abort(), Abort()
        self._beat_now, self._finished = threading.Event(), threading.Event()
        self._settler = Settler(self._transport, self._ended, self._forget)
        self._logs = LogSender(self._transport)
        self._error: BaseException | None = None
        self._warnings: set[str] = set()  # of the server, once logged
        self._supervised = time.monotonic()
        self._failed_beats = 0  # in a row
        self._claim_sent: float | None = None  # of the claim in flight
        self._claim_now = threading.Event()
        self._lock = threading.Lock()  # guards the registration's cursor, and what is added to the following
        self._registration: _Registration | None = None
        self._held: set[Attempt] = set()  # until their outcome is recorded
        self._unrenewed = 0  # how many of them are on a node that is down; their outcomes must not hold back other claims
        self._running: set[Attempt] = set()  # until they have an outcome; each takes a slot
        self._keeping: set[Attempt] = set()  # those that keep their slot until the outcome is recorded
        self._prefetched: deque[Attempt] = deque()  # until they have a slot
        self._taking = threading.Lock()  # guards removals from _prefetched
        self._last_end = self._prefetch_from = -math.inf

    def run(self) -> None:
        probes = {"/healthz": lambda: self._executor.stuck is None, "/readyz": self._ready}
        with contextlib.nullcontext() if self._settings.health is None else serve_probes(self._settings.health_address(), probes):
            self._run()

    def _ready(self) -> bool:
        sent = self._claim_sent
        reachable = self._failed_beats < 3 and (sent is None or time.monotonic() < sent + 2 * _CLAIM_WAIT)
        return reachable and self._may_start() and not self._stops()

    def _run(self) -> None:
        self._executor.start(self._finish)
        self._start("claim", self._claim_loop)
        self._start("heartbeat", self._heartbeat_loop)
        self._start("settle", self._settler.run)
        self._start("progress", self._progress_loop)
        self._start("logs", self._logs.run)
        self._start("running-logs", self._running_logs_loop)
        try:
            while not self._stops() and not self._finished.wait(_TICK):
                self._supervise()
            self._stop_claims()
            self._drain(self._settings.grace, lambda: self._stops() > 1)
        finally:
            self._shut_down()
        if self._finished.is_set() and (error := self._error or self._executor.error):
            raise error

    def _start(self, name: str, loop: Callable[[], None]) -> None:
        def guarded() -> None:
            try:
                loop()
            except Aborted:
                pass
            except BaseException as error:
                self._error = self._error or error
                self._finished.set()

        threading.Thread(target=guarded, name="coppice-" + name, daemon=True).start()

    def _attempts(self) -> list[Attempt]:
        return list(self._held.copy())

    def _finish(self, attempt: Attempt, item: bytes) -> None:
        self._last_end = time.monotonic()
        try:
            self._running.remove(attempt)  # atomic; a lock here would make the handlers' threads take turns
        except KeyError:
            return
        # The application's event loop is ending. The shutdown may have interrupted the attempt after the item was chosen.
        if attempt.cancelled and attempt.reason in (None, "shutdown") and self._stops():
            item, attempt.log_status = attempt.item(outcome="release"), "interrupted"
        self._start_prefetched()
        if not self._claim_now.is_set() and len(self._prefetched) <= self._settings.prefetch // 2:
            self._claim_now.set()
        self._settler.add(attempt, item)

    def _may_start(self) -> bool:
        registration = self._registration
        registered = registration is not None and not registration.gone and not registration.expired()
        return registered and self._executor.ready and not self._stopping.event.is_set()

    def _prefetch_limit(self) -> int:
        return self._settings.prefetch if self._prefetch_from < time.monotonic() < self._last_end + _PREFETCH_FOR else 0

    def _start_prefetched(self) -> None:
        """Fills the free slots. A thread that holds the lock looks again afterward, so no other waits for it."""
        slots = self._executor.slots
        while self._prefetched and len(self._running) < slots and not self._stops() and self._may_start() and self._taking.acquire(False):
            try:
                attempts = [self._prefetched.popleft() for _ in range(min(len(self._prefetched), slots - len(self._running)))]
                self._running.update(attempts)
                self._executor.submit(attempts)
            finally:
                self._taking.release()

    def _release_prefetched(self) -> None:
        """Leaves jobs that cannot start soon to other workers."""
        self._start_prefetched()
        if self._prefetched and not (self._may_start() and self._prefetch_limit()):
            with self._taking:
                while self._prefetched:
                    attempt = self._prefetched.popleft()
                    self._settler.add(attempt, attempt.unstarted())

    def _forget(self, attempts: list[Attempt]) -> None:
        for attempt in attempts:
            self._logs.add(attempt, attempt.log_status)
        self._held.difference_update(attempts)
        self._keeping.difference_update(attempts)
        self._claim_now.set()

    def _supervise(self) -> None:
        self._release_prefetched()
        running = list(self._running.copy())
        self._executor.supervise(running)
        if self._executor.error is not None and not self._stops():
            self._finished.set()
        now, registration = time.monotonic(), self._registration
        if running and now - self._supervised > self._settings.lease / 2:
            log.warning(
                "coppice: the worker was frozen for %.1fs; if a handler holds the interpreter's lock, use processes",
                now - self._supervised,
            )
        self._supervised = now
        expired = registration is not None and registration.expired()
        for attempt in running:
            if now > attempt.deadline:
                attempt.interrupt("timeout")
            if expired or now > (attempt.lease_end or math.inf):
                attempt.interrupt("lost")

    def _stop_claims(self) -> None:
        with self._lock:
            self._stopping.set()
        self._claim_now.set()
        self._beat_now.set()

    def _drain(self, seconds: float, hurry: Callable[[], bool]) -> None:
        deadline = time.monotonic() + seconds
        while self._held and self._error is None and time.monotonic() < deadline and not hurry():
            self._supervise()
            time.sleep(_TICK)

    def _shut_down(self) -> None:
        self._stop_claims()
        for attempt in self._attempts():
            attempt.interrupt("shutdown")
        self._drain(_LAST_WAIT, lambda: self._stops() > 2)
        self._executor.close()
        timed_out = [attempt for attempt in self._running.copy() if attempt.reason == "timeout" and attempt.enforces_timeout]
        for attempt in timed_out:  # released, it would hang in one worker after another
            self._finish(attempt, attempt.given_up())
        self._drain(_LAST_WAIT, lambda: self._stops() > 2 or self._held.isdisjoint(timed_out))
        self._ended.set()
        self._beat_now.set()
        self._settler.close()
        for attempt in self._attempts():
            log.warning("coppice: stopping without the outcome of %s, which will run again", attempt)
            self._logs.add(attempt, "interrupted")
        self._logs.close(0 if self._stops() > 2 else _LAST_WAIT)
        if self._registration is not None:
            try:
                self._transport.request("DELETE", self._registration.path, timeout=5, retry_for=2)
            except CoppiceError as error:
                log.warning("coppice: cannot unregister, so the worker's jobs wait until its lease expires: %s", error)
        self._transport.close()

    def _register(self) -> _Registration:
        s = self._settings
        kinds, finalizers = ([kind for kind, finalizer in s.handlers if finalizer == wanted] for wanted in (False, True))
        fields = {"queues": s.queues, "kinds": kinds, "finalizer_kinds": finalizers, "lease": s.lease, "name": s.name, "nodes": s.nodes}
        fields["version"] = s.version
        body = {name: value for name, value in fields.items() if value} | {"host": socket.gethostname(), "pid": os.getpid()}
        transport = self._transport if self._registration else self._unregistered
        response = transport.request("POST", "/workers", _json.encode(body), abort=self._stopping)
        self._registration = _Registration(
            "/workers/" + response["worker"], response["lease"], response["heartbeat_interval"], time.monotonic()
        )
        self._beat_now.set()
        log.info("coppice: worker %d is registered for %s", response["id"], ", ".join(s.queues))
        return self._registration

    def _lose(self, registration: _Registration) -> None:
        with self._lock:
            if not registration.gone:
                log.warning("coppice: the worker's lease has expired, and its jobs were taken from it")
            registration.gone = True
            for attempt in self._attempts():
                if attempt.worker == registration.path:
                    attempt.interrupt("lost", stale=True)

    def _free_slots(self) -> int:
        """Waits for free slots, or returns 0 at shutdown. Claims overlap with settles, but only as many outcomes as slots may wait."""
        while True:
            self._claim_now.clear()
            if self._stopping.event.is_set():
                return 0
            slots, prefetched = self._executor.slots + self._prefetch_limit(), len(self._prefetched)
            taken = len(self._running) + max(len(self._keeping - self._running) - self._unrenewed, 0)
            free = min(slots - taken - prefetched, min(2 * slots + self._unrenewed, _MAX_HELD) - len(self._held))
            if free > 0 and prefetched <= self._settings.prefetch // 2 and self._executor.ready:
                return free
            self._claim_now.wait(_TICK)

    def _claim_loop(self) -> None:
        registration, idle_claims = self._register(), 0
        headers = {"Coppice-Defer-Start": "true"} if self._settings.batches else None
        while free := self._free_slots():
            held = len(self._held)
            if registration.gone:
                registration = self._register()
            fields: dict[str, object] = {"limit": free, "wait": _IDLE_WAIT if self._until_idle else _CLAIM_WAIT}
            body = _json.encode(fields | ({"cursor": registration.cursor} if registration.cursor else {}))
            try:
                self._claim_sent = time.monotonic()
                response = self._transport.request("POST", registration.path + "/claim", body, headers=headers, abort=self._stopping)
                self._claim_sent = None
                self._accept(registration, response)
                idle_claims = 0 if held or response["jobs"] else idle_claims + 1
                # One response may be empty although jobs are ready. After the second, it asks about once a second.
                if self._until_idle and idle_claims % 4 == 2 and self._idle(registration):
                    self._finished.set()
                    return
            except APIError as error:
                if error.type == "worker-gone":
                    self._lose(registration)
                elif error.type == "lease-expired":
                    self._beat_now.set()
                    self._stopping.event.wait(0.2)
                else:
                    raise

    def _idle(self, registration: _Registration) -> bool:
        path = registration.path + "/idle"
        if not self._wait_for_retries:
            with contextlib.suppress(CoppiceError):
                response = self._transport.request("GET", path, timeout=5, retry_for=0, abort=self._stopping)
                self._log_warnings(response)
                return not response.get("suspects")
            return True
        response = self._transport.request("GET", path, abort=self._stopping)
        self._log_warnings(response)
        return bool(response.get("idle"))

    def _log_warnings(self, response: dict[str, Any]) -> None:
        for warning in response.get("warnings") or []:
            if warning not in self._warnings:
                self._warnings.add(warning)
                log.warning("coppice: %s", warning)

    def _accept(self, registration: _Registration, response: dict[str, Any]) -> None:
        attempts = [Attempt(self._transport, registration.path, facts, self._policy) for facts in response["jobs"]]
        with self._lock:
            registration.cursor = response["cursor"]
            unwanted = not self._may_start()
            self._held.update(attempts)
        if unwanted:
            self._beat_now.set()
            for attempt in attempts:
                self._settler.add(attempt, attempt.unstarted())
        elif self._settings.prefetch:
            if any(a.facts["max_attempts"] == 1 or a.facts.get("on_lost") == "dead_letter" for a in attempts):
                self._prefetch_from = time.monotonic() + _PREFETCH_PAUSE
            self._prefetched.extend(attempts)
            self._start_prefetched()
        else:
            self._running.update(attempts)
            self._keeping.update([attempt for attempt in attempts if "keep_slot" in attempt.facts])
            self._executor.submit(attempts)

    def _heartbeat_loop(self) -> None:
        pause = 1.0
        while True:
            self._beat_now.wait(pause)
            self._beat_now.clear()
            if self._ended.event.is_set():
                return
            registration = self._registration
            if registration is None or registration.gone:
                continue
            try:
                self._heartbeat(registration)
                pause, self._failed_beats = registration.interval, 0
            except UnavailableError as error:
                pause, self._failed_beats = min(registration.interval, 0.1 * 2 ** min(self._failed_beats, 4)), self._failed_beats + 1
                if self._failed_beats == 3:
                    log.warning("coppice: heartbeats fail: %s", error)
            except APIError as error:
                if error.type != "worker-gone":
                    raise
                self._lose(registration)

    def _heartbeat(self, registration: _Registration) -> None:
        with self._lock:
            held = {(a.fence["id"], a.fence["claim"]): a for a in self._attempts() if a.worker == registration.path and not a.stale}
            fields = {"jobs": [a.fence for a in held.values()], "cursor": registration.cursor, "stopping": self._stopping.event.is_set()}
        sent, timeout = time.monotonic(), min(max(registration.lease / 3, 1), 10)
        path = registration.path + "/heartbeat"
        response = self._transport.request("POST", path, _json.encode(fields), timeout=timeout, retry_for=0, abort=self._ended)
        unrenewed = {(job["id"], job["claim"]) for job in response.get("unrenewed") or []}
        for fence, one in held.items():
            one.lease_end = (one.lease_end or registration.renewed + registration.lease) if fence in unrenewed else None
        registration.renewed, self._unrenewed = sent, len(unrenewed)
        self._log_warnings(response)
        for job in response.get("cancel") or []:
            if attempt := held.get((job["id"], job["claim"])):
                attempt.interrupt("cancelled")
        for job in response.get("lost") or []:
            if attempt := held.get((job["id"], job["claim"])):
                attempt.interrupt("lost", stale=True)

    def _running_logs_loop(self) -> None:
        while not self._ended.event.wait(1):
            self._logs.add_running(self._attempts())

    def _progress_loop(self) -> None:
        while not self._ended.event.wait(0.5):
            for attempt in self._attempts():
                progress = attempt.progress
                if progress != attempt.sent_progress and attempt.outcome is None and not attempt.stale:
                    body = _json.encode({"claim": attempt.fence["claim"], "progress": progress})
                    with contextlib.suppress(CoppiceError):  # heartbeats report what matters
                        self._transport.request("POST", attempt.path("progress"), body, retry_for=0, abort=self._ended)
                        attempt.sent_progress = progress
