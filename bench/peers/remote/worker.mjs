// A worker that uses the TypeScript client. It talks to its parent like the workload "serve" of package drive.
import { writeSync } from "node:fs";
import { createInterface } from "node:readline";
import { Client, Worker } from "../../../clients/typescript/dist/index.js";

const lines = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
const send = (message) => writeSync(3, JSON.stringify(message) + "\n");
const mark = async (name) => {
  send({ mark: name });
  if ((await lines.next()).done) process.exit(1); // the parent is gone
};

await lines.next(); // the task
let jobs = 0;
const worker = new Worker(new Client(), { concurrency: 1_000 });
worker.handler("leaf", () => void jobs++);
await mark("begin");
await Promise.all([worker.run({ handleSignals: false }), mark("end").then(() => worker.stop())]);
send({ figures: { jobs } });
process.exit(0);
