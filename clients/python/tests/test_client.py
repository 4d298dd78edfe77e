import pickle
import traceback

from support import PROXY, TOKEN, Case, admin

import coppice


class ClientTest(Case):
    def test_inserts_jobs_trees_and_batches(self):
        one = self.client.insert(self.job(args={"n": 2**70, "s": "é😀"}, dedup_key=self.queue, priority=3))
        stored = admin(f"/jobs/{one.id}")
        self.assertEqual((stored["args"], stored["priority"]), ({"n": 2**70, "s": "é😀"}, 3))
        self.assertTrue(self.client.insert(self.job(dedup_key=self.queue)).duplicate)
        self.assertEqual(self.client.insert(self.job(children=[self.job(), self.job()])).inserted, 3)
        self.assertEqual([job.inserted for job in self.client.insert_many(iter([self.job(), self.job(children=[self.job()])]))], [1, 2])
        self.assertEqual(self.client.insert_many([]), [])

    def test_an_idempotency_key_spans_calls(self):
        first, second = (self.client.insert(self.job(), idempotency_key="order 7") for _ in range(2))
        self.assertEqual(first, second)

    def test_invalid_jobs_are_explained(self):
        error = self.raised(coppice.APIError, self.client.insert, self.job(children=[self.job(priority=99999)]))
        self.assertEqual((error.status, error.type), (422, "invalid-job"))
        self.assertIn("children[0].priority", str(pickle.loads(pickle.dumps(error))))
        self.raised(ValueError, self.client.insert, self.job(args=float("nan")))
        self.raised(TypeError, self.client.insert, "task")
        self.assertEqual(self.raised(coppice.APIError, self.client.insert, self.job(args="x" * 3_000_000)).status, 413)

    def test_wait_reports_what_did_not_complete(self):
        id = self.insert()
        self.raised(coppice.WaitTimeoutError, self.client.wait, id, timeout=0)
        self.raised(TimeoutError, self.client.wait, id, timeout=0.05)
        admin("/jobs/cancel", {"ids": [id], "reason": "not needed"})
        self.assertEqual(self.raised(coppice.JobCancelledError, self.wait, id).reason, "not needed")
        self.assertEqual(self.raised(coppice.APIError, self.wait, 10**15).type, "not-found")
        root, child = self.client.insert(self.job(children=[self.job()])).ids
        self.worker(lambda job: coppice.Fatal("no such file")).run(until_idle=True)
        self.assertEqual(self.raised(coppice.JobStalledError, self.wait, root).stalled_by, child)
        dead = self.raised(coppice.JobDeadError, self.wait, child)
        self.assertEqual((dead.reason, dead.error), ("fatal", "no such file"))

    def test_urls_and_tokens_as_they_are_pasted(self):
        for suffix in ("", "/", "/api/v1", "/api/v1/\n"):
            self.assertEqual(coppice.Client(f"{PROXY}/direct{suffix}", TOKEN + "\n").insert(self.job()).inserted, 1)
        for url in ("localhost:8080", f"http://me:{TOKEN}@localhost", ""):
            self.assertNotIn(TOKEN, str(self.raised(ValueError, coppice.Client, url)))
        self.assertNotIn(TOKEN, str(self.raised(ValueError, coppice.Client, token=f"{TOKEN}\n{TOKEN}")))

    def test_redirects_are_refused_and_the_token_is_never_shown(self):
        self.assertEqual(self.raised(coppice.APIError, coppice.Client(PROXY + "/redirect").insert, self.job()).status, 307)
        self.assertEqual(admin("/jobs?queue=" + self.queue)["jobs"], [])
        down = coppice.Client(PROXY + "/down", retry_for=0.1)
        error = self.raised(coppice.UnavailableError, down.insert, self.job())
        self.assertIn("Bearer [token]", str(error))
        self.assertNotIn(TOKEN, "".join(traceback.format_exception(type(error), error, None)) + repr(down) + repr(vars(down)))
        self.raised(coppice.WaitTimeoutError, down.wait, 1, timeout=0.1)
