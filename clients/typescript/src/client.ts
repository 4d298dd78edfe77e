import { randomUUID } from "node:crypto";

import { checked } from "./builders.js";
import { currentJob } from "./context.js";
import type { JobDocument } from "./document.js";
import {
  CoppiceError,
  JobCancelledError,
  JobDeadError,
  JobSkippedError,
  JobStalledError,
  UnavailableError,
  WaitTimeoutError,
} from "./errors.js";
import { isProblem, type RequestOptions, Transport } from "./http.js";
import type { Logger, ResultRow } from "./job.js";
import { encode } from "./json.js";
import { type Kind, ofKind, type Returns, type WithResultOf } from "./kind.js";
import { refuseWhileStarting } from "./parent.js";
import type { AttemptLog, Inserted, JobInfo, JobOutcome, RetryResult, SentSignal } from "./responses.js";
import { readResults } from "./results.js";
import { type Connection, type InsertedTx, type InsertTxOptions, SQLInserter } from "./sql.js";
import { now } from "./time.js";
import { activeSpan, type TraceContext, validTrace, withTrace } from "./trace.js";

export interface ClientOptions {
  /** The address of `coppice serve`, with its prefix if it has one. By default, COPPICE_API_URL. */
  url?: string | URL;
  /** By default, COPPICE_API_TOKEN. */
  token?: string;
  /** For how many seconds a request is repeated while the server is unavailable. By default, 60. */
  retryFor?: number;
  /** Gets warnings about outages and failed jobs. By default, the console. */
  logger?: Logger;
  /** Returns the context that inserted jobs get. By default, that of OpenTelemetry's active span, or else of the running job. */
  traceContext?: () => TraceContext | undefined;
}

export interface InsertOptions {
  /** For 24 hours, a later call with the same key and jobs inserts nothing. */
  idempotencyKey?: string;
  /** Selects the node in a cluster, which requires it. A single server ignores it. */
  tenant?: string | number | bigint;
  signal?: AbortSignal;
}

export interface WaitOptions {
  /** In seconds. By default, there is no limit. */
  timeout?: number;
  signal?: AbortSignal;
}

export interface ReadOptions {
  signal?: AbortSignal;
}

export interface ActionOptions extends ReadOptions {
  /** For the audit log. */
  reason?: string;
}

export interface SignalOptions extends ActionOptions {
  /** Make the step a dead letter instead of completing it. */
  reject?: boolean;
}

/** The options of `coppice dlq retry`. */
export interface RetryOptions extends ActionOptions {
  only?: boolean;
  reopen?: boolean;
  detach?: boolean;
  again?: boolean;
  release?: boolean;
  /** With "undecided", the job that stalls the given one runs although its once-only work may have happened. */
  allow?: readonly string[];
  allowUndone?: boolean;
}

export interface ResultsOptions<Args = unknown, Result = unknown> extends ReadOptions {
  /** Only children of this kind, with its types. */
  kind?: Kind<Args, Result>;
  /** Go on even if some children are no longer stored. */
  partial?: boolean;
}

/** A job's id, or something that has it, such as what an insert returned. */
export type JobRef = number | Inserted | Pick<Inserted, "id">;

type InsertedEach<Documents> = [Documents] extends [readonly []]
  ? Inserted[]
  : { -readonly [I in keyof Documents]: WithResultOf<Documents[I], Inserted> };

/** A connection to the API. It needs no closing: idle connections do not keep the process alive. */
export class Client {
  /** @internal */
  readonly transport: Transport;
  readonly #retryFor: number;
  readonly #traceContext: ClientOptions["traceContext"];
  readonly #sql: SQLInserter;

  constructor(options: ClientOptions = {}) {
    if (typeof options !== "object") throw new TypeError("pass the options as an object: new Client({ url, token })");
    const { url = process.env.COPPICE_API_URL, token = process.env.COPPICE_API_TOKEN, retryFor = 60, logger = console } = options;
    if (!url) throw new TypeError("no URL: pass the address of coppice serve, or set COPPICE_API_URL");
    if (!token) throw new TypeError("no token: pass one from coppice token create, or set COPPICE_API_TOKEN");
    this.transport = new Transport(String(url), token, logger);
    this.#retryFor = retryFor;
    this.#traceContext = options.traceContext;
    this.#sql = new SQLInserter(this.transport, retryFor);
  }

  /** Inserts a job, or a tree if it has children, once however often the request is repeated. */
  insert<Document extends JobDocument & Returns<unknown>>(
    job: Document,
    options?: InsertOptions,
  ): Promise<WithResultOf<Document, Inserted>>;
  insert(job: JobDocument, options?: InsertOptions): Promise<Inserted>;
  async insert(job: JobDocument, options: InsertOptions = {}): Promise<Inserted> {
    return this.#insert(checked(job).children != null || job.open != null ? "/trees" : "/jobs", job, options);
  }

  /** Inserts jobs and trees in one transaction: all or none. */
  insertMany<Documents extends readonly (JobDocument & Returns<unknown>)[]>(
    jobs: readonly [...Documents],
    options?: InsertOptions,
  ): Promise<InsertedEach<Documents>>;
  insertMany(jobs: Iterable<JobDocument>, options?: InsertOptions): Promise<Inserted[]>;
  async insertMany(jobs: Iterable<JobDocument>, options: InsertOptions = {}): Promise<Inserted[]> {
    const listed = [...jobs];
    return listed.length === 0 ? [] : (await this.#insert<{ jobs: Inserted[] }>("/jobs/batch", { jobs: listed }, options)).jobs;
  }

  /** Inserts a job or tree in the transaction that is open on a connection. An invalid job throws the driver's error. */
  insertTx<Result>(
    connection: Connection,
    job: JobDocument & Returns<Result>,
    options?: InsertTxOptions,
  ): Promise<InsertedTx & Returns<Result>>;
  insertTx(connection: Connection, job: JobDocument, options?: InsertTxOptions): Promise<InsertedTx>;
  async insertTx(connection: Connection, job: JobDocument, options: InsertTxOptions = {}): Promise<InsertedTx> {
    refuseWhileStarting();
    return this.#sql.insert(connection, withTrace(checked(job), this.#trace()), options);
  }

  /**
   * Returns a job's result, or undefined if it has none. It keeps waiting while the server is unavailable.
   *
   * Throws JobDeadError, JobCancelledError, JobStalledError, JobSkippedError, WaitTimeoutError, or an APIError of type
   * "not-found" if the job is unknown or its history was not kept.
   */
  wait<Result = unknown>(job: JobRef & Returns<Result>, options?: WaitOptions): Promise<Result>;
  wait<Result = unknown>(job: JobRef, options?: WaitOptions): Promise<Result>;
  async wait<Result>(job: JobRef, { timeout = Infinity, signal }: WaitOptions = {}): Promise<Result> {
    const id = jobId(job);
    if (typeof timeout !== "number" || Number.isNaN(timeout)) throw new TypeError("timeout is a number of seconds");
    const deadline = now() + timeout;
    const left = () => Math.max(deadline - now(), 0);
    const path = () => `/jobs/${id}/outcome?wait=${Math.min(left(), 20).toFixed(3)}`;
    do {
      const response = await this.transport
        .request<JobOutcome>("GET", path, { timeout: Math.min(left(), 20) + 5, retryFor: left(), signal })
        .catch((cause: unknown) => {
          throw cause instanceof UnavailableError ? new WaitTimeoutError(id, { cause }) : cause;
        });
      const { outcome, result, reason = "", error = "", stalled_by = 0 } = response;
      if (outcome === "completed") return result as Result;
      if (outcome === "dead") throw new JobDeadError(id, reason, error);
      if (outcome === "cancelled") throw new JobCancelledError(id, error);
      if (outcome === "skipped") throw new JobSkippedError(id, error);
      if (outcome === "stalled") throw new JobStalledError(id, stalled_by);
    } while (left() > 0);
    throw new WaitTimeoutError(id);
  }

  /** Returns a job that is live, dead or in the history. */
  async get(job: JobRef, { signal }: ReadOptions = {}): Promise<JobInfo> {
    return this.#request("GET", `/jobs/${jobId(job)}`, { signal });
  }

  /** Returns the kept logs of a job's attempts, oldest first. */
  async logs(job: JobRef, { signal }: ReadOptions = {}): Promise<AttemptLog[]> {
    return (await this.#request<{ attempts: AttemptLog[] }>("GET", `/jobs/${jobId(job)}/logs`, { signal })).attempts;
  }

  /** Yields a job's children, oldest first. If some are no longer stored, it throws an APIError unless `partial` is set. */
  async *results<Args = unknown, Result = unknown>(
    job: JobRef,
    { kind, partial, signal }: ResultsOptions<Args, Result> = {},
  ): AsyncIterable<ResultRow<Args, Result>> {
    const path = `/trees/${jobId(job)}/results${partial ? "?partial=true" : ""}`;
    yield* ofKind(readResults(this.transport, path, this.#retryFor, signal), kind) as AsyncIterable<ResultRow<Args, Result>>;
  }

  /** Cancels a job and its descendants. Running ones are asked to stop. It throws an APIError if the job has ended otherwise. */
  async cancel(job: JobRef, { reason, signal }: ActionOptions = {}): Promise<void> {
    try {
      await this.#request("POST", `/jobs/${jobId(job)}/cancel`, { body: encode({ below: true, reason }), signal });
    } catch (error) {
      // An earlier try may have done it.
      if (!isProblem(error, "job-not-live") || (await this.get(job, { signal })).state !== "cancelled") throw error;
    }
  }

  /** Completes the step at or below `job` that waits for `name`, with `payload` as its result. */
  async signal(job: JobRef, name?: string, payload?: unknown, { reject, reason, signal }: SignalOptions = {}): Promise<SentSignal> {
    return this.#request("POST", `/jobs/${jobId(job)}/signal`, { body: encode({ name, payload, reject, reason }), signal });
  }

  /**
   * Retries a dead or stalled job with its tree, and returns the number of restored jobs: 0 if it is neither. A refusal throws.
   * To retry a dead job is to say that its once-only work has not happened.
   */
  async retry(job: JobRef, { allowUndone, signal, ...options }: RetryOptions = {}): Promise<number> {
    const { id, state, stalled_by = id } = await this.get(job, { signal });
    const entry = state === "dead" ? id : stalled_by;
    if (entry !== id && !options.allow?.includes("undecided") && (await this.get(entry, { signal })).step_in_flight) {
      throw new CoppiceError(
        `job ${id} waits for job ${entry}, whose once-only work may have happened; complete that job, or else retry it`,
      );
    }
    const given = Object.entries({ allow_undone: allowUndone, ...options }).filter(([, value]) => value);
    const body = encode({ ...Object.fromEntries(given), ids: [entry] });
    const { jobs, refusals, shortfall } = await this.#request<RetryResult>("POST", "/dead-letters/retry", { body, signal });
    const refusal = refusals.find(({ because }) => because !== "not_dead");
    if (refusal) throw new CoppiceError(refusal.sentence);
    if (shortfall && refusals.length === 0) throw new CoppiceError(`the retry is incomplete: ${shortfall}`);
    return jobs;
  }

  #insert<T>(path: string, body: unknown, { idempotencyKey: key = randomUUID(), tenant, signal }: InsertOptions): Promise<T> {
    if (!/^[ -~]{1,255}$/.test(key)) throw new TypeError("an idempotency key has 1 to 255 printable ASCII characters");
    if (tenant != null) path += `?tenant=${encodeURIComponent(String(tenant))}`;
    // In the body, the context would make a later call with the same key a different request.
    return this.#request("POST", path, { body: encode(body), key, trace: this.#trace(), signal });
  }

  #trace(): TraceContext | undefined {
    return validTrace(this.#traceContext ? this.#traceContext() : (activeSpan() ?? currentJob()?.meta));
  }

  #request<T>(method: string, path: string, options: RequestOptions): Promise<T> {
    return this.transport.request(method, path, { retryFor: this.#retryFor, ...options });
  }
}

function jobId(job: JobRef): number {
  const id = typeof job === "object" ? job?.id : job;
  if (!/^\d+$/.test(String(id))) throw new TypeError("expected a job's id, or the awaited result of insert");
  return id;
}
