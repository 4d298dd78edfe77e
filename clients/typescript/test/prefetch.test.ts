import { deepEqual, ok, throws } from "node:assert/strict";
import { test } from "node:test";
import { setTimeout } from "node:timers/promises";

import { aborted, eventually, setUp, stored } from "./support.js";

test("prefetched jobs run once within the concurrency", async (t) => {
  const { insert, worker } = setUp(t);
  const [ids, seen]: [number[], number[]] = [[], []];
  while (ids.length < 60) ids.push(await insert());
  let [running, most] = [0, 0];
  const handler = async ({ id }: { id: number }) => {
    seen.push(id);
    most = Math.max(most, ++running);
    await setTimeout(2); // so that handlers overlap
    running--;
  };
  await worker(handler, { concurrency: 2, prefetch: 20 }).run({ untilIdle: true });
  seen.sort((a, b) => a - b);
  deepEqual(seen, ids);
  ok(most <= 2, `${most} ran at once`);
});

test("a job behind a long one is released without an attempt", async (t) => {
  const { insert, start, wait, worker } = setUp(t);
  await insert();
  await insert({ args: "long" });
  const last = await insert();
  let started = false;
  start(
    worker(async (job) => void ((started = job.args === "long") && (await aborted(job.signal))), {
      concurrency: 1,
      prefetch: 2,
      grace: 0,
    }),
  );
  await eventually(() => started);
  start(worker((job) => job.attempt));
  deepEqual(await wait(last), 1);
});

test("jobs that a crash would kill are not prefetched", async (t) => {
  const { client, job, worker } = setUp(t);
  for (const fields of [{ max_attempts: 1 }, { on_lost: "dead_letter" }] as const) {
    const [, second, third] = await client.insertMany([job(fields), job(fields), job(fields)]);
    const handler = async ({ id }: { id: number }) => id === second!.id && (await stored(third!.id)).state;
    await worker(handler, { concurrency: 1, prefetch: 5 }).run({ untilIdle: true });
    deepEqual(await client.wait(second!), "ready");
  }
});

test("bad settings of prefetch are refused", (t) => {
  for (const options of [{ prefetch: -1 }, { prefetch: 1001 }, { prefetch: 1, processes: 1 }]) {
    throws(() => setUp(t).worker(() => 0, options), /prefetch (is|cannot)/);
  }
});
