// A worker that uses the TypeScript client. It talks to its parent like the workload "serve" of package drive.
import { writeSync } from "node:fs";
import { createInterface } from "node:readline";
import { Client, Worker } from "../../../clients/typescript/dist/index.js";

const pause = (milliseconds) => new Promise((resolve) => setTimeout(resolve, milliseconds));
const lines = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
const send = (message) => writeSync(3, JSON.stringify(message) + "\n");
const mark = async (name) => {
  send({ mark: name });
  if ((await lines.next()).done) process.exit(1); // the parent is gone
};

const task = JSON.parse((await lines.next()).value);
let jobs = 0;
const prefetch = task.variant.endsWith("-prefetch") ? 4 * task.slots : 0;
const worker = new Worker(new Client(), { concurrency: task.slots || 1_000, prefetch });
worker.handler("leaf", async () => {
  if (task.sleep) await pause(1_000 * task.sleep);
  jobs++;
  return task.levels > 0 ? 1 : undefined;
});
// A parent counts as run only if it has read all of its children's results.
worker.finalizer("branch", async (_, children) => {
  let sum = 0;
  for await (const { result } of children.results()) sum += result;
  if (sum === task.children) jobs++;
  return 1 + sum;
});
await mark("begin");
await Promise.all([worker.run({ handleSignals: false }), mark("end").then(() => worker.stop())]);
send({ figures: { jobs } });
process.exit(0);
