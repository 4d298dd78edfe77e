import type { Claim } from "./claim.js";
import { APIError } from "./errors.js";
import { isNotDone } from "./failures.js";
import { decode, encode } from "./json.js";

/** For how many seconds the end of a step is repeated after the handler was interrupted. */
const endFor = 30;

/** The once-only steps of an attempt. The server knows which are in flight, and what that means for the outcome. */
export class Steps {
  /** The requests that record an end. The outcome waits for them. */
  readonly ending = new Set<Promise<unknown>>();
  readonly #begun = new Set<string>();

  constructor(readonly attempt: Claim) {}

  get inFlight(): boolean {
    return this.#begun.size > 0;
  }

  async once<Value>(name: string, step: () => Value): Promise<Awaited<Value>> {
    if (typeof name !== "string" || typeof step !== "function") throw new TypeError("once takes a name and a function");
    if (this.attempt.batch) throw new Error("a batch handler cannot run once-only steps; use an ordinary handler");
    if (this.#begun.has(name)) throw new Error(`step "${name}" has begun and not ended, so it cannot run again in this attempt`);
    const earlier = await this.#begin(name);
    if (earlier) return earlier.result as Awaited<Value>;
    let result: unknown;
    try {
      result = (await step()) ?? null;
    } catch (error) {
      if (isNotDone(error)) await this.#end(name, false);
      throw error;
    }
    await this.#end(name, true, result);
    return decode(encode(result)) as Awaited<Value>; // as later attempts get it
  }

  /** Returns the step's record if it was done before. */
  async #begin(name: string): Promise<{ result?: unknown } | undefined> {
    const { attempt } = this;
    attempt.signal.throwIfAborted();
    const body = encode({ claim: attempt.fence.claim, name });
    this.#begun.add(name);
    try {
      const response = await attempt.request<{ status: string; result?: unknown }>("POST", "steps/begin", { body, expect: "status" });
      if (response.status === "done") {
        this.#begun.delete(name);
        return response;
      }
      if (response.status === "cancel") attempt.interrupt("cancelled");
      attempt.signal.throwIfAborted();
    } catch (error) {
      if (error instanceof APIError) this.#begun.delete(name);
      else await this.#end(name, false).catch(() => {}); // the request may have arrived
      throw error;
    }
  }

  async #end(name: string, done: boolean, result?: unknown): Promise<void> {
    const body = encode({ claim: this.attempt.fence.claim, name, done, result });
    let repeated = false;
    const request = this.attempt.request("POST", "steps/end", { body, onFailure: () => (repeated = true) }, endFor);
    this.ending.add(request);
    await request.finally(() => this.ending.delete(request));
    if (done || !repeated) this.#begun.delete(name); // a late copy of the request would clear the record of a second try
  }
}
