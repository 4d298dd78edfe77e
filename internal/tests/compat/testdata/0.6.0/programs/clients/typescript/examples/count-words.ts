import { Client, FanOut, Kind, Worker } from "@coppicehq/client";

const text = new Kind<{ text: string }, number>("text"); // the types of its args and result
const countLine = new Kind<{ line: string }, number>("line");

const client = new Client(); // reads COPPICE_API_URL and COPPICE_API_TOKEN
const worker = new Worker(client, { concurrency: 4 });

worker.handler(text, (job) => new FanOut(job.args.text.split("\n").map((line) => countLine.job({ line }))));

worker.handler(countLine, (job) => job.args.line.split(" ").length);

worker.finalizer(text, async (job, children) => {
  let total = 0;
  for await (const child of children.results({ kind: countLine })) total += child.result;
  return total;
});

const job = await client.insert(text.job({ text: "the quick brown fox\njumps over the lazy dog" }));
await worker.run({ untilIdle: true }); // a service calls worker.run(), in a process of its own
console.log(`${await client.wait(job, { timeout: 60 })} words`);
