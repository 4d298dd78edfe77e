import { types } from "node:util";

import { createJob, readInputs } from "./arguments.js";
import { Attempt, type Fields } from "./attempt.js";
import { describe, unwrap } from "./failures.js";
import type { AnyHandler, BatchHandler, Job } from "./job.js";
import { Cancel, FanOut, Fatal, type Interrupted, Skip } from "./outcomes.js";

/** One call of a batch handler. It is started and interrupted like one attempt, and gives each member an outcome. */
export class Batch extends Attempt {
  readonly #members: readonly Attempt[];
  /** All members, except those whose inputs could not be read. */
  readonly #passed: Set<Attempt>;
  /** Those of them that have not been interrupted. */
  readonly #wanted: Set<Attempt>;

  constructor(members: readonly Attempt[]) {
    const { transport, worker, facts, policy } = members[0]!;
    super(transport, worker, facts, policy);
    [this.#members, this.#passed, this.#wanted] = [members, new Set(members), new Set(members)];
    for (const member of members) {
      member.batch = this;
      member.onInterrupt = () => {
        if (this.#wanted.delete(member) && this.#wanted.size === 0) super.interrupt(member.reason!);
      };
    }
  }

  override get members(): readonly Attempt[] {
    return this.#members;
  }

  override get label(): string {
    return `the batch of ${super.label}`;
  }

  override interrupt(reason: Interrupted["reason"], stale = false): void {
    this.#wanted.clear();
    for (const member of this.#members) member.interrupt(reason, stale);
    super.interrupt(reason);
  }

  override crash(what: string, cause: unknown): void {
    this.sent ||= this.#members.some((member) => member.sent);
    super.crash(what, cause);
  }

  override fail(thrown: unknown, failure?: "panic"): void {
    let error = thrown;
    const deciding = unwrap(thrown);
    if (this.#passed.size > 1 && [Cancel, FanOut, Fatal, Skip].some((type) => deciding instanceof type)) {
      // It may be meant for only one of them.
      const { text, stack } = describe(thrown);
      error = Object.assign(new Error(`the whole batch failed: ${text}`), { stack });
    }
    for (const member of this.#passed) member.fail(error, failure);
    super.conclude({ outcome: "retry" });
  }

  override releaseUnstarted(): void {
    for (const member of this.#passed) member.releaseUnstarted();
    super.conclude({ outcome: "release" });
  }

  override conclude({ outcome, result }: Fields): void {
    if (outcome !== "complete") for (const member of this.#passed) member.conclude({ outcome });
    else if (types.isMap(result)) for (const member of this.#passed) assign(member, result);
    else return this.fail("a batch handler returns a Map from job id to outcome");
    super.conclude({ outcome });
  }

  override mayAbandon(): boolean {
    return this.#members.every((member) => member.mayAbandon());
  }

  protected override async invoke(handler: AnyHandler): Promise<unknown> {
    const jobs: Job[] = [];
    for (const member of this.#members) {
      try {
        jobs.push(createJob(member, member.hasInputs ? await readInputs(member) : {}));
      } catch (error) {
        this.signal.throwIfAborted();
        this.#passed.delete(member);
        this.#wanted.delete(member);
        member.uncalled = true;
        member.fail(error);
      }
    }
    return jobs.length > 0 ? (handler as BatchHandler)(jobs) : new Map();
  }
}

function assign(member: Attempt, outcomes: ReadonlyMap<unknown, unknown>): void {
  const result = outcomes.get(member.facts.id);
  if (!outcomes.has(member.facts.id)) member.fail("the batch handler returned no outcome for this job");
  else if (result instanceof Error || types.isNativeError(result)) member.fail(result);
  else if (types.isPromise(result)) member.fail("the batch handler returned a promise for this job; await it first");
  else member.conclude({ outcome: "complete", result });
}
