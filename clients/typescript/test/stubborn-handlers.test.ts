// Handlers that ignore their signal, and errors that reach the worker in unusual ways.
import { deepEqual, equal, match, rejects } from "node:assert/strict";
import { test, type TestContext } from "node:test";

import { Cancel, Fatal, type JobDocument, RetryAfter, type WorkerOptions } from "@coppicehq/client";
import { runHandler } from "@coppicehq/client/testing";

import { setUpProgram } from "./programs.js";
import { setUp, stored } from "./support.js";

/** Starts a handler that ignores its signal, and moves its program's clock. */
async function runFor15Minutes(t: TestContext, options: WorkerOptions, fields?: Partial<JobDocument>) {
  const { insert, launch, open, wait } = setUpProgram(t);
  const id = await insert({ max_attempts: 1, ...fields });
  const { says } = launch(
    { lease: 3600, ...options },
    `const real = performance.now.bind(performance);
    worker.handler("task", async ({ signal }) => {
      performance.now = () => real() + 900_000;
      while (!isOpen("end")) await sleep(20);
      return signal.reason.reason;
    }).run();`,
  );
  const warning = await says(/coppice: job \d+ \(task\) (.*)\n/);
  open("end");
  return { warning, result: () => wait(id) };
}

test("the default timeout abandons no handler", async (t) => {
  const { warning, result } = await runFor15Minutes(t, {});
  match(warning, /keeps its slot.*set a timeout/);
  equal(await result(), "timeout");
});

test("a timeout that was set abandons a handler", async (t) => {
  const { warning, result } = await runFor15Minutes(t, { timeout: 600 });
  match(warning, /ends without its handler/);
  await rejects(result(), { error: /timed out/ });
});

test("an error that the program's own listener handles fails no job", async (t) => {
  const { insert, launch, wait } = setUpProgram(t);
  launch(
    {},
    `const faults = { reject: () => Promise.reject(new Error("boom")), throw: () => setImmediate(() => { throw new Error("boom"); }) };
    worker.handler("task", ({ args: [event, fault] }) => new Promise((resolve) => {
      process.on(event, function listener(error) { process.off(event, listener); resolve(error.message); });
      setTimeout(faults[fault], 100);
    })).run();`,
  );
  const run = async (...args: string[]) => wait(await insert({ args, max_attempts: 1 }));
  equal(await run("unhandledRejection", "reject"), "boom");
  equal(await run("uncaughtException", "reject"), "boom");
  equal(await run("uncaughtException", "throw"), "boom");
  await rejects(run("unhandledRejection", "throw"), { error: "uncaught exception: boom" });
});

test("Promise.any is fatal only if every alternative is", async (t) => {
  const any = (...errors: Error[]) => Promise.any(errors.map((error) => Promise.reject(error))).catch((error: Error) => error);
  const [fatal, passing] = [new Fatal("gone"), new Error("busy")];
  const mixed = await any(fatal, passing);
  const cases: [Error, string, number?][] = [
    [new Error("outer", { cause: mixed }), "retry"],
    [await any(fatal, mixed), "retry"],
    [await any(fatal, new Cancel()), "retry"],
    [await any(fatal, new RetryAfter(7)), "retry", 7],
    [await any(fatal, new Error("outer", { cause: fatal })), "fatal"],
    [new AggregateError([mixed, fatal]), "fatal"],
  ];
  for (const [error, outcome, delay] of cases) {
    const got = await runHandler(() => error);
    deepEqual([got.outcome, got.delay], [outcome, delay]);
  }
  const { insert, start, wait, worker } = setUp(t);
  start(worker(({ attempt }) => (attempt === 1 ? Promise.reject(mixed) : attempt)));
  equal(await wait(await insert({ backoff: { base: "1ms" } })), 2);
});

test("a Fatal inside another error decides the outcome", async (t) => {
  const { insert, worker } = setUp(t);
  const id = await insert({ backoff: { base: "1h", cap: "1h" } });
  await worker(() => new Error("outer", { cause: new Fatal() })).run({ untilIdle: true });
  equal((await stored(id)).state, "dead");
});

test("a program can attach its own logger to a job", async () => {
  equal((await runHandler((job) => Object.assign(job, { logger: console }).logger === console)).result, true);
});
