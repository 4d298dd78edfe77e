import { deepEqual, equal, rejects } from "node:assert/strict";
import { test } from "node:test";

import { Cancel, FanOut, Fatal, type JobDocument, RetryAfter, Snooze } from "@coppicehq/client";

import { aborted, admin, eventually, setUp, stored } from "./support.js";

function raise(value: unknown): never {
  throw value;
}

test("a handler gets its facts and exact integers", async (t) => {
  const { client, job, wait, worker } = setUp(t);
  const args = {
    big: 2n ** 70n + 1n,
    low: -(2n ** 53n),
    safe: 2 ** 53 - 1,
    text: '"12345678901234567890\\',
    x: 0.1 + 0.2,
    outcome: "fatal",
  };
  const child = job({ args, key: "k", tags: ["t"], meta: { m: "v" }, max_attempts: 3 });
  const [root, id] = (await client.insert(job({ children: [child] }))).ids as [number, number];
  await worker((j) => [j.id, j.args, j.parent_id, j.root_id, j.key, j.tags, j.meta, j.attempt, j.max_attempts, j.round]).run({
    untilIdle: true,
  });
  deepEqual(await wait(id), [id, args, root, root, "k", ["t"], { m: "v" }, 1, 3, 0]);
});

test("finalizers page through results and fan out again", async (t) => {
  const { job, insert, wait, worker } = setUp(t);
  const id = await insert({ kind: "sum", on_dead: "proceed" });
  await worker(({ args }) => (args === "bad" ? new Fatal("odd") : args), { concurrency: 100 })
    .handler("sum", () => new FanOut([...Array.from({ length: 1050 }, (_, i) => job({ args: i + 1 })), job({ args: "bad", key: "b" })]))
    .finalizer("sum", async ({ round }, children) => {
      if (round === 1) throw new FanOut([job({ args: -1, key: "last" })]);
      const seen = { sum: 0, second: [] as unknown[], dead: [] as unknown[], counts: [children.completed, children.dead] };
      for await (const child of children.results<number>()) seen.sum += child.result;
      for await (const child of children.results({ round: 2 })) seen.second.push(child.key);
      for await (const child of children.deadChildren()) seen.dead.push([child.key, child.reason, child.error]);
      return seen;
    })
    .run({ untilIdle: true });
  deepEqual(await wait(id), { sum: 551_774, second: ["last"], dead: [["b", "fatal", "odd"]], counts: [1051, 1] });
});

test("retry, snooze and cancel", async (t) => {
  const { insert, start, wait, worker } = setUp(t);
  const steps = [new Snooze(0), new Error("flaky"), new RetryAfter("1ms", "busy"), new Cancel("enough")];
  const attempts: number[] = [];
  start(worker((job) => (attempts.push(job.attempt), raise(steps.shift()))));
  await rejects(wait(await insert({ backoff: { base: "1ms" } })), { name: "JobCancelledError", reason: "enough" });
  deepEqual(attempts, [1, 1, 2, 3]);
});

test("a bad outcome fails only its job", async (t) => {
  const { client, job, wait, worker } = setUp(t);
  const cycle: unknown[] = [];
  cycle.push(cycle);
  const cases: [() => unknown, RegExp][] = [
    [() => ({ n: NaN }), /result cannot be encoded.*NaN/],
    [() => new Set([1]), /type Set/],
    [() => [Promise.resolve()], /type Promise/],
    [() => cycle, /circular/],
    [() => "\ud800", /surrogate/],
    [() => "\0", /NUL/],
    [() => "x".repeat(300_000), /bytes/],
    [() => "x".repeat(3_000_000), /larger than/],
    [() => new FanOut([job({ args: new Map() })]), /children cannot be encoded/],
    [() => new FanOut([{ kind: "task", colour: 1 } as JobDocument]), /colour/],
    [() => new Snooze("soon"), /soon/],
    [() => raise(undefined), /thrown: undefined/],
    [() => raise(Object.create(null)), /null prototype/],
    [() => raise(new RangeError("\udc80\0".repeat(100_000))), /^RangeError/],
  ];
  const [good, ...bad] = await client.insertMany([-1, ...cases.keys()].map((args) => job({ args, max_attempts: 1 })));
  await worker(({ args }) => (args === -1 ? "fine" : cases[args as number]![0]()), { concurrency: 20 }).run({ untilIdle: true });
  equal(await wait(good!.id), "fine");
  for (const [i, [, error]] of cases.entries()) await rejects(wait(bad[i]!.id), { name: "JobDeadError", error });
  const reasons = [...Array<string>(8).fill("bad_result"), "bad_fan_out", "bad_fan_out", "fatal"];
  for (const [i, reason] of reasons.entries()) await rejects(wait(bad[i]!.id), { reason });
});

test("timers run between handlers that block", async (t) => {
  const { client, job, worker } = setUp(t);
  await client.insertMany([job(), job(), job()]);
  const events: string[] = [];
  await worker(() => {
    events.push("handler");
    if (events.length === 1) setTimeout(() => events.push("timer"), 1);
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
  }).run({ untilIdle: true });
  equal(events.length, 4);
  equal(events.at(-1), "handler");
});

test("a timeout interrupts and a checkpoint survives", async (t) => {
  const { insert, start, wait, worker } = setUp(t);
  const id = await insert({ timeout: 0.05, backoff: { base: "1ms" } });
  start(
    worker(async (job) => {
      if (job.checkpoint) return job.checkpoint;
      await aborted(job.signal);
      await job.saveCheckpoint({ row: 7 });
      job.signal.throwIfAborted();
    }),
  );
  deepEqual(await wait(id), { row: 7 });
  equal((await stored(id)).failures[0]?.outcome, "timeout");
});

test("progress and cancellation", async (t) => {
  const { insert, start, wait, worker } = setUp(t);
  const id = await insert();
  start(
    worker(
      async (job) => {
        job.reportProgress(0.1);
        job.reportProgress(0.5);
        await aborted(job.signal);
        job.signal.throwIfAborted();
      },
      { lease: 6 },
    ),
  );
  await eventually(async () => (await stored(id)).progress === 0.5);
  await admin("/jobs/cancel", { ids: [id] });
  await rejects(wait(id), { name: "JobCancelledError" });
});

test("only free slots are filled", async (t) => {
  const { client, job, start, wait, worker } = setUp(t);
  const jobs = await client.insertMany([job(), job(), job(), job(), job()]);
  let [started, finish] = [0, false];
  start(worker(() => (started++, eventually(() => finish)), { concurrency: 2 }));
  await eventually(() => started >= 2);
  equal((await Promise.all(jobs.map(({ id }) => stored(id)))).filter(({ state }) => state === "running").length, 2);
  finish = true;
  await Promise.all(jobs.map(({ id }) => wait(id)));
});
