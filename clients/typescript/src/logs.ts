import { format } from "node:util";

import type { Attempt } from "./attempt.js";
import { APIError } from "./errors.js";
import type { Transport } from "./http.js";
import type { JobLogger } from "./job.js";
import { now } from "./time.js";

/** The bytes that the server keeps. */
const [headBytes, tailBytes] = [16 << 10, 48 << 10];
/** Of running logs in a second. */
const runningLength = 128 << 10;
const [batchItems, batchLength] = [1000, 256 << 10];
/** Beyond it, logs are dropped. */
const queuedLength = 64 << 20;

export type LogStatus = "running" | "failed" | "interrupted" | "ok";

export function createLogger(write: (line: string) => void): JobLogger {
  const at =
    (level: string) =>
    (...args: unknown[]) => {
      let message = "(a value that cannot be shown)";
      try {
        message = format(...args).toWellFormed();
      } catch {
        // Logging must not fail the job.
      }
      write(`${new Date().toISOString()} ${level} ${message}\n`);
    };
  return { debug: at("DEBUG"), info: at("INFO"), log: at("INFO"), warn: at("WARN"), error: at("ERROR") };
}

/** The beginning and the end of what an attempt has logged. */
export class Log {
  size = 0;
  sentAt = now();
  #sent = 0;
  /** Empty until something is omitted. */
  #head = "";
  #rest = "";

  write(line: string): void {
    this.size += Buffer.byteLength(line);
    this.#rest += line;
    if (this.#rest.length > 2 * tailBytes) this.#cut();
  }

  #cut(): void {
    if (this.size <= headBytes + tailBytes) return;
    const data = Buffer.from(this.#rest);
    const inCharacter = (i: number) => (data[i] ?? 0) >> 6 === 2;
    let [end, start] = [headBytes, Math.max(data.length - tailBytes, 0)];
    while (inCharacter(end)) end--;
    while (inCharacter(start)) start++;
    this.#head ||= data.toString("utf8", 0, end);
    this.#rest = data.toString("utf8", start);
  }

  /** Each save rewrites the log, so a long one that has hardly grown waits longer. */
  due(): boolean {
    const [grown, stored] = [this.size - this.#sent, Math.min(this.#sent, headBytes + tailBytes)];
    return grown > 0 && now() - this.sentAt > (stored > headBytes && grown < stored / 16 ? 4.5 : 0.5);
  }

  take(): { text: string; omitted?: number; tail?: string } {
    [this.#sent, this.sentAt] = [this.size, now()];
    this.#cut();
    if (!this.#head) return { text: this.#rest };
    return { text: this.#head, omitted: this.size - Buffer.byteLength(this.#head + this.#rest), tail: this.#rest };
  }
}

/** Keeps one request in flight, with the logs that have gathered meanwhile. Nothing but a shutdown waits for it. */
export class LogSender {
  readonly #queue: { worker: string; item: string }[] = [];
  readonly #abort = new AbortController();
  #length = 0;
  #sending: Promise<void> | undefined;
  #warned = false;

  constructor(readonly transport: Transport) {}

  /** Queues an attempt's log, if it has one. */
  add({ log, fence, facts, worker }: Attempt, status: LogStatus): void {
    if (!log?.size) return;
    if (this.#length > queuedLength) return this.#warn("too many are waiting");
    const item = JSON.stringify({ ...fence, attempt: facts.attempt, round: facts.round, status, ...log.take() });
    this.#queue.push({ worker, item });
    this.#length += item.length;
    this.#sending ??= Promise.resolve().then(() => this.#send());
  }

  /** Queues the logs that have waited longest. It is called once a second. */
  addRunning(attempts: Iterable<Attempt>): void {
    const limit = Math.min(this.#length + runningLength, batchLength);
    const due = [...attempts].filter(({ log }) => log?.due()).sort((a, b) => a.log!.sentAt - b.log!.sentAt);
    for (const attempt of due) if (this.#length < limit) this.add(attempt, "running");
  }

  async close(seconds: number): Promise<void> {
    const timer = setTimeout(() => this.#abort.abort(new Error("the worker is stopping")), seconds * 1000);
    await this.#sending;
    clearTimeout(timer);
  }

  async #send(): Promise<void> {
    const { signal } = this.#abort;
    while (this.#queue[0] && !signal.aborted) {
      const { worker } = this.#queue[0];
      let [n, length] = [0, 0];
      while (n < batchItems && length < batchLength && this.#queue[n]?.worker === worker) length += this.#queue[n++]!.item.length;
      const items = this.#queue.splice(0, n).map(({ item }) => item);
      try {
        await this.transport.request("POST", `${worker}/logs`, { body: `{"logs":[${items.join(",")}]}`, retryFor: 60, signal });
      } catch (error) {
        if (!(error instanceof APIError && error.status === 404)) this.#warn(String(error)); // an older server stores no logs
      }
      this.#length -= length;
    }
    this.#sending = undefined;
  }

  #warn(why: string): void {
    if (!this.#warned) this.transport.logger.warn(`coppice: job logs are dropped; jobs are not affected: ${why}`);
    this.#warned = true;
  }
}
