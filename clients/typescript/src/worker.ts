import type { Client } from "./client.js";
import type { Finalizer, Handler } from "./job.js";
import { Runner, type Settings } from "./runner.js";

/** Requests to stop within these milliseconds count as one: timeout(1) signals a process and then its group. */
const together = 500;

/** Times are in seconds. */
export interface WorkerOptions {
  /** By default, "default". */
  queues?: string | readonly string[];
  /** How many jobs run at once. By default, 10. */
  concurrency?: number;
  /** Its jobs run again if the worker is silent, or its event loop blocked, for this long. By default, 30. */
  lease?: number;
  /** The limit of jobs that have none of their own; 0 means none. By default, 600. */
  timeout?: number;
  /** How long handlers have to finish at shutdown. By default, 10. */
  grace?: number;
  /** Shown by `coppice worker list`. */
  name?: string;
}

export interface RunOptions {
  /** Also return when no job runs and none is due. */
  untilIdle?: boolean;
  /** Stop on SIGINT and SIGTERM. By default, true. */
  handleSignals?: boolean;
  /** Stop when it is aborted. */
  signal?: AbortSignal;
}

/** Runs the jobs whose kinds it has handlers for. */
export class Worker {
  readonly #client: Client;
  readonly #settings: Settings;
  #runner: Runner | undefined;
  #stoppedAt = 0;

  constructor(client: Client, options: WorkerOptions = {}) {
    const { queues = "default", concurrency = 10, lease = 30, timeout = 600, grace = 10, name } = options;
    if (!client?.transport) throw new TypeError("a worker needs a client: new Worker(new Client(), options)");
    const unknown = Object.keys(options).find((key) => !["queues", "concurrency", "lease", "timeout", "grace", "name"].includes(key));
    if (unknown) throw new TypeError(`unknown option ${unknown}; expected queues, concurrency, lease, timeout, grace or name`);
    const listed = typeof queues === "string" ? [queues] : [...queues];
    if (listed.length === 0) throw new RangeError("queues is empty");
    if (!Number.isInteger(concurrency) || concurrency < 1 || concurrency > 10_000) {
      throw new RangeError(`concurrency is a whole number from 1 to 10,000, not ${concurrency}`);
    }
    if (!(lease >= 1 && lease <= 3600)) throw new RangeError(`lease is from 1 to 3,600 seconds, not ${lease}`);
    if (![grace, timeout].every((seconds) => typeof seconds === "number" && seconds >= 0)) {
      throw new RangeError("grace and timeout are numbers of seconds, and not negative");
    }
    this.#client = client;
    this.#settings = { queues: listed, concurrency, lease, timeout, grace, name, handlers: new Map(), finalizers: new Map() };
  }

  /** Sets the handler of a kind. */
  handler<Args = unknown>(kind: string, handler: Handler<Args>): this {
    return this.#add("handler", this.#settings.handlers, kind, handler as Finalizer);
  }

  /** Sets the finalizer of a kind, which runs after the job's children. */
  finalizer<Args = unknown>(kind: string, finalizer: Finalizer<Args>): this {
    return this.#add("finalizer", this.#settings.finalizers, kind, finalizer as Finalizer);
  }

  /** Runs jobs until it is stopped. It outlasts outages, and throws an APIError if the server refuses its credentials or settings. */
  async run({ untilIdle = false, handleSignals = true, signal }: RunOptions = {}): Promise<void> {
    if (this.#settings.handlers.size + this.#settings.finalizers.size === 0) throw new Error("the worker has no handler or finalizer");
    if (this.#runner) throw new Error("the worker is already running");
    if (signal?.aborted) return;
    const runner = (this.#runner = new Runner(this.#client.transport, this.#settings, untilIdle));
    const signals = handleSignals ? ["SIGINT", "SIGTERM"] : [];
    const onSignal = () => this.#countStop(runner);
    const onAbort = () => this.stop();
    for (const name of signals) process.on(name, onSignal);
    signal?.addEventListener("abort", onAbort);
    try {
      await runner.run();
    } finally {
      for (const name of signals) process.off(name, onSignal);
      signal?.removeEventListener("abort", onAbort);
      this.#runner = undefined;
    }
  }

  /** Begins the shutdown, after which run resolves. Unfinished jobs are released without using an attempt. */
  stop(): void {
    if (this.#runner?.stops === 0) this.#countStop(this.#runner);
  }

  #countStop(runner: Runner): void {
    if (runner.stops > 0 && performance.now() - this.#stoppedAt < together) return;
    runner.stops++;
    this.#stoppedAt = performance.now();
  }

  #add(what: string, registered: Map<string, Finalizer>, kind: string, run: Finalizer): this {
    if (typeof kind !== "string" || !kind || typeof run !== "function") throw new TypeError(`${what} takes a kind and a function`);
    if (registered.has(kind)) throw new Error(`kind "${kind}" already has a ${what}`);
    if (this.#runner) throw new Error(`add every ${what} before the worker runs`);
    registered.set(kind, run);
    return this;
  }
}
