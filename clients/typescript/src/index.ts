export { Client, type ClientOptions, type Inserted, type InsertOptions, type WaitOptions } from "./client.js";
export type { Backoff, Duration, JobDocument, WaitFor } from "./document.js";
export {
  APIError,
  CoppiceError,
  JobCancelledError,
  JobDeadError,
  JobSkippedError,
  JobStalledError,
  UnavailableError,
  WaitTimeoutError,
} from "./errors.js";
export type { Children, DeadChild, Finalizer, Handler, Job, JobLogger, Logger, Result } from "./job.js";
export { Cancel, FanOut, Fatal, Interrupted, RetryAfter, Skip, Snooze } from "./outcomes.js";
export { Worker, type RunOptions, type WorkerOptions } from "./worker.js";
