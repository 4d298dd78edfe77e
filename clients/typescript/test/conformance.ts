// The TypeScript worker and producer of the conformance suite. internal/tests/conformance/README.md describes the scripts.
import { appendFileSync, existsSync, writeSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout } from "node:timers/promises";

import {
  APIError,
  Cancel,
  type Children,
  Client,
  FanOut,
  Fatal,
  type Job,
  type JobDocument,
  NotDone,
  Skip,
  Snooze,
  Worker,
} from "@coppicehq/client";
import { decode } from "../src/json.js";

interface Step {
  do: string;
  value?: unknown;
  attempt?: number;
  round?: number;
  until?: string;
}

type ScriptJob = Job<{ dir: string; work?: Step[]; finalize?: Step[] }>;

const isOpen = (job: ScriptJob, gate: string) => existsSync(join(job.args.dir, gate));

function record(job: ScriptJob, event: string): void {
  appendFileSync(join(job.args.dir, "journal"), `${JSON.stringify({ event, id: job.id, pid: process.pid })}\n`);
}

function applies(job: ScriptJob, { attempt = job.attempt, round = job.round, until }: Step): boolean {
  return attempt === job.attempt && round === job.round && !(until && isOpen(job, until));
}

async function wait(job: ScriptJob, gate: string): Promise<void> {
  record(job, `waiting ${gate}`);
  while (!isOpen(job, gate)) {
    if (job.signal.aborted) record(job, "interrupted");
    job.signal.throwIfAborted();
    await setTimeout(20);
  }
}

async function charge(job: ScriptJob, how: string): Promise<number> {
  record(job, "charge");
  if (how === "wait") await wait(job, "charged");
  else if (how !== "done") throw how === "not done" ? new NotDone(how) : new Error(how);
  return job.attempt;
}

async function collect<T>(values: AsyncIterable<T> | undefined): Promise<T[]> {
  const list = [];
  for await (const value of values ?? []) list.push(value);
  return list;
}

async function end(job: ScriptJob, children: Children | undefined, step: Step): Promise<unknown> {
  switch (step.do) {
    case "retry":
      throw new Error(step.value as string);
    case "not_done":
      throw new NotDone(step.value as string);
    case "fatal":
      throw new Fatal(step.value as string);
    case "snooze":
      throw new Snooze(step.value as number);
    case "cancel":
      throw new Cancel(step.value as string);
    case "skip":
      throw new Skip(step.value as string);
    case "inputs":
      return job.inputs;
    case "failure":
      return job.failure;
    case "tick":
      return job.tick;
    case "fan_out":
      return new FanOut(step.value as JobDocument[]);
    case "fill":
      return "x".repeat(step.value as number);
    case "facts": {
      const { id, root_id, parent_id, kind, queue, key, priority, attempt, max_attempts, round, finalizer, tags, meta } = job;
      const { completed, dead, cancelled, removed } = children ?? {};
      const facts = { id, root_id, parent_id, kind, queue, key, priority, attempt, max_attempts, round, finalizer, tags, meta };
      return { ...facts, checkpoint: job.checkpoint ?? null, children: { completed, dead, cancelled, removed } };
    }
    case "sum":
      return (await collect(children?.results<number>())).reduce((sum, child) => sum + child.result, 0);
    case "list":
      return { results: await collect(children?.results()), dead_children: await collect(children?.deadChildren()) };
    default:
      return step.value;
  }
}

async function run(job: ScriptJob, children?: Children): Promise<unknown> {
  const steps = (job.args[job.finalizer ? "finalize" : "work"] ?? []).filter((step) => applies(job, step));
  record(job, "start");
  try {
    for (const step of steps) {
      if (step.do === "wait") {
        await wait(job, step.value as string);
      } else if (step.do === "once") {
        record(job, `charged in attempt ${await job.once("charge", () => charge(job, step.value as string))}`);
      } else if (step.do === "compute") {
        record(job, "computing");
        while (!isOpen(job, step.value as string));
      } else if (step.do === "block") {
        await setTimeout(1000 * (step.value as number));
      } else if (step.do === "crash") {
        process.kill(process.pid, "SIGKILL");
      } else if (step.do === "reject") {
        void Promise.reject(new Error("stray"));
      } else if (step.do === "log") {
        job.logger.info(step.value);
      } else if (step.do === "progress") {
        job.reportProgress(0.5);
        await job.saveCheckpoint(step.value);
      } else {
        return await end(job, children, step);
      }
    }
  } finally {
    record(job, "end");
  }
}

async function runBatch(jobs: ScriptJob[]): Promise<Map<number, unknown>> {
  const outcomes = new Map<number, unknown>();
  for (const job of jobs) record(job, `batch of ${jobs.length}`);
  for (const job of jobs) {
    try {
      outcomes.set(job.id, await run(job));
    } catch (error) {
      if (job.signal.aborted || (error as Error).message === "whole call") throw error;
      outcomes.set(job.id, error);
    }
  }
  return outcomes;
}

/** Inserts the document in each line, which is a JSON string, and answers on descriptor 3. */
async function insert(client: Client): Promise<void> {
  for await (const line of createInterface({ input: process.stdin })) {
    const document = decode(JSON.parse(line) as string) as JobDocument;
    try {
      writeSync(3, JSON.stringify({ id: (await client.insert(document)).id }));
    } catch (error) {
      if (!(error instanceof APIError || error instanceof TypeError)) throw error;
      writeSync(3, JSON.stringify({ refusal: error.message }));
    }
  }
}

const [role, queues, concurrency, grace, lease, ...modes] = process.argv.slice(2);
if (role === "work") {
  const slots = { [modes.includes("processes") ? "processes" : "concurrency"]: Number(concurrency) };
  const worker = new Worker(new Client(), { queues, ...slots, grace: Number(grace), lease: Number(lease) });
  if (!modes.includes("no-finalizer")) worker.finalizer("typescript", run);
  const untilIdle = modes.includes("until-idle");
  const calls = modes.includes("one-call") ? 1 : undefined;
  if (modes.includes("batches"))
    worker.handlerBatch("typescript", { size: 4, calls, wait: modes.includes("full-batches") ? 3600 : 0.01 }, runBatch);
  else worker.handler("typescript", run);
  await worker.run({ untilIdle, waitForRetries: untilIdle });
} else {
  await insert(new Client());
}
