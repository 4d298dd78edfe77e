import { createJob } from "./arguments.js";
import type { Attempt } from "./attempt.js";
import { Batch } from "./batch.js";
import { encode } from "./json.js";
import type { BatchSettings, Settings } from "./settings.js";
import { now } from "./time.js";

/** Of the args of one call. */
const maxBytes = 16 << 20;
/** For how many seconds the job of an ordinary handler may wait for a process. */
const maxSingleWait = 1;
/** After these seconds, the server is asked whether a hold, a pause or a limit keeps a job from starting. */
const maxUncheckedWait = 0.1;
/** For how many seconds a partial batch may wait for slots that batch handlers compete for, and then for the claim that fills them. */
const [maxSlotWait, refillWait] = [5, 0.5];

/** A batch handler's settings and counts. */
interface Collector extends BatchSettings {
  /** Its calls that have begun. */
  running: number;
  /** Its jobs that wait, less those in calls. */
  surplus: number;
  /** When its last call began. */
  calledAt: number;
  /** The batcher's count of arrivals at its last job. */
  lastArrival: number;
}

/** The jobs of a call that has not begun. An ordinary handler has no collector. */
interface Waiting {
  collector?: Collector;
  key: string;
  since: number;
  due: number;
  members: Attempt[];
  bytes: number;
}

/** Collects claimed jobs into calls of batch handlers. It passes a job that ends without a call to `ended`. */
export class Batcher {
  /** The calls that have begun. */
  readonly calls = new Set<Attempt>();
  /** When the first of the batches that `due` has left to fill is due. */
  nextDue = Infinity;
  /** The expected size of the next calls. A claim cannot choose kinds, so the next jobs are expected to resemble the last. */
  width = 1;
  /** How many jobs wait. */
  size = 0;
  /** Oldest first. */
  readonly #waiting = new Set<Waiting>();
  /** Those that have room. */
  readonly #open = new Map<string, Waiting>();
  /** By kind. */
  readonly #collectors = new Map<string, Collector>();
  /** Counts the jobs of batch handlers. */
  #arrivals = 0;
  /** Until then, a free slot may only mean that a claim is under way. */
  #refilledBy = 0;

  constructor(
    readonly settings: Settings,
    readonly ended: (attempt: Attempt) => void,
  ) {
    for (const [kind, batch] of settings.batches) {
      this.#collectors.set(kind, { ...batch, running: 0, surplus: 0, calledAt: -Infinity, lastArrival: 0 });
    }
  }

  add(attempts: Attempt[]): void {
    if (attempts.length > 0 && this.#open.size === 0) this.width = 1;
    for (const attempt of attempts) {
      const collector = attempt.facts.finalizer ? undefined : this.#collectors.get(attempt.facts.kind);
      try {
        if (collector) this.#join(attempt, collector);
        else this.#waiting.add({ key: "", since: now(), due: now(), members: [attempt], bytes: 0 });
        this.size++;
      } catch (error) {
        attempt.fail(error);
        this.ended(attempt);
      }
    }
  }

  /** Chooses up to `room` calls to start. `full` means that no slot is free. */
  due(room: number, full: boolean, stopping: boolean): Waiting[] {
    this.nextDue = Infinity;
    const due: Waiting[] = [];
    const planned = new Map([...this.#collectors.values()].map((collector) => [collector, { ...collector }]));
    const queued = this.settings.isolated && this.#waiting.size > this.#open.size; // a call that is due can use the process
    if (full) this.#refilledBy = now() + refillWait;
    const crowded = now() < this.#refilledBy ? this.#crowdedOut(full) : [];
    for (const waiting of this.#waiting) {
      if (due.length >= room) break;
      const deferred = crowded.some((one) => one === waiting.collector) && waiting.due > 0 && now() < waiting.since + maxSlotWait;
      if (deferred) waiting.due = Math.max(waiting.due, this.#refilledBy);
      const collector = waiting.collector && planned.get(waiting.collector);
      if (collector && collector.running >= collector.calls) continue;
      // Without a free slot, half of the jobs start. If all did, batches with many keys would shrink to one job.
      const flush = stopping || (full && !queued && !deferred && collector && collector.surplus > 0);
      if (waiting.due > now() && !flush) this.nextDue = Math.min(this.nextDue, waiting.due);
      else {
        due.push(waiting);
        if (collector) countCall(collector, waiting);
      }
    }
    return due;
  }

  /** Returns the jobs that need the server's permission to start. */
  unconfirmed(due: Waiting[]): Attempt[] {
    return due.flatMap(({ since, members }) => (now() > since + maxUncheckedWait ? members : members.filter((m) => m.facts.unstarted)));
  }

  /** Yields the calls, without the jobs that were interrupted. */
  *begin(due: Waiting[]): Iterable<Attempt> {
    for (const waiting of due) if (this.#prune(waiting, false)) yield this.#begin(waiting);
  }

  /** Makes room for another call. A job that has become too old for a retry gets a last try alone. */
  end(call: Attempt): void {
    if (!this.calls.delete(call)) return;
    const [collector, { members }] = [this.#collectors.get(call.facts.kind)!, call];
    collector.running--;
    collector.surplus += members.length;
    for (const member of members) {
      if (member.outcomeName === "retry" && members.length > 1 && now() >= member.retryBy) member.conclude({ outcome: "release" });
    }
  }

  /**
   * Releases the jobs that were interrupted and, if every process is `busy`, those that another worker could start sooner.
   * It releases all once the processes are `gone`: a shutdown does not replace them.
   */
  prune(busy: boolean, gone: boolean): void {
    for (const waiting of this.#waiting) this.#prune(waiting, gone || (busy && !waiting.collector && now() > waiting.due + maxSingleWait));
  }

  /**
   * Returns the handlers whose partial batches should wait for more jobs, given that slots are scarce.
   *
   * A claim cannot choose kinds. If a fast handler started a partial batch, a slow one would get some of the freed slots, and each
   * batch would be smaller than the last. A handler waits only while its own jobs and another's keep arriving.
   */
  #crowdedOut(full: boolean): Collector[] {
    const recent = [...this.#collectors.values()].filter(({ calledAt }) => now() < calledAt + maxSlotWait);
    const active = recent.filter(({ lastArrival, size }) => this.#arrivals - lastArrival < 4 * size);
    const canGrow = !full || this.calls.size > 0 || this.#waiting.size > this.#open.size;
    if (active.length < 2 || !canGrow) return [];
    const open = [...this.#open.values()];
    return active.filter((one) => open.flatMap(({ collector, members }) => (collector === one ? members : [])).length < one.size);
  }

  #join(attempt: Attempt, collector: Collector): void {
    const { facts } = attempt;
    const own: unknown = collector.key?.(createJob(attempt, {}));
    if (Object(own) === own) throw new TypeError("a batch's key is a string or a number, not an object");
    const last = facts.attempt >= facts.max_attempts || now() >= attempt.retryBy;
    const alone = last || facts.on_lost === "dead_letter"; // or another's fault could kill it
    const limit = alone ? 1 : Math.max(1, Math.floor(collector.size / 2 ** Math.max(0, facts.attempt - 1)));
    const key = [facts.kind, facts.queue, attempt.worker, attempt.timeout, attempt.enforcesTimeout, limit, typeof own, String(own)].join(
      "\0",
    );
    const bytes = sizeOf(facts.args);
    let waiting = this.#open.get(key);
    if (!waiting || waiting.bytes + bytes > maxBytes) {
      if (waiting) this.#seal(waiting);
      waiting = { collector, key, since: now(), due: now() + collector.wait, members: [], bytes: 0 };
      this.#open.set(key, waiting);
      this.#waiting.add(waiting);
    }
    collector.surplus++;
    collector.lastArrival = ++this.#arrivals;
    waiting.bytes += bytes;
    if (waiting.members.push(attempt) >= limit) this.#seal(waiting);
    else if (facts.group || facts.limited) waiting.due = 0; // it may be what keeps further jobs out
    this.width = Math.max(this.width, limit);
  }

  #seal(waiting: Waiting): void {
    waiting.due = 0;
    if (this.#open.get(waiting.key) === waiting) this.#open.delete(waiting.key);
  }

  #remove(waiting: Waiting): void {
    this.#seal(waiting);
    this.#waiting.delete(waiting);
  }

  /** Returns whether any job is left. */
  #prune(waiting: Waiting, all: boolean): boolean {
    for (const member of waiting.members.splice(0)) {
      if (all || member.reason) {
        this.size--;
        if (waiting.collector) waiting.collector.surplus--;
        member.releaseUnstarted();
        this.ended(member);
      } else waiting.members.push(member);
    }
    if (waiting.members.length === 0) this.#remove(waiting);
    return waiting.members.length > 0;
  }

  #begin(waiting: Waiting): Attempt {
    const { collector, members } = waiting;
    this.#remove(waiting);
    this.size -= members.length;
    if (!collector) return members[0]!;
    const call = new Batch(members);
    call.weight = Math.max(members.length, Math.ceil(this.settings.concurrency / collector.calls));
    this.calls.add(call);
    countCall(collector, waiting);
    return call;
  }
}

function countCall(collector: Collector, { members }: Waiting): void {
  collector.running++;
  collector.calledAt = now();
  collector.surplus -= 2 * members.length;
}

function sizeOf(args: unknown): number {
  try {
    return Buffer.byteLength(encode(args ?? null));
  } catch {
    return maxBytes; // not all that can be read can be written again, such as 1e999
  }
}
