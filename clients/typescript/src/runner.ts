import { hostname } from "node:os";
import { setImmediate } from "node:timers/promises";

import { Attempt, type Facts, type Fence } from "./attempt.js";
import { CoppiceError, UnavailableError } from "./errors.js";
import { isProblem, type Transport } from "./http.js";
import type { Finalizer } from "./job.js";
import { encode } from "./json.js";
import { LogSender } from "./logs.js";
import { Settler } from "./settler.js";
import { now, sleep, Trigger } from "./time.js";

export interface Settings {
  queues: string[];
  concurrency: number;
  lease: number;
  timeout: number;
  grace: number;
  name: string | undefined;
  handlers: Map<string, Finalizer>;
  finalizers: Map<string, Finalizer>;
}

interface Registration {
  path: string;
  lease: number;
  interval: number;
  /** When the last successful heartbeat was sent. */
  renewed: number;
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

const expired = (registration: Registration) => now() > registration.renewed + registration.lease;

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
  /** Each takes a slot. */
  readonly #held = new Set<Attempt>();
  #registration: Registration | undefined;
  #error: Error | undefined;

  constructor(
    readonly transport: Transport,
    readonly settings: Settings,
    readonly untilIdle: boolean,
  ) {
    this.#logs = new LogSender(transport);
    this.#settler = new Settler(transport, this.#ended.signal, (attempt) => {
      this.#logs.add(attempt, attempt.logStatus);
      this.#held.delete(attempt);
      this.#slotFreed.fire();
    });
  }

  async run(): Promise<void> {
    const loops = [this.#claimLoop(), this.#heartbeatLoop(), this.#settler.run(), this.#progressLoop()].map((loop) => this.#guard(loop));
    const runningLogs = setInterval(() => this.#logs.addRunning(this.#held), 1000).unref();
    await this.#supervise(Infinity, () => this.stops > 0);
    this.#stopping.abort();
    this.#slotFreed.fire();
    this.#beatNow.fire();
    await this.#supervise(this.settings.grace, () => this.#held.size === 0 || this.stops > 1);
    for (const attempt of this.#held) attempt.interrupt("shutdown");
    await this.#supervise(lastWait, () => this.#held.size === 0 || this.stops > 2);
    this.#ended.abort();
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

  async #guard(task: Promise<void>): Promise<void> {
    try {
      await task;
    } catch (error) {
      if (error !== this.#stopping.signal.reason && error !== this.#ended.signal.reason) this.#error ??= error as Error;
    }
  }

  /** Enforces timeouts and the lease for some seconds, or until done. */
  async #supervise(seconds: number, done: () => boolean): Promise<void> {
    for (const deadline = now() + seconds; !done() && !this.#error && now() < deadline; await sleep(tick)) {
      for (const attempt of this.#held) {
        if (attempt.outcome !== undefined) continue;
        if (!attempt.reason && now() > attempt.deadline) attempt.interrupt("timeout");
        else if (!attempt.reason && this.#registration && expired(this.#registration)) attempt.interrupt("lost");
        else if (now() > attempt.deadline + lastWait) {
          this.#warn(`${attempt.label} has timed out, but keeps its slot until its handler returns`);
          attempt.deadline = Infinity;
        }
      }
    }
  }

  async #register(): Promise<Registration> {
    const { queues, handlers, finalizers, lease, name } = this.settings;
    const kinds = (map: Map<string, unknown>) => (map.size > 0 ? [...map.keys()] : undefined);
    const body = encode({
      queues,
      kinds: kinds(handlers),
      finalizer_kinds: kinds(finalizers),
      lease,
      name,
      host: hostname(),
      pid: process.pid,
    });
    type Registered = { worker: string; lease: number; heartbeat_interval: number };
    const response = await this.transport.request<Registered>("POST", "/workers", { body, signal: this.#stopping.signal });
    const path = `/workers/${response.worker}`;
    this.#registration = { path, lease: response.lease, interval: response.heartbeat_interval, renewed: now(), cursor: "", gone: false };
    this.#beatNow.fire();
    return this.#registration;
  }

  #lose(registration: Registration): void {
    if (!registration.gone) this.#warn("the worker's lease has expired, and its jobs were taken from it");
    registration.gone = true;
    for (const attempt of this.#held) if (attempt.worker === registration.path) attempt.interrupt("lost", true);
  }

  async #claimLoop(): Promise<void> {
    const { signal } = this.#stopping;
    let registration = await this.#register();
    for (let idleClaims = 0; !signal.aborted;) {
      const held = this.#held.size;
      if (held >= this.settings.concurrency) {
        await this.#slotFreed.wait();
        continue;
      }
      if (registration.gone) registration = await this.#register();
      const wait = this.untilIdle ? idleWait : claimWait;
      const body = encode({ limit: this.settings.concurrency - held, wait, cursor: registration.cursor || undefined });
      try {
        const response = await this.transport.request<{ cursor: string; jobs: Facts[] }>("POST", `${registration.path}/claim`, {
          body,
          signal,
        });
        registration.cursor = response.cursor;
        await this.#accept(registration, response.jobs);
        idleClaims = held > 0 || response.jobs.length > 0 ? 0 : idleClaims + 1;
      } catch (error) {
        if (isProblem(error, "worker-gone")) this.#lose(registration);
        else if (isProblem(error, "lease-expired")) {
          this.#beatNow.fire();
          await sleep(0.2, signal);
        } else throw error;
      }
      // One response may be empty although jobs are ready.
      if (this.untilIdle && idleClaims === 2) {
        this.stops ||= 1;
        return;
      }
    }
  }

  async #accept(registration: Registration, jobs: Facts[]): Promise<void> {
    const attempts = jobs.map((facts) => new Attempt(this.transport, registration.path, facts, this.settings.timeout));
    for (const attempt of attempts) this.#held.add(attempt);
    const fail = (error: Error) => void (this.#error ??= error);
    let sliceEnd = now() + startSlice;
    for (const attempt of attempts) {
      if (now() > sliceEnd) {
        await setImmediate(); // so that heartbeats and outcomes pass between handlers that block
        sliceEnd = now() + startSlice;
      }
      if (this.stops > 0 || attempt.reason || registration.gone || expired(registration)) {
        this.#beatNow.fire();
        this.#settler.add(attempt, attempt.item({ outcome: "release" }));
        continue;
      }
      const handler = (attempt.facts.finalizer ? this.settings.finalizers : this.settings.handlers).get(attempt.facts.kind)!;
      attempt.run(handler).then((outcome) => this.#settler.add(attempt, outcome), fail);
    }
  }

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
          if (++failures === 3) this.#warn(`heartbeats fail: ${error.message}`);
        } else if (isProblem(error, "worker-gone")) this.#lose(registration);
        else throw error;
      }
    }
  }

  async #heartbeat(registration: Registration): Promise<void> {
    const key = ({ id, claim }: Fence) => `${id}/${claim}`;
    const own = [...this.#held].filter((attempt) => attempt.worker === registration.path && !attempt.stale);
    const body = encode({
      jobs: own.map((attempt) => attempt.fence),
      cursor: registration.cursor,
      stopping: this.#stopping.signal.aborted,
    });
    const sent = now();
    const options = { body, timeout: Math.min(Math.max(registration.lease / 3, 1), 10), retryFor: 0, signal: this.#ended.signal };
    const response = await this.transport.request<{ cancel?: Fence[]; lost?: Fence[] }>("POST", `${registration.path}/heartbeat`, options);
    registration.renewed = sent;
    const held = new Map(own.map((attempt) => [key(attempt.fence), attempt]));
    for (const job of response.cancel ?? []) held.get(key(job))?.interrupt("cancelled");
    for (const job of response.lost ?? []) held.get(key(job))?.interrupt("lost", true);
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
