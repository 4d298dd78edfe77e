import { setMaxListeners } from "node:events";

import { UnavailableError } from "./errors.js";
import { describe } from "./failures.js";
import { isProblem, type RequestOptions, type Transport } from "./http.js";
import type { Children, Job, JobLogger } from "./job.js";
import { createLogger, Log } from "./logs.js";
import type { Interrupted } from "./outcomes.js";
import type { Policy } from "./policy.js";

/** Names an attempt in requests. */
export interface Fence {
  id: number;
  claim: number;
}

/** A job as a claim's response has it. */
export type Facts = Pick<Job, "id" | "claim" | "kind" | "queue" | "args" | "attempt" | "max_attempts" | "root_id" | "created_at"> &
  Partial<Job> & {
    timeout?: number;
    group?: string;
    on_lost?: string;
    once?: boolean;
    limited?: boolean;
    unstarted?: boolean;
    keep_slot?: boolean;
    retry_within?: number;
    children?: Partial<Children>;
  };

/** A worker's hold on a job, with what a running handler uses: requests, a log and a signal. Attempt adds the call and its outcome. */
export abstract class Claim {
  readonly fence: Fence;
  job: Job | undefined;
  /** The job is no longer this worker's, so there is nothing to settle. */
  stale = false;
  /** Set while heartbeats do not reach its node of a cluster. */
  leaseEnd: number | undefined;
  progress: number | undefined;
  sentProgress: number | undefined;
  log: Log | undefined;
  /** The call that it is part of, whose signal it shares. */
  batch: Claim | undefined;
  // These cost more than the rest of a short job, so they are created on demand.
  #abort: AbortController | undefined;
  #logger: JobLogger | undefined;

  constructor(
    readonly transport: Pick<Transport, "request" | "logger">,
    readonly worker: string,
    readonly facts: Facts,
    readonly policy: Policy,
  ) {
    this.fence = { id: facts.id, claim: facts.claim };
  }

  /** The jobs that the call of the handler is for. */
  abstract get members(): readonly Claim[];

  abstract interrupt(reason: Interrupted["reason"], stale?: boolean): void;

  /** Fails the attempt for an error that was thrown outside the handler's promise. */
  abstract crash(what: string, cause: unknown): void;

  get label(): string {
    return `job ${this.facts.id} (${this.facts.kind})`;
  }

  get signal(): AbortSignal {
    return (this.batch ?? this).controller().signal;
  }

  get logger(): JobLogger {
    return (this.#logger ??= createLogger((line) => this.write(line)));
  }

  write(line: string): void {
    (this.log ??= new Log()).write(line);
  }

  report(progress: number): void {
    this.progress = progress;
  }

  /** Sends a request of the handler. An interruption ends it, unless `retryFor` says for how long to go on then. */
  async request<T>(method: string, route: string, options: RequestOptions, retryFor?: number): Promise<T> {
    const path = `${this.worker}/jobs/${this.fence.id}/${route}`;
    const { signal } = this;
    try {
      return await this.transport.request<T>(method, path, { ...options, signal }).catch((error: unknown) => {
        if (error !== signal.reason || retryFor === undefined || this.stale) throw error;
        return this.transport.request<T>(method, path, { ...options, timeout: 5, retryFor });
      });
    } catch (error) {
      if (isProblem(error, "stale-claim", "worker-gone", "encrypted-job")) {
        this.warn(`is no longer held by this worker: ${describe(error).text}`);
        this.interrupt("lost", true);
      } else if (!(error instanceof UnavailableError)) throw error;
      throw signal.reason ?? error;
    }
  }

  protected controller(): AbortController {
    if (!this.#abort) setMaxListeners(0, (this.#abort = new AbortController()).signal);
    return this.#abort;
  }

  protected warn(message: string): void {
    this.transport.logger.warn(`coppice: ${this.label} ${message}`);
  }
}
