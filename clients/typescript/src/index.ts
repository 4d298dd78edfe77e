export { chain, job, type JobFields, waitFor } from "./builders.js";
export {
  type ActionOptions,
  Client,
  type ClientOptions,
  type InsertOptions,
  type JobRef,
  type ReadOptions,
  type ResultsOptions,
  type RetryOptions,
  type SignalOptions,
  type WaitOptions,
} from "./client.js";
export { Kind, type Returns } from "./kind.js";
export type { AttemptLog, ChildCounts, FailedAttempt, Inserted, JobInfo, SentSignal } from "./responses.js";
export type { Connection, InsertedTx, InsertTxOptions } from "./sql.js";
export type { TraceContext } from "./trace.js";
export type { Backoff, Duration, JobDocument, Need, WaitFor } from "./document.js";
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
export type {
  BatchHandler,
  BatchOptions,
  BatchOutcomes,
  Children,
  DeadChild,
  Finalizer,
  Handler,
  Job,
  JobLogger,
  KindBatchHandler,
  KindFinalizer,
  KindHandler,
  Logger,
  Result,
  ResultRow,
  Tick,
} from "./job.js";
export { Cancel, FanOut, Fatal, Interrupted, NotDone, RetryAfter, Skip, Snooze } from "./outcomes.js";
export { Worker } from "./worker.js";
export type { RunOptions, WorkerOptions } from "./worker-options.js";
