"""One run of a worker: its registration, claims, heartbeats and shutdown."""

from __future__ import annotations

import contextlib
import math
import os
import queue
import socket
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from . import _json
from ._attempt import Attempt
from ._errors import APIError, CoppiceError, UnavailableError
from ._http import Abort, Aborted, Transport, log
from ._logs import LogSender
from ._settler import Settler

_TICK = 0.05  # between checks of timeouts, the lease and requests to stop
_CLAIM_WAIT = 20
_IDLE_WAIT = 0.25  # replaces _CLAIM_WAIT in a run until idle
_LAST_WAIT = 5  # after the grace period, for interrupted handlers and unsent outcomes


@dataclass
class Settings:
    queues: list[str]
    concurrency: int
    lease: float
    timeout: float | None
    grace: float
    name: str | None
    handlers: dict[str, Callable[..., object]]
    finalizers: dict[str, Callable[..., object]]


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
    """The caller's thread supervises. Claims, heartbeats, outcomes, logs and progress have threads, as has each running handler."""

    def __init__(self, transport: Transport, settings: Settings, until_idle: bool, stops: Callable[[], int]) -> None:
        self._transport, self._settings, self._until_idle = transport, settings, until_idle
        self._stops = stops  # how often a stop was requested
        self._stopping, self._ended = Abort(), Abort()
        self._beat_now, self._finished = threading.Event(), threading.Event()
        self._settler = Settler(transport, self._ended, self._forget)
        self._logs = LogSender(transport)
        self._runnable: queue.SimpleQueue[Attempt | None] = queue.SimpleQueue()
        self._threads = 0  # for handlers
        self._error: BaseException | None = None
        self._changed = threading.Condition()  # guards the following, and the registration's cursor
        self._registration: _Registration | None = None
        self._held: set[Attempt] = set()  # each takes a slot

    def run(self) -> None:
        self._start("claim", self._claim_loop)
        self._start("heartbeat", self._heartbeat_loop)
        self._start("settle", self._settler.run)
        self._start("progress", self._progress_loop)
        self._start("logs", self._logs.run)
        self._start("running-logs", self._running_logs_loop)
        try:
            while not self._stops() and not self._finished.wait(_TICK):
                self._check_times()
            self._stop_claims()
            self._drain(self._settings.grace, lambda: self._stops() > 1)
        finally:
            self._shut_down()
        if self._error is not None:
            raise self._error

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
        with self._changed:
            return list(self._held)

    def _forget(self, attempts: list[Attempt]) -> None:
        for attempt in attempts:
            self._logs.add(attempt, attempt.log_status)
        with self._changed:
            self._held.difference_update(attempts)
            self._changed.notify_all()

    def _check_times(self) -> None:
        now, registration = time.monotonic(), self._registration
        for attempt in self._attempts():
            if attempt.outcome is not None:
                continue
            if attempt.reason is None and now > attempt.deadline:
                attempt.interrupt("timeout")
            elif attempt.reason is None and registration is not None and registration.expired():
                attempt.interrupt("lost")
            elif now > attempt.deadline + _LAST_WAIT:
                log.warning("coppice: %s has timed out, but keeps its slot until its handler returns", attempt)
                attempt.deadline = math.inf

    def _stop_claims(self) -> None:
        with self._changed:
            self._stopping.set()
            self._changed.notify_all()
        self._beat_now.set()

    def _drain(self, seconds: float, hurry: Callable[[], bool]) -> None:
        deadline = time.monotonic() + seconds
        while self._held and self._error is None and time.monotonic() < deadline and not hurry():
            self._check_times()
            time.sleep(_TICK)

    def _shut_down(self) -> None:
        self._stop_claims()
        for attempt in self._attempts():
            attempt.interrupt("shutdown")
        self._drain(_LAST_WAIT, lambda: self._stops() > 2)
        self._ended.set()
        self._beat_now.set()
        self._settler.close()
        for _ in range(self._threads):
            self._runnable.put(None)
        for attempt in self._attempts():
            log.warning("coppice: stopping without the outcome of %s, which will run again", attempt)
            self._logs.add(attempt, "interrupted")
        self._logs.close(0 if self._stops() > 2 else _LAST_WAIT)
        if self._registration is not None:
            try:
                self._transport.request("DELETE", self._registration.path, timeout=5, retry_for=2)
            except CoppiceError as error:
                log.warning("coppice: cannot unregister, so the worker's jobs wait until its lease expires: %s", error)

    def _register(self) -> _Registration:
        s = self._settings
        fields = {"queues": s.queues, "kinds": list(s.handlers), "finalizer_kinds": list(s.finalizers), "lease": s.lease, "name": s.name}
        body = _json.encode({name: value for name, value in fields.items() if value} | {"host": socket.gethostname(), "pid": os.getpid()})
        response = self._transport.request("POST", "/workers", body, abort=self._stopping)
        self._registration = _Registration(
            "/workers/" + response["worker"], response["lease"], response["heartbeat_interval"], time.monotonic()
        )
        self._beat_now.set()
        log.info("coppice: worker %d is registered for %s", response["id"], ", ".join(s.queues))
        return self._registration

    def _lose(self, registration: _Registration) -> None:
        with self._changed:
            if not registration.gone:
                log.warning("coppice: the worker's lease has expired, and its jobs were taken from it")
            registration.gone = True
            for attempt in self._held:
                if attempt.worker == registration.path:
                    attempt.interrupt("lost", stale=True)

    def _claim_loop(self) -> None:
        registration, idle_claims = self._register(), 0
        while True:
            with self._changed:
                self._changed.wait_for(lambda: len(self._held) < self._settings.concurrency or self._stopping.event.is_set())
                held = len(self._held)
            if self._stopping.event.is_set():
                return
            if registration.gone:
                registration = self._register()
            fields: dict[str, object] = {
                "limit": self._settings.concurrency - held,
                "wait": _IDLE_WAIT if self._until_idle else _CLAIM_WAIT,
            }
            body = _json.encode(fields | ({"cursor": registration.cursor} if registration.cursor else {}))
            try:
                response = self._transport.request("POST", registration.path + "/claim", body, abort=self._stopping)
            except APIError as error:
                if error.type == "worker-gone":
                    self._lose(registration)
                elif error.type == "lease-expired":
                    self._beat_now.set()
                    self._stopping.event.wait(0.2)
                else:
                    raise
                continue
            self._accept(registration, response)
            idle_claims = 0 if held or response["jobs"] else idle_claims + 1
            if self._until_idle and idle_claims == 2:  # one response may be empty although jobs are ready
                self._finished.set()
                return

    def _accept(self, registration: _Registration, response: dict[str, Any]) -> None:
        with self._changed:
            registration.cursor = response["cursor"]
            unwanted = self._stopping.event.is_set() or registration.gone or registration.expired()
            for facts in response["jobs"]:
                attempt = Attempt(self._transport, registration.path, facts, self._settings.timeout)
                self._held.add(attempt)
                if unwanted:
                    self._beat_now.set()
                    self._settler.add(attempt, attempt.item(outcome="release"))
                    continue
                if self._threads < len(self._held):
                    self._threads += 1
                    self._start("handler", self._handler_loop)
                self._runnable.put(attempt)

    def _handler_loop(self) -> None:
        while (attempt := self._runnable.get()) is not None:
            handlers = self._settings.finalizers if attempt.facts.get("finalizer") else self._settings.handlers
            self._settler.add(attempt, attempt.run(handlers[attempt.facts["kind"]]))

    def _heartbeat_loop(self) -> None:
        pause, failures = 1.0, 0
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
                pause, failures = registration.interval, 0
            except UnavailableError as error:
                pause, failures = min(registration.interval, 0.1 * 2 ** min(failures, 4)), failures + 1
                if failures == 3:
                    log.warning("coppice: heartbeats fail: %s", error)
            except APIError as error:
                if error.type != "worker-gone":
                    raise
                self._lose(registration)

    def _heartbeat(self, registration: _Registration) -> None:
        with self._changed:
            held = {(a.fence["id"], a.fence["claim"]): a for a in self._held if a.worker == registration.path and not a.stale}
            fields = {"jobs": [a.fence for a in held.values()], "cursor": registration.cursor, "stopping": self._stopping.event.is_set()}
        sent, timeout = time.monotonic(), min(max(registration.lease / 3, 1), 10)
        path = registration.path + "/heartbeat"
        response = self._transport.request("POST", path, _json.encode(fields), timeout=timeout, retry_for=0, abort=self._ended)
        registration.renewed = sent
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
                    path = f"{attempt.worker}/jobs/{attempt.fence['id']}/progress"
                    body = _json.encode({"claim": attempt.fence["claim"], "progress": progress})
                    with contextlib.suppress(CoppiceError):  # heartbeats report what matters
                        self._transport.request("POST", path, body, retry_for=0, abort=self._ended)
                        attempt.sent_progress = progress
