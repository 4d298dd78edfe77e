import type { Claim } from "./claim.js";
import type { Transport } from "./http.js";
import type { LogStatus } from "./logs.js";

/** Of running logs in a second. */
const runningLength = 128 << 10;
const [batchItems, batchLength] = [1000, 256 << 10];
/** Beyond it, logs are dropped. */
const queuedLength = 64 << 20;

/** Keeps one request in flight, with the logs that have gathered meanwhile. Nothing but a shutdown waits for it. */
export class LogSender {
  readonly #queue: { worker: string; item: string }[] = [];
  readonly #abort = new AbortController();
  #length = 0;
  #sending: Promise<void> | undefined;
  #warned = false;

  constructor(readonly transport: Transport) {}

  /** Queues an attempt's log, if it has one. */
  add({ log, fence, facts, worker }: Claim, status: LogStatus): void {
    if (!log?.size) return;
    if (this.#length > queuedLength) return this.#warn("too many are waiting");
    const item = JSON.stringify({ ...fence, attempt: facts.attempt, round: facts.round, status, ...log.take() });
    this.#queue.push({ worker, item });
    this.#length += item.length;
    this.#sending ??= Promise.resolve().then(() => this.#send());
  }

  /** Queues the logs that have waited longest. It is called once a second. */
  addRunning(attempts: Iterable<Claim>): void {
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
        this.#warn(String(error));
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
