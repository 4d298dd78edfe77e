import asyncio
import threading
import time
from unittest import mock

from support import TIMEOUT, Case, eventually

import coppice


class PrefetchTest(Case):
    def test_prefetched_jobs_run_once_within_the_concurrency(self):
        running, seen = set(), []

        def in_thread(job):
            running.add(job.id)
            seen.append((job.id, len(running)))
            time.sleep(0.002)  # so that handlers overlap
            running.remove(job.id)

        async def on_loop(job):
            await asyncio.to_thread(in_thread, job)

        ids = [self.insert(kind) for kind in ("task", "async") * 30]
        worker = self.worker(in_thread, concurrency=2, prefetch=20)
        worker.handler("async")(on_loop)
        worker.run(until_idle=True)
        self.assertEqual(sorted(id for id, _ in seen), ids)
        self.assertLessEqual(max(count for _, count in seen), 2)

    def test_a_job_behind_a_long_one_is_released_without_an_attempt(self):
        started, end = threading.Event(), threading.Event()
        *_, last = (self.insert(args=args) for args in ("short", "long", "short"))
        self.start(self.worker(lambda job: job.args == "long" and (started.set(), end.wait(TIMEOUT)), concurrency=1, prefetch=2))
        self.addCleanup(end.set)
        eventually(started.is_set)
        self.start(self.worker(lambda job: job.attempt))
        self.assertEqual(self.wait(last), 1)

    def test_a_job_that_a_crash_would_kill_does_not_wait_for_a_slot(self):
        started, end = threading.Event(), threading.Event()
        self.insert(), self.insert(args="long")
        last = self.insert(on_lost="dead_letter")
        with mock.patch("coppice._runner._PREFETCH_FOR", 3600):
            self.start(self.worker(lambda job: job.args == "long" and (started.set(), end.wait()), concurrency=1, prefetch=2))
            self.addCleanup(end.set)
            eventually(started.is_set)
            self.start(self.worker(lambda job: job.attempt))
            self.assertEqual(self.wait(last), 1)

    def test_bad_settings_are_refused(self):
        for options in ({"prefetch": -1}, {"prefetch": 1001}, {"prefetch": 1, "processes": 1}):
            self.assertIn("prefetch", str(self.raised(ValueError, coppice.Worker, self.client, **options)))
