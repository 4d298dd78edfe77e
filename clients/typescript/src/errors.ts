/** The base of the errors about a request or a job. */
export class CoppiceError extends Error {
  override name = "CoppiceError";
}

/** The server refused a request. `type` names the problem, such as "invalid-job"; it is empty if a proxy responded. */
export class APIError extends CoppiceError {
  override name = "APIError";
  constructor(
    readonly status: number,
    readonly type: string,
    readonly detail: string,
  ) {
    super(`HTTP ${status}${type && " "}${type}: ${detail}`);
  }
}

/** No try of a request succeeded in time. The request may have been applied. */
export class UnavailableError extends CoppiceError {
  override name = "UnavailableError";
}

/** The job is a dead letter. */
export class JobDeadError extends CoppiceError {
  override name = "JobDeadError";
  constructor(
    readonly id: number,
    readonly reason: string,
    readonly error: string,
  ) {
    super(`job ${id} is dead (${reason}): ${error}`);
  }
}

/** The job was cancelled. */
export class JobCancelledError extends CoppiceError {
  override name = "JobCancelledError";
  constructor(
    readonly id: number,
    readonly reason: string,
  ) {
    super(`job ${id} was cancelled: ${reason || "no reason given"}`);
  }
}

/** The job was skipped by its handler, or by the guard of a Go worker. */
export class JobSkippedError extends CoppiceError {
  override name = "JobSkippedError";
  constructor(
    readonly id: number,
    readonly reason: string,
  ) {
    super(`job ${id} was skipped: ${reason}`);
  }
}

/** The job cannot go on until the dead letter `stalled_by` is retried or deleted. */
export class JobStalledError extends CoppiceError {
  override name = "JobStalledError";
  constructor(
    readonly id: number,
    readonly stalled_by: number,
  ) {
    super(`job ${id} is stalled by dead letter ${stalled_by}; see: coppice dlq show ${stalled_by}`);
  }
}

/** The job did not end in time. It is not cancelled. */
export class WaitTimeoutError extends CoppiceError {
  override name = "WaitTimeoutError";
  constructor(
    readonly id: number,
    options?: { cause?: unknown },
  ) {
    super(`timed out waiting for job ${id}`, options);
  }
}
