import { deepEqual, equal, match, rejects, throws } from "node:assert/strict";
import { once } from "node:events";
import { createServer, request, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { test, type TestContext } from "node:test";
import { setTimeout } from "node:timers/promises";

import { Fatal, Skip, type WorkerOptions } from "@coppicehq/client";
import { build } from "esbuild";

import { setUpProgram } from "./programs.js";
import { connect, control, eventually, proxy, setUp, stored } from "./support.js";

const probe = async (address: string, path: string) => (await fetch(`http://${address}${path}`)).status;

/** Starts a proxy that passes on the requests that `intercept` does not answer. */
async function startProxy(t: TestContext, intercept: (route: string, response: ServerResponse) => unknown) {
  const server = createServer((incoming, response) => {
    intercept(incoming.url!.split("/").at(-1)!, response);
    if (response.writableEnded) return;
    const outgoing = request(`${proxy}/direct${incoming.url}`, { method: incoming.method, headers: incoming.headers });
    outgoing.on("response", (got) => got.pipe(response.writeHead(got.statusCode!, got.headers))).on("error", () => response.destroy());
    response.on("close", () => outgoing.destroy());
    incoming.pipe(outgoing);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close().closeAllConnections());
  return { port: (server.address() as AddressInfo).port, url: `http://127.0.0.1:${(server.address() as AddressInfo).port}` };
}

for (const [mode, options] of [
  ["on the loop", { concurrency: 20 }],
  ["in processes", { processes: 2 }],
] as const) {
  test(`an uncaught error fails only its job ${mode}`, async (t) => {
    const { insert, launch, open, wait } = setUpProgram(t);
    const cases: [string, RegExp][] = [
      [`void Promise.reject(new Error("boom"))`, /^unhandled rejection: boom/],
      [`(Promise.reject("text"), forever)`, /^unhandled rejection: .*text/],
      [`(sleep(1).then(boom), once(job.signal, "abort"))`, /^unhandled rejection: boom/],
      [`(setTimeout(boom), forever)`, /^uncaught exception: boom/],
      [`(setImmediate(boom), forever)`, /^uncaught exception: boom/],
      [`process.nextTick(boom)`, /^uncaught exception: boom/],
      [`queueMicrotask(boom)`, /^uncaught exception: boom/],
      [`(fs.stat(".", boom), forever)`, /^uncaught exception: boom/],
      [`(fs.createReadStream("missing"), forever)`, /^uncaught exception: ENOENT/],
      [`new EventEmitter().on("x", async () => boom()).emit("x")`, /^unhandled rejection: boom/],
      [`(job.signal.addEventListener("abort", boom), forever)`, /^timed out/],
    ];
    const healthy = await insert({ kind: "healthy", max_attempts: 1 });
    const ids = await Promise.all(
      cases.map(([code], args) => insert({ args, max_attempts: 1, timeout: /Listener/.test(code) ? 0.1 : 600 })),
    );
    const program = launch(
      options,
      `const boom = () => { throw new Error("boom"); };
      worker.handler("healthy", async () => { while (!isOpen("end")) await sleep(20); return "fine"; });
      await worker.handler("task", (job) => [${cases.map(([code]) => `() => ${code}`).join()}][job.args]()).run({ untilIdle: true });`,
    );
    await program.says(/timed out after/);
    for (const [i, [, error]] of cases.entries()) await rejects(wait(ids[i]!), { name: "JobDeadError", error });
    open("end");
    equal(await wait(healthy), "fine");
    equal(await program.ended(), 0);
  });
}

test("a late error is logged and one outside jobs ends the process", async (t) => {
  const { insert, launch, open, wait } = setUpProgram(t);
  for (const [i, fault] of [`Promise.reject(new Error(gate))`, `throw new Error(gate)`].entries()) {
    const id = await insert({ kind: `task${i}` });
    const program = launch(
      {},
      `const failAt = (gate) => void setTimeout(() => { if (isOpen(gate)) ${fault}; else failAt(gate); }, 20);
      failAt("outside${i}");
      await worker.handler("task${i}", () => failAt("late${i}")).run();`,
    );
    await wait(id);
    open(`late${i}`);
    await program.says(/has ended, and left behind an un.*\n.*Error: late/);
    open(`outside${i}`);
    equal(await program.ended(), 1);
    match(program.output(), /Error: outside/);
  }
});

test("grouped and wrapped errors are unwrapped", async (t) => {
  const { insert, wait, worker } = setUp(t);
  const cycle = new Error("cycle");
  cycle.cause = cycle;
  const cases: [Error, object][] = [
    [new AggregateError([new Error("a"), new AggregateError([new Fatal("b")])], "all"), { reason: "fatal", error: /all: a; b$/ }],
    [new Error("outer", { cause: new Fatal("inner") }), { reason: "fatal", error: "outer: inner" }],
    [new TypeError("fetch failed", { cause: new AggregateError([new Error("refused")]) }), { error: /fetch failed.*refused/ }],
    [new AggregateError([new Skip("empty"), new Error("real")]), { name: "JobDeadError", error: /real/ }],
    [new AggregateError([new Skip("empty")]), { name: "JobSkippedError" }],
    [new Skip("handled", { cause: new Fatal("inner") }), { name: "JobSkippedError" }],
    [new Error("request", { cause: { password: "secret" } }), { error: "request" }],
    [cycle, { error: "cycle" }],
  ];
  const ids = await Promise.all(cases.map((_, args) => insert({ args, max_attempts: 1 })));
  await worker(({ args }) => Promise.reject(cases[args as number]![0])).run({ untilIdle: true });
  for (const [i, [, expected]] of cases.entries()) await rejects(wait(ids[i]!), expected);
});

test("a pending promise times out and frees its slot", async (t) => {
  const { insert, start, wait, worker } = setUp(t);
  const id = await insert({ timeout: 0.05, backoff: { base: "1ms" } });
  let finishFirst: (result: string) => void;
  const pending = new Promise((resolve) => (finishFirst = resolve));
  start(worker((job) => (job.attempt === 1 ? pending : (finishFirst("first"), "second")), { concurrency: 1 }));
  equal(await wait(id), "second");
  equal((await stored(id)).failures[0]?.outcome, "timeout");
});

test("a copy of a job has its signal and logger", async (t) => {
  const { insert, wait, worker } = setUp(t);
  const id = await insert({ max_attempts: 1 });
  await worker(({ ...job }) => [job.signal.aborted, typeof job.logger.info]).run({ untilIdle: true });
  deepEqual(await wait(id), [false, "function"]);
});

test("heartbeats go on while a handler blocks the loop", async (t) => {
  const { insert, launch, open, wait } = setUpProgram(t);
  let beats = 0;
  const { url } = await startProxy(t, (route) => route === "heartbeat" && beats++);
  const ids = [await insert(), await insert()];
  const program = launch(
    {},
    `await new Worker(new Client({ url: "${url}" }), { queues: queue, lease: 6 })
      .handler("task", async (job) => (await null, say("blocking"), block("end"), job.attempt)).run({ untilIdle: true });`,
  );
  await program.says(/blocking/);
  beats = 0;
  await eventually(() => beats > 4); // more than a lease
  open("end");
  deepEqual(await Promise.all(ids.map(wait)), [1, 1]);
  equal(await program.ended(), 0);
});

test("a loop that stays blocked gives up its jobs", async (t) => {
  const { insert, launch, start, wait, worker } = setUpProgram(t);
  const id = await insert({ timeout: 0.1, backoff: { base: "1ms" } });
  const program = launch({ lease: 2, health: 0 }, `await worker.handler("task", () => (say("blocking"), block("never"))).run();`);
  const address = await program.says(/endpoint is at (\S+)\n[^]*blocking[^]*gives up its lease/);
  equal(await probe(address, "/healthz"), 503);
  start(worker(() => "elsewhere"));
  equal(await wait(id), "elsewhere");
});

test("the health endpoint follows outages and the shutdown", async (t) => {
  const { insert, launch, open } = setUpProgram(t);
  const program = launch({ health: 0, grace: 600 }, `await worker.handler("task", () => (say("blocking"), block("end"), forever)).run();`);
  const address = await program.says(/endpoint is at (127\.0\.0\.1:\d+)\n/);
  const becomes = async (ready: number) => {
    await eventually(async () => (await probe(address, "/readyz")) === ready);
    equal(await probe(address, "/healthz"), 200);
  };
  await becomes(200);
  equal(await probe(address, "/other"), 404);
  await control("kill");
  await becomes(503).finally(() => control("start"));
  await becomes(200);
  await insert();
  await program.says(/blocking/);
  await becomes(200);
  open("end");
  program.child.kill("SIGTERM");
  await becomes(503);
});

test("a registered worker repeats what a proxy refuses", async (t) => {
  const { insert, wait, worker } = setUp(t);
  const responses = [
    [404, "not found"],
    [401, '{"type":"about:blank"}'],
    [400, ""],
    [302, ""],
    [200, "<html>"],
    [200, "{}"],
  ] as const;
  const left = new Map(["claim", "heartbeat", "progress", "settle"].map((route) => [route, [...responses]]));
  const { url } = await startProxy(t, (route, response) => {
    const [status, body] = left.get(route)?.shift() ?? [];
    if (status) response.writeHead(status).end(body);
  });
  const id = await insert({ max_attempts: 1 });
  await worker(async (job) => (await job.saveCheckpoint(1), "done"), {}, connect({ url })).run({ untilIdle: true });
  equal(await wait(id), "done");
  deepEqual(left.get("settle"), []);
});

test("a run until idle waits for suspects", async (t) => {
  const left = ['{"idle":false}', '{"idle":false,"suspects":true}'];
  const { url } = await startProxy(t, (route, response) => route === "idle" && response.end(left.pop()));
  const { worker } = setUp(t);
  await worker(() => {}, {}, connect({ url })).run({ untilIdle: true });
  deepEqual(left, []);
});

test("bad options are refused", async (t) => {
  const { worker } = setUp(t);
  const cases: [WorkerOptions, RegExp][] = [
    [{ health: "http://localhost:80" }, /host:port/],
    [{ health: 70_000 }, /host:port/],
    [{ processes: NaN }, /whole number/],
    [{ maxJobsPerProcess: 1 }, /needs processes/],
    [{ processes: 1, maxMemoryPerProcess: 0 }, /at least 1/],
  ];
  for (const [options, message] of cases) throws(() => worker(() => {}, options), message);
  await rejects(worker(() => {}).run({ waitForRetries: true }), /needs untilIdle/);
  await rejects(worker(() => {}, { health: (await startProxy(t, () => {})).port }).run(), /health endpoint.*EADDRINUSE/);
});

test("a hung job of a group keeps its place", async (t) => {
  const { insert, launch, open, wait } = setUpProgram(t);
  const id = await insert({ group: "g", timeout: 0.05, max_attempts: 1 });
  const body = `worker.handler("task", async () => { while (!isOpen("end")) await sleep(20); return "late"; }).run();`;
  const address = await launch({ concurrency: 1, health: 0 }, body).says(/endpoint is at (\S+)\n[^]*holds up its group/);
  await eventually(async () => (await probe(address, "/healthz")) === 503);
  open("end");
  equal(await wait(id), "late");
});

test("threads and processes survive a bundler", async (t) => {
  const { insert, node, wait, write } = setUpProgram(t);
  const source = write({ processes: 1, health: 0 }, `worker.handler("task", () => Worker.isChild).run({ untilIdle: true });`);
  for (const [format, outfile] of [
    ["cjs", `${source}.cjs`],
    ["esm", `${source}.mjs`],
  ] as const) {
    await build({ entryPoints: [source], outfile, format, bundle: true, minify: true, keepNames: true, platform: "node" });
    const id = await insert();
    equal(await node(outfile).ended(), 0);
    equal(await wait(id), true);
  }
});

test("a refusal ends the run although a handler hangs", async (t) => {
  const { insert, worker } = setUp(t);
  let started = false;
  const { url } = await startProxy(
    t,
    (_, response) => started && response.writeHead(401).end('{"type":"urn:coppice:problem:unauthorized"}'),
  );
  await insert();
  await rejects(worker(() => new Promise(() => (started = true)), {}, connect({ url })).run(), { status: 401 });
});

test("a rejection counts although exceptions delay its report", async (t) => {
  const { client, job, launch, wait } = setUpProgram(t);
  const jobs = await client.insertMany(Array.from({ length: 10 }, (_, args) => job({ args, max_attempts: 1 })));
  launch(
    {},
    `const boom = () => { throw new Error("boom"); };
    await worker.handler("task", ({ args }) => void (args ? process.nextTick(boom) : Promise.reject(new Error("boom")))).run();`,
  );
  for (const { id } of jobs) await rejects(wait(id), { error: /boom/ });
});

test("a handler that starts by computing pauses the others' timeouts", async (t) => {
  const { insert, start, wait, worker } = setUp(t);
  const id = await insert({ timeout: 300, max_attempts: 1 });
  const real = performance.now.bind(performance);
  let [started, computed] = [false, 0];
  performance.now = () => real() + computed; // it stays, because the clock must not go back
  const waiter = worker(
    async ({ signal }) => {
      for (started = true; !computed;) await setTimeout(20);
      return setTimeout(200, "fine", { signal }); // timeouts are checked meanwhile
    },
    { lease: 3600 },
  );
  start(waiter.handler("compute", () => void (computed = 400_000)));
  await eventually(() => started);
  await insert({ kind: "compute" });
  while (!computed) await setTimeout(20);
  equal(await wait(id), "fine");
});
