import http.server
import os
import subprocess
import sys
import threading

from libraries import needs
from support import PROXY, TIMEOUT, Case

import coppice

TRACE = {"traceparent": "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01", "tracestate": "shop=1"}


class OperationsTest(Case):
    def setUp(self):
        super().setUp()
        self.client = coppice.Client(token=os.environ["TEST_ADMIN_TOKEN"])
        self.lossy = coppice.Client(PROXY + "/lossy", os.environ["TEST_ADMIN_TOKEN"])

    def drain(self, handler, client=None):
        worker = self.worker(handler, client or coppice.Client())
        worker.finalizer("task")(lambda job, children: {child.key: child.result for child in children.results()})
        worker.run(until_idle=True)

    def test_cancel_reaches_descendants_and_survives_a_lost_response(self):
        tree = self.client.insert(self.job(children=[self.job(children=[self.job()])]))
        self.lossy.cancel(tree, reason="not needed")
        self.assertEqual([self.client.get(id)["state"] for id in tree.ids], ["cancelled"] * 3)
        self.assertEqual(self.raised(coppice.JobCancelledError, self.wait, tree).reason, "not needed")
        done = self.insert()
        self.drain(lambda job: None)
        self.assertEqual(self.raised(coppice.APIError, self.client.cancel, done).type, "job-not-live")

    def test_unknown_jobs_and_missing_roles_are_explained(self):
        for method in ("get", "cancel", "signal", "retry", "logs", "results"):
            with self.subTest(method):
                self.assertEqual(self.raised(coppice.APIError, getattr(self.client, method), 10**15).status, 404)
                self.assertIn("operator", str(self.raised(coppice.APIError, getattr(coppice.Client(), method), 1)))

    def test_a_stalled_tree_is_inspected_and_retried(self):
        def fail(job):
            job.logger.info("opening the file")
            raise coppice.Fatal("no such file")

        tree = self.client.insert(self.job(children=[self.job(key="a"), self.job(key="b")]))
        self.drain(fail)
        self.assertIn("opening the file", self.client.logs(tree.ids[1])[0]["text"])
        self.assertEqual([(row["state"], row["error"]) for row in self.client.results(tree)], [("dead", "no such file")] * 2)
        self.assertEqual([self.client.retry(tree), self.client.retry(tree)], [2, 0])
        self.drain(lambda job: 2**70)
        rows = list(self.lossy.results(tree))
        self.assertEqual([(row["key"], row["result"]) for row in rows], [("a", 2**70), ("b", 2**70)])
        self.assertEqual(set(rows[0]), coppice.ResultRow.__required_keys__)
        self.assertEqual(list(self.client.results(self.insert(children=[]))), [])

    def test_a_refused_retry_raises(self):
        _, orphan = self.client.insert(self.job(on_dead="proceed", children=[self.job()])).ids
        self.drain(lambda job: coppice.Fatal("no"))
        self.assertIn(str(orphan), str(self.raised(coppice.CoppiceError, self.client.retry, orphan)))
        self.assertEqual(self.client.retry(orphan, detach=True), 1)

    def test_ciphertext_is_no_result(self):
        tree = self.insert(children=[self.job(key="a")])
        self.drain(lambda job: 1, coppice.Client(os.environ["TEST_ENCRYPTING_URL"]))
        self.assertEqual(self.raised(coppice.APIError, list, self.client.results(tree)).type, "encrypted-job")

    def test_a_broken_download_is_repeated_and_other_servers_are_explained(self):
        row, head = b'{"result":1}\n', b"HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Type: application/x-ndjson\r\n"
        responses = [
            head + b"Transfer-Encoding: chunked\r\n\r\nd\r\n" + row + b"\r\n",
            head + b"Content-Length: 26\r\n\r\n" + row,
            head + b"Content-Length: 26\r\n\r\n" + row * 2,
            b"HTTP/1.0 200 OK\r\nContent-Type: text/html\r\n\r\nSign in",
            b'HTTP/1.0 404 Not Found\r\n\r\n{"type": "urn:coppice:problem:no-such-route"}',
        ]

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                self.wfile.write(responses.pop(0))

        server = http.server.HTTPServer(("127.0.0.1", 0), Handler)
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        self.addCleanup(lambda: (server.shutdown(), server.server_close()))
        client = coppice.Client(f"http://127.0.0.1:{server.server_port}", "token")
        self.assertEqual(len(list(client.results(1))), 2)
        self.assertIn("check the URL", str(self.raised(coppice.APIError, client.results, 1)))
        self.assertIn("server is older", str(self.raised(coppice.APIError, client.results, 1)))

    def test_a_chain_runs_in_order_and_waits_for_a_signal(self):
        step = coppice.job("task", queue=self.queue)
        steps = coppice.chain(step, [], (step, {**step, "key": "task-2"}), coppice.wait_for("go", queue=self.queue), step)
        self.assertEqual(step, self.job())
        last = coppice.job("task", key="last", after=[steps[0], "task-3"], queue=self.queue)
        tree = self.client.insert(coppice.job("task", children=iter([*steps, last]), queue=self.queue))
        self.drain(lambda job: list(job.inputs))
        self.assertEqual(self.lossy.signal(tree, "go", False)["status"], "repeated")
        self.drain(lambda job: job.inputs["go"])
        want = {"task": [], "task-2": ["task"], "task-3": ["task"], "go": False, "task-4": False, "last": ["task", "task-3"]}
        self.assertEqual(self.wait(tree), want)

    def test_a_step_may_skip_its_timeout(self):
        step = coppice.wait_for("go", timeout="10m", skip_on_timeout=True)
        self.assertEqual(step["wait_for"], {"name": "go", "timeout": "10m", "skip_on_timeout": True})

    def test_a_step_has_needs(self):
        week: coppice.Need = {"schedule": "visits", "step": "count", "from": "-6d"}
        self.assertEqual(coppice.job("trend", needs=[week]), {"kind": "trend", "needs": [week]})

    def test_a_step_is_rejected(self):
        step = self.client.insert(coppice.wait_for("go", prompt="Go?", queue=self.queue))
        self.client.signal(step, reject=True, reason="too dear")
        self.assertIn("too dear", self.raised(coppice.JobDeadError, self.wait, step).error)

    def test_builders_explain_mistakes(self):
        self.assertIn("'queu'", str(self.raised(TypeError, coppice.job, "a", queu="q")))
        self.assertIn("no key", str(self.raised(ValueError, coppice.job, "b", after=coppice.job("a"))))
        self.assertIn("not str", str(self.raised(TypeError, coppice.chain, "a", "b")))

    def test_trace_context_reaches_children_and_the_inserts_of_handlers(self):
        document, inserted = self.job(children=[self.job(key="a")]), []
        tree = coppice.Client(trace_context=lambda: TRACE).insert(document, idempotency_key=self.queue)
        self.assertEqual(coppice.Client().insert(document, idempotency_key=self.queue), tree)
        self.drain(lambda job: inserted.append(self.insert("other")))
        for id in (*tree.ids, inserted[0]):
            self.assertLessEqual(TRACE.items(), self.client.get(id)["meta"].items())
        malformed = coppice.Client(trace_context=lambda: {"traceparent": "a\r\nb"}).insert(self.job())
        self.assertFalse(self.client.get(malformed).get("meta"))

    def test_the_current_span_is_the_default_context(self):
        trace = needs("opentelemetry.trace")
        with trace.use_span(trace.NonRecordingSpan(trace.SpanContext(7, 9, False))):
            id = self.insert()
        self.assertEqual(self.client.get(id)["meta"]["traceparent"], f"00-{7:032x}-{9:016x}-00")

    def test_clients_work_after_a_fork(self):
        program = """if True:
            import asyncio, os, signal, sys, coppice
            blocking, awaiting = coppice.Client(), coppice.AsyncClient()
            def use():
                job = {"kind": "task", "queue": sys.argv[1]}
                blocking.insert(job), asyncio.run(awaiting.insert(job))
                return {client._transport._idle[-1].sock.getsockname() for client in (blocking, awaiting)}
            before = use()
            if os.fork() == 0:
                signal.alarm(int(sys.argv[2]))
                sys.exit("the child used its parent's connection" if use() & before else 0)
            assert os.wait()[1] == 0 and use() == before
        """
        subprocess.run([sys.executable, "-Wignore", "-c", program, self.queue, str(TIMEOUT)], check=True)
