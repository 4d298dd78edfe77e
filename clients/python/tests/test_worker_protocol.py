import asyncio
import collections
import contextlib
import http.client
import http.server
import importlib.util
import threading
import unittest
from unittest import mock

from support import PROXY, Case, admin

import coppice


class WorkerProtocolTest(Case):
    def behind_proxy(self, respond):
        """Returns a client. `respond(route)` gives the proxy's own status and body, or None to pass a request on."""

        class Proxy(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
                with contextlib.suppress(OSError), contextlib.closing(http.client.HTTPConnection(PROXY.split("//")[1])) as server:
                    if not (own := respond(self.path.split("?")[0].split("/")[-1])):
                        server.request(self.command, "/direct" + self.path, body, dict(self.headers))
                        response = server.getresponse()
                    status, data = own or (response.status, response.read())
                    self.send_response_only(status)
                    self.end_headers()
                    self.wfile.write(data)

            do_GET = do_DELETE = do_POST

        proxy = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Proxy)
        threading.Thread(target=proxy.serve_forever, args=(0.05,), daemon=True).start()
        self.addCleanup(lambda: (proxy.shutdown(), proxy.server_close()))
        return coppice.Client(f"http://127.0.0.1:{proxy.server_port}")

    def test_a_registered_worker_outlasts_a_proxys_refusals(self):
        left = collections.defaultdict(lambda: [(200, b"{}"), (302, b""), (400, b'{"type":"bad"}'), (404, b"not found")], workers=[])
        worker = self.worker(lambda job: 1, self.behind_proxy(lambda route: left[route] and left[route].pop()))
        worker.finalizer("sum")(lambda job, children: [child.result for child in children.results()])
        self.start(worker)
        self.assertEqual(self.wait(self.insert("sum", max_attempts=1, children=[self.job(max_attempts=1)])), [1])

    def test_args_that_do_not_fit_are_undecodable(self):
        def handler(job: coppice.Job[int]):
            pass

        self.start(self.worker(handler))
        dead = self.raised(coppice.JobDeadError, self.wait, self.insert(args="x"))
        self.assertEqual([dead.reason, dead.error], ["undecodable", "args: expected an integer, got a string"])

    def test_a_wrong_url_ends_the_run(self):
        self.assertEqual(self.raised(coppice.APIError, self.worker(print, self.behind_proxy(lambda route: (404, b""))).run).status, 404)

    def test_a_run_can_wait_for_retries(self):
        id = self.insert(backoff={"base": "1500ms"})
        self.worker(lambda job: 1 / (job.attempt - 1)).run(until_idle=True, wait_for_retries=True)
        self.assertEqual(admin(f"/jobs/{id}")["state"], "completed")

    def test_a_run_until_idle_waits_for_suspects(self):
        left = [(200, b'{"idle":false}'), (200, b'{"idle":false,"suspects":true}')]
        self.worker(print, self.behind_proxy(lambda route: route == "idle" and left.pop())).run(until_idle=True)
        self.assertEqual(left, [])

    def test_a_step_is_repeated_only_if_it_was_not_done(self):
        calls = []

        def charge():
            calls.append("charge")
            if len(calls) == 1:
                raise coppice.NotDone("refused")
            return "receipt"

        def handler(job):
            receipt = job.once("charge", charge)
            return receipt if job.attempt == 3 else ValueError()

        self.start(self.worker(handler, coppice.Client(PROXY + "/lossy")))
        self.assertEqual([self.wait(self.insert(backoff={"base": "1ms"})), len(calls)], ["receipt", 2])

    def test_a_step_that_fails_is_never_repeated(self):
        def handler(job):
            with contextlib.suppress(ZeroDivisionError):
                job.once("charge", lambda: 1 / 0)
            job.once("charge", lambda: "again")

        self.start(self.worker(handler))
        self.assertEqual(self.raised(coppice.JobDeadError, self.wait, self.insert()).reason, "effect_in_flight")

    def test_a_cancellation_leaves_no_step_in_flight(self):
        calls, tasks, cancel_at = [], [], ["begin", "end"]

        def respond(route):
            if route in cancel_at and len(tasks) == ["begin", "end"].index(route) + 1:
                cancel_at.remove(route)
                tasks[-1].get_loop().call_soon_threadsafe(tasks[-1].cancel)

        async def handler(job):
            tasks.append(asyncio.current_task())
            await job.once_async("charge", lambda: asyncio.sleep(0, calls.append(job.attempt)))
            return job.attempt

        self.start(self.worker(handler, self.behind_proxy(respond)))
        self.assertEqual([self.wait(self.insert(backoff={"base": "1ms"})), calls], [3, [2]])

    @unittest.skipUnless(importlib.util.find_spec("opentelemetry"), "needs OpenTelemetry")
    def test_an_attempts_span_links_to_its_insert_and_reaches_its_children(self):
        from opentelemetry import trace

        links = []

        class Tracer(trace.NoOpTracer):
            def start_span(self, name, **options):
                links.extend(link.context.trace_id for link in options["links"])
                return trace.NonRecordingSpan(trace.SpanContext(len(links), 1, False))

        worker = self.worker(lambda job: coppice.FanOut([self.job("child")]))
        worker.handler("child")(lambda job: None)
        self.insert(meta={"traceparent": f"00-{77:032x}-{1:016x}-01"})
        with mock.patch.object(trace, "get_tracer", return_value=Tracer()):
            worker.run(until_idle=True)
        self.assertEqual(links, [77, 1])
