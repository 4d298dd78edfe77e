import { Client, Kind, NotDone, RetryAfter, Worker } from "@coppicehq/client";

const worker = new Worker(new Client());

worker.handler(new Kind<{ order: number }>("refund"), async (job) => {
  const url = `http://${process.env.BANK}/refunds/${job.args.order}`;
  const response = await fetch(url, { method: "POST", redirect: "manual", signal: AbortSignal.timeout(10_000) }).catch((error: Error) => {
    const refused = (error.cause as { code?: string } | undefined)?.code === "ECONNREFUSED";
    throw refused ? new NotDone("nothing was sent", { cause: error }) : error;
  });
  if (response.status === 429) throw new NotDone("the bank is busy", { cause: new RetryAfter(60) });
  if (response.status !== 200) throw new Error(`the bank answered ${response.status}`); // it may have paid
});

await worker.run();
