import { createHash } from "node:crypto";
import { availableParallelism } from "node:os";
import { resolve } from "node:path";
import { fileURLToPath } from "node:url";

import type { Facts } from "./claim.js";
import type { AnyHandler, BatchOptions, Finalizer } from "./job.js";
import { Policy } from "./policy.js";
import { parseAddress } from "./threads.js";
import type { WorkerOptions } from "./worker-options.js";

/** A heartbeat lists no more jobs. */
export const maxHeld = 10_000;

const processOptions = ["maxJobsPerProcess", "maxMemoryPerProcess", "program"] as const;
const names = [
  "queues",
  "concurrency",
  "prefetch",
  "lease",
  "timeout",
  "grace",
  "name",
  "version",
  "nodes",
  "health",
  "processes",
  ...processOptions,
];

export type Settings = ReturnType<typeof readOptions>;
export type BatchSettings = BatchOptions & { wait: number; calls: number };

/** Checks a worker's options, and fills in the defaults. */
export function readOptions(options: WorkerOptions) {
  const unknown = Object.keys(options).find((key) => !names.includes(key));
  if (unknown) throw new TypeError(`unknown option ${unknown}; expected one of ${names.join(", ")}`);
  const processes = options.processes === true ? availableParallelism() : options.processes === false ? 0 : (options.processes ?? 0);
  const { queues = "default", concurrency = 10, prefetch = 0, lease = 30, timeout, grace = 10, name, health } = options;
  const { maxJobsPerProcess = Infinity, maxMemoryPerProcess = Infinity, program } = options;
  const listed = typeof queues === "string" ? [queues] : [...queues];
  if (listed.length === 0) throw new RangeError("queues is empty");
  if (!Number.isInteger(processes) || processes < 0 || processes > 1000) {
    throw new RangeError(`processes is true or a whole number from 0 to 1,000, not ${processes}`);
  }
  if (!Number.isInteger(concurrency) || concurrency < 1 || concurrency > maxHeld) {
    throw new RangeError(`concurrency is a whole number from 1 to 10,000, not ${concurrency}`);
  }
  if (!Number.isInteger(prefetch) || prefetch < 0 || prefetch > 1000) {
    throw new RangeError(`prefetch is a whole number from 0 to 1,000, not ${prefetch}`);
  }
  if (prefetch && processes) throw new TypeError("prefetch cannot be combined with processes");
  const needless = processOptions.find((key) => !processes && options[key] !== undefined);
  if (needless) throw new TypeError(`${needless} needs processes`);
  if (!(maxJobsPerProcess >= 1 && maxMemoryPerProcess >= 1))
    throw new RangeError("maxJobsPerProcess and maxMemoryPerProcess are at least 1");
  if (!(lease >= 1 && lease <= 3600)) throw new RangeError(`lease is from 1 to 3,600 seconds, not ${lease}`);
  if (![grace, timeout === undefined ? 0 : timeout].every((seconds) => typeof seconds === "number" && seconds >= 0)) {
    throw new RangeError("grace and timeout are numbers of seconds, and not negative");
  }
  const version = [options.version, process.env.COPPICE_APP_VERSION].find(Boolean);
  if (version !== undefined && !(typeof version === "string" && /^[ -~]{1,128}$/.test(version))) {
    throw new RangeError(`version, or COPPICE_APP_VERSION, is a string of up to 128 printable ASCII characters, not ${version}`);
  }
  return {
    queues: listed,
    concurrency: processes || concurrency,
    prefetch,
    lease,
    policy: new Policy(timeout, processes ? "isolated" : "shared"),
    grace,
    name,
    version,
    nodes: options.nodes && [...options.nodes],
    health: health === undefined ? undefined : parseAddress(health),
    isolated: processes > 0,
    maxJobsPerProcess,
    maxMemoryPerProcess,
    program: program && (String(program).startsWith("file:") ? fileURLToPath(program) : resolve(String(program))),
    handlers: new Map<string, AnyHandler>(),
    /** Of the handlers that take batches. */
    batches: new Map<string, BatchSettings>(),
    finalizers: new Map<string, Finalizer>(),
  };
}

/** Checks a batch handler's options, and fills in the defaults. */
export function readBatchOptions(kind: string, options: BatchOptions, { concurrency, isolated }: Settings): BatchSettings {
  const { size, wait = 0.05, calls = Infinity, key, ...rest } = options;
  const [unknown] = Object.keys(rest);
  if (unknown) throw new TypeError(`unknown option ${unknown}; expected one of size, wait, calls, key`);
  if (!Number.isInteger(size) || size < 1 || size > maxHeld) throw new RangeError(`size is a whole number from 1 to 10,000, not ${size}`);
  if (!(typeof wait === "number" && wait >= 0 && wait <= 3600)) throw new RangeError(`wait is from 0 to 3,600 seconds, not ${wait}`);
  if (!(calls >= 1 && Math.floor(calls) === calls)) throw new RangeError(`calls is a whole number of at least 1, not ${calls}`);
  if (key !== undefined && typeof key !== "function") throw new TypeError("key is a function of a job");
  if (size > concurrency && !isolated) {
    throw new RangeError(`each job takes a slot, so batches of "${kind}" need a concurrency of ${size}, not ${concurrency}`);
  }
  return { size, wait, calls, key };
}

export function handlerOf({ handlers, finalizers }: Settings, { kind, finalizer }: Facts): AnyHandler {
  return (finalizer ? finalizers : handlers).get(kind)!;
}

/** Tells the workers of one program apart, in every process. */
export function identityOf({ queues, handlers, finalizers, batches }: Settings): string {
  const lists = [queues, handlers.keys(), finalizers.keys(), batches.keys()].map((list) => [...list].sort());
  return createHash("sha256").update(JSON.stringify(lists)).digest("hex");
}
