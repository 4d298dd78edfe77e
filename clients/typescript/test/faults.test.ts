import { deepEqual, equal, rejects } from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { test } from "node:test";

import { FanOut, type Handler } from "@coppicehq/client";

import { aborted, admin, connect, control, eventually, maxWait, proxy, setUp } from "./support.js";

test("lost answers repeat nothing", async (t) => {
  const { job, queue, start, worker } = setUp(t);
  const lossy = connect({ url: `${proxy}/lossy` });
  const numbers = [...Array(20).keys()];
  const ran: number[] = [];
  const root = await lossy.insert(job({ kind: "sum" }));
  equal((await admin<{ jobs: unknown[] }>(`/jobs?queue=${queue}`)).jobs.length, 1);
  start(
    worker(({ args }) => (ran.push(args as number), args), {}, lossy)
      .handler("sum", async ({ saveCheckpoint }) => (await saveCheckpoint(1), new FanOut(numbers.map((args) => job({ args })))))
      .finalizer("sum", async (_, children) => {
        let sum = 0;
        for await (const { result } of children.results<number>()) sum += result;
        return sum;
      }),
  );
  equal(await lossy.wait(root, { timeout: maxWait }), 190);
  ran.sort((a, b) => a - b);
  deepEqual(ran, numbers);
});

test("the server is killed in mid-job", async (t) => {
  const { insert, start, wait, worker } = setUp(t);
  const id = await insert();
  let [started, finish] = [false, false];
  start(worker(async (job) => ((started = true), await eventually(() => finish), job.attempt)));
  await eventually(() => started);
  await control("kill");
  finish = true;
  await control("start");
  deepEqual([await wait(id), await wait(await insert())], [1, 1]);
});

/** Returns a handler whose first attempt waits to be interrupted, and then completes. */
function interruptible(events: string[]): Handler {
  return async (job) => {
    if (job.attempt === 1) {
      events.push("started");
      await aborted(job.signal);
      events.push("interrupted");
    }
    return job.attempt;
  };
}

test("a worker that lost its lease registers again", async (t) => {
  const { insert, start, wait, worker } = setUp(t);
  const id = await insert({ backoff: { base: "1ms" } });
  const events: string[] = [];
  start(worker(interruptible(events), { lease: 6 }));
  await eventually(() => events.includes("started"));
  await control("expire");
  equal(await wait(id), 2);
  deepEqual(events, ["started", "interrupted"]);
});

test("handlers are interrupted when heartbeats fail for a lease", async (t) => {
  const { insert, start, wait, worker } = setUp(t);
  const id = await insert();
  const events: string[] = [];
  start(worker(interruptible(events), { lease: 4 }));
  await eventually(() => events.includes("started"));
  await control("kill");
  await eventually(() => events.includes("interrupted")).finally(() => control("start"));
  equal(await wait(id), 1);
});

test("wrong credentials end the run", async (t) => {
  const { worker } = setUp(t);
  await rejects(worker(() => {}, {}, connect({ token: "not-a-token" })).run(), { status: 401 });
  await rejects(worker(() => {}, {}, connect({ token: process.env.TEST_VIEWER_TOKEN })).run(), { status: 403 });
});

test("a signal releases jobs without using an attempt", async (t) => {
  const { insert, queue, wait, worker } = setUp(t);
  const id = await insert({ max_attempts: 1 });
  const program = `
    import { setTimeout } from "node:timers/promises";
    import { Client, Worker } from "@coppicehq/client";
    const worker = new Worker(new Client(), { queues: "${queue}", grace: 0.05 });
    await worker.handler("task", ({ signal }) => (console.log("started"), setTimeout(600_000, null, { signal }))).run();`;
  const child = spawn(process.execPath, ["--input-type=module", "-e", program], { stdio: ["ignore", "pipe", "inherit"] });
  await once(child.stdout, "data");
  child.kill("SIGTERM");
  deepEqual(await once(child, "exit"), [0, null]);
  await worker((job) => job.attempt).run({ untilIdle: true });
  equal(await wait(id), 1);
});

test("signals that arrive together count once", async (t) => {
  const { insert, queue, wait, worker } = setUp(t);
  const id = await insert({});
  const program = `
    import { setTimeout } from "node:timers/promises";
    import { Client, Worker } from "@coppicehq/client";
    await new Worker(new Client(), { queues: "${queue}", grace: 600 }).handler("task", ({ signal }) => {
      process.kill(process.pid, "SIGTERM");
      process.kill(process.pid, "SIGTERM");
      return setTimeout(1000, "first", { signal });
    }).run();`;
  deepEqual(await once(spawn(process.execPath, ["--input-type=module", "-e", program], { stdio: "inherit" }), "exit"), [0, null]);
  await worker(() => "second").run({ untilIdle: true });
  equal(await wait(id), "first");
});
