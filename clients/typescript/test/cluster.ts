// Run by TestClusterClientsWorkWhileNodesAreDown.
import { deepEqual, equal, rejects } from "node:assert/strict";
import { once } from "node:events";

import { Client, Kind, Worker } from "@coppicehq/client";
import pg from "pg";

setTimeout(() => process.exit(1), 90_000).unref();
const client = new Client();
const tenants = process.env.TEST_TENANTS!.split(",");
const step = new Kind<{ node: number }, number>("typescript");
const runs: number[] = [];

async function work(nodes?: number[]): Promise<void> {
  const worker = new Worker(client, { concurrency: 1, lease: 5, nodes });
  worker.handler(step, async ({ args: { node }, signal }) => {
    if (runs.push(node) > 3) return node;
    await fetch(`${process.env.TEST_CONTROL}/${node}`);
    if (node === 2 && !signal.aborted) await once(signal, "abort");
    return node;
  });
  await worker.run({ untilIdle: true });
}

const insert = () => Promise.all(tenants.map((tenant, i) => client.insert(step.job({ node: i + 1 }), { tenant })));
const jobs = await insert();
await work();
deepEqual(await Promise.all(jobs.map((job) => client.wait(job, { timeout: 10 }))), [1, 2, 3]);
await insert();
await work([2]);
deepEqual(runs, [1, 2, 3, 2]);

if (process.env.TEST_COORDINATOR) {
  const connection = new pg.Client(process.env.TEST_COORDINATOR);
  await connection.connect();
  const job = { kind: "sql", dedup_key: "typescript" };
  await rejects(client.insertTx(connection, job), /needs a tenant/);
  for (const tenant of tenants) equal((await client.insertTx(connection, job, { tenant })).id, (await client.insert(job, { tenant })).id);
  await connection.end();
}
