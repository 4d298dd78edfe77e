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

/** The jobs of a call that has not begun. An ordinary handler has no options. */
interface Waiting {
  options?: BatchSettings;
  key: string;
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
  /** Of calls, by kind. */
  readonly #counts = new Map<string, number>();

  constructor(
    readonly settings: Settings,
    readonly ended: (attempt: Attempt) => void,
  ) {}

  add(attempts: Attempt[]): void {
    if (attempts.length > 0 && this.#open.size === 0) this.width = 1;
    for (const attempt of attempts) {
      const options = attempt.facts.finalizer ? undefined : this.settings.batches.get(attempt.facts.kind);
      try {
        if (options) this.#join(attempt, options);
        else this.#waiting.add({ key: "", due: now(), members: [attempt], bytes: 0 });
        this.size++;
      } catch (error) {
        attempt.fail(error);
        this.ended(attempt);
      }
    }
  }

  /** Yields the calls to start, while there is `room`. Batches do not wait to fill while `flush` holds. */
  *due(room: () => boolean, flush: () => boolean): Iterable<Attempt> {
    this.nextDue = Infinity;
    for (const waiting of this.#waiting) {
      if (!room()) return;
      const { options } = waiting;
      if (options && (this.#counts.get(options.kind) ?? 0) >= options.calls) continue;
      if (waiting.due > now() && !flush()) this.nextDue = Math.min(this.nextDue, waiting.due);
      else if (this.#prune(waiting, false)) yield this.#begin(waiting);
    }
  }

  /** Makes room for another call. */
  end(call: Attempt): void {
    if (this.calls.delete(call)) this.#counts.set(call.facts.kind, this.#counts.get(call.facts.kind)! - 1);
  }

  /** Releases the jobs that were interrupted and, if every process is `busy`, those that another worker could start sooner. */
  prune(busy: boolean): void {
    for (const waiting of this.#waiting) this.#prune(waiting, busy && !waiting.options && now() > waiting.due + maxSingleWait);
  }

  #join(attempt: Attempt, options: BatchSettings): void {
    const { facts } = attempt;
    const own: unknown = options.key?.(createJob(attempt, {}));
    if (Object(own) === own) throw new TypeError("a batch's key is a string or a number, not an object");
    const alone = facts.attempt >= facts.max_attempts || facts.on_lost === "dead_letter"; // or another's fault could kill it
    const limit = alone ? 1 : Math.max(1, Math.floor(options.size / 2 ** Math.max(0, facts.attempt - 1)));
    const key = [facts.kind, facts.queue, attempt.worker, attempt.timeout, limit, typeof own, String(own)].join("\0");
    const bytes = sizeOf(facts.args);
    let waiting = this.#open.get(key);
    if (!waiting || waiting.bytes + bytes > maxBytes) {
      if (waiting) this.#seal(waiting);
      waiting = { options, key, due: now() + options.wait, members: [], bytes: 0 };
      this.#open.set(key, waiting);
      this.#waiting.add(waiting);
    }
    waiting.bytes += bytes;
    if (waiting.members.push(attempt) >= limit) this.#seal(waiting);
    else if (facts.group) waiting.due = 0; // the group's next job cannot be claimed before this one ends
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
        member.conclude({ outcome: "release" });
        this.ended(member);
      } else waiting.members.push(member);
    }
    if (waiting.members.length === 0) this.#remove(waiting);
    return waiting.members.length > 0;
  }

  #begin(waiting: Waiting): Attempt {
    const { options, members } = waiting;
    this.#remove(waiting);
    this.size -= members.length;
    if (!options) return members[0]!;
    const call = new Batch(members);
    call.weight = Math.max(members.length, Math.ceil(this.settings.concurrency / options.calls));
    this.calls.add(call);
    this.#counts.set(options.kind, (this.#counts.get(options.kind) ?? 0) + 1);
    return call;
  }
}

function sizeOf(args: unknown): number {
  try {
    return Buffer.byteLength(encode(args ?? null));
  } catch {
    return maxBytes; // not all that can be read can be written again, such as 1e999
  }
}
