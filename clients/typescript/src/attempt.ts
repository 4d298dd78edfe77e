import { setMaxListeners } from "node:events";
import { inspect, types } from "node:util";

import type { Duration } from "./document.js";
import { UnavailableError } from "./errors.js";
import { isProblem, type Transport } from "./http.js";
import type { Children, DeadChild, Finalizer, Job, Result } from "./job.js";
import { encode } from "./json.js";
import { Log, type LogStatus } from "./logs.js";
import { Cancel, FanOut, Fatal, Interrupted, RetryAfter, Skip, Snooze } from "./outcomes.js";
import { now } from "./time.js";

/** Names an attempt in requests. */
export interface Fence {
  id: number;
  claim: number;
}

/** A job as a claim's response has it. */
export type Facts = Pick<Job, "id" | "claim" | "kind" | "queue" | "args" | "attempt" | "max_attempts" | "root_id" | "created_at"> &
  Partial<Job> & { timeout?: number; children?: Partial<Children> };

type Fields = { outcome: string } & Record<string, unknown>;

/** The server keeps no more of an error or a stack. */
const maxText = 16_384;

/** The failure of an outcome that cannot be sent. */
const unsent: Record<string, string> = { complete: "bad_result", fan_out: "bad_fan_out" };

/** By outcome; otherwise ok. */
const logStatuses: Record<string, LogStatus> = { retry: "failed", fatal: "failed", release: "interrupted" };

/** A claimed job, from its claim until its outcome is recorded. */
export class Attempt {
  readonly fence: Fence;
  deadline = Infinity;
  reason: Interrupted["reason"] | undefined;
  /** The job is no longer this worker's, so there is nothing to settle. */
  stale = false;
  progress: number | undefined;
  sentProgress: number | undefined;
  /** The item to settle, once the handler has ended. */
  outcome: string | undefined;
  /** The server has refused an outcome. */
  refused = false;
  log: Log | undefined;
  logStatus: LogStatus = "ok";
  readonly #timeout: number;
  #ifUnsent: string | undefined;
  #abort: AbortController | undefined;

  constructor(
    readonly transport: Transport,
    readonly worker: string,
    readonly facts: Facts,
    defaultTimeout: number,
  ) {
    this.fence = { id: facts.id, claim: facts.claim };
    this.#timeout = (facts.timeout ?? defaultTimeout) || Infinity;
  }

  get label(): string {
    return `job ${this.facts.id} (${this.facts.kind})`;
  }

  /** A signal costs more than the rest of a short job, so it is created on demand. */
  #controller(): AbortController {
    if (!this.#abort) setMaxListeners(0, (this.#abort = new AbortController()).signal);
    return this.#abort;
  }

  interrupt(reason: Interrupted["reason"], stale = false): void {
    this.stale ||= stale;
    this.reason ??= reason;
    this.#controller().abort(new Interrupted(this.reason));
  }

  /** Calls the handler and returns the item to settle, whatever the handler does. */
  async run(handler: Finalizer): Promise<string> {
    this.deadline = now() + this.#timeout;
    let fields: Fields;
    try {
      const inputs = this.facts.meta?.["coppice.after"] ? await this.#inputs() : {};
      const result = await handler(this.#job(inputs), this.#children());
      if (result === undefined) return `{"id":${this.fence.id},"claim":${this.fence.claim},"outcome":"complete"}`;
      fields = result instanceof Error ? this.#failure(result) : { outcome: "complete", result };
    } catch (error) {
      fields = this.#failure(error);
    }
    this.logStatus = logStatuses[fields.outcome] ?? "ok";
    this.#ifUnsent = unsent[fields.outcome];
    try {
      return this.item(fields);
    } catch (error) {
      const what = { complete: "result", fan_out: "children" }[fields.outcome] ?? "delay";
      return this.fatal(`the ${what} cannot be encoded as JSON: ${describe(error).text}`);
    }
  }

  item(fields: Fields): string {
    return `{"id":${this.fence.id},"claim":${this.fence.claim},${encode(fields).slice(1)}`;
  }

  /** Returns the item to settle instead of an outcome that cannot be sent. */
  fatal(error: string): string {
    this.transport.logger.warn(`coppice: ${this.label} failed: ${error}`);
    this.logStatus = "failed";
    return this.item({ outcome: "fatal", error: clean(error), failure: this.#ifUnsent });
  }

  async #inputs(): Promise<Job["inputs"]> {
    const entries: [string, unknown][] = [];
    for await (const { key, result } of this.#rows<Required<Result>>("inputs", "results")) entries.push([key, result]);
    return Object.fromEntries(entries);
  }

  #job(inputs: Job["inputs"]): Job {
    const { facts } = this;
    const controller = () => this.#controller();
    const log = () => (this.log ??= new Log());
    const job = {
      id: facts.id,
      claim: facts.claim,
      kind: facts.kind,
      queue: facts.queue,
      args: facts.args,
      attempt: facts.attempt,
      max_attempts: facts.max_attempts,
      root_id: facts.root_id,
      parent_id: facts.parent_id,
      key: facts.key,
      priority: facts.priority ?? 0,
      tags: facts.tags ?? [],
      meta: facts.meta ?? {},
      failure: facts.failure,
      created_at: facts.created_at,
      finalizer: facts.finalizer ?? false,
      round: facts.round ?? 0,
      checkpoint: facts.checkpoint,
      inputs,
      get signal() {
        return controller().signal;
      },
      get logger() {
        return log().logger;
      },
      reportProgress: (fraction: number) => {
        if (!(fraction >= 0 && fraction <= 1)) throw new RangeError(`progress is from 0 to 1, not ${fraction}`);
        this.progress = Number(fraction);
      },
      saveCheckpoint: async (checkpoint: unknown) => {
        await this.#request("POST", "progress", encode({ claim: this.fence.claim, checkpoint: checkpoint ?? null }));
        job.checkpoint = checkpoint;
      },
    };
    return job;
  }

  #children(): Children {
    return {
      total: 0,
      completed: 0,
      dead: 0,
      cancelled: 0,
      removed: 0,
      ...this.facts.children,
      results: <Value>(options?: { round?: number }) => this.#rows<Result<Value>>("results", "results", options?.round),
      deadChildren: (options) => this.#rows<DeadChild>("dead-children", "dead_children", options?.round),
    };
  }

  async *#rows<Row>(route: string, field: "results" | "dead_children", round?: number): AsyncIterable<Row> {
    const first = `${route}?claim=${this.fence.claim}${round ? `&round=${Number(round)}` : ""}`;
    for (let path = first; ;) {
      const page = await this.#request<Record<typeof field, Row[]> & { next?: number }>("GET", path);
      yield* page[field];
      if (!page.next) return;
      path = `${first}&after=${page.next}`;
    }
  }

  /** Sends a request of the handler. After an interruption it is tried once, so that a last checkpoint can be saved. */
  async #request<T>(method: string, route: string, body?: string): Promise<T> {
    const path = `${this.worker}/jobs/${this.fence.id}/${route}`;
    const { signal } = this.#controller();
    try {
      return await this.transport.request<T>(method, path, { body, signal }).catch((error: unknown) => {
        if (!(error instanceof Interrupted) || method !== "POST" || this.stale) throw error;
        return this.transport.request<T>(method, path, { body, timeout: 5, retryFor: 0 });
      });
    } catch (error) {
      if (isProblem(error, "stale-claim", "worker-gone", "encrypted-job")) {
        this.transport.logger.warn(`coppice: ${this.label} is no longer held by this worker: ${describe(error).text}`);
        this.interrupt("lost", true);
      } else if (!(error instanceof UnavailableError)) throw error;
      throw signal.reason;
    }
  }

  #failure(error: unknown): Fields {
    if (error instanceof Skip) return { outcome: "skip", error: clean(error.message) };
    if (this.reason === "cancelled") return { outcome: "release" };
    if (error instanceof FanOut) return { outcome: "fan_out", children: error.children };
    if (error instanceof Snooze) return { outcome: "snooze", delay: duration(error.delay) };
    if (error instanceof Cancel) return { outcome: "cancel", error: error.message ? describe(error).text : "" };
    const { text, stack } = describe(error);
    const fields: Fields & { error: string } = { outcome: "retry", error: text, stack };
    if (error instanceof Fatal) fields.outcome = "fatal";
    else if (this.reason === "shutdown") return { outcome: "release" };
    else if (error instanceof RetryAfter) fields.delay = duration(error.delay);
    else if (this.reason === "timeout") Object.assign(fields, { failure: "timeout", error: `timed out after ${this.#timeout}s` });
    else if (this.reason === "lost") fields.error = "the worker's lease could not be renewed";
    if (!this.stale) this.transport.logger.warn(`coppice: ${this.label} failed in attempt ${this.facts.attempt}: ${fields.error}`);
    return fields;
  }
}

function duration(delay: Duration): Duration {
  return typeof delay === "number" ? Math.round(Math.max(delay, 0) * 1000) / 1000 : delay;
}

/** Returns the message and the stack of anything that was thrown. It omits an error's other properties, which may hold secrets. */
function describe(error: unknown): { text: string; stack?: string } {
  try {
    if (!isError(error)) return { text: clean(typeof error === "string" && error ? error : `thrown: ${inspect(error)}`) };
    const plain = error.name === "Error" || [Fatal, Cancel, RetryAfter].some((type) => error instanceof type);
    const stacks = [];
    for (let cause: unknown = error; isError(cause) && stacks.length < 10; cause = cause.cause) stacks.push(cause.stack);
    return { text: clean(plain && error.message ? error.message : String(error)), stack: clean(stacks.join("\nCaused by: ")) };
  } catch {
    return { text: "the handler threw a value that cannot be shown" };
  }
}

function isError(value: unknown): value is Error {
  return value instanceof Error || types.isNativeError(value);
}

function clean(text: string): string {
  return (text.length > maxText ? `${text.slice(0, maxText / 2)}...${text.slice(-maxText / 2)}` : text).toWellFormed();
}
