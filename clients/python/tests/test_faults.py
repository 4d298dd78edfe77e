import os
import queue
import signal
import socket
import subprocess
import sys
import threading

from support import PROXY, TIMEOUT, Case, admin, control

import coppice

SLEEPER = """
import sys, coppice
worker = coppice.Worker(coppice.Client(), queues=sys.argv[1], grace=0.05)
worker.handler("task")(lambda job: (print("started", flush=True), job.sleep(600)))
worker.run()
"""


class FaultsTest(Case):
    def test_lost_answers_repeat_nothing(self):
        lossy, ran = coppice.Client(PROXY + "/lossy"), []
        worker = self.worker(lambda job: (ran.append(job.args), job.args)[1], lossy)
        worker.finalizer("sum")(lambda job, children: sum(child.result for child in children.results()))
        worker.handler("sum")(lambda job: (job.save_checkpoint(1), coppice.FanOut(self.job(args=n) for n in range(20)))[1])
        job = lossy.insert(self.job("sum"))
        self.assertEqual(len(admin("/jobs?queue=" + self.queue)["jobs"]), 1)
        self.start(worker)
        self.assertEqual(lossy.wait(job, timeout=TIMEOUT), 190)
        self.assertEqual(sorted(ran), list(range(20)))

    def test_the_server_is_killed_in_mid_job(self):
        started, finish = threading.Event(), threading.Event()
        id = self.insert()
        self.start(self.worker(lambda job: (started.set(), finish.wait(TIMEOUT), job.attempt)[2]))
        self.assertTrue(started.wait(TIMEOUT))
        control("kill")
        finish.set()
        control("start")
        self.assertEqual([self.wait(id), self.wait(self.insert())], [1, 1])

    def test_a_broken_idle_connection_is_not_a_try(self):
        impatient = coppice.Client(retry_for=0)
        impatient.insert(self.job())
        impatient._transport._idle[0].sock.shutdown(socket.SHUT_RDWR)
        self.assertEqual(impatient.insert(self.job()).inserted, 1)

    def test_a_worker_that_lost_its_lease_registers_again(self):
        events = queue.SimpleQueue()

        def handler(job):
            if job.attempt == 1:
                events.put("started")
                events.put(job.interrupted.wait(TIMEOUT))
            return job.attempt

        id = self.insert(backoff={"base": "1ms"})
        self.start(self.worker(handler, lease=6))
        events.get(timeout=TIMEOUT)
        control("expire")
        self.assertIs(events.get(timeout=TIMEOUT), True)
        self.assertEqual(self.wait(id), 2)

    def test_handlers_are_interrupted_when_heartbeats_fail_for_a_lease(self):
        events = queue.SimpleQueue()
        id = self.insert()
        self.start(self.worker(lambda job: (events.put("started"), events.put(job.interrupted.wait(TIMEOUT)), "late")[2], lease=4))
        events.get(timeout=TIMEOUT)
        control("kill")
        try:
            self.assertIs(events.get(timeout=TIMEOUT), True)
        finally:
            control("start")
        self.assertEqual(self.wait(id), "late")

    def test_wrong_credentials_end_the_run(self):
        for token, status in (("not-a-token", 401), (os.environ["TEST_VIEWER_TOKEN"], 403)):
            self.assertEqual(self.raised(coppice.APIError, self.worker(print, coppice.Client(token=token)).run).status, status)

    def test_a_signal_releases_jobs_without_using_an_attempt(self):
        id = self.insert(max_attempts=1)
        with subprocess.Popen([sys.executable, "-c", SLEEPER, self.queue], stdout=subprocess.PIPE) as process:
            self.assertEqual(process.stdout.readline(), b"started\n")
            process.send_signal(signal.SIGTERM)
            self.assertEqual(process.wait(TIMEOUT), 0)
        self.worker(lambda job: job.attempt).run(until_idle=True)
        self.assertEqual(self.wait(id), 1)

    def test_signals_that_arrive_together_count_once(self):
        def handler(job):
            for number in (signal.SIGTERM, signal.SIGINT):  # two of a kind may merge before Python sees them
                os.kill(os.getpid(), number)
            job.sleep(1)  # raises if the grace period is cut short
            return "first"

        id = self.insert()
        self.worker(handler, grace=TIMEOUT).run()
        self.worker(lambda job: "second").run(until_idle=True)
        self.assertEqual(self.wait(id), "first")
