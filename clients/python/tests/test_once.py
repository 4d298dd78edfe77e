from __future__ import annotations

import threading
from collections.abc import Callable
from unittest import mock

from support import TIMEOUT, Case, admin, eventually

import coppice
from coppice._claim import current
from coppice._outcomes import Reason


def caused_by(cause: BaseException) -> Exception:
    error = coppice.RetryAfter(0, "the bank failed")
    error.__cause__ = cause
    return error


def fail_after(reason: Reason) -> Exception:
    attempt = current.get()
    assert attempt
    attempt.interrupt(reason)
    return ConnectionError("the request was cut short")


class OnceTest(Case):
    def pay(self, name: str, kind: str = "task") -> int:
        payment = coppice.job(kind, name, queue=self.job()["queue"], dedup_key=f"{self.id()} {name}", once_for="1h", backoff={"cap": 0.01})
        return self.client.insert(payment).id

    def assert_undecided(self, id: int) -> None:
        self.assertEqual(self.raised(coppice.JobDeadError, self.wait, id).reason, "effect_in_flight")

    def test_a_reported_failure_is_tried_again(self) -> None:
        errors = {"error": ValueError("declined"), "snooze": coppice.Snooze(0), "not done": coppice.NotDone(TimeoutError())}
        self.start(self.worker(lambda job: errors.pop(job.args, "paid")))
        for name in list(errors):
            self.assertEqual(self.wait(self.pay(name)), "paid")

    def test_an_unclear_end_is_not_tried_again(self) -> None:
        ends: dict[str, Callable[[], object]] = {
            "own timeout": TimeoutError,
            "wrapped timeout": lambda: caused_by(TimeoutError()),
            "exit": SystemExit,
            "unsendable result": object,
            "lost lease": lambda: fail_after("lost"),
            "snooze at shutdown": lambda: fail_after("shutdown") and coppice.Snooze(0),
        }
        self.start(self.worker(lambda job: ends.pop(job.args, str)()))
        for name in list(ends):
            with self.subTest(name):
                self.assert_undecided(self.pay(name))

    def test_a_batch_call_without_an_outcome_is_not_tried_again(self) -> None:
        worker = self.worker(print)
        worker.handler_batch("batch", size=10)(lambda jobs: {} if jobs[0].args == "empty" else None)
        self.start(worker)
        for name in ("empty", "none"):
            self.assert_undecided(self.pay(name, "batch"))

    def test_a_prefetched_job_that_never_started_returns_to_its_queue(self) -> None:
        started, end = threading.Event(), threading.Event()
        self.insert(), self.insert(args="long")
        last = self.pay("last")
        with mock.patch("coppice._runner._PREFETCH_FOR", 3600):
            self.start(self.worker(lambda job: job.args == "long" and (started.set(), end.wait(TIMEOUT)), concurrency=1, prefetch=2))
            self.addCleanup(end.set)
            eventually(started.is_set)
            eventually(lambda: admin(f"/jobs/{last}")["state"] != "running")
            self.start(self.worker(lambda job: job.attempt))
            self.assertEqual(self.wait(last), 1)
