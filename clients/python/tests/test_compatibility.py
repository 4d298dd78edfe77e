"""Handlers that 0.2.0 and 0.3.0 treated differently, by default and with compatibility="0.2"."""

import asyncio
import builtins
import logging.handlers
import re
import sys
import threading
import time
import unittest
from unittest import mock

from support import TIMEOUT, Case, admin, eventually

import coppice

OPTION = '.*compatibility="0.2"'
session = threading.local()


def current_job():
    return session.job


class CompatibilityTest(Case):
    def setUp(self):
        super().setUp()
        self.started, self.finish = [], threading.Event()
        self.addCleanup(self.finish.set)
        self.records, logger = logging.handlers.BufferingHandler(10_000), logging.getLogger("coppice")
        logger.addHandler(self.records)
        self.addCleanup(logger.removeHandler, self.records)
        self.skipped, real = 0, time.monotonic
        clock = mock.patch("time.monotonic", lambda: real() + self.skipped)
        clock.start()
        self.addCleanup(clock.stop)

    def logged(self, pattern):
        eventually(lambda: any(re.search(pattern, record.getMessage()) for record in self.records.buffer))

    def run_for_15_minutes(self, fields, **options):
        """Starts a function, a coroutine and a batch that all ignore interruptions, and moves the clock."""

        def function(job):
            self.started.append(job)
            return self.finish.wait()

        async def coroutine(job):
            return await asyncio.to_thread(function, job)

        worker = self.worker(function, concurrency=3, lease=3600, **options)
        worker.handler("coroutine")(coroutine)
        worker.handler_batch("batch", size=1)(lambda jobs: {job.id: function(job) for job in jobs})
        ids = [self.insert(kind, max_attempts=1, **fields) for kind in ("task", "coroutine", "batch")]
        self.start(worker)
        eventually(lambda: len(self.started) == 3)
        self.skipped = 900
        return ids

    def assert_they_finish(self, ids):
        for id in ids:
            self.logged(f"job {id} .* keeps its slot")
        self.assertTrue(all(job.interrupted.is_set() for job in self.started))
        self.finish.set()
        self.assertEqual([self.wait(id) for id in ids], [True] * len(ids))

    def test_the_default_timeout_abandons_no_handler(self):
        self.assert_they_finish(self.run_for_15_minutes({}))

    def test_a_timeout_that_was_set_abandons_handlers_and_names_the_option(self):
        for id in self.run_for_15_minutes({}, timeout=600):
            self.assertIn("timed out", self.raised(coppice.JobDeadError, self.wait, id).error)
        self.logged("is left running" + OPTION)
        self.logged("was cancelled at its timeout" + OPTION)

    def test_the_option_lets_handlers_outlast_their_timeout(self):
        self.assert_they_finish(self.run_for_15_minutes({"timeout": 300}, compatibility="0.2"))

    def test_a_coroutine_can_be_cancelled_after_the_default_timeout(self):
        function, coroutine, batch = self.run_for_15_minutes({})
        self.logged(f"job {coroutine} .* keeps its slot")
        admin("/jobs/cancel", {"ids": [coroutine]})
        self.raised(coppice.JobCancelledError, self.wait, coroutine)
        self.assert_they_finish([function, batch])

    def test_the_option_gives_each_coroutine_a_thread(self):
        together, lock = threading.Barrier(3), threading.Lock()

        async def handler(job):
            session.job = job.id
            together.wait(TIMEOUT)
            with lock:
                await asyncio.sleep(0.01)
            return current_job()

        ids = [self.insert(max_attempts=1) for _ in range(3)]
        self.start(self.worker(handler, compatibility="0.2"))
        self.assertEqual([self.wait(id) for id in ids], ids)
        self.assertNotIn("compatibility", str([record.getMessage() for record in self.records.buffer]))

    def test_an_exit_in_a_task_fails_its_job_with_the_option(self):
        async def leave():
            sys.exit(3)

        async def handler(job):
            await asyncio.create_task(leave())

        self.start(self.worker(handler, compatibility="0.2"))
        self.assertIn("SystemExit", self.raised(coppice.JobDeadError, self.wait, self.insert(max_attempts=1)).error)

    def test_a_blocked_loop_and_a_thread_local_name_the_option(self):
        async def handler(job):
            return self.finish.wait() or current_job()

        self.client.insert_many([self.job()] * 2)
        self.start(self.worker(handler))
        self.logged("threading.local 'session'" + OPTION)
        self.logged("blocks the event loop" + OPTION)
        self.finish.set()

    @unittest.skipIf(sys.version_info < (3, 11), "needs ExceptionGroup")
    def test_the_option_retries_a_group_of_errors(self):
        group = builtins.ExceptionGroup("both", [coppice.Fatal("gone"), OSError("busy")])
        for compatibility, state in (("0.2", "scheduled"), (None, "dead")):
            id = self.insert(backoff={"base": "1h", "cap": "1h"})
            self.worker(lambda job: group, compatibility=compatibility).run(until_idle=True)
            self.assertEqual(admin(f"/jobs/{id}")["state"], state)
        self.logged("Fatal in a group" + OPTION)

    def test_a_bad_option_is_refused(self):
        self.assertIn('the string "0.2"', str(self.raised(ValueError, self.worker, compatibility=0.2)))
        self.assertIn("with processes", str(self.raised(ValueError, self.worker, compatibility="0.2", processes=1)))
