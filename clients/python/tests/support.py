"""What the tests share. internal/tests/clienttest starts the server and the proxy: run make clients-test."""

import concurrent.futures
import json
import logging
import os
import time
import unittest
import urllib.request

import coppice

PROXY = os.environ["TEST_PROXY"]
TOKEN = os.environ["COPPICE_API_TOKEN"]
TIMEOUT = 60  # only a failing test waits this long

logging.getLogger("coppice").addHandler(logging.NullHandler())
_opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def admin(path, body=None):
    headers = {"Authorization": "Bearer " + os.environ["TEST_ADMIN_TOKEN"], "Content-Type": "application/json"}
    data = None if body is None else json.dumps(body).encode()
    with _opener.open(urllib.request.Request(f"{PROXY}/direct/api/v1{path}", data, headers)) as response:
        return json.load(response)


def control(action):
    _opener.open(f"{PROXY}/control/{action}").close()


def eventually(condition):
    deadline = time.monotonic() + TIMEOUT
    while not condition():
        assert time.monotonic() < deadline, "the condition never held"
        time.sleep(0.02)


class Case(unittest.TestCase):
    """Each test has a queue of its own."""

    def setUp(self):
        self.queue = self._testMethodName
        self.client = coppice.Client()

    def job(self, kind="task", **fields):
        return {"kind": kind, "queue": self.queue, **fields}

    def insert(self, kind="task", **fields):
        return self.client.insert(self.job(kind, **fields)).id

    def worker(self, handler=None, client=None, **options):
        worker = coppice.Worker(client or self.client, queues=self.queue, **options)
        if handler:
            worker.handler("task")(handler)
        return worker

    def start(self, worker):
        """Runs the worker until the test ends, and returns a future."""
        executor = concurrent.futures.ThreadPoolExecutor(1)
        future = executor.submit(worker.run)
        self.addCleanup(lambda: (worker.stop(), future.result(TIMEOUT), executor.shutdown()))
        return future

    def wait(self, id):
        return self.client.wait(id, timeout=TIMEOUT)

    def raised(self, error_type, function, *args, **options):
        with self.assertRaises(error_type) as caught:
            function(*args, **options)
        return caught.exception
