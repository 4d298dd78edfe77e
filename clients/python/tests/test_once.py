from __future__ import annotations

import os
import threading
from collections.abc import Callable
from unittest import mock

from support import TIMEOUT, Case, admin, eventually

import coppice
from coppice._claim import current
from coppice._outcomes import Reason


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

    def test_work_that_was_not_done_is_tried_again(self) -> None:
        errors = {
            "snooze": coppice.Snooze(0),
            "message": coppice.NotDone("refused"),
            "timeout": coppice.NotDone(TimeoutError()),
            "delay": coppice.NotDone(coppice.RetryAfter(0)),
        }
        self.start(self.worker(lambda job: errors.pop(job.args, "paid")))
        for name in list(errors):
            self.assertEqual(self.wait(self.pay(name)), "paid")

    def test_not_done_may_be_fatal(self) -> None:
        self.start(self.worker(lambda job: coppice.NotDone(coppice.Fatal("declined"))))
        dead = self.raised(coppice.JobDeadError, self.wait, self.pay("declined"))
        self.assertEqual([dead.reason, dead.error], ["fatal", "declined"])

    def test_args_that_do_not_fit_leave_no_question(self) -> None:
        def handler(job: coppice.Job[int]) -> None:
            pass

        self.start(self.worker(handler))
        self.assertEqual(self.raised(coppice.JobDeadError, self.wait, self.pay("text")).reason, "undecodable")

    def test_a_job_may_pass_on_that_its_step_was_not_done(self) -> None:
        def charge(attempt: int) -> int:
            if attempt == 1:
                raise coppice.NotDone(ConnectionRefusedError())
            return attempt

        self.start(self.worker(lambda job: job.once("charge", lambda: charge(job.attempt))))
        self.assertEqual(self.wait(self.pay("step")), 2)

    def test_an_unclear_end_is_not_tried_again(self) -> None:
        ends: dict[str, Callable[[], object]] = {
            "error": ConnectionResetError,
            "delay": lambda: coppice.RetryAfter(0),
            "fatal": coppice.Fatal,
            "exit": SystemExit,
            "unsendable result": object,
            "lost lease": lambda: fail_after("lost"),
            "snooze at shutdown": lambda: fail_after("shutdown") and coppice.Snooze(0),
            "skip at shutdown": lambda: fail_after("shutdown") and coppice.Skip(),
        }
        self.start(self.worker(lambda job: ends.pop(job.args, str)()))
        for name in list(ends):
            with self.subTest(name):
                self.assert_undecided(self.pay(name))

    def test_a_retry_of_a_stalled_tree_decides_only_if_it_is_allowed_to(self) -> None:
        operator = coppice.Client(token=os.environ["TEST_ADMIN_TOKEN"])
        errors = [ConnectionResetError()]
        self.start(self.worker(lambda job: errors.pop() if errors else "paid"))
        payment = self.job(dedup_key=self.id(), once_for="1h")
        tree = self.client.insert({"kind": "coppice.group", "queue": payment["queue"], "children": [payment]}).id
        self.raised(coppice.JobStalledError, self.wait, tree)
        self.assertIn("may have happened", str(self.raised(coppice.CoppiceError, operator.retry, tree)))
        self.assertEqual(operator.retry(tree, allow=["undecided"]), 1)
        self.wait(tree)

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
