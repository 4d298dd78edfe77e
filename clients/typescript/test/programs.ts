// Runs workers as programs of their own, for the tests that block or end a process.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { fileURLToPath } from "node:url";

import type { WorkerOptions } from "@coppicehq/client";

import { eventually, setUp } from "./support.js";

export function setUpProgram(t: TestContext) {
  const base = setUp(t);
  const dir = mkdtempSync(join(tmpdir(), "coppice-"));
  t.after(() => rmSync(dir, { recursive: true }));

  /** Writes a program whose body has `worker`, `isOpen` and `block` for gates, and `say`. */
  function write(options: WorkerOptions, body: string, name = "main.mjs"): string {
    const text = `
      import { spawn } from "node:child_process";
      import { EventEmitter, once } from "node:events";
      import fs from "node:fs";
      import { setTimeout as sleep } from "node:timers/promises";
      import { Client, FanOut, Fatal, Worker } from ${JSON.stringify(fileURLToPath(import.meta.resolve("@coppicehq/client")))};
      const [client, queue] = [new Client(), "${base.queue}"];
      const worker = new Worker(client, { queues: queue, ...${JSON.stringify(options)} });
      const say = (text) => void fs.writeSync(1, text + "\\n");
      const isOpen = (gate) => fs.existsSync(${JSON.stringify(dir)} + "/" + gate);
      const block = (gate) => { while (!isOpen(gate)) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20); };
      const forever = new Promise(() => {});
      ${body}`;
    writeFileSync(join(dir, name), text);
    return join(dir, name);
  }

  function node(...args: string[]) {
    const child = spawn("sh", ["-c", 'ulimit -c 0; exec "$@"', "sh", process.execPath, ...args], { cwd: dir });
    let [output, closed] = ["", false];
    for (const stream of [child.stdout, child.stderr]) stream.on("data", (data: Buffer) => (output += data.toString()));
    void once(child, "close").then(() => (closed = true));
    t.after(() => child.kill("SIGKILL"));
    const until = (condition: () => boolean) => eventually(condition).catch(() => Promise.reject(new Error(`gave up after:\n${output}`)));
    return {
      child,
      output: () => output,
      /** Waits for a match, and returns its first group. */
      says: async (pattern: RegExp) => (await until(() => pattern.test(output)), pattern.exec(output)![1]!),
      /** Returns the exit code once every process that has inherited the output is gone. */
      ended: async () => (await until(() => closed), child.exitCode),
    };
  }

  const launch = (options: WorkerOptions, body: string) => node(write(options, body));
  return { ...base, write, node, launch, open: (gate: string) => writeFileSync(join(dir, gate), "") };
}
