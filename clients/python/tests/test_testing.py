import asyncio
import logging
import unittest

import coppice
from coppice.testing import run_finalizer, run_finalizer_async, run_handler, run_handler_async


class WithoutAServerTest(unittest.TestCase):
    def test_a_handler_gets_its_job_and_its_effects_are_recorded(self):
        def handler(job):
            job.save_checkpoint(job.checkpoint + 1)
            job.report_progress(0.5)
            job.logger.info("halfway")
            logging.getLogger("coppice.library").warning("slow")
            return job.args.pop(), job.inputs, job.attempt

        got = run_handler(handler, (1, 2), inputs={"a": 3}, checkpoint=4, attempt=6)
        self.assertEqual((got.outcome, got.result, got.checkpoint, got.progress), ("complete", [2, {"a": 3}, 6], 5, 0.5))
        self.assertRegex(got.log, "halfway\n.*slow\n")
        self.assertRaisesRegex(TypeError, "'atempt'", run_handler, handler, atempt=2)

    def test_outcomes_are_those_of_a_worker(self):
        self.assertEqual(run_handler(lambda job: coppice.FanOut([coppice.job("a", 1)])).children, [{"kind": "a", "args": 1}])
        self.assertEqual(run_handler(lambda job: coppice.Snooze(5)).delay, 5)
        self.assertEqual(run_handler(lambda job: float("nan")).outcome, "fatal")
        failed = run_handler(lambda job: job.args["file"])
        self.assertEqual((failed.outcome, failed.error), ("retry", "KeyError: 'file'"))

    def test_a_finalizer_gets_its_children(self):
        def finalizer(job, children):
            return children.total, {one.key: one.result for one in children.results()}, [one.error for one in children.dead_children()]

        got = run_finalizer(finalizer, results={"a": 1, "b": None}, dead_children=[coppice.DeadChild(9, "c", "task", "fatal", "no")])
        self.assertEqual(got.result, [3, {"a": 1}, ["no"]])

    def test_steps_run_once_across_attempts(self):
        first = run_handler(lambda job: job.once("charge", lambda: 7) / 0)
        self.assertEqual((first.outcome, first.steps), ("retry", {"charge": 7}))
        self.assertEqual(run_handler(lambda job: job.once("charge", lambda: 8), steps=first.steps).result, 7)
        self.assertEqual(run_handler(lambda job: job.once("charge", lambda: 1 / 0)).outcome, "fatal")

    def test_coroutines_run_on_the_loop_of_the_test(self):
        async def handler(job):
            return id(asyncio.get_running_loop())

        async def finalizer(job, children):
            return [child.result async for child in children.results_async()]

        async def test():
            self.assertEqual((await run_handler_async(handler)).result, id(asyncio.get_running_loop()))
            self.assertEqual((await run_handler_async(lambda job: 1)).result, 1)
            self.assertEqual((await run_finalizer_async(finalizer, results=[1, 2])).result, [1, 2])

        asyncio.run(test())
