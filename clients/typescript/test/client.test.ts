import { deepEqual, equal, ok, rejects, throws } from "node:assert/strict";
import { test } from "node:test";
import { inspect } from "node:util";

import { Fatal, JobStalledError, WaitTimeoutError } from "@coppicehq/client";

import { admin, connect, proxy, setUp, token } from "./support.js";

test("inserts jobs, trees and batches", async (t) => {
  const { client, job, queue } = setUp(t);
  const one = await client.insert(job({ dedup_key: queue, run_at: new Date("2100-01-01T00:00:00Z") }));
  equal((await admin<{ run_at: string }>(`/jobs/${one.id}`)).run_at.slice(0, 4), "2100");
  equal((await client.insert(job({ dedup_key: queue }))).duplicate, true);
  equal((await client.insert(job({ children: [job(), job()] }))).inserted, 3);
  const many = await client.insertMany([job(), job({ children: [job()] })]);
  deepEqual([many[0]?.inserted, many[1]?.inserted], [1, 2]);
  deepEqual(await client.insertMany([]), []);
  deepEqual(await client.insert(job(), { idempotencyKey: "order 7" }), await client.insert(job(), { idempotencyKey: "order 7" }));
});

test("invalid jobs are explained", async (t) => {
  const { client, job } = setUp(t);
  await rejects(client.insert(job({ children: [job({ priority: 99999 })] })), { type: "invalid-job", message: /children\[0]\.priority/ });
  await rejects(client.insert(job({ args: { n: NaN } })), /JSON cannot hold NaN \(at "n"\)/);
  await rejects(client.insert(job({ args: "x".repeat(3_000_000) })), { status: 413 });
});

test("wait reports what did not complete", async (t) => {
  const { client, job, insert, wait, worker } = setUp(t);
  const id = await insert();
  await rejects(client.wait(id, { timeout: 0.05 }), WaitTimeoutError);
  await rejects(client.wait(id, { signal: AbortSignal.timeout(50) }), { name: "TimeoutError" });
  await admin("/jobs/cancel", { ids: [id], reason: "not needed" });
  await rejects(wait(id), { name: "JobCancelledError", reason: "not needed" });
  await rejects(wait(1e15), { type: "not-found" });
  const [root, child] = (await client.insert(job({ children: [job()] }))).ids as [number, number];
  await worker(() => new Fatal("no such file")).run({ untilIdle: true });
  await rejects(wait(root), new JobStalledError(root, child));
  await rejects(wait(child), { name: "JobDeadError", reason: "fatal", error: "no such file" });
});

test("URLs and tokens as they are pasted", async (t) => {
  const { job } = setUp(t);
  for (const suffix of ["", "/", "/api/v1", "/api/v1/\n"]) {
    equal((await connect({ url: `${proxy}/direct${suffix}`, token: `${token}\n` }).insert(job())).inserted, 1);
  }
  for (const options of [
    { url: "localhost:8080" },
    { url: `http://me:${token}@localhost` },
    { url: "" },
    { token: `${token}\n${token}` },
  ]) {
    throws(
      () => connect(options),
      (error) => error instanceof TypeError && !inspect(error).includes(token),
    );
  }
});

test("redirects are refused and the token is never shown", async (t) => {
  const { job, queue } = setUp(t);
  await rejects(connect({ url: `${proxy}/redirect` }).insert(job()), { status: 307 });
  deepEqual((await admin<{ jobs: unknown[] }>(`/jobs?queue=${queue}`)).jobs, []);
  const down = connect({ url: `${proxy}/down`, retryFor: 0.1 });
  const shown = inspect([await down.insert(job()).catch((error: unknown) => error), down], { depth: null, showHidden: true });
  ok(shown.includes("UnavailableError") && shown.includes("Bearer [token]") && !shown.includes(token), shown);
  await rejects(down.wait(1, { timeout: 0.1 }), WaitTimeoutError);
});
