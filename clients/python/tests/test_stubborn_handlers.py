"""Handlers that ignore interruptions, block the event loop, or raise a group of errors."""

import asyncio
import builtins
import logging.handlers
import re
import sys
import threading
import time
import unittest
from unittest import mock

from support import Case, admin, eventually

import coppice

session = threading.local()


def current_job():
    return session.job


class StubbornHandlersTest(Case):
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

    def test_a_timeout_that_was_set_abandons_handlers(self):
        for id in self.run_for_15_minutes({}, timeout=600):
            self.assertIn("timed out", self.raised(coppice.JobDeadError, self.wait, id).error)
        self.logged("is left running")

    def test_a_coroutine_can_be_cancelled_after_the_default_timeout(self):
        function, coroutine, batch = self.run_for_15_minutes({})
        self.logged(f"job {coroutine} .* keeps its slot")
        admin("/jobs/cancel", {"ids": [coroutine]})
        self.raised(coppice.JobCancelledError, self.wait, coroutine)
        self.assert_they_finish([function, batch])

    def test_a_blocked_loop_and_a_thread_local_are_reported(self):
        async def handler(job):
            return self.finish.wait() or current_job()

        self.client.insert_many([self.job()] * 2)
        self.start(self.worker(handler))
        self.logged("threading.local 'session'")
        self.logged("blocks the event loop")
        self.finish.set()

    @unittest.skipIf(sys.version_info < (3, 11), "needs ExceptionGroup")
    def test_a_fatal_error_in_a_group_decides_the_outcome(self):
        group = builtins.ExceptionGroup("both", [coppice.Fatal("gone"), OSError("busy")])
        id = self.insert(backoff={"base": "1h", "cap": "1h"})
        self.worker(lambda job: group).run(until_idle=True)
        self.assertEqual(admin(f"/jobs/{id}")["state"], "dead")
