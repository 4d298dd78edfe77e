import sys
import threading

from support import TIMEOUT, Case, admin, eventually

import coppice


class Unprintable(Exception):
    def __str__(self):
        raise RuntimeError


def throw(error):
    raise error


class WorkerTest(Case):
    def test_a_handler_gets_its_facts_and_exact_integers(self):
        args = {"n": 2**70 + 1, "outcome": "fatal"}
        root, id = self.client.insert(self.job(children=[self.job(args=args, key="k", tags=["t"], meta={"m": "v"}, max_attempts=3)])).ids

        async def handler(job):
            return [job.id, job.args, job.parent_id, job.root_id, job.key, job.tags, job.meta, job.attempt, job.max_attempts, job.round]

        self.worker(handler).run(until_idle=True)
        self.assertEqual(self.wait(id), [id, args, root, root, "k", ["t"], {"m": "v"}, 1, 3, 0])

    def test_finalizers_page_through_results_and_fan_out_again(self):
        worker = self.worker(lambda job: coppice.Fatal("odd") if job.args == "bad" else job.args, concurrency=100)
        worker.handler("sum")(lambda job: coppice.FanOut([*(self.job(args=n) for n in range(1, 1051)), self.job(args="bad", key="b")]))

        @worker.finalizer("sum")
        def add_up(job, children):
            if job.round == 1:
                raise coppice.FanOut([self.job(args=-1, key="last")])
            return {
                "sum": sum(child.result for child in children.results()),
                "second": [child.key for child in children.results(round=2)],
                "dead": [[child.key, child.reason, child.error] for child in children.dead_children()],
                "counts": [children.completed, children.dead],
            }

        id = self.insert("sum", on_dead="proceed")
        worker.run(until_idle=True)
        self.assertEqual(self.wait(id), {"sum": 551_774, "second": ["last"], "dead": [["b", "fatal", "odd"]], "counts": [1051, 1]})

    def test_retry_snooze_and_cancel(self):
        steps = [coppice.Snooze(0), ValueError("flaky"), coppice.RetryAfter("1ms", "busy"), coppice.Cancel("enough")]
        attempts = []
        self.start(self.worker(lambda job: (attempts.append(job.attempt), throw(steps.pop(0)))))
        id = self.insert(backoff={"base": "1ms"})
        self.assertEqual(self.raised(coppice.JobCancelledError, self.wait, id).reason, "enough")
        self.assertEqual(attempts, [1, 1, 2, 3])

    def test_a_bad_outcome_fails_only_its_job(self):
        cycle = []
        cycle.append(cycle)
        cases = [
            (lambda: float("nan"), "result cannot be encoded"),
            (lambda: {1}, "set is not JSON"),
            (lambda: cycle, "Circular"),
            (lambda: "\ud800", "surrogate"),
            (lambda: "\0", "NUL"),
            (lambda: "x" * 300_000, "bytes"),
            (lambda: "x" * 3_000_000, "larger than"),
            (lambda: coppice.FanOut([{"kind": "task", "args": {1}}]), "children cannot be encoded"),
            (lambda: coppice.FanOut([{"kind": "task", "colour": 1}]), "colour"),
            (lambda: coppice.Snooze("soon"), "soon"),
            (lambda: sys.exit(3), "SystemExit: 3"),
            (lambda: throw(KeyboardInterrupt()), "KeyboardInterrupt"),
            (lambda: throw(Unprintable()), "Unprintable"),
            (lambda: throw(OSError("\udc80\0" * 100_000)), "OSError: \\udc80"),
        ]
        good, *bad = self.client.insert_many(self.job(args=n, max_attempts=1) for n in range(-1, len(cases)))
        self.worker(lambda job: "fine" if job.args < 0 else cases[job.args][0](), concurrency=20).run(until_idle=True)
        self.assertEqual(self.wait(good), "fine")
        for job, (_, text) in zip(bad, cases):
            with self.subTest(text):
                self.assertIn(text, self.raised(coppice.JobDeadError, self.wait, job).error)
        reasons = [self.raised(coppice.JobDeadError, self.wait, job).reason for job in bad[:10]]
        self.assertEqual(reasons, ["bad_result"] * 7 + ["bad_fan_out"] * 2 + ["fatal"])

    def test_a_timeout_interrupts_and_a_checkpoint_survives(self):
        def handler(job):
            if job.checkpoint:
                return job.checkpoint
            job.interrupted.wait(TIMEOUT)
            job.save_checkpoint({"row": 7})
            job.raise_if_interrupted()

        id = self.insert(timeout=0.05, backoff={"base": "1ms"})
        self.start(self.worker(handler))
        self.assertEqual(self.wait(id), {"row": 7})
        self.assertEqual(admin(f"/jobs/{id}")["failures"][0]["outcome"], "timeout")

    def test_progress_and_cancellation(self):
        id = self.insert()
        self.start(self.worker(lambda job: (job.report_progress(0.1), job.report_progress(0.5), job.sleep(2 * TIMEOUT)), lease=6))
        eventually(lambda: admin(f"/jobs/{id}").get("progress") == 0.5)
        admin("/jobs/cancel", {"ids": [id]})
        self.raised(coppice.JobCancelledError, self.wait, id)

    def test_only_free_slots_are_filled(self):
        started, finish = threading.Semaphore(0), threading.Event()
        jobs = self.client.insert_many(self.job() for _ in range(5))
        self.start(self.worker(lambda job: (started.release(), finish.wait(TIMEOUT)), concurrency=2))
        self.assertTrue(started.acquire(timeout=TIMEOUT) and started.acquire(timeout=TIMEOUT))
        self.assertEqual([admin(f"/jobs/{job.id}")["state"] for job in jobs].count("running"), 2)
        finish.set()
        for job in jobs:
            self.wait(job)
