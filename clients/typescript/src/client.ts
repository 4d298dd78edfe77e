import { randomUUID } from "node:crypto";

import type { JobDocument } from "./document.js";
import { JobCancelledError, JobDeadError, JobSkippedError, JobStalledError, UnavailableError, WaitTimeoutError } from "./errors.js";
import { Transport } from "./http.js";
import type { Logger } from "./job.js";
import { encode } from "./json.js";
import { now } from "./time.js";

export interface ClientOptions {
  /** The address of `coppice serve`, with its prefix if it has one. By default, COPPICE_API_URL. */
  url?: string | URL;
  /** By default, COPPICE_API_TOKEN. */
  token?: string;
  /** For how many seconds an insert is repeated while the server is unavailable. By default, 60. */
  retryFor?: number;
  /** Gets warnings about outages and failed jobs. By default, the console. */
  logger?: Logger;
}

export interface InsertOptions {
  /** For 24 hours, a later call with the same key and jobs inserts nothing. */
  idempotencyKey?: string;
  signal?: AbortSignal;
}

export interface WaitOptions {
  /** In seconds. By default, there is no limit. */
  timeout?: number;
  signal?: AbortSignal;
}

/** What an insert did. */
export interface Inserted {
  /** The job or root; for a duplicate, the live job that holds its dedup key. */
  id: number;
  /** In the order of the document; 0 for a job that was skipped. */
  ids: number[];
  /** The number of new jobs. */
  inserted: number;
  /** A live job holds the dedup key. The next three fields describe that job. */
  duplicate: boolean;
  replaced: boolean;
  closing: boolean;
  stalled: boolean;
}

interface Outcome {
  outcome: string;
  result?: unknown;
  reason?: string;
  error?: string;
  stalled_by?: number;
}

/** A connection to the API. It needs no closing: idle connections do not keep the process alive. */
export class Client {
  /** @internal */
  readonly transport: Transport;
  readonly #retryFor: number;

  constructor(options: ClientOptions = {}) {
    if (typeof options !== "object") throw new TypeError("pass the options as an object: new Client({ url, token })");
    const { url = process.env.COPPICE_API_URL, token = process.env.COPPICE_API_TOKEN, retryFor = 60, logger = console } = options;
    if (!url) throw new TypeError("no URL: pass the address of coppice serve, or set COPPICE_API_URL");
    if (!token) throw new TypeError("no token: pass one from coppice token create, or set COPPICE_API_TOKEN");
    this.transport = new Transport(String(url), token, logger);
    this.#retryFor = retryFor;
  }

  /** Inserts a job, or a tree if it has children, once however often the request is repeated. */
  async insert(job: JobDocument, options: InsertOptions = {}): Promise<Inserted> {
    if (typeof job !== "object" || job === null) throw new TypeError('a job is an object such as { kind: "resize", args: {} }');
    return this.#post(job.children != null || job.open != null ? "/trees" : "/jobs", job, options);
  }

  /** Inserts jobs and trees in one transaction: all or none. */
  async insertMany(jobs: Iterable<JobDocument>, options: InsertOptions = {}): Promise<Inserted[]> {
    const listed = [...jobs];
    return listed.length === 0 ? [] : (await this.#post<{ jobs: Inserted[] }>("/jobs/batch", { jobs: listed }, options)).jobs;
  }

  /**
   * Returns a job's result, or undefined if it has none. It keeps waiting while the server is unavailable.
   *
   * Throws JobDeadError, JobCancelledError, JobStalledError, JobSkippedError, WaitTimeoutError, or an APIError of type
   * "not-found" if the job is unknown or its history was not kept.
   */
  async wait<Result = unknown>(job: Inserted | number, { timeout = Infinity, signal }: WaitOptions = {}): Promise<Result> {
    const id = typeof job === "object" ? job?.id : job;
    if (!/^\d+$/.test(String(id))) throw new TypeError("wait needs a job's id, or the awaited result of insert");
    if (typeof timeout !== "number" || Number.isNaN(timeout)) throw new TypeError("timeout is a number of seconds");
    const deadline = now() + timeout;
    const left = () => Math.max(deadline - now(), 0);
    const path = () => `/jobs/${id}/outcome?wait=${Math.min(left(), 20).toFixed(3)}`;
    do {
      const response = await this.transport
        .request<Outcome>("GET", path, { timeout: Math.min(left(), 20) + 5, retryFor: left(), signal })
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

  #post<T>(path: string, body: unknown, { idempotencyKey: key = randomUUID(), signal }: InsertOptions): Promise<T> {
    if (!/^[ -~]{1,255}$/.test(key)) throw new TypeError("an idempotency key has 1 to 255 printable ASCII characters");
    return this.transport.request("POST", path, { body: encode(body), key, retryFor: this.#retryFor, signal });
  }
}
