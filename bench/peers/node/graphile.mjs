// graphile-worker, with its local queue and without.
import { Logger, makeWorkerUtils, run, WorkerPreset } from "graphile-worker";
import pg from "pg";
import { main } from "./drive.mjs";

// The settings of its performance page: https://worker.graphile.org/docs/performance
const documented = { concurrentJobs: 24, maxPoolSize: 25 };
const batching = { localQueue: { size: 500 }, completeJobBatchDelay: 0, failJobBatchDelay: 0 };

const open = (worker) => async (task) => {
  const pool = new pg.Pool({ connectionString: task.database, max: 1 }); // for the check for remaining jobs
  const preset = { extends: [WorkerPreset], worker: { ...worker, connectionString: task.database, logger: new Logger(() => () => {}) } };
  const utils = await makeWorkerUtils({ preset });
  await utils.migrate();
  return {
    insert: (from, to) =>
      utils.addJobs(Array.from({ length: to - from }, (_, i) => ({ identifier: "noop", payload: { n: from + i } }))),
    insertOne: (n) => utils.addJob("noop", { n }),
    work: async ({ run: handle }) => {
      const runner = await run({ preset, taskList: { noop: async ({ n }) => handle(n) }, noHandleSignals: true });
      return () => runner.stop();
    },
    busy: async () => (await pool.query("SELECT EXISTS (SELECT FROM graphile_worker.jobs) AS busy")).rows[0].busy,
  };
};

await main("graphile-worker", [
  {
    name: "graphile-local",
    settings: "as on its performance page: 24 jobs at once, a local queue of 500, completions in batches",
    can: { flat: 40_000, steady: 10_000 },
    open: open({ ...documented, ...batching }),
  },
  {
    name: "graphile",
    settings: "24 jobs at once, without a local queue",
    can: { flat: 4_000, latency: 1_500 },
    open: open(documented),
  },
]);
