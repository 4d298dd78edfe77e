// The threads that go on while a handler blocks the event loop. Their code is in strings, because a bundler would lose a
// separate file and rewrite a function.
import { once } from "node:events";
import { Worker as Thread } from "node:worker_threads";

import { CoppiceError } from "./errors.js";
import type { Transport } from "./http.js";
import { now } from "./time.js";

function startThread(source: string, workerData: unknown): Thread {
  return new Thread(source, { eval: true, workerData, execArgv: [], env: { ...process.env, NODE_OPTIONS: "" } }); // without preloads
}

const orphanSource = `
const parent = require("node:worker_threads").workerData;
setInterval(() => process.ppid === parent || process.kill(-process.pid, "SIGKILL"), 200);`;

/** Kills this process and its group when its parent is gone. */
export function dieWith(parent: number): void {
  startThread(orphanSource, parent).unref();
}

/** The places in shared memory. The last two are flags, and the others are times on the clock of `now`. */
const at = { turned: 0, busyUntil: 1, renewed: 2, renewedByThread: 3, ready: 4, live: 5 };

const keeperSource = `
const { parentPort, workerData: { shared, at, offset, lease, headers, health } } = require("node:worker_threads");
const now = () => Number(process.hrtime.bigint()) / 1e9 + offset;
const stuck = () => now() > Math.max(shared[at.turned] + lease, shared[at.busyUntil]);
const silence = () => now() - Math.max(shared[at.renewed], shared[at.renewedByThread]);
let url, timer, sending, warned;

function renew() {
  if (stuck() && !warned) {
    const text = "coppice: the event loop is blocked beyond the timeouts of the running jobs, so the worker gives up its lease\\n";
    require("node:fs").write(2, text, () => {});
  }
  warned = stuck();
  if (warned || sending) return;
  sending = true;
  const sent = now();
  const options = { method: "POST", headers, agent: false, timeout: Math.min(Math.max(lease / 3, 1), 10) * 1000 };
  const request = require(url.startsWith("https:") ? "node:https" : "node:http").request(url, options, (response) => {
    if (response.statusCode === 200 && /json/.test(response.headers["content-type"])) shared[at.renewedByThread] = sent;
    response.resume();
  });
  request.on("timeout", () => request.destroy()).on("error", () => {}).on("close", () => (sending = false)).end('{"jobs":[]}');
}

parentPort.on("message", (registration) => {
  url = registration.url;
  clearInterval(timer);
  timer = setInterval(() => silence() > 1.25 * registration.interval && renew(), registration.interval * 250);
});

function probe(request, response) {
  const live = !stuck() && shared[at.live] === 1;
  const checks = new Map([["/healthz", live], ["/readyz", live && shared[at.ready] === 1 && silence() < lease]]);
  const ok = /^(GET|HEAD)$/.test(request.method) ? checks.get(request.url.split("?")[0]) : undefined;
  const [status, text] = ok ? [200, "ok"] : ok === false ? [503, "not ready"] : [404, "not found"];
  response.writeHead(status, { "Content-Type": "text/plain; charset=utf-8" }).end(text + "\\n");
}

if (health) {
  const server = require("node:http").createServer(probe).listen(health, () => parentPort.postMessage(server.address()));
} else parentPort.postMessage(null);`;

export interface Address {
  host: string | undefined;
  port: number;
}

/** Reads PORT, which is on the loopback interface, HOST:PORT or :PORT. */
export function parseAddress(address: number | string): Address {
  const [, host = "127.0.0.1", port] = /^(?:(\[.+\]|[^:/]*):)?(\d+)$/.exec(String(address)) ?? [];
  if (!(Number(port) <= 65_535)) throw new RangeError(`health is a port or "host:port", not ${address}`);
  return { host: host.replace(/^\[|\]$/g, "") || undefined, port: Number(port) };
}

/** A thread that serves the health endpoint, and renews the lease whenever the event loop's own heartbeat is late. */
export class Keeper {
  readonly #shared = new Float64Array(new SharedArrayBuffer(Object.keys(at).length * Float64Array.BYTES_PER_ELEMENT));
  #thread: Thread | undefined;

  constructor(readonly transport: Transport) {}

  async start(lease: number, health: Address | undefined): Promise<void> {
    const { logger, headers } = this.transport;
    const warn = (error: Error) => logger.warn(`coppice: heartbeats share the event loop, because their thread failed: ${error.message}`);
    const offset = now() - Number(process.hrtime.bigint()) / 1e9;
    this.turn(false);
    try {
      this.#thread = startThread(keeperSource, { shared: this.#shared, at, offset, lease: Number(lease), headers, health });
      const [bound] = (await once(this.#thread, "message")) as [{ address: string; port: number } | null];
      this.#thread.on("error", warn);
      if (bound && health?.port === 0) logger.warn(`coppice: the health endpoint is at ${bound.address}:${bound.port}`);
    } catch (error) {
      if (health) throw new CoppiceError(`cannot serve the health endpoint: ${(error as Error).message}`);
      warn(error as Error);
    }
  }

  async close(): Promise<void> {
    await this.#thread?.terminate();
  }

  keep(worker: string, interval: number): void {
    this.renewed = now();
    this.#thread?.postMessage({ url: `${this.transport.url}/api/v1${worker}/heartbeat`, interval });
  }

  /** Records that the event loop turns, and what the probes report. */
  turn(ready: boolean, live = true): void {
    this.#shared[at.live] = Number(live);
    this.#shared[at.turned] = now();
    this.#shared[at.ready] = Number(ready);
  }

  /** Until when a handler may block the event loop. Beyond that and a lease, the worker is stuck and gives up its jobs. */
  get busyUntil(): number {
    return this.#shared[at.busyUntil]!;
  }

  set busyUntil(time: number) {
    this.#shared[at.busyUntil] = time;
  }

  /** When the last successful heartbeat was sent, by either thread. */
  get renewed(): number {
    return Math.max(this.#shared[at.renewed]!, this.#shared[at.renewedByThread]!);
  }

  set renewed(time: number) {
    this.#shared[at.renewed] = time;
  }
}
