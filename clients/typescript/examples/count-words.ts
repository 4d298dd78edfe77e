import { Client, FanOut, Worker } from "@coppicehq/client";

const client = new Client(); // reads COPPICE_API_URL and COPPICE_API_TOKEN
const worker = new Worker(client, { concurrency: 4 });

worker.handler<{ text: string }>("text", (job) => {
  return new FanOut(job.args.text.split("\n").map((line) => ({ kind: "line", args: { line } })));
});

worker.handler<{ line: string }>("line", (job) => job.args.line.split(" ").length);

worker.finalizer("text", async (job, children) => {
  let total = 0;
  for await (const child of children.results<number>()) total += child.result;
  return total;
});

const job = await client.insert({ kind: "text", args: { text: "the quick brown fox\njumps over the lazy dog" } });
await worker.run({ untilIdle: true }); // a service calls worker.run(), in a process of its own
console.log(`${await client.wait<number>(job, { timeout: 60 })} words`);
