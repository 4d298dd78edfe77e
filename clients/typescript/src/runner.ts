import { setMaxListeners } from "node:events";
import { hostname } from "node:os";
import { setImmediate } from "node:timers/promises";

import { Attempt } from "./attempt.js";
import { Batch } from "./batch.js";
import { Batcher } from "./batcher.js";
import type { Facts, Fence } from "./claim.js";
import { catchStrayErrors } from "./context.js";
import { CoppiceError, UnavailableError } from "./errors.js";
import { isProblem, type Transport } from "./http.js";
import { encode } from "./json.js";
import { LogSender } from "./log-sender.js";
import { Pool } from "./pool.js";
import { handlerOf, maxHeld, type Settings } from "./settings.js";
import { Settler } from "./settler.js";
import { Keeper } from "./threads.js";
import { now, sleep, Trigger } from "./time.js";

interface Registration {
  path: string;
  lease: number;
  interval: number;
  cursor: string;
  gone: boolean;
}

/** Seconds between checks of timeouts, the lease and requests to stop. */
const tick = 0.05;
const claimWait = 20;
/** Replaces claimWait in a run until idle. */
const idleWait = 0.25;
/** After the grace period, for interrupted handlers and unsent outcomes. */
const lastWait = 5;
/** How long handlers are started without a turn of the event loop. */
const startSlice = 0.005;
/** For how long a job without an enforced timeout may block the event loop. */
const maxBlock = 3600;
/** For how long hung handlers may fill every slot before the run fails. */
const maxStuck = 60;
/** For how long after the end of a job others are prefetched. */
const prefetchFor = 1;
/** For how long none are, after the claim of a job that a crash would kill even if it had not started. */
const prefetchPause = 60;
/** The number of consecutive failures after which requests count as failing. */
const failing = 3;

/** One run of a worker: its registration, claims, heartbeats and shutdown. */
export class Runner {
  /** How often a stop was requested. */
  stops = 0;
  readonly #stopping = new AbortController();
  readonly #ended = new AbortController();
  readonly #slotFreed = new Trigger();
  readonly #beatNow = new Trigger();
  readonly #settler: Settler;
  readonly #logs: LogSender;
  readonly #keeper: Keeper;
  readonly #pool: Pool | undefined;
  readonly #batcher: Batcher | undefined;
  readonly #batchNow = new Trigger();
  /** The attempts that are running, or whose outcome is not yet recorded. */
  readonly #held = new Set<Attempt>();
  /** Those that have ended, and keep their slot meanwhile. */
  readonly #keeping = new Set<Attempt>();
  readonly #warned = new Set<string>();
  /** The attempts that wait for a slot. */
  readonly #prefetched: Attempt[] = [];
  readonly #startNow = new Trigger();
  #lastEnd = -Infinity;
  #prefetchFrom = -Infinity;
  #running = 0;
  /** How many held jobs are on a node that is down. Their outcomes must not hold back other claims. */
  #unrenewed = 0;
  #claiming = false;
  #claimFailures = 0;
  #registration: Registration | undefined;
  #error: Error | undefined;

  constructor(
    readonly transport: Transport,
    readonly settings: Settings,
    readonly options: { untilIdle: boolean; waitForRetries: boolean },
  ) {
    setMaxListeners(0, this.#stopping.signal);
    this.#keeper = new Keeper(transport);
    if (settings.isolated) {
      const ready = () => (this.#batchNow.fire(), this.#slotFreed.fire());
      this.#pool = new Pool(settings, { ready, ended: this.#onEnd, warn: (message) => this.#warn(message) });
    }
    if (settings.batches.size > 0) this.#batcher = new Batcher(settings, this.#onEnd);
    this.#logs = new LogSender(transport);
    this.#settler = new Settler(transport, this.#ended.signal, (attempt) => {
      this.#logs.add(attempt, attempt.logStatus);
      this.#held.delete(attempt);
      this.#keeping.delete(attempt);
      this.#slotFreed.fire();
    });
  }

  async run(): Promise<void> {
    catchStrayErrors();
    await this.#keeper.start(this.settings.lease, this.settings.health);
    await this.#work().finally(() => this.#keeper.close());
  }

  async #work(): Promise<void> {
    const children = this.#pool?.run(this.#stopping.signal, this.#ended.signal) ?? [];
    const tasks = [...children, this.#claimLoop(), this.#prefetchLoop(), this.#heartbeatLoop(), this.#settler.run(), this.#progressLoop()];
    if (this.#batcher) tasks.push(this.#batchLoop(this.#batcher));
    const loops = tasks.map((task) => this.#guard(task));
    const runningLogs = setInterval(() => this.#logs.addRunning(this.#held), 1000).unref();
    await this.#supervise(Infinity, () => this.stops > 0);
    this.#stopping.abort();
    this.#keeper.turn(false);
    this.#slotFreed.fire();
    this.#beatNow.fire();
    await this.#supervise(this.settings.grace, () => this.#held.size === 0 || this.stops > 1);
    for (const attempt of this.#held) attempt.interrupt("shutdown");
    await this.#supervise(lastWait, () => this.#held.size === 0 || this.stops > 2);
    this.#ended.abort();
    this.#batchNow.fire();
    this.#startNow.fire();
    this.#beatNow.fire();
    await Promise.all(loops);
    for (const attempt of this.#held) this.#warn(`stopping without the outcome of ${attempt.label}, which will run again`);
    clearInterval(runningLogs);
    for (const attempt of this.#held) this.#logs.add(attempt, "interrupted");
    await this.#logs.close(this.stops > 2 ? 0 : lastWait);
    if (this.#registration) {
      await this.transport.request("DELETE", this.#registration.path, { timeout: 5, retryFor: 2 }).catch((error: Error) => {
        this.#warn(`cannot unregister, so the worker's jobs wait until its lease expires: ${error.message}`);
      });
    }
    if (this.#error) throw this.#error;
  }

  #warn(message: string): void {
    this.transport.logger.warn(`coppice: ${message}`);
  }

  /** Logs each of the server's warnings once. */
  #passOn(warnings: string[] = []): void {
    for (const warning of warnings) {
      if (!this.#warned.has(warning)) this.#warn(warning);
      this.#warned.add(warning);
    }
  }

  #expired(): boolean {
    return !this.#registration || now() > this.#keeper.renewed + this.#registration.lease;
  }

  async #guard(task: Promise<void>): Promise<void> {
    try {
      await task;
    } catch (error) {
      if (error !== this.#stopping.signal.reason && error !== this.#ended.signal.reason) this.#error ??= error as Error;
    }
  }

  /** Enforces timeouts and the lease for some seconds, or until done. */
  async #supervise(seconds: number, done: () => boolean): Promise<void> {
    let lastLive = now();
    for (const deadline = now() + seconds; !done() && !this.#error && now() < deadline; await sleep(tick)) {
      if (this.#prefetched.length > 0) this.#startNow.fire();
      this.#batcher?.prune(this.#pool?.idle === 0, this.#stopping.signal.aborted && this.#pool?.size === 0);
      if (this.#batcher?.size) this.#batchNow.fire();
      const [time, expired] = [now(), this.#expired()];
      let [busyUntil, hung] = [0, 0];
      for (const attempt of this.#supervised()) {
        if (attempt.outcome !== undefined) continue;
        if (time > (attempt.deadline ?? Infinity)) {
          attempt.deadline = undefined;
          attempt.interrupt("timeout");
        } else if (!attempt.reason && expired) attempt.interrupt("lost");
        if (attempt.abandoned && !attempt.mayAbandon()) hung += attempt.weight;
        busyUntil = Math.max(busyUntil, mayBlockUntil(attempt, time));
      }
      if (!this.#pool) this.#keeper.busyUntil = busyUntil;
      const live = hung < this.settings.concurrency;
      this.#keeper.turn(this.stops === 0 && this.#registration?.gone === false && this.#claimFailures < failing, live);
      if (live) lastLive = time;
      else if (time > lastLive + maxStuck) this.#error = new CoppiceError("handlers that ignore their aborted signal fill every slot");
    }
  }

  #supervised(): Iterable<Attempt> {
    return this.#batcher ? [...this.#held, ...this.#batcher.calls] : this.#held;
  }

  async #register(): Promise<Registration> {
    const { queues, handlers, finalizers, lease, name, version, nodes } = this.settings;
    const kinds = (map: Map<string, unknown>) => (map.size > 0 ? [...map.keys()] : undefined);
    const fields = {
      queues,
      kinds: kinds(handlers),
      finalizer_kinds: kinds(finalizers),
      lease,
      name,
      version,
      nodes,
      host: hostname(),
      pid: process.pid,
    };
    type Registered = { worker: string; lease: number; heartbeat_interval: number };
    const options = { signal: this.#stopping.signal, expect: "worker", established: this.#registration !== undefined };
    const response = await this.transport.request<Registered>("POST", "/workers", { ...options, body: encode(fields) });
    const path = `/workers/${response.worker}`;
    this.#registration = { path, lease: response.lease, interval: response.heartbeat_interval, cursor: "", gone: false };
    this.#keeper.keep(path, response.heartbeat_interval);
    this.#beatNow.fire();
    return this.#registration;
  }

  #lose(registration: Registration): void {
    if (!registration.gone) this.#warn("the worker's lease has expired, and its jobs were taken from it");
    registration.gone = true;
    for (const attempt of this.#held) if (attempt.worker === registration.path) attempt.interrupt("lost", true);
  }

  /** A slot is free when its handler ends, so that the next claim overlaps with the settle, but outcomes do not pile up. */
  #freeSlots(): number {
    const [slots, prefetched] = [this.settings.concurrency + this.#prefetchLimit(), this.#prefetched.length];
    if (prefetched > this.settings.prefetch / 2) return 0;
    const free = this.#room() + slots - this.settings.concurrency - prefetched - Math.max(this.#keeping.size - this.#unrenewed, 0);
    return Math.min(free, Math.min(2 * Math.max(slots, this.#running + free) + this.#unrenewed, maxHeld) - this.#held.size);
  }

  /** For how many more jobs there is a slot. A process takes a whole batch. */
  #room(): number {
    if (!this.#pool) return this.settings.concurrency - this.#running;
    return this.#batcher ? this.#pool.idle * this.#batcher.width - this.#batcher.size : this.#pool.idle;
  }

  #prefetchLimit(): number {
    return this.stops === 0 && now() > this.#prefetchFrom && now() < this.#lastEnd + prefetchFor ? this.settings.prefetch : 0;
  }

  /** Fills free slots with prefetched jobs, and leaves those that cannot start soon to other workers. */
  async #prefetchLoop(): Promise<void> {
    while (!this.#ended.signal.aborted) {
      await this.#startNow.wait();
      await setImmediate();
      await this.#admit(this.#prefetched.splice(0, this.settings.concurrency - this.#running));
      for (const attempt of this.#prefetchLimit() ? [] : this.#prefetched.splice(0)) {
        attempt.releaseUnstarted();
        this.#settler.add(attempt);
      }
      this.#slotFreed.fire();
    }
  }

  async #batchLoop(batcher: Batcher): Promise<void> {
    while (!this.#ended.signal.aborted) {
      await this.#batchNow.wait(batcher.nextDue < Infinity ? Math.max(batcher.nextDue - now(), 0) : undefined);
      await setImmediate();
      const due = batcher.due(this.#pool?.idle ?? Infinity, this.#room() <= 0, this.stops > 0);
      await this.#confirm(batcher.unconfirmed(due));
      await this.#startAll(batcher.begin(due));
    }
  }

  /** Tells the server that jobs start now, and interrupts those that must not. */
  async #confirm(attempts: Attempt[]): Promise<void> {
    if (attempts.length === 0) return;
    const body = encode({ jobs: attempts.map((attempt) => attempt.fence) });
    const options = { body, timeout: 10, retryFor: 1, signal: this.#ended.signal, expect: "started" };
    let refused: Attempt[];
    try {
      const response = await this.transport.request<{ started: Fence[] }>("POST", `${this.#registration!.path}/start`, options);
      const started = new Set(response.started.map(key));
      refused = attempts.filter((attempt) => !started.has(key(attempt.fence)));
    } catch (error) {
      if (!(error instanceof CoppiceError)) throw error;
      refused = attempts.filter((attempt) => attempt.facts.unstarted);
      if (refused.length > 0) this.#warn(`releasing jobs whose start cannot be recorded: ${error.message}`);
    }
    for (const attempt of refused) attempt.interrupt("cancelled");
  }

  async #claimLoop(): Promise<void> {
    const { signal } = this.#stopping;
    let registration = await this.#register();
    for (let idleClaims = 0; !signal.aborted;) {
      await setImmediate(); // handlers that end together share a request
      if (registration.gone) registration = await this.#register();
      const [held, limit] = [this.#held.size, this.#freeSlots()];
      if (limit <= 0) {
        await this.#slotFreed.wait();
        continue;
      }
      try {
        const jobs = await this.#claim(registration, limit, !this.options.untilIdle ? claimWait : idleClaims < 2 ? idleWait : 1);
        await this.#accept(registration, jobs);
        idleClaims = held > 0 || jobs.length > 0 ? 0 : idleClaims + 1;
        // One response may be empty although jobs are ready.
        if (this.options.untilIdle && idleClaims >= 2 && (await this.#isIdle(registration))) this.stops ||= 1;
        if (this.stops > 0) return;
      } catch (error) {
        if (isProblem(error, "worker-gone")) this.#lose(registration);
        else if (isProblem(error, "lease-expired")) {
          this.#beatNow.fire();
          await sleep(0.2, signal);
        } else throw error;
      }
    }
  }

  async #claim(registration: Registration, limit: number, wait: number): Promise<Facts[]> {
    // After a failure, a claim that does not wait shows at once that the worker is ready again.
    const body = () => JSON.stringify({ limit, wait: this.#claimFailures ? 0 : wait, cursor: registration.cursor || undefined });
    const headers = this.#batcher && { "Coppice-Defer-Start": "true" };
    const options = { body, headers, signal: this.#stopping.signal, expect: "jobs", onFailure: () => this.#claimFailures++ };
    this.#claiming = true;
    try {
      const response = await this.transport.request<{ cursor: string; jobs: Facts[] }>("POST", `${registration.path}/claim`, options);
      registration.cursor = response.cursor;
      return response.jobs;
    } finally {
      [this.#claiming, this.#claimFailures] = [false, 0];
    }
  }

  /** Asks the server whether more work is to come. Without waitForRetries, only lost jobs that wait for their turn count. */
  async #isIdle({ path }: Registration): Promise<boolean> {
    const { waitForRetries } = this.options;
    const options = { signal: this.#stopping.signal, retryFor: waitForRetries ? Infinity : 0 };
    try {
      type Idleness = { idle?: boolean; suspects?: boolean; warnings?: string[] };
      const { idle = false, suspects, warnings } = await this.transport.request<Idleness>("GET", `${path}/idle`, options);
      this.#passOn(warnings);
      return waitForRetries ? idle : !suspects;
    } catch (error) {
      if (!waitForRetries) return true;
      throw error;
    }
  }

  async #accept(registration: Registration, jobs: Facts[]): Promise<void> {
    const attempts = jobs.map((facts) => new Attempt(this.transport, registration.path, facts, this.settings.policy));
    for (const attempt of attempts) this.#held.add(attempt);
    if (!this.settings.prefetch || registration.gone) return this.#admit(attempts);
    if (jobs.some((job) => job.max_attempts === 1 || job.on_lost === "dead_letter")) this.#prefetchFrom = now() + prefetchPause;
    this.#prefetched.push(...attempts);
    this.#startNow.fire();
  }

  /** Gives each job a slot. */
  async #admit(attempts: Attempt[]): Promise<void> {
    this.#running += attempts.length;
    if (!this.#batcher || this.stops > 0 || this.#registration?.gone) return this.#startAll(attempts);
    this.#batcher.add(attempts);
    this.#batchNow.fire();
  }

  async #startAll(attempts: Iterable<Attempt>): Promise<void> {
    let [sliceStart, expired] = [now(), this.#expired()];
    for (const attempt of attempts) {
      let time = now();
      if (time > sliceStart + startSlice) {
        // Outcomes and cancellations pass between handlers that block. A request takes several turns of the loop.
        await (time > sliceStart + 0.25 ? sleep(0.01) : setImmediate());
        sliceStart = time = now();
        expired = this.#expired();
      }
      const stopped = this.stops > 0 && !(attempt instanceof Batch); // batches that have begun to fill get the grace period
      if (stopped || attempt.reason || this.#registration?.gone || expired || this.#pool?.idle === 0) {
        this.#beatNow.fire();
        attempt.releaseUnstarted();
        this.#onEnd(attempt);
      } else this.#start(attempt, time);
    }
  }

  #start(attempt: Attempt, time: number): void {
    attempt.deadline = time + attempt.timeout;
    if (this.#pool) return this.#pool.start(attempt);
    // Until its first await, only this handler can block the loop. Later, any that runs can.
    const own = mayBlockUntil(attempt, time);
    let others = this.#keeper.busyUntil;
    this.#keeper.busyUntil = own;
    attempt.start(handlerOf(this.settings, attempt.facts), this.#onEnd);
    const blocked = now() - time;
    if (blocked > tick) {
      // The others could not use this time.
      for (const other of this.#supervised()) if (other !== attempt) other.postpone(blocked);
      others += blocked;
    }
    this.#keeper.busyUntil = attempt.outcome === undefined ? Math.max(others, own) : others;
  }

  readonly #onEnd = (attempt: Attempt): void => {
    const { members } = attempt;
    this.#running -= members.length;
    this.#lastEnd = now();
    if (this.#prefetched.length > 0) this.#startNow.fire();
    this.#batcher?.end(attempt);
    for (const member of members) {
      if (member.facts.keep_slot) this.#keeping.add(member);
      this.#settler.add(member);
    }
    this.#batchNow.fire();
    this.#slotFreed.fire();
  };

  async #heartbeatLoop(): Promise<void> {
    for (let pause = 1, failures = 0; ;) {
      await this.#beatNow.wait(pause);
      if (this.#ended.signal.aborted) return;
      const registration = this.#registration;
      if (!registration || registration.gone) continue;
      try {
        await this.#heartbeat(registration);
        [pause, failures] = [registration.interval, 0];
      } catch (error) {
        if (error instanceof UnavailableError) {
          pause = Math.min(registration.interval, 0.1 * 2 ** Math.min(failures, 4));
          if (++failures === failing) this.#warn(`heartbeats fail: ${error.message}`);
        } else if (isProblem(error, "worker-gone")) this.#lose(registration);
        else throw error;
      }
    }
  }

  async #heartbeat(registration: Registration): Promise<void> {
    const own = [...this.#held].filter((attempt) => attempt.worker === registration.path && !attempt.stale);
    const body = encode({
      jobs: own.map((attempt) => attempt.fence),
      // The response to a claim may be waiting for a blocked loop, and an old cursor would release its jobs.
      cursor: this.#claiming && this.#claimFailures < failing ? undefined : registration.cursor,
      stopping: this.#stopping.signal.aborted,
    });
    const sent = now();
    const options = { body, timeout: Math.min(Math.max(registration.lease / 3, 1), 10), retryFor: 0, signal: this.#ended.signal };
    type Directives = { cancel?: Fence[]; lost?: Fence[]; unrenewed?: Fence[]; warnings?: string[] };
    const response = await this.transport.request<Directives>("POST", `${registration.path}/heartbeat`, options);
    this.#keeper.renewed = sent;
    this.#passOn(response.warnings);
    const held = new Map(own.map((attempt) => [key(attempt.fence), attempt]));
    for (const job of response.cancel ?? []) held.get(key(job))?.interrupt("cancelled");
    for (const job of response.lost ?? []) held.get(key(job))?.interrupt("lost", true);
    const unrenewed = new Set(response.unrenewed?.map(key));
    for (const [fence, attempt] of held) {
      attempt.leaseEnd = unrenewed.has(fence) ? (attempt.leaseEnd ?? sent - registration.interval + registration.lease) : undefined;
      if (now() + registration.interval > (attempt.leaseEnd ?? Infinity)) attempt.interrupt("lost");
    }
    this.#unrenewed = unrenewed.size;
    this.#slotFreed.fire();
  }

  async #progressLoop(): Promise<void> {
    const { signal } = this.#ended;
    for (; !signal.aborted; await sleep(0.5, signal)) {
      for (const attempt of [...this.#held]) {
        const { progress, fence } = attempt;
        if (progress === attempt.sentProgress || attempt.outcome !== undefined || attempt.stale) continue;
        const body = encode({ claim: fence.claim, progress });
        try {
          await this.transport.request("POST", `${attempt.worker}/jobs/${fence.id}/progress`, { body, retryFor: 0, signal });
          attempt.sentProgress = progress;
        } catch (error) {
          if (!(error instanceof CoppiceError)) throw error; // heartbeats report what matters
        }
      }
    }
  }
}

const key = ({ id, claim }: Fence) => `${id}/${claim}`;

function mayBlockUntil({ deadline, reason, enforcesTimeout }: Attempt, time: number): number {
  if (deadline === Infinity) return time + maxBlock;
  const started = deadline !== undefined || reason === "timeout";
  return Math.max(deadline ?? 0, started && !enforcesTimeout ? time + maxBlock : 0);
}
