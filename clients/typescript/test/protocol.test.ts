import { deepEqual, equal, match, rejects } from "node:assert/strict";
import { test } from "node:test";

import { FanOut, type Handler, NotDone, RetryAfter } from "@coppicehq/client";
import { context, type Span, SpanKind, type SpanOptions, trace, type Tracer } from "@opentelemetry/api";
import { AsyncLocalStorageContextManager } from "@opentelemetry/context-async-hooks";

import { connect, proxy, setUp, stored } from "./support.js";

test("a step runs once although responses are lost", async (t) => {
  const { insert, start, wait, worker } = setUp(t);
  const id = await insert({ max_attempts: 3 });
  const calls: number[] = [];
  const results: unknown[] = [];
  const handler: Handler = async ({ attempt, once }) => {
    const pay = () => (calls.push(attempt) === 1 ? Promise.reject(new NotDone("refused", { cause: new RetryAfter("1ms") })) : new Date(0));
    results.push(await once("pay", pay));
    if (attempt === 2) throw new RetryAfter("1ms");
  };
  start(worker(handler, {}, connect({ url: `${proxy}/lossy` })));
  await wait(id);
  deepEqual(calls, [1, 2]);
  deepEqual(results, Array(2).fill(new Date(0).toJSON()));
});

test("a step that may have happened is not repeated", async (t) => {
  const { insert, wait, worker } = setUp(t);
  const id = await insert();
  let calls = 0;
  const pay = () => (calls++, Promise.reject(new AggregateError([new NotDone(), new Error("reset")])));
  await worker(({ once }) => once("pay", pay).catch(() => once("pay", pay))).run({ untilIdle: true });
  await rejects(wait(id), { reason: "effect_in_flight" });
  equal(calls, 1);
});

test("a run until idle can wait for retries", async (t) => {
  const { insert, worker } = setUp(t);
  const id = await insert();
  await worker((job) => job.attempt > 1 || new RetryAfter(2)).run({ untilIdle: true, waitForRetries: true });
  equal((await stored(id)).state, "completed");
});

test("a missing finalizer is reported once", async (t) => {
  const { insert, job, worker } = setUp(t);
  await insert({ children: [job()] });
  const warnings: string[] = [];
  await worker(() => {}, {}, connect({ logger: { warn: (text) => warnings.push(text) } })).run({ untilIdle: true });
  equal(warnings.filter((text) => /"task".*finalizer/.test(text)).length, 1);
});

test("an attempt's span links to the insert and reaches the children", async (t) => {
  const { insert, job, worker } = setUp(t);
  const ended: SpanOptions[] = [];
  const own = { traceId: "c".repeat(32), spanId: "d".repeat(16), traceFlags: 1 };
  const startSpan = (_: string, options: SpanOptions): Span =>
    Object.assign(trace.wrapSpanContext(own), { end: () => ended.push(options) });
  context.setGlobalContextManager(new AsyncLocalStorageContextManager());
  trace.setGlobalTracerProvider({ getTracer: () => ({ startSpan }) as Tracer });
  t.after(() => (context.disable(), trace.disable()));
  await insert({ meta: { traceparent: `00-${"a".repeat(32)}-${"b".repeat(16)}-01` } });
  const seen: unknown[] = [];
  await worker(({ traceparent }) => seen.push(traceparent) === 1 && new FanOut([job()])).run({ untilIdle: true });
  match(seen.join(), /^00-a+-b+-01,00-c+-d+-01$/);
  deepEqual([ended[0]?.kind, ended[0]?.root, ended[0]?.links?.[0]?.context.spanId], [SpanKind.CONSUMER, true, "b".repeat(16)]);
});
