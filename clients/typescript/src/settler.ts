import type { Attempt } from "./attempt.js";
import { strayErrorsReported } from "./context.js";
import { APIError } from "./errors.js";
import { isProblem, type Transport } from "./http.js";
import { sleep, Trigger } from "./time.js";

interface Status {
  status: string;
  error?: string;
}

const maxItems = 1000;
/** A batch ends with the item that exceeds it. */
const maxLength = 1 << 20;

/** Keeps one request in flight, with the outcomes that have gathered meanwhile. It calls `done` once for each attempt. */
export class Settler {
  readonly #pending: Attempt[] = [];
  readonly #added = new Trigger();

  constructor(
    readonly transport: Transport,
    readonly signal: AbortSignal,
    readonly done: (attempt: Attempt) => void,
  ) {
    signal.addEventListener("abort", () => this.#added.fire());
  }

  add(attempt: Attempt): void {
    this.#pending.push(attempt);
    this.#added.fire();
  }

  async run(): Promise<void> {
    while (!this.signal.aborted) {
      if (this.#pending.length === 0) await this.#added.wait();
      await strayErrorsReported(); // also, handlers that end together share a request
      const batch: Attempt[] = [];
      const worker = this.#pending[0]?.worker;
      for (let length = 0; batch.length < maxItems && length < maxLength && worker && this.#pending[0]?.worker === worker;) {
        const attempt = this.#pending.shift()!;
        attempt.sent = true;
        if (attempt.stale) this.done(attempt);
        else batch.push(attempt);
        length += attempt.outcome!.length;
      }
      if (worker && batch.length > 0) await this.#send(worker, batch);
    }
  }

  /** Returns the outcome, which says whether a log follows, so that the server can tell if that is lost. */
  #item({ outcome, log }: Attempt): string {
    return log?.size ? `${outcome!.slice(0, -1)},"logged":true}` : outcome!;
  }

  async #send(worker: string, batch: Attempt[]): Promise<void> {
    const body = `{"outcomes":[${batch.map((attempt) => this.#item(attempt)).join(",")}]}`;
    let responses: Status[];
    try {
      const options = { body, signal: this.signal, expect: "outcomes" };
      responses = (await this.transport.request<{ outcomes: Status[] }>("POST", `${worker}/settle`, options)).outcomes;
    } catch (error) {
      if (isProblem(error, "stale-claim", "worker-gone")) responses = batch.map(() => ({ status: "stale" }));
      else if (!(error instanceof APIError) || ![400, 413, 422].includes(error.status)) throw error;
      else if (batch.length === 1) responses = [{ status: "invalid", error: error.detail }];
      else {
        // Find the item that is to blame.
        await this.#send(worker, batch.slice(0, batch.length >> 1));
        return this.#send(worker, batch.slice(batch.length >> 1));
      }
    }
    for (const [i, attempt] of batch.entries()) {
      const { status, error } = responses[i]!;
      if (status === "try_again") {
        this.#pending.push(attempt);
      } else if (status === "invalid" && !attempt.refused) {
        attempt.refused = true;
        attempt.fatal(`the server refused the outcome: ${error}`);
        this.add(attempt);
      } else {
        if (status === "stale") this.transport.logger.warn(`coppice: ${attempt.label} is no longer held by this worker`);
        else if (error) this.transport.logger.warn(`coppice: ${attempt.label} failed: ${error}`);
        if (error) attempt.outcomeName = "fatal";
        this.done(attempt);
      }
    }
    if (responses.every(({ status }) => status === "try_again")) await sleep(0.1, this.signal);
  }
}
