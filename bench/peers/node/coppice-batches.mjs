// Drains a queue with four calls at a time. The arguments are a call's size and seconds, and the number of jobs.
import { setTimeout } from "node:timers/promises";
import { Client, Worker } from "../../../clients/typescript/dist/index.js";

const [size, seconds, total] = process.argv.slice(2).map(Number);
const seen = [];

async function call(jobs) {
  await setTimeout(1_000 * seconds);
  for (const job of jobs) seen.push(job.args.n);
  return new Map(jobs.map((job) => [job.id, undefined]));
}

const worker = new Worker(new Client(), { concurrency: size > 1 ? 8 * size : 4 });
if (size > 1) worker.handlerBatch("item", { size, calls: 4 }, call);
else worker.handler("item", async (job) => (await call([job])).get(job.id));
await worker.run({ untilIdle: true });
if (seen.length !== total || new Set(seen).size !== total) throw new Error("not every job ran once");
