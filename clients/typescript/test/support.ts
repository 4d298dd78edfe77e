// What the tests share. internal/tests/clienttest starts the server and the proxy: run make clients-test.
import { ok } from "node:assert/strict";
import { once } from "node:events";
import type { TestContext } from "node:test";
import { setTimeout } from "node:timers/promises";

import { Client, type ClientOptions, type Handler, type JobDocument, Worker, type WorkerOptions } from "@coppicehq/client";

export const proxy = process.env.TEST_PROXY!;
export const token = process.env.COPPICE_API_TOKEN!;
/** Only a failing test waits this many seconds. */
export const maxWait = 60;

export const connect = (options?: ClientOptions) => new Client({ logger: { warn() {} }, ...options });

export async function admin<T>(path: string, body?: unknown): Promise<T> {
  const headers = { Authorization: `Bearer ${process.env.TEST_ADMIN_TOKEN}`, "Content-Type": "application/json" };
  const response = await fetch(`${proxy}/direct/api/v1${path}`, { method: body ? "POST" : "GET", headers, body: JSON.stringify(body) });
  ok(response.ok, `${path}: ${response.status}`);
  return (await response.json()) as T;
}

export const stored = (id: number) => admin<{ state: string; progress?: number; failures: { outcome: string }[] }>(`/jobs/${id}`);

export const control = async (action: string) => (await fetch(`${proxy}/control/${action}`)).text();

export const aborted = (signal: AbortSignal) => signal.aborted || once(signal, "abort");

export async function eventually(condition: () => boolean | Promise<boolean>): Promise<void> {
  for (const deadline = performance.now() + maxWait * 1000; !(await condition()); await setTimeout(20)) {
    ok(performance.now() < deadline, "the condition never held");
  }
}

/** Gives a test a queue of its own. */
export function setUp(t: TestContext) {
  const queue = t.name.replace(/\W+/g, "_");
  const client = connect();
  const job = (fields: Partial<JobDocument> = {}): JobDocument => ({ kind: "task", queue, ...fields });
  return {
    queue,
    client,
    job,
    insert: async (fields?: Partial<JobDocument>) => (await client.insert(job(fields))).id,
    wait: (id: number) => client.wait(id, { timeout: maxWait }),
    worker: (handler: Handler, options?: WorkerOptions, via = client) =>
      new Worker(via, { queues: queue, ...options }).handler("task", handler),
    /** Runs the worker until the test ends. */
    start: (worker: Worker) => {
      const running = worker.run();
      t.after(() => (worker.stop(), running));
    },
  };
}
