import asyncio
import contextvars
import gc
import logging
import sys
import threading
import unittest
import weakref

from support import TIMEOUT, Case, admin, eventually

import coppice


async def throw(error):
    raise error


class AsyncHandlersTest(Case):
    def test_handlers_share_one_loop_across_runs(self):
        loops, shared = set(), []

        async def handler(job):
            loops.add(asyncio.get_running_loop())
            shared.append(asyncio.Semaphore())
            async with shared[0]:
                await asyncio.sleep(0.01)

        worker = self.worker(handler)
        worker.handler("wrapped")(lambda job: handler(job))
        for _ in range(2):
            jobs = self.client.insert_many(self.job(kind, max_attempts=1) for kind in ["task", "wrapped"] * 4)
            worker.run(until_idle=True)
            self.assertEqual([self.wait(job) for job in jobs], [None] * 8)
        self.assertEqual(len(loops), 1)

    def test_a_timeout_cancels_the_coroutine_and_lets_it_clean_up(self):
        cleaned = threading.Event()

        async def handler(job):
            try:
                await asyncio.sleep(600)
            finally:
                await asyncio.sleep(0.2)
                cleaned.set()

        self.start(self.worker(handler))
        self.assertIn("timed out", self.raised(coppice.JobDeadError, self.wait, self.insert(timeout=0.05, max_attempts=1)).error)
        self.assertTrue(cleaned.wait(TIMEOUT))

    def test_no_error_ends_the_loop(self):
        cases = {
            "SystemExit": lambda: asyncio.create_task(throw(SystemExit(1))),
            "KeyboardInterrupt": lambda: throw(KeyboardInterrupt()),
            "CancelledError": lambda: throw(asyncio.CancelledError()),
            "TimeoutError": lambda: throw(TimeoutError()),
            "StopIteration": lambda: asyncio.to_thread(next, iter(())),
            "stopped": lambda: (asyncio.get_running_loop().stop(), throw(ValueError("stopped")))[1],
        }

        async def handler(job):
            return await cases[job.args]() if job.args else "fine"

        self.start(self.worker(handler))
        for name in cases:
            self.assertIn(name, self.raised(coppice.JobDeadError, self.wait, self.insert(args=name, max_attempts=1)).error)
        self.assertEqual(self.wait(self.insert(args="")), "fine")

    @unittest.skipIf(sys.version_info < (3, 11), "needs TaskGroup")
    def test_grouped_errors_are_unwrapped(self):
        async def group(*coroutines):
            async with asyncio.TaskGroup() as tasks:
                for coroutine in coroutines:
                    tasks.create_task(coroutine)

        cases = [[ValueError("a"), coppice.Fatal("b")], [coppice.Skip("c"), ValueError("d")], [coppice.Skip("e")]]
        self.start(self.worker(lambda job: group(group(*map(throw, cases[job.args])))))
        fatal, failed, skipped = (self.insert(args=n, max_attempts=1) for n in range(3))
        dead = self.raised(coppice.JobDeadError, self.wait, fatal)
        self.assertEqual([dead.reason, dead.error], ["fatal", "b; ValueError: a"])
        self.assertEqual(self.raised(coppice.JobDeadError, self.wait, failed).error, "ValueError: d; c")
        self.assertEqual(self.raised(coppice.JobSkippedError, self.wait, skipped).reason, "e")

    def test_a_worker_in_the_applications_loop_releases_jobs_when_it_ends(self):
        async def application(cancel):
            started = asyncio.Queue()

            async def handler(job):
                started.put_nowait(asyncio.get_running_loop())
                await asyncio.sleep(600)

            running = asyncio.create_task(self.worker(handler, coppice.AsyncClient(), grace=0).run_async())
            self.assertIs(await asyncio.wait_for(started.get(), TIMEOUT), asyncio.get_running_loop())
            if cancel:
                running.cancel()
                with self.assertRaises(asyncio.CancelledError):
                    await running

        id = self.insert(max_attempts=1)
        for cancel in (True, False):
            asyncio.run(application(cancel))
            self.assertEqual(admin(f"/jobs/{id}")["state"], "ready")

    def test_a_cancelled_handlers_job_is_released_if_the_shutdown_reaches_it_late(self):
        jobs, interrupted = [], []

        async def handler(job):
            jobs.append(job)
            raise asyncio.CancelledError

        def stop_after_the_outcome_is_chosen(record):
            if "failed in attempt" in record.getMessage():
                worker.stop()
                interrupted.append(jobs[0].interrupted.wait(TIMEOUT))

        logging.getLogger("coppice").addFilter(stop_after_the_outcome_is_chosen)
        self.addCleanup(logging.getLogger("coppice").removeFilter, stop_after_the_outcome_is_chosen)
        id, worker = self.insert(max_attempts=1), self.worker(handler, grace=0)
        asyncio.run(worker.run_async(until_idle=True))
        self.assertEqual(interrupted, [True])
        self.assertEqual(admin(f"/jobs/{id}")["state"], "ready")

    def test_each_job_gets_a_copy_of_the_context(self):
        tenant = contextvars.ContextVar("tenant", default="unset")
        tenant.set("application")
        ids = [self.insert() for _ in range(4)]
        self.worker(lambda job: (tenant.get(), tenant.set("job"))[0], concurrency=1).run(until_idle=True)
        self.assertEqual([self.wait(id) for id in ids], ["application"] * 4)

    def test_a_failed_handlers_variables_are_freed_without_the_collector(self):
        alive = weakref.WeakSet()

        def handler(job):
            alive.add(job)
            raise coppice.Fatal

        async def async_handler(job):
            handler(job)

        worker = self.worker(handler)
        worker.handler("async")(async_handler)
        self.start(worker)
        gc.disable()
        self.addCleanup(gc.enable)
        for kind in ("task", "async"):
            self.raised(coppice.JobDeadError, self.wait, self.insert(kind))
        eventually(lambda: not alive)
