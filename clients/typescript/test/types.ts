// These tests are compiled and never run. The build fails if a line after a directive compiles.
import { type Client, FanOut, Fatal, type Inserted, type Job, Kind, type Worker } from "@coppicehq/client";
import { runHandler } from "@coppicehq/client/testing";
import type pg from "pg";

declare const client: Client, worker: Worker, pool: pg.Pool;
/** Compiles if the value has exactly this type. */
declare function typeOf<Got>(value: Got): {
  is<Want>(...same: (<T>() => T extends Got ? 1 : 2) extends <T>() => T extends Want ? 1 : 2 ? [] : [never]): void;
};

const resize = new Kind<{ file: string; fit?: "cover" | "fill" }, number>("resize", { queue: "images" });
const check = new Kind<void, { status: "up" | "down" }>("check");
const notify = new Kind<string[], void>("notify");
const one = resize.job({ file: "a" });

// @ts-expect-error: the check itself can fail
typeOf("a").is<number>();
// @ts-expect-error: a wrong type
await client.insert(resize.job({ file: 1 }));
// @ts-expect-error: a missing field
await client.insertMany([resize.job({})]);
// @ts-expect-error: no args
resize.job();
// @ts-expect-error: a misspelled field in a fan-out
new FanOut([resize.job({ file: "a", fti: "fill" })]);
// @ts-expect-error: args for a kind that has none
check.job({ file: "a" });
// @ts-expect-error: a misspelled option
resize.job({ file: "a" }, { queu: "q" });
// @ts-expect-error: a misspelled option of a plain document
await client.insert({ kind: "resize", queu: "q" });

worker.handler(resize, (job) => (job.args.fit ? job.args.file.length : new Fatal("no fit")));
worker.handler(check, () => ({ status: "up" }));
worker.handler(check, async (job) => (await job.saveCheckpoint(1), { status: "up" }));
worker.handler(notify, async (job) => await job.saveCheckpoint(job.args[0]));
// @ts-expect-error: a wrong result
worker.handler(resize, (job) => Promise.resolve(job.args.file));
// @ts-expect-error: a result on only one path
worker.handler(resize, (job) => job.args.fit?.length);
// @ts-expect-error: a handler that needs more args
worker.handler(resize, (job: Job<{ file: string; width: number }>) => job.args.width);
// @ts-expect-error: a wrong result of a finalizer
worker.finalizer(check, () => ({ status: "unknown" }));
worker.finalizer(notify, async (job, children) => {
  typeOf(job.args).is<string[]>();
  for await (const child of children.results({ kind: resize })) typeOf(child.result).is<number>();
});
worker.handlerBatch(
  resize,
  { size: 9, key: (job) => job.args.fit },
  (jobs) => new Map(jobs.map(({ id, args }) => [id, args.fit ? 1 : new Fatal()])),
);
// @ts-expect-error: a wrong result in a batch
worker.handlerBatch(resize, { size: 9 }, (jobs) => new Map(jobs.map((job) => [job.id, job.args.file])));
// @ts-expect-error: no outcomes
worker.handlerBatch("resize", { size: 9 }, async () => {});
// @ts-expect-error: wrong args in a unit test
await runHandler((job: Job<{ file: string }>) => job.args.file, { file: 1 });

typeOf(await client.wait(await client.insert(one))).is<number>();
typeOf(await client.wait(await client.insertTx(await pool.connect(), one))).is<number>();
typeOf(await client.wait((await client.insertMany([one, check.job()]))[1])).is<{ status: "up" | "down" }>();
for (const job of await client.insertMany(["a"].map((file) => resize.job({ file })))) typeOf(await client.wait(job)).is<number>();
for await (const row of client.results(1, { kind: resize })) typeOf(row.result).is<number | null>();
// @ts-expect-error: a result of another type
export const wrong: string = await client.wait(await client.insert(one));

// Programs without kinds keep their types.
typeOf(await client.insert({ kind: "resize" })).is<Inserted>();
typeOf(await client.insert(JSON.parse("{}"))).is<Inserted>();
typeOf(await client.insertMany([{ kind: "resize" }])).is<Inserted[]>();
typeOf(await client.insertMany([])).is<Inserted[]>();
// eslint-disable-next-line @typescript-eslint/no-unsafe-argument -- as such programs do
typeOf(await client.insertMany(JSON.parse("[]"))).is<Inserted[]>();
typeOf(await client.wait<string>(1)).is<string>();
export const inferred: string = await client.wait(await client.insert({ kind: "resize" }));
worker.handler<{ file: string }>("resize", (job) => job.args.file);
