// How a handler ends its job other than with a result. Each of these may be thrown or returned.
import type { Duration, JobDocument } from "./document.js";

/** Makes the job a dead letter without further attempts. */
export class Fatal extends Error {
  override name = "Fatal";
}

/** Cancels the job. The message is the reason. */
export class Cancel extends Error {
  override name = "Cancel";
}

/** Completes the job as skipped, without a result. Jobs that depend on it run. The message is the reason. */
export class Skip extends Error {
  override name = "Skip";
}

/** Fails the attempt, and retries after `delay` (seconds, or "5m") instead of the backoff. */
export class RetryAfter extends Error {
  override name = "RetryAfter";
  constructor(
    readonly delay: Duration,
    message = `retry after ${delay}`,
    options?: { cause?: unknown },
  ) {
    super(message, options);
  }
}

/** Runs the job again after `delay` (seconds, or "5m"), without using an attempt. */
export class Snooze extends Error {
  override name = "Snooze";
  constructor(readonly delay: Duration) {
    super(`snooze for ${delay}`);
  }
}

/** Gives the job children. The finalizer of its kind runs after them. From a finalizer, it starts another round. */
export class FanOut extends Error {
  override name = "FanOut";
  readonly children: readonly JobDocument[];
  constructor(children: Iterable<JobDocument>) {
    super("fan out");
    this.children = [...children];
  }
}

/**
 * Says that the work of a once-only job or step certainly did not happen, so that it may run again. After any other error, the job asks.
 * Its cause may be a RetryAfter or a Fatal. A job that passes on the NotDone of a step says that nothing has happened outside its steps.
 */
export class NotDone extends Error {
  override name = "NotDone";
}

/** The reason of a job's aborted signal. */
export class Interrupted extends Error {
  override name = "Interrupted";
  constructor(readonly reason: "cancelled" | "timeout" | "shutdown" | "lost") {
    super(`the handler was interrupted: ${reason}`);
  }
}
