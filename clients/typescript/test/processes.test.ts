import { deepEqual, doesNotMatch, equal, match, notEqual, rejects } from "node:assert/strict";
import { test } from "node:test";

import { setUpProgram } from "./programs.js";
import { admin, eventually, stored } from "./support.js";

const logOf = async (id: number) => JSON.stringify(await admin(`/jobs/${id}/logs`));
/** It inherits the output, so the program has not ended while it lives. */
const grandchild = `spawn("sleep", ["600"], { stdio: "inherit" })`;

test("a process that ends or hangs fails only its job", async (t) => {
  const { insert, node, wait, write } = setUpProgram(t);
  const cases: [string, RegExp][] = [
    [`${grandchild}; block("never")`, /^timed out/],
    [`${grandchild}; process.exit(0)`, /exited with code 0/],
    [`process.kill(process.pid, "SIGSEGV"); block("never")`, /SIGSEGV/],
    [`for (const all = []; ;) all.push(new Array(1e5).fill(1))`, /ended by SIG/],
    [`const error = new Error("circular"); throw (error.self = error)`, /^circular/],
    [`await job.saveCheckpoint(new Map())`, /JSON cannot hold/],
  ];
  const [bad, good]: [number[], number[]] = [[], []];
  for (const args of cases.keys()) {
    bad.push(await insert({ args, max_attempts: 1, timeout: args ? 600 : 0.5 }));
    good.push(await insert({ args: -1, max_attempts: 1 }));
  }
  const body = `worker.handler("task", async (job) => {
      job.logger.info("last words");
      ${cases.map(([code], i) => `if (job.args === ${i}) { ${code} }`).join("\n")}
    }).run({ untilIdle: true });`;
  equal(await node("--max-old-space-size=64", write({ processes: 2 }, body)).ended(), 0);
  await Promise.all(good.map(wait));
  for (const [i, [, error]] of cases.entries()) await rejects(wait(bad[i]!), { name: "JobDeadError", error });
  for (const id of bad.slice(1)) match(await logOf(id), /last words/);
  equal((await stored(bad[1]!)).failures[0]?.outcome, "panic");
});

test("processes have children, inputs, steps and checkpoints", async (t) => {
  const { insert, launch, wait } = setUpProgram(t);
  const args = [2n ** 70n, "é\n".repeat(50_000)];
  const id = await insert({ args });
  launch(
    { processes: 1 },
    `worker.handler("task", ({ args }) => new FanOut([
      { kind: "first", queue, key: "a", args, backoff: { base: "1ms" } },
      { kind: "second", queue, after: ["a"] },
    ]));
    worker.handler("first", async (job) => {
      const first = await job.once("step", () => job.attempt);
      return job.checkpoint === first ? job.args : (await job.saveCheckpoint(1), process.exit(1));
    });
    worker.handler("second", (job) => job.inputs.a);
    await worker.finalizer("task", async (_, children) => {
      for await (const child of children.results()) if (child.kind === "second") return child.result;
    }).run();`,
  );
  deepEqual(await wait(id), args);
});

test("a blocked process reports progress and can be cancelled", async (t) => {
  const { insert, launch, wait } = setUpProgram(t);
  const id = await insert();
  launch(
    { processes: 1 },
    `await worker.handler("task", (job) => (job.reportProgress(0.5), job.logger.info("busy"), block("never"))).run();`,
  );
  await eventually(async () => (await stored(id)).progress === 0.5 && /busy/.test(await logOf(id)));
  await admin("/jobs/cancel", { ids: [id] });
  await rejects(wait(id), { name: "JobCancelledError" });
});

test("processes are replaced by count and memory", async (t) => {
  const { insert, launch, wait } = setUpProgram(t);
  for (const [options, jobs, processes] of [
    [{ maxJobsPerProcess: 12 }, 13, 2],
    [{ maxMemoryPerProcess: 1 }, 3, 3],
  ] as const) {
    const ids = await Promise.all(Array.from({ length: jobs }, () => insert()));
    const program = launch({ processes: 1, ...options }, `await worker.handler("task", () => process.pid).run({ untilIdle: true });`);
    equal(await program.ended(), 0);
    equal(new Set(await Promise.all(ids.map(wait))).size, processes);
    doesNotMatch(program.output(), /MaxListeners/);
  }
});

for (const signal of ["SIGKILL", "SIGTERM"] as const) {
  test(`no process outlives a ${signal}`, async (t) => {
    const { insert, launch } = setUpProgram(t);
    const id = await insert({ max_attempts: 1 });
    const program = launch(
      { processes: 2, grace: 0 },
      `worker.handler("task", () => (${grandchild}, say("busy"), block("never"))).run();`,
    );
    await program.says(/busy/);
    program.child.kill(signal);
    await program.ended();
    if (signal === "SIGTERM") equal((await stored(id)).state, "ready");
  });
}

test("a signal to every process lets the job finish", async (t) => {
  const { insert, launch, open, wait } = setUpProgram(t);
  const id = await insert({ max_attempts: 1 });
  const program = launch(
    { processes: 1, grace: 600 },
    `worker.handler("task", () => (say("pid " + process.pid), block("end"), "done")).run();`,
  );
  process.kill(Number(await program.says(/pid (\d+)\n/)), "SIGTERM");
  program.child.kill("SIGTERM");
  open("end");
  deepEqual([await wait(id), await program.ended()], ["done", 0]);
});

test("a job is not charged for an earlier job's exit", async (t) => {
  const { insert, launch, wait } = setUpProgram(t);
  launch(
    { processes: 1 },
    `let armed, due;
    worker.handler("arm", () => void (armed = setInterval(() => due && process.exit(1), 5)));
    worker.handler("task", () => (armed ? (due = forever) : "fine")).run();`,
  );
  await wait(await insert({ kind: "arm" }));
  equal(await wait(await insert({ max_attempts: 1 })), "fine");
});

test("children that cannot start cost no job an attempt", async (t) => {
  const { insert, launch, open, wait } = setUpProgram(t);
  const id = await insert({ max_attempts: 1 });
  const run = `await worker.handler("task", () => process.pid).run();`;
  const unguarded = launch({ processes: 2 }, `await client.insert({ kind: "other", queue }); ${run}`);
  equal(await unguarded.ended(), 1);
  match(unguarded.output(), /Worker.isChild[^]*exited with code 1 before it ran/);

  const program = launch({ processes: 1 }, `if (isOpen("broken") && !isOpen("fixed")) process.exit(9); ${run}`);
  const pid = (await wait(id)) as number;
  open("broken");
  process.kill(pid, "SIGKILL");
  await program.says(/exited with code 9/);
  const next = await insert({ max_attempts: 1 });
  open("fixed");
  notEqual(await wait(next), pid);
});

test("children run another program and find their worker", async (t) => {
  const { insert, node, wait, write } = setUpProgram(t);
  const id = await insert();
  const other = `new Worker(client, { queues: queue }).handler("other", () => {}).run();`;
  const program = write({}, `${other} worker.handler("task", () => [Worker.isChild, process.execArgv]).run();`, "child.mjs");
  const main = write({ processes: 1, program }, `worker.handler("task", () => {}).run({ untilIdle: true });`);
  equal(await node("--inspect-port", "0", "--no-deprecation", main).ended(), 0);
  deepEqual(await wait(id), [true, ["--no-deprecation"]]);
});

test("a crash does not repeat what must run at most once", async (t) => {
  const { insert, launch, wait } = setUpProgram(t);
  const [step, whole] = [await insert({ args: "step" }), await insert({ on_lost: "dead_letter" })];
  launch(
    { processes: 1 },
    `worker.handler("task", (job) => (job.args === "step" ? job.once("pay", process.exit) : process.exit())).run();`,
  );
  await rejects(wait(step), { reason: "effect_in_flight" });
  await rejects(wait(whole), { reason: "fatal" });
});

test("a callback that throws on another job's socket fails its own job in a process", async (t) => {
  for (const processes of [1, 0]) {
    const { insert, launch, wait } = setUpProgram(t);
    const kind = `task${processes}`;
    const program = launch(
      { processes },
      `import net from "node:net";
      const echo = net.createServer((peer) => peer.pipe(peer)).listen(0, "127.0.0.1");
      await once(echo, "listening");
      let socket;
      worker.handler("${kind}", () => new Promise((resolve) => {
        if (!socket) socket = net.connect(echo.address().port, "127.0.0.1", resolve);
        else socket.once("data", () => { resolve(); throw new Error("boom"); }).write("x");
      })).run();`,
    );
    const opener = await insert({ kind });
    await wait(opener);
    const id = await insert({ kind, max_attempts: 1 });
    if (processes) await rejects(wait(id), { error: `uncaught exception in something that job ${opener} (${kind}) started: boom` });
    else await program.says(/may come from another job.*option processes/);
  }
});
