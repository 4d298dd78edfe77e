import { deepEqual, equal, rejects } from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test, type TestContext } from "node:test";

import pg from "pg";

import { connect, proxy, setUp } from "./support.js";

const operator = connect({ token: process.env.TEST_ADMIN_TOKEN });

async function begin(t: TestContext) {
  const pool = new pg.Pool({ connectionString: process.env.TEST_DATABASE_URL!.replace("@:/", "@/") }); // it refuses an empty port
  const db = await pool.connect();
  t.after(() => (db.release(), pool.end()));
  await db.query("BEGIN");
  return { ...setUp(t), pool, db };
}

test("a tree commits and rolls back with the transaction", async (t) => {
  const { client, db, job, worker, wait } = await begin(t);
  const undone = await client.insertTx(db, job());
  await db.query("ROLLBACK; BEGIN");
  const args = [2n ** 70n, "it's $1 \\ é"];
  const tree = await client.insertTx(db, job({ args, children: [job({ run_at: new Date(Date.now() - 60_000) })] }));
  await rejects(operator.get(tree), { type: "not-found" });
  await db.query("COMMIT");
  await worker(() => {})
    .finalizer("task", (job, children) => [job.args, children.completed])
    .run({ untilIdle: true });
  deepEqual(await wait(tree.id), [args, 1]);
  await rejects(operator.get(undone), { type: "not-found" });
});

test("an insert in a transaction reports duplicates", async (t) => {
  const { client, db, job, queue: dedup_key } = await begin(t);
  const { id, ...first } = await client.insertTx(db, job({ dedup_key }));
  deepEqual(first, { duplicate: false, replaced: false });
  deepEqual(await client.insertTx(db, job({ dedup_key })), { id, duplicate: true, replaced: false });
  equal((await client.insertTx(db, job())).duplicate, false);
  await db.query("COMMIT");
  deepEqual(await client.insertTx(db, job({ dedup_key, on_duplicate: "replace" })), { id, duplicate: true, replaced: true });
});

test("an insert into a named schema needs no server", async (t) => {
  const { db, job, queue } = await begin(t);
  const [down, schema] = [connect({ url: `${proxy}/down`, retryFor: 0 }), process.env.TEST_SCHEMA!];
  await rejects(down.insertTx(db, job(), { schema }), /allowPlaintext: true, insertTx needs no server/);
  const { id } = await down.insertTx(db, job(), { schema, allowPlaintext: true });
  deepEqual((await db.query(`SELECT queue FROM ${db.escapeIdentifier(schema)}.jobs WHERE id = $1`, [id])).rows, [{ queue }]);
});

test("the server's schema is used, and outlasts an outage", async (t) => {
  const { db, job } = await begin(t);
  const schema = process.env.TEST_SCHEMA!;
  let requests = 0;
  const server = createServer((_, response) => response.writeHead(requests++ ? 503 : 200).end(JSON.stringify({ schema })));
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const client = connect({ url: `http://127.0.0.1:${(server.address() as AddressInfo).port}` });
  let clock = 0;
  t.mock.method(performance, "now", () => clock);
  for (clock of [0, 59_000, 61_000, 62_000]) await client.insertTx(db, job());
  deepEqual([(await db.query(`SELECT FROM ${db.escapeIdentifier(schema)}.jobs`)).rowCount, requests], [4, 2]);
});

test("a pool, plaintext and invalid jobs are refused", async (t) => {
  const { client, db, pool, job, queue } = await begin(t);
  const encrypting = connect({ url: process.env.TEST_ENCRYPTING_URL });
  // @ts-expect-error: the compiler refuses it too
  await rejects(client.insertTx(pool, job()), /a Pool would insert outside your transaction/);
  await rejects(client.insertTx(Promise.resolve(db) as never, job()), /takes the node-postgres client/);
  await rejects(client.insertTx(db, job({ args: NaN })), /JSON cannot hold NaN/);
  await rejects(encrypting.insertTx(db, job()), /would store plaintext/);
  await encrypting.insertTx(db, job(), { allowPlaintext: true });
  equal((await db.query("SELECT FROM coppice.jobs WHERE queue = $1", [queue])).rowCount, 1);
  await rejects(client.insertTx(db, job({ children: [job({ priority: 99999 })] })), { code: "22023", message: /children\[0\]\.priority/ });
});

test("in a transaction, jobs get the trace context if they have none and have room", async (t) => {
  const { db, job, queue } = await begin(t);
  const traceparent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
  const children = [Object.freeze(job()), job({ meta: { traceparent: "own" } }), job({ meta: { full: "<".repeat(2725) } })];
  await connect({ traceContext: () => ({ traceparent }) }).insertTx(db, job({ children }));
  const text = "SELECT meta->>'traceparent' FROM coppice.jobs WHERE queue = $1 ORDER BY id";
  deepEqual((await db.query({ text, rowMode: "array" }, [queue])).rows.flat(), [traceparent, traceparent, "own", null]);
});
