import { performance } from "node:perf_hooks";
import { setTimeout } from "node:timers/promises";

/** The monotonic clock, in seconds. */
export const now = () => performance.now() / 1000;

/** Waits for some seconds, or until the signal is aborted. */
export async function sleep(seconds: number, signal?: AbortSignal): Promise<void> {
  await setTimeout(seconds * 1000, undefined, { signal }).catch(() => {});
}

/** Wakes one waiting loop. A wake-up while the loop is busy ends its next wait. */
export class Trigger {
  #fired = false;
  #wake: (() => void) | undefined;

  fire(): void {
    this.#fired = true;
    this.#wake?.();
    this.#wake = undefined; // resolving a promise again is slow
  }

  async wait(seconds?: number): Promise<void> {
    if (!this.#fired) {
      let timer: NodeJS.Timeout | undefined;
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
        if (seconds !== undefined) timer = globalThis.setTimeout(resolve, seconds * 1000);
      });
      clearTimeout(timer);
    }
    this.#fired = false;
  }
}
