"""Collecting claimed jobs into calls of batch handlers."""

from __future__ import annotations

import contextlib
import marshal
import math
import queue
import threading
import time
from collections import Counter
from collections.abc import Callable, Hashable
from dataclasses import dataclass, field

from . import _json
from ._attempt import Attempt
from ._batch import Batch
from ._errors import CoppiceError
from ._executor import Executor, Finish
from ._handler_args import args_type, read_args
from ._http import log
from ._job import Job
from ._settings import BatchOptions, Settings

_MAX_BYTES = 16 << 20  # of the args of one call
_MAX_SINGLE_WAIT = 1  # seconds for which the job of an ordinary handler may wait for a process
_MAX_UNCHECKED_WAIT = 0.1  # seconds, after which the server is asked whether a hold, a pause or a limit keeps a job from starting
_MAX_SLOT_WAIT = 5  # seconds for which a partial batch may wait for slots, if batch handlers compete for them
_REFILL_WAIT = 0.5  # seconds for the claim that fills those slots


@dataclass(eq=False)
class _Waiting:
    """The jobs of a call that has not begun."""

    options: BatchOptions | None  # None for an ordinary handler
    key: Hashable
    due: float
    members: list[Attempt] = field(default_factory=list)
    size: int = 0  # in bytes
    since: float = field(default_factory=time.monotonic)


class Batcher:
    """Stands before the executor of a worker that has batch handlers. One thread changes its state, and others send it events."""

    def __init__(self, inner: Executor, settings: Settings, stops: Callable[[], int]) -> None:
        self.ready, self.stuck, self.error = inner.ready, inner.stuck, inner.error
        self._inner, self._settings, self._stops = inner, settings, stops
        self._types = {key: args_type(settings.handlers[key], batch=True) for key in settings.batches}
        self._events: queue.SimpleQueue[Callable[[], None]] = queue.SimpleQueue()
        self._thread = threading.Thread(target=self._run, name="coppice-batch", daemon=True)
        self._closed = False
        self._waiting: dict[_Waiting, None] = {}  # oldest first
        self._open: dict[Hashable, _Waiting] = {}  # those that have room
        self._calls: set[Attempt] = set()
        self._counts: Counter[BatchOptions | None] = Counter()  # of calls
        self._jobs = self._jobs_in_calls = 0
        self._surplus: Counter[BatchOptions | None] = Counter()  # the jobs that wait, less those in calls
        self._width = 1  # the expected size of the next calls
        self._called_at: dict[BatchOptions, float] = {}  # when each handler's last call began
        self._refilled_by = 0.0  # until then, a free slot may only mean that a claim is under way
        self._arrivals = 0  # counts the jobs of batch handlers
        self._last_arrival: dict[BatchOptions, int] = {}  # that count at each handler's last job

    @property
    def slots(self) -> int:
        """A process takes a whole call. A claim cannot choose kinds, so the next jobs are expected to resemble the last."""
        if not self._settings.processes:
            return self._inner.slots
        return self._jobs_in_calls + (self._inner.slots - len(self._calls)) * self._width

    def start(self, finish: Finish) -> None:
        self._finish = finish
        self._inner.start(lambda call, item: self._events.put(lambda: self._end(call, item)))
        self._thread.start()

    def submit(self, attempts: list[Attempt]) -> None:
        if attempts and self._settings.processes:
            self._width = max(self._width, *map(self._limit, attempts))  # in time for the next claim
        self._events.put(lambda: self._add(attempts))

    def supervise(self, running: list[Attempt]) -> None:
        calls, now = list(self._calls.copy()), time.monotonic()
        for call in calls:
            if call.reason is None and now > call.deadline:
                call.interrupt("timeout")
        self._inner.supervise(calls)
        self.ready, self.stuck, self.error = self._inner.ready, self._inner.stuck, self.error or self._inner.error
        if self._waiting:
            self._events.put(self._prune_all)

    def close(self) -> None:
        self._inner.close()
        self._events.put(lambda: setattr(self, "_closed", True))
        self._thread.join(1)  # a key function may hang

    def _run(self) -> None:
        try:
            while not self._closed:
                pause = self._start_due()
                with contextlib.suppress(queue.Empty):
                    self._events.get(timeout=pause)()
                    while True:  # jobs that arrive together join together
                        self._events.get_nowait()()
        except Exception as error:
            self.error = error

    def _limit(self, attempt: Attempt) -> int:
        """Returns the size of the largest call that a job may join. It runs alone if another's fault could make it a dead letter."""
        facts, options = attempt.facts, self._settings.batches.get(attempt.handler_key)
        last = facts["attempt"] >= facts["max_attempts"] or time.monotonic() >= attempt.retry_by
        if options is None or last or facts.get("on_lost") == "dead_letter":
            return 1
        return max(1, options.size >> max(0, int(facts["attempt"]) - 1))

    def _add(self, attempts: list[Attempt]) -> None:
        self._jobs += len(attempts)
        if attempts and self._settings.processes:
            self._width = max(self._width if self._open else 1, *map(self._limit, attempts))
        for attempt in attempts:
            if options := self._settings.batches.get(attempt.handler_key):
                self._join(attempt, options)
            else:
                self._waiting[_Waiting(None, None, time.monotonic(), [attempt])] = None

    def _join(self, attempt: Attempt, options: BatchOptions) -> None:
        limit, size = self._limit(attempt), _size(attempt)
        try:
            own = options.key and options.key(read_args(Job(attempt), self._types[attempt.handler_key]))
            key = options, attempt.worker, attempt.facts["queue"], attempt.timeout, attempt.enforces_timeout, limit, own
            waiting = self._open.get(key)
        except BaseException as error:
            self._settle(attempt, attempt._encode(error))
            return
        if waiting is not None and waiting.size + size > _MAX_BYTES:
            self._seal(waiting)
            waiting = None
        if waiting is None:
            waiting = self._open[key] = _Waiting(options, key, time.monotonic() + options.wait)
            self._waiting[waiting] = None
        waiting.members.append(attempt)
        waiting.size += size
        self._surplus[options] += 1
        self._last_arrival[options] = self._arrivals = self._arrivals + 1
        if len(waiting.members) >= limit:
            self._seal(waiting)
        elif attempt.facts.get("group") or attempt.facts.get("limited"):  # it may be what keeps further jobs out
            waiting.due = 0

    def _seal(self, waiting: _Waiting) -> None:
        waiting.due = 0
        if self._open.get(waiting.key) is waiting:
            del self._open[waiting.key]

    def _remove(self, waiting: _Waiting) -> None:
        self._seal(waiting)
        del self._waiting[waiting]

    def _prune_all(self) -> None:
        for waiting in list(self._waiting):
            self._prune(waiting)

    def _prune(self, waiting: _Waiting) -> bool:
        """Releases the jobs that are not to start here, and returns whether any are left."""
        overdue = self._settings.processes and time.monotonic() > waiting.due + _MAX_SINGLE_WAIT and len(self._calls) >= self._inner.slots
        unwanted = self.stuck or (waiting.options is None and (overdue or self._stops()))
        members, waiting.members = waiting.members, []
        for member in members:
            if unwanted or member.reason is not None:
                self._surplus[waiting.options] -= 1
                self._settle(member, member.unstarted())
            else:
                waiting.members.append(member)
        if not waiting.members:
            self._remove(waiting)
        return bool(waiting.members)

    def _start_due(self) -> float:
        """Returns the seconds until it should be called again."""
        now, pause, counts, surplus = time.monotonic(), 60.0, self._counts.copy(), self._surplus.copy()
        due: list[_Waiting] = []
        queued = self._settings.processes and len(self._waiting) > len(self._open)  # a call that is due can use the process
        full = self._jobs >= self.slots and not queued
        if self._jobs >= self.slots:
            self._refilled_by = now + _REFILL_WAIT
        crowded = self._crowded_out(now) if now < self._refilled_by else set()
        for waiting in list(self._waiting):
            options = waiting.options
            if len(self._calls) + len(due) >= self._inner.slots:
                break
            deferred = options in crowded and waiting.due > 0 and now < waiting.since + _MAX_SLOT_WAIT
            if deferred:
                waiting.due = max(waiting.due, self._refilled_by)
            if options and options.calls and counts[options] >= options.calls:
                continue
            # Without a free slot, half of the jobs start. If all did, batches with many keys would shrink to one job.
            if waiting.due > now and not self._stops() and not (full and not deferred and surplus[options] > 0):
                pause = min(pause, waiting.due - now)
            elif self._prune(waiting):
                due.append(waiting)
                counts[options] += 1
                surplus[options] -= 2 * len(waiting.members)
        if unconfirmed := [m for w in due for m in w.members if m.facts.get("unstarted") or now > w.since + _MAX_UNCHECKED_WAIT]:
            _confirm(unconfirmed)
            due, pause = [waiting for waiting in due if self._prune(waiting)], 0
        self._inner.submit([self._begin(waiting) for waiting in due])
        return pause

    def _crowded_out(self, now: float) -> set[BatchOptions]:
        """Returns the handlers whose partial batches should wait for more jobs, given that slots are scarce.

        A claim cannot choose kinds. If a fast handler started a partial batch, a slow one would get some of the freed slots,
        and each batch would be smaller than the last. A handler waits only while its own jobs and another's keep arriving.
        """
        recent = [options for options, at in self._called_at.items() if now < at + _MAX_SLOT_WAIT]
        active = [options for options in recent if self._arrivals - self._last_arrival[options] < 4 * options.size]
        can_grow = self._jobs < self.slots or self._calls or len(self._waiting) > len(self._open)
        if len(active) < 2 or not can_grow:
            return set()
        return {one for one in active if sum(len(w.members) for w in self._open.values() if w.options is one) < one.size}

    def _begin(self, waiting: _Waiting) -> Attempt:
        self._remove(waiting)
        options, call = waiting.options, waiting.members[0]
        if options:
            call, self._called_at[options] = Batch(waiting.members), time.monotonic()
            call.weight = max(len(waiting.members), math.ceil(self._inner.slots / (options.calls or math.inf)))
        self._calls.add(call)
        self._counts[options] += 1
        self._surplus[options] -= 2 * len(waiting.members)
        self._jobs_in_calls += len(waiting.members)
        return call

    def _end(self, call: Attempt, item: bytes) -> None:
        if call not in self._calls:
            return
        self._jobs_in_calls -= len(call.members)
        self._calls.remove(call)
        options, now = self._settings.batches.get(call.handler_key), time.monotonic()
        self._counts[options] -= 1
        self._surplus[options] += len(call.members)
        call.outcome = item
        for member, line in zip(call.members, item.split(b"\n")):
            member.cancelled, member.batch = call.cancelled, None  # a cycle would keep the args in memory
            too_old = now >= member.retry_by and len(call.members) > 1 and member.log_status == "failed"
            if too_old and _json.decode(line)["outcome"] == "retry":  # it gets a last try alone
                line = member.item(outcome="release")
            self._settle(member, line)

    def _settle(self, attempt: Attempt, item: bytes) -> None:
        self._jobs -= 1
        self._finish(attempt, item)


def _confirm(attempts: list[Attempt]) -> None:
    """Tells the server that jobs start now, and interrupts those that must not."""
    last, body = attempts[-1], _json.encode({"jobs": [attempt.fence for attempt in attempts]})
    try:
        response = last.transport.request("POST", last.worker + "/start", body, timeout=10, retry_for=1)
        started = {(job["id"], job["claim"]) for job in response["started"]}
        refused = [attempt for attempt in attempts if (attempt.facts["id"], attempt.facts["claim"]) not in started]
    except CoppiceError as error:
        if refused := [attempt for attempt in attempts if attempt.facts.get("unstarted")]:
            log.warning("coppice: releasing jobs whose start cannot be recorded: %s", error)
    for attempt in refused:
        attempt.interrupt("cancelled")


def _size(attempt: Attempt) -> int:
    """Estimates the bytes of a job's args, faster than JSON could."""
    try:
        return len(marshal.dumps(attempt.facts.get("args")))
    except ValueError:  # nested too deeply
        return _MAX_BYTES
