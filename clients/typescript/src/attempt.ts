import { createChildren, createJob, readInputs } from "./arguments.js";
import { Claim } from "./claim.js";
import { context } from "./context.js";
import type { Duration } from "./document.js";
import { clean, describe, isNotDone, unwrap } from "./failures.js";
import type { AnyHandler, Finalizer, Job } from "./job.js";
import { encode } from "./json.js";
import type { LogStatus } from "./logs.js";
import { Cancel, FanOut, Fatal, Interrupted, RetryAfter, Skip, Snooze } from "./outcomes.js";
import { endSpan, inSpan, type Span } from "./spans.js";
import { Steps } from "./steps.js";
import { now } from "./time.js";
import { activeSpan, type TraceContext, withTrace } from "./trace.js";

export type Fields = { outcome: string } & Record<string, unknown>;

/** The seconds that a handler has to end after its timeout or a crash. Then the attempt fails without it. */
export const cleanupTime = 1;
/** Beyond these seconds a deadline stays, so that a hung handler times out on a busy worker too. */
const maxPostponed = 120;

const stillRunning = "; the attempt may still be running, so make sure that it has ended before you decide";

/** The failure of an outcome that cannot be sent. */
const unsent: Record<string, string> = { complete: "bad_result", fan_out: "bad_fan_out" };

/** By outcome; otherwise ok. */
const logStatuses: Record<string, LogStatus> = { retry: "failed", fatal: "failed", release: "interrupted", snooze: "snoozed" };

/** A claimed job, from its claim until its outcome is recorded. */
export class Attempt extends Claim {
  readonly timeout = this.policy.timeoutOf(this.facts.timeout);
  /** A later failure may make it a dead letter, because of its maximum age. The outcome gets a second to arrive. */
  readonly retryBy = this.facts.retry_within === undefined ? Infinity : now() + this.facts.retry_within - 1;
  /** When it times out. It is undefined until the handler starts. */
  deadline: number | undefined;
  reason: Interrupted["reason"] | undefined;
  /** The item to settle, once the attempt has ended. */
  outcome: string | undefined;
  /** The name of that outcome. */
  outcomeName = "complete";
  /** The outcome has been sent, so a crash comes too late to change it. */
  sent = false;
  /** The server has refused an outcome. */
  refused = false;
  /** Its inputs could not be read, so its handler is not called. */
  uncalled = false;
  /** What the handler started may still be running. */
  abandoned = false;
  /** The slots that it blocks if it hangs. */
  weight = 1;
  /** Is told of interruptions, if the handler runs in another process or for a batch. */
  onInterrupt: (() => void) | undefined;
  #onEnd: ((attempt: Attempt) => void) | undefined;
  #postponed = 0;
  #span: Span | undefined;
  #crash: Error | undefined;
  #cleanup: NodeJS.Timeout | undefined;
  #steps: Steps | undefined;

  get members(): readonly Attempt[] {
    return [this];
  }

  get enforcesTimeout(): boolean {
    return this.policy.enforcesTimeout(this.facts.timeout);
  }

  get hasInputs(): boolean {
    return Boolean(this.facts.meta?.["coppice.after"]);
  }

  get logStatus(): LogStatus {
    return logStatuses[this.outcomeName] ?? "ok";
  }

  get steps(): Steps {
    return (this.#steps ??= new Steps(this));
  }

  /** Calls the handler, and then `onEnd` once, whatever the handler does. */
  start(handler: AnyHandler, onEnd: (attempt: Attempt) => void): void {
    this.#onEnd = onEnd;
    inSpan(this, (span) => {
      this.#span = span;
      void context.run(this, () => this.#call(handler));
    });
  }

  /** Calls the handler and returns the item to settle. */
  run(handler: AnyHandler): Promise<string> {
    return new Promise((resolve) => this.start(handler, () => resolve(this.outcome!)));
  }

  /** Moves the deadline by a time in which the handler could not run. */
  postpone(seconds: number): void {
    if (this.deadline === undefined || this.#postponed > maxPostponed) return;
    this.#postponed += seconds;
    this.deadline += seconds;
  }

  interrupt(reason: Interrupted["reason"], stale = false): void {
    this.stale ||= stale;
    if (this.outcome !== undefined) return;
    this.reason ??= reason;
    if (this.onInterrupt) return this.onInterrupt();
    if (reason === "timeout" && this.enforcesTimeout) this.#abandonSoon();
    else if (reason === "timeout") setTimeout(() => this.#warnIfRunning(), cleanupTime * 1000).unref();
    this.#signal(new Interrupted(this.reason));
  }

  crash(what: string, cause: unknown): void {
    const error = new Error(what, { cause: cause instanceof Error ? cause : describe(cause).text });
    error.stack = what;
    if (this.sent) return this.warn(`has ended, and left behind an ${describe(error).stack}`);
    if (this.#crash) return;
    this.#crash = error;
    this.abandoned = true;
    if (this.outcome === undefined) this.#abandonSoon();
    else if (this.logStatus === "ok" || this.logStatus === "snoozed") this.fail(error, "panic");
    this.#signal(error);
  }

  /** Sets the outcome for an error. */
  fail(error: unknown, failure?: "panic"): void {
    const fields = this.#failure(error, failure);
    if (!failure && fields.outcome !== "fan_out" && this.#saysNotDone(error)) fields.nothing_done = true;
    else if (this.#mayStillWork() && typeof fields.error === "string") fields.error += stillRunning;
    this.conclude(fields);
  }

  /** Gives back a job whose handler was not called, and will not be. */
  releaseUnstarted(): void {
    this.conclude({ outcome: "release", nothing_done: this.facts.once });
  }

  conclude(fields: Fields): void {
    this.outcomeName = fields.outcome;
    try {
      const rest = fields.outcome === "complete" && fields.result === undefined ? '"outcome":"complete"}' : encode(fields).slice(1);
      this.outcome = `{"id":${this.fence.id},"claim":${this.fence.claim},${rest}`;
    } catch (error) {
      const what = { complete: "result", fan_out: "children" }[fields.outcome] ?? "delay";
      this.fatal(`the ${what} cannot be encoded as JSON: ${describe(error).text}`);
    }
  }

  /** Replaces an outcome that cannot be sent. */
  fatal(error: string): void {
    this.warn(`failed: ${error}`);
    this.conclude({ outcome: "fatal", error: clean(error), failure: unsent[this.outcomeName] });
  }

  /** The next job of a group must not start while this handler runs. */
  mayAbandon(): boolean {
    return !this.facts.group;
  }

  protected invoke(handler: AnyHandler): unknown {
    const call = (inputs: Job["inputs"]) => (handler as Finalizer)((this.job = createJob(this, inputs)), createChildren(this));
    const fail = (error: unknown) => {
      this.uncalled = true;
      throw error;
    };
    return this.hasInputs ? readInputs(this).then(call, fail) : call({});
  }

  async #call(handler: AnyHandler): Promise<void> {
    let value: unknown;
    let failed = true;
    try {
      value = this.invoke(handler);
      if (value !== undefined) value = await Promise.resolve(value);
      failed = value instanceof Error;
    } catch (error) {
      value = error;
    }
    this.#end(value, failed);
  }

  #end(value: unknown, failed: boolean): void {
    if (this.outcome !== undefined) return;
    clearTimeout(this.#cleanup);
    if (this.#crash) this.fail(this.#crash, "panic");
    else if (failed) this.fail(value);
    else this.conclude({ outcome: "complete", result: value });
    if (this.#span) endSpan(this.#span, this.logStatus === "failed");
    if (this.#steps?.ending.size) void Promise.allSettled(this.#steps.ending).then(() => this.#onEnd!(this));
    else this.#onEnd!(this);
  }

  #abandonSoon(): void {
    const abandon = () => {
      if (this.outcome !== undefined) return;
      this.abandoned = true;
      if (!this.mayAbandon()) return this.warn("ignores its aborted signal, and holds up its group until its handler returns");
      this.warn("ignores its aborted signal, so the attempt ends without its handler");
      this.#end(this.signal.reason, true);
    };
    // If the event loop was blocked meanwhile, the handler first gets the input that has arrived.
    this.#cleanup ??= setTimeout(() => setImmediate(abandon), cleanupTime * 1000);
  }

  #warnIfRunning(): void {
    const hint = "set a timeout on the job or the worker to have such a handler abandoned";
    if (this.outcome === undefined) this.warn(`has timed out, but keeps its slot until its handler returns; ${hint}`);
  }

  /** What the signal's listeners throw belongs to this job. */
  #signal(reason: Error): void {
    context.run(this, () => this.controller().abort(reason));
  }

  /** Reports whether once-only work may go on in this process after the attempt has ended. */
  #mayStillWork(): boolean {
    return this.abandoned && this.policy.mode !== "isolated" && Boolean(this.facts.once || this.#steps?.inFlight);
  }

  /**
   * Reports whether an error shows that once-only work did not happen. After an interruption, a Skip, Snooze or Cancel may be a
   * reaction to it, and the request may have gone out.
   */
  #saysNotDone(error: unknown): boolean {
    if (!this.facts.once) return false;
    try {
      return this.uncalled || isNotDone(error, this.reason ? [] : [Skip, Snooze, Cancel]);
    } catch {
      return false; // the error cannot be read
    }
  }

  #failure(thrown: unknown, failure?: "panic"): Fields {
    const error = unwrap(thrown);
    if (error instanceof Skip) return { outcome: "skip", error: clean(error.message) };
    if (this.reason === "cancelled") return { outcome: "release" };
    if (error instanceof FanOut) {
      const trace = this.#span && activeSpan(); // otherwise the server passes on the job's own context
      return { outcome: "fan_out", children: trace ? traced(error.children, trace) : error.children };
    }
    if (error instanceof Snooze) return { outcome: "snooze", delay: duration(error.delay) };
    if (error instanceof Cancel) return { outcome: "cancel", error: error.message ? describe(thrown).text : "" };
    const { text, stack } = describe(thrown);
    const fields: Fields & { error: string } = { outcome: "retry", error: text, stack };
    if (error instanceof Fatal) fields.outcome = "fatal";
    else if (this.reason === "shutdown") return { outcome: "release" };
    else if (error instanceof RetryAfter) fields.delay = duration(error.delay);
    else if (this.reason === "timeout") Object.assign(fields, { failure: "timeout", error: `timed out after ${this.timeout}s` });
    else if (this.reason === "lost") fields.error = "the worker's lease could not be renewed";
    else fields.failure = failure;
    if (!this.stale) this.warn(`failed in attempt ${this.facts.attempt}: ${fields.error}`);
    return fields;
  }
}

function duration(delay: Duration): Duration {
  return typeof delay === "number" ? Math.round(Math.max(delay, 0) * 1000) / 1000 : delay;
}

function traced(children: FanOut["children"], trace: TraceContext): FanOut["children"] {
  try {
    return children.map((child) => withTrace(child, trace));
  } catch {
    return children; // encoding them names the fault
  }
}
