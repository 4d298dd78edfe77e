// pg-boss, with batches and wake-ups by NOTIFY.
import { PgBoss } from "pg-boss";
import { main } from "./drive.mjs";

const queue = "bench";
// It fetches without a pause while batches are full. Otherwise it polls at its minimum interval as well as listening,
// because finishing a job that others wait for sends no notification.
const fetching = { batchSize: 1_000, burstWhenBatchFull: true, pollingIntervalSeconds: 0.5, notifyPollingIntervalSeconds: 0.5 };

const open = (localConcurrency) => async (task) => {
  const batches = { ...fetching, localConcurrency };
  const boss = new PgBoss({ connectionString: task.database, max: task.connections, useListenNotify: true, flowIntervalSeconds: 1 });
  boss.on("error", (error) => process.stderr.write(`${error.stack}\n`));
  await boss.start();
  await boss.createQueue(queue, {
    notify: true,
    partition: true,
    ...(task.workload === "restore" && { retryLimit: 0 }),
    ...(task.dedup && { policy: "exclusive" }), // one waiting or running job for each key
  });
  const newJob = (n) => ({ data: { n }, ...(task.dedup && { singletonKey: String(n) }) });
  const sql = async (text, values) => (await boss.getDb().executeSql(text, values)).rows;
  // The results of the jobs that one depends on.
  const gathered = async (job) => {
    const ids = [];
    for (let after; ; ) {
      const page = await boss.getDependencies(queue, job.id, { limit: 100_000, after });
      ids.push(...page.map((ref) => ref.id));
      if (page.length < 100_000) break;
      after = page.at(-1);
    }
    return sql("SELECT output FROM pgboss.job WHERE name = $1 AND id = ANY ($2::uuid[])", [queue, ids]);
  };
  return {
    insert: (from, to) => boss.insert(queue, Array.from({ length: to - from }, (_, i) => newJob(from + i))),
    insertOne: (n) => boss.send(queue, { n }),
    insertTrees: (roots) => {
      const jobs = [];
      const add = ({ n, children }) => {
        jobs.push({ ref: String(n), name: queue, data: { n, parent: children.length > 0 }, dependsOn: children.map((c) => String(c.n)) });
        children.forEach(add);
      };
      roots.forEach(add);
      return boss.flow(jobs);
    },
    work: async ({ run, gather }) => {
      if (task.levels === 0) {
        // A failure applies to the whole batch.
        await boss.work(queue, batches, async (jobs) => {
          const ends = await Promise.allSettled(jobs.map(async (job) => run(job.data.n)));
          if (ends.some((end) => end.status === "rejected")) throw new Error("all of a batch fail, or none");
        });
        return () => boss.offWork(queue);
      }
      await boss.work(queue, { ...batches, perJobResults: true }, (jobs) => Promise.all(jobs.map(async (job) => {
        let size = 1;
        if (job.data.parent) {
          const results = await gathered(job);
          const sum = results.reduce((total, row) => total + row.output.size, 0);
          gather(job.data.n, results.length, sum);
          size += sum;
        } else {
          run(job.data.n);
        }
        return { id: job.id, status: "completed", output: { size } };
      })));
      return () => boss.offWork(queue);
    },
    // There is no call to list what failed; its table is documented. With keys, large calls are much slower: 500 jobs a call were the
    // fastest of 200 to 10,000, and without keys 10,000 were.
    restore: async () => {
      const size = task.dedup ? 500 : 10_000;
      for (let restored = 0; ; ) {
        const rows = await sql("SELECT id FROM pgboss.job WHERE name = $1 AND state = 'failed' LIMIT $2", [queue, size]);
        if (rows.length === 0) return restored;
        restored += (await boss.retry(queue, rows.map((row) => row.id))).affected;
      }
    },
    busy: async () =>
      (await sql("SELECT EXISTS (SELECT FROM pgboss.job WHERE name = $1 AND state < 'completed') AS busy", [queue]))[0].busy,
  };
};

await main("pg-boss", [
  {
    name: "pgboss",
    settings: "batches of 1,000 without a pause while they are full, LISTEN, a partition of its own; " +
      "flows are resolved by a timer at its minimum of one second, so each level of parents waits for a tick, " +
      "which bounds its rates of trees",
    can: { flat: 20_000, trees: 7_000, steady: 5_000, latency: 1_500, restore: 30_000 },
    open: open(1),
  },
  {
    name: "pgboss-parallel",
    settings: "the same with localConcurrency 3, so that one batch is fetched while another is completed",
    minor: true,
    can: { flat: 25_000, steady: 5_000 },
    open: open(3),
  },
]);
