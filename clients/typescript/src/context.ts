// Traces an error that nothing catches to the job whose handler created the promise, timer or socket.
import { AsyncLocalStorage } from "node:async_hooks";
import { setImmediate as nextTurn } from "node:timers/promises";

import type { Attempt } from "./attempt.js";
import type { Job } from "./job.js";

export const context = new AsyncLocalStorage<Attempt>();

/** Returns the job on whose behalf the caller runs. */
export const currentJob = (): Job | undefined => context.getStore()?.job;

/**
 * Makes uncaught errors fail their job instead of the process. The listeners stay, because a handler's timers can outlive
 * the worker. It is called again from time to time, to follow the application's listeners.
 */
export function catchStrayErrors(): void {
  if (!process.listenerCount("uncaughtExceptionMonitor", onException)) {
    process.on("uncaughtExceptionMonitor", onException);
    traceMicrotasks();
  }
  // Without a listener, a rejection becomes an exception. A listener of ours alone would hide those from outside jobs.
  const [all, own] = [process.listenerCount("unhandledRejection"), process.listenerCount("unhandledRejection", onRejection)];
  if (all > 0 && own === 0) process.prependListener("unhandledRejection", onRejection);
  else if (all === 1 && own === 1) process.off("unhandledRejection", onRejection);
}

/** Node.js leaves a microtask's context before it reports the exception, so a job's is thrown again where it can be traced. */
function traceMicrotasks(): void {
  const enqueue = queueMicrotask;
  globalThis.queueMicrotask = (callback) => {
    if (!context.getStore() || typeof callback !== "function") return enqueue(callback);
    enqueue(() => {
      try {
        callback();
      } catch (error) {
        process.nextTick(() => {
          throw error;
        });
      }
    });
  };
}

/** The recent exceptions. After one, Node.js puts off its remaining ticks and its reports of rejections. */
let recovering = 0;

/** Resolves in a later turn of the event loop, when the rejections that handlers have left behind have been reported. */
export async function strayErrorsReported(): Promise<void> {
  let turns = 0;
  do await nextTurn();
  while (recovering > 0 && ++turns < 100);
}

/** Node.js calls monitors first, and then ends the process unless the exception has a listener. */
function onException(error: unknown, origin: string): void {
  recovering++;
  setImmediate(() => setImmediate(() => recovering--));
  const attempt = context.getStore();
  if (!attempt) return;
  if (process.listenerCount("uncaughtException") === 0) process.once("uncaughtException", () => {});
  attempt.crash(origin === "unhandledRejection" ? "unhandled rejection" : "uncaught exception", error);
}

function onRejection(reason: unknown): void {
  const attempt = context.getStore();
  if (attempt) attempt.crash("unhandled rejection", reason);
  else if (process.listenerCount("unhandledRejection") === 1) throw reason;
}
