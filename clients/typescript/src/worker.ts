import { parent } from "./channel.js";
import { serve } from "./child.js";
import type { Client } from "./client.js";
import type { BatchHandler, BatchOptions, Finalizer, Handler } from "./job.js";
import type { ArgsOf, KindBatchHandler, KindFinalizer, KindHandler, Returns } from "./kind.js";
import { Runner } from "./runner.js";
import { type AnyHandler, identityOf, readBatchOptions, readOptions, type Settings } from "./settings.js";

/** Requests to stop within these milliseconds count as one: timeout(1) signals a process and then its group. */
const together = 500;

/** Times are in seconds. */
export interface WorkerOptions {
  /** By default, "default". */
  queues?: string | readonly string[];
  /** How many jobs run at once. By default, 10. */
  concurrency?: number;
  /** For short jobs: how many more to claim in advance. A crash counts them as started. By default, 0. */
  prefetch?: number;
  /** Its jobs run again if the worker is silent for this long. By default, 30. */
  lease?: number;
  /**
   * The limit of jobs that have none of their own; 0 means none. By default, 600. Without `processes`, a handler that ignores its
   * timeout is abandoned only if the job or the worker has set one.
   */
  timeout?: number;
  /** How long handlers have to finish at shutdown. By default, 10. */
  grace?: number;
  /** Shown by `coppice worker list`. */
  name?: string;
  /** The nodes of a cluster to serve. By default, all. */
  nodes?: Iterable<number>;
  /** Serves /healthz and /readyz on this port of 127.0.0.1, or at "host:port". */
  health?: number | string;
  /** Runs handlers as 0.2.0 did: none is abandoned at its timeout, and a `Fatal` or the like inside another error has no effect. */
  compatibility?: "0.2";
  /**
   * Runs handlers in this many child processes, one job at a time in each; true means one for each core. A child is killed
   * when its job times out. Each runs the program again as far as `run`: see `Worker.isChild`.
   */
  processes?: number | boolean;
  /** Replaces a child after this many jobs. */
  maxJobsPerProcess?: number;
  /** Replaces a child whose resident memory exceeds this many MiB after a job. */
  maxMemoryPerProcess?: number;
  /** The file that children run instead of the main program. It must run a worker with the same queues and kinds. */
  program?: string | URL;
}

export interface RunOptions {
  /** Also return when no job runs and none is due. */
  untilIdle?: boolean;
  /** With untilIdle, also wait for retries, for jobs that run elsewhere, and for those that are due within a minute. */
  waitForRetries?: boolean;
  /** Stop on SIGINT and SIGTERM. By default, true. */
  handleSignals?: boolean;
  /** Stop when it is aborted. */
  signal?: AbortSignal;
}

/** Runs the jobs whose kinds it has handlers for. */
export class Worker {
  /** Whether this is one of a worker's `processes`, which should skip what the program must do only once. */
  static readonly isChild: boolean = parent !== undefined;
  readonly #client: Client;
  readonly #settings: Settings;
  #runner: Runner | undefined;
  #stoppedAt = 0;

  constructor(client: Client, options: WorkerOptions = {}) {
    if (!client?.transport) throw new TypeError("a worker needs a client: new Worker(new Client(), options)");
    this.#client = client;
    this.#settings = readOptions(options);
  }

  /** Sets the handler of a kind. */
  handler<K extends { name: string } & Returns<unknown>>(kind: K, handler: KindHandler<K>): this;
  handler<Args = unknown>(kind: string, handler: Handler<Args>): this;
  handler(kind: string | { name: string }, handler: Handler): this {
    return this.#add("handler", this.#settings.handlers, kind, handler);
  }

  /** Sets a handler that gets several jobs of a kind in one call. Each takes one of the worker's slots. */
  handlerBatch<K extends { name: string } & Returns<unknown>>(
    kind: K,
    options: BatchOptions<ArgsOf<K>>,
    handler: KindBatchHandler<K>,
  ): this;
  handlerBatch<Args = unknown>(kind: string, options: BatchOptions<Args>, handler: BatchHandler<Args>): this;
  handlerBatch(kind: string | { name: string }, options: BatchOptions, handler: BatchHandler): this {
    if (!options || typeof options !== "object")
      throw new TypeError("handlerBatch takes a kind, options such as { size: 100 }, and a function");
    return this.#add("handler", this.#settings.handlers, kind, handler, options);
  }

  /** Sets the finalizer of a kind, which runs after the job's children. */
  finalizer<K extends { name: string } & Returns<unknown>>(kind: K, finalizer: KindFinalizer<K>): this;
  finalizer<Args = unknown>(kind: string, finalizer: Finalizer<Args>): this;
  finalizer(kind: string | { name: string }, finalizer: Finalizer): this {
    return this.#add("finalizer", this.#settings.finalizers, kind, finalizer);
  }

  /** Runs jobs until it is stopped. It outlasts outages, and throws an APIError if the server refuses its credentials or settings. */
  async run({ untilIdle = false, waitForRetries = false, handleSignals = true, signal }: RunOptions = {}): Promise<void> {
    if (this.#settings.handlers.size + this.#settings.finalizers.size === 0) throw new Error("the worker has no handler or finalizer");
    if (this.#runner) throw new Error("the worker is already running");
    if (waitForRetries && !untilIdle) throw new TypeError("waitForRetries needs untilIdle");
    if (signal?.aborted) return;
    if (parent) {
      if (!parent.serving && parent.identity === identityOf(this.#settings)) {
        parent.serving = true;
        serve(this.#client.transport, this.#settings, parent.pid);
      } else if (untilIdle) return; // the program's other workers run in the parent
      return new Promise(() => {});
    }
    const runner = (this.#runner = new Runner(this.#client.transport, this.#settings, { untilIdle, waitForRetries }));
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

  #add(what: string, registered: Map<string, AnyHandler>, named: string | { name: string }, run: AnyHandler, batch?: BatchOptions): this {
    const kind = typeof named === "object" ? named?.name : named;
    if (typeof kind !== "string" || !kind || typeof run !== "function") throw new TypeError(`${what} takes a kind and a function`);
    if (registered.has(kind)) throw new Error(`kind "${kind}" already has a ${what}`);
    if (this.#runner) throw new Error(`add every ${what} before the worker runs`);
    if (batch) this.#settings.batches.set(kind, readBatchOptions(kind, batch, this.#settings));
    registered.set(kind, run);
    return this;
  }
}
