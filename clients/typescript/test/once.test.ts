import { deepEqual, rejects } from "node:assert/strict";
import { test, type TestContext } from "node:test";

import { Fatal, NotDone, RetryAfter, Skip, Snooze } from "@coppicehq/client";
import { aborted, connect, setUp } from "./support.js";

function withPayments(t: TestContext) {
  const tools = setUp(t);
  const fields = (name: string) => ({ args: name, dedup_key: `${tools.queue} ${name}`, once_for: "1h", backoff: { cap: 0.01 } });
  return { ...tools, fields };
}

const undecided = { reason: "effect_in_flight" };
const timeout = () => new DOMException("no response", "TimeoutError");

test("a once-only job whose work was not done is tried again", async (t) => {
  const { fields, insert, start, wait, worker } = withPayments(t);
  const errors = new Map<unknown, Error>([
    ["delay", new NotDone("busy", { cause: new RetryAfter(0) })],
    ["snooze", new Snooze(0)],
    ["not done", new NotDone("not sent", { cause: timeout() })],
  ]);
  const next = (name: unknown) => {
    const error = errors.get(name);
    errors.delete(name);
    return error ?? "paid";
  };
  start(worker((job) => next(job.args)));
  for (const name of ["delay", "snooze", "not done"]) deepEqual(await wait(await insert(fields(name))), "paid");
  errors.set("declined", new NotDone("declined", { cause: new Fatal() }));
  await rejects(wait(await insert(fields("declined"))), { reason: "fatal" });
});

test("a once-only job with an unclear end is not tried again", async (t) => {
  const { fields, insert, start, wait, worker } = withPayments(t);
  const ends: Record<string, (signal: AbortSignal) => unknown> = {
    error: () => new Error("socket hang up"),
    fatal: () => new Fatal(),
    "one of two": () => new AggregateError([new NotDone(), new Error("reset")]),
    "skip after the job's timeout": async (signal) => (await aborted(signal), new Skip()),
    "delay after the job's timeout": async (signal) => (await aborted(signal), new RetryAfter(0)),
  };
  start(worker((job) => (job.attempt === 1 ? ends[job.args as string]!(job.signal) : "paid twice")));
  for (const name of Object.keys(ends)) await rejects(wait(await insert({ ...fields(name), timeout: 1 })), undecided, name);
});

test("the question says that an abandoned handler may still be running", async (t) => {
  const { fields, insert, start, wait, worker } = withPayments(t);
  start(worker(() => new Promise(() => {})));
  await rejects(wait(await insert({ ...fields("hangs"), timeout: 0.1 })), { ...undecided, error: /may still be running/ });
});

test("a retry of a stalled tree decides only if it is allowed to", async (t) => {
  const { fields, insert, job, start, wait, worker } = withPayments(t);
  const operator = connect({ token: process.env.TEST_ADMIN_TOKEN });
  const errors = [new Error("socket hang up")];
  start(worker(() => errors.pop() ?? "paid"));
  const tree = await insert({ kind: "coppice.group", children: [job(fields("child"))] });
  await rejects(wait(tree), { name: "JobStalledError" });
  await rejects(operator.retry(tree), { name: "CoppiceError", message: /may have happened/ });
  deepEqual(await operator.retry(tree, { allow: ["undecided"] }), 1);
  await wait(tree);
});

test("a once-only job without an outcome from its batch call is not tried again", async (t) => {
  const { fields, insert, start, wait, worker } = withPayments(t);
  start(worker(() => 0).handlerBatch("batch", { size: 10 }, () => new Map()));
  await rejects(wait(await insert({ ...fields("empty"), kind: "batch" })), undecided);
});

test("a prefetched once-only job that never started returns to its queue", async (t) => {
  const { fields, insert, wait, worker } = withPayments(t);
  await insert();
  await insert();
  const last = await insert(fields("last"));
  await worker((job) => job.attempt, { concurrency: 1, prefetch: 5 }).run({ untilIdle: true });
  deepEqual(await wait(last), 1);
});
