import asyncio
import contextlib
import http.client
import logging.handlers
import re
import socket
import threading
from unittest import mock

from support import TIMEOUT, Case, admin, eventually

import coppice


class StuckHandlersTest(Case):
    def setUp(self):
        super().setUp()
        self.unblock = threading.Event()
        self.addCleanup(self.unblock.set)
        self.records, logger = logging.handlers.BufferingHandler(10_000), logging.getLogger("coppice")
        self.addCleanup(logger.setLevel, logger.level)
        self.addCleanup(logger.removeHandler, self.records)
        logger.setLevel(logging.INFO)
        logger.addHandler(self.records)

    def block(self, job):
        return self.unblock.wait() if job.args == "block" else "fine"

    def logged(self, pattern):
        def search():
            return re.search(pattern, "\n".join(record.getMessage() for record in self.records.buffer))

        eventually(search)
        return search()

    def probe(self, path):
        port = int(self.logged(r"probes on 127\.0\.0\.1:(\d+)")[1])
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=TIMEOUT)) as connection:
            connection.request("GET", path)
            return connection.getresponse().status

    def test_a_blocked_thread_fails_its_attempt_and_frees_its_slot(self):
        self.start(self.worker(self.block, concurrency=1))
        id = self.insert(args="block", timeout=0.05, max_attempts=1)
        self.assertIn("timed out", self.raised(coppice.JobDeadError, self.wait, id).error)
        self.assertEqual(self.wait(self.insert()), "fine")

    def test_a_blocked_thread_keeps_its_group(self):
        first, second = self.insert(args="block", timeout=0.05, max_attempts=1, group=self.queue), self.insert(group=self.queue)
        self.start(self.worker(self.block))
        self.logged("holds its group")
        self.unblock.set()
        self.assertEqual([self.wait(first), self.wait(second)], [True, "fine"])

    def test_a_shutdown_fails_a_job_that_kept_its_group(self):
        id = self.insert(args="block", timeout=0.05, max_attempts=1, group=self.queue)
        with mock.patch("coppice._executor._MAX_STUCK", 0):
            self.raised(coppice.CoppiceError, self.worker(self.block, concurrency=1, grace=0).run)
        self.assertEqual(admin(f"/jobs/{id}")["state"], "dead")

    def test_abandoned_threads_are_bounded(self):
        self.client.insert_many(self.job(args="block", timeout=0.05, max_attempts=1) for _ in range(100))
        self.start(self.worker(self.block, concurrency=100, health=0))
        eventually(lambda: self.probe("/healthz") == self.probe("/readyz") == 503)
        id = self.insert(max_attempts=1)
        self.raised(coppice.WaitTimeoutError, self.client.wait, id, timeout=0.3)
        self.unblock.set()
        self.assertEqual([self.wait(id), self.probe("/healthz")], ["fine", 200])

    def test_a_handler_that_blocks_the_loop_fails_alone_and_ends_the_run(self):
        async def handler(job):
            self.block(job)
            await asyncio.sleep(600)

        healthy, culprit = self.insert(max_attempts=1), self.insert(args="block", timeout=0.05, max_attempts=1)
        with mock.patch("coppice._executor._MAX_STUCK", 0):
            error = self.raised(coppice.CoppiceError, self.worker(handler).run)
        self.assertIn(f"job {culprit} (task) blocks the event loop", str(error))
        self.assertEqual([admin(f"/jobs/{id}")["state"] for id in (healthy, culprit)], ["ready", "dead"])

    def test_a_draining_worker_is_alive_but_not_ready(self):
        started = threading.Event()
        self.insert(args="block")
        self.start(worker := self.worker(lambda job: (started.set(), self.block(job)), health=0, grace=TIMEOUT))
        self.assertTrue(started.wait(TIMEOUT))
        self.assertEqual([self.probe("/readyz"), self.probe("/")], [200, 404])
        worker.stop()
        self.assertEqual([self.probe("/healthz"), self.probe("/readyz")], [200, 503])
        self.unblock.set()

    def test_a_health_port_that_is_taken_is_an_error(self):
        with socket.create_server(("127.0.0.1", 0)) as taken:
            error = self.raised(coppice.CoppiceError, self.worker(print, health=taken.getsockname()[1]).run)
        self.assertIn("cannot serve health probes", str(error))

    def test_a_missing_finalizer_is_reported(self):
        self.insert(children=[self.job()])
        self.worker(self.block).run(until_idle=True)
        self.logged('"task".*finalizer')
