"""Coroutines that block or check for interruptions, and handlers with annotations of their own."""

import asyncio
import threading
from typing import Generic, TypeVar

from support import TIMEOUT, Case, admin

import coppice
from coppice.testing import run_handler

T = TypeVar("T")
PairJob = coppice.Job[tuple[int, int]]


class Job(Generic[T]):
    """The application's own description of a job."""


class BlockingCoroutinesTest(Case):
    def test_async_handlers_sleep_side_by_side(self):
        started = set()

        async def handler(job):
            started.add(job.id)
            while len(started) < 4:
                job.sleep(0.01)

        worker = self.worker(handler, grace=0)
        worker.handler("wrapped")(lambda job: handler(job))
        self.start(worker)
        for kind in ("task", "wrapped", "task"):
            started.clear()
            for job in self.client.insert_many([self.job(kind, max_attempts=1)] * 4):
                self.wait(job)

    def test_an_async_handler_waits_for_a_job_of_its_worker(self):
        begun, waiting = threading.Event(), threading.Event()

        async def inner(job):
            begun.set()
            while not waiting.is_set():
                await asyncio.sleep(0.01)
            return job.attempt

        async def outer(job):
            id = self.insert(max_attempts=1)
            if job.kind == "late":
                await asyncio.to_thread(begun.wait)
            waiting.set()
            return self.wait(id)

        worker = self.worker(inner)
        for kind in ("late", "early"):
            worker.handler(kind)(outer)
        self.start(worker)
        for kind in ("late", "early", "early"):
            self.assertEqual(self.wait(self.insert(kind, max_attempts=1)), 1)

    def test_a_coroutine_that_checks_for_interruptions_can_save_its_work(self):
        async def handler(job):
            try:
                while True:
                    job.raise_if_interrupted()
                    worker.stop()
                    await asyncio.sleep(0.01)
            except coppice.Interrupted:
                job.save_checkpoint("saved")
                raise

        id, worker = self.insert(), self.worker(handler, grace=0)
        worker.run()
        self.assertEqual(admin(f"/jobs/{id}")["state"], "ready")
        self.start(self.worker(lambda job: job.checkpoint))
        self.assertEqual(self.wait(id), "saved")

    def test_a_coroutine_that_stops_checking_is_cancelled(self):
        cancelled = threading.Event()

        async def handler(job):
            try:
                job.raise_if_interrupted()
                await asyncio.sleep(600)
            finally:
                cancelled.set()

        self.insert(timeout=0.05, max_attempts=1)
        self.start(self.worker(handler))
        self.assertTrue(cancelled.wait(TIMEOUT))

    def test_only_the_clients_own_job_type_converts_args(self):
        def handler(job):
            return type(job.args).__name__

        for annotation, want in [
            (Job[tuple], "list"),
            ("Job[tuple]", "list"),
            ("TypedJob[Unknown]", "list"),
            ("any text", "list"),
            ("coppice.Job", "list"),
            ("PairJob", "tuple"),
        ]:
            handler.__annotations__ = {"job": annotation}
            self.assertEqual(run_handler(handler, [1, 2]).result, want, annotation)
