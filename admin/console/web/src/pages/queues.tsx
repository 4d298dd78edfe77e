import { Layers, Pause, Play, Settings2 } from "lucide";
import { send, type Body, type Schema } from "../data/api";
import { count, duration, parseNumber, plural } from "../data/format";
import { useQuery } from "../data/query";
import { href } from "../data/route";
import { useRows } from "../data/rows";
import { useCan } from "../data/session";
import { ActionDialog, Previewed, usePreview } from "../ui/action";
import { Button } from "../ui/button";
import { Dialog, openDialog } from "../ui/dialog";
import { Choice, Field, useForm } from "../ui/form";
import { Card, Empty, Page } from "../ui/layout";
import { Findings } from "../ui/plan";
import { List } from "../ui/loaded";
import { State } from "../ui/state";
import type { Column } from "../ui/table";
import { Count } from "../ui/values";
import { Lifts } from "./lifts";
import { deadRetention, historyRetention, RetentionDialog } from "./retention";
import { describeOrder, FairDialog } from "./shares";

type Queue = Schema["Queue"];

export function PauseDialog({ queue }: { queue: Queue }) {
  const { name, paused_at, ready, due, running } = queue;
  const preview = usePreview(null, async (signal) =>
    paused_at ? send("post", "/queues/{name}/resume", { dry_run: true }, { params: { name }, signal }) : null,
  );
  const run = async (reason?: string) => {
    await send("post", paused_at ? "/queues/{name}/resume" : "/queues/{name}/pause", { reason }, { params: { name } });
    return { message: `${paused_at ? "Resumed" : "Paused"} queue ${name}.` };
  };
  const verb = paused_at ? "Resume" : "Pause";
  const waiting = plural(ready + due, "ready job");
  return (
    <ActionDialog title={`${verb} queue ${name}`} confirm={verb} disabled={!preview.current && !preview.error} run={run}>
      <Previewed preview={preview}>
        {(plan) => (
          <>
            <Lifts plan={plan} what="pause" />
            {plan?.findings && <Findings findings={plan.findings} />}
          </>
        )}
      </Previewed>
      <p>
        {paused_at
          ? `${waiting} can start again.`
          : `${waiting} will not start until the queue is resumed. ${plural(running, "running job")} will finish.`}
      </p>
    </ActionDialog>
  );
}

export function ConcurrencyDialog({ queue: { name, max_running } }: { queue: Queue }) {
  const [form, bind] = useForm({ max: max_running ? String(max_running) : "" });
  const run = async (reason?: string) => {
    await send("post", "/queues/{name}/limit", { max_running: parseNumber("Running jobs", form.max) ?? 0, reason }, { params: { name } });
    return { message: `Changed the concurrency limit of ${name}.` };
  };
  return (
    <ActionDialog title={`Concurrency of ${name}`} confirm="Save" run={run}>
      <Field
        label="Running jobs"
        hint="The maximum across all workers."
        placeholder="No limit"
        autofocus
        {...bind("max")}
        name="max_running"
      />
    </ActionDialog>
  );
}

function HideDialog({ queue: { name, hidden } }: { queue: Queue }) {
  const run = async (reason?: string) => {
    await send("post", hidden ? "/queues/{name}/unhide" : "/queues/{name}/hide", { reason }, { params: { name } });
    return { message: `The data of ${name} is now ${hidden ? "shown" : "hidden"}.` };
  };
  const verb = hidden ? "Show" : "Hide";
  return (
    <ActionDialog title={`${verb} the data of ${name}`} confirm={`${verb} data`} run={run}>
      <p>{`Args, results, checkpoints, errors and logs will ${hidden ? "be visible to every viewer" : "no longer be shown"}.`}</p>
    </ActionDialog>
  );
}

type KeepLogs = Body<"/queues/{name}/logs">["keep"];

const logChoices: [KeepLogs, string, string][] = [
  ["failed", "Failed attempts", "A running attempt can be followed. Its log is dropped if it succeeds."],
  ["all", "All attempts", "Costs a write for each attempt that logs something."],
  ["none", "None", "Logs are not stored."],
];

function LogsDialog({ queue: { name, keep_logs } }: { queue: Queue }) {
  const [{ keep }, bind] = useForm({ keep: keep_logs });
  const run = async (reason?: string) => {
    await send("post", "/queues/{name}/logs", { keep, reason }, { params: { name } });
    return { message: `Changed which logs ${name} keeps.` };
  };
  return (
    <ActionDialog title={`Logs that ${name} keeps`} confirm="Save" run={run}>
      <Choice label="Logs to keep" options={logChoices} {...bind("keep")} />
    </ActionDialog>
  );
}

function SettingsDialog({ queue }: { queue: Queue }) {
  const admin = useCan("administer");
  const archived = useQuery("/queues/{name}/retention", { name: queue.name }, { every: "never" }).data?.archive === "required";
  const settings = [
    {
      name: "Concurrency",
      value: queue.max_running ? `At most ${plural(queue.max_running, "running job")}` : "No limit",
      Editor: ConcurrencyDialog,
      allowed: true,
    },
    { name: "Fairness", value: describeOrder(queue.fair), Editor: FairDialog, allowed: admin },
    {
      name: "Retention",
      value: `Dead letters: ${deadRetention(queue.dead_retention_seconds)}${archived ? ", archived before a purge" : ""}. Finished jobs: ${historyRetention(queue.history_retention_seconds)}.`,
      Editor: RetentionDialog,
      allowed: admin,
    },
    { name: "Logs", value: logChoices.find(([keep]) => keep === queue.keep_logs)?.[1], Editor: LogsDialog, allowed: admin },
    { name: "Args, results and errors", value: queue.hidden ? "Hidden" : "Shown", Editor: HideDialog, allowed: admin },
  ];
  return (
    <Dialog title={`Settings of ${queue.name}`}>
      <ul class="stack">
        {settings.map(({ name, value, Editor, allowed }) => (
          <li key={name} class="row">
            <div class="grow">
              <strong>{name}</strong>
              <p class="muted">{value}</p>
            </div>
            {allowed && (
              <Button label={`Change ${name.toLowerCase()}`} onClick={() => openDialog(<Editor queue={queue} />)}>
                Change
              </Button>
            )}
          </li>
        ))}
      </ul>
    </Dialog>
  );
}

const jobs = (queue: Queue, state: string) => href("/jobs", { queue: queue.name, state });

const columns: Column<Queue>[] = [
  {
    name: "Queue",
    kind: "main",
    cell: (q) => (
      <>
        <a href={href("/queues", { name: q.name })} title="Show who is using it">
          <strong class="wrap">{q.run ? `Local run ${q.run}` : q.name}</strong>
        </a>
        {q.run && <div class="muted small wrap">{q.name}</div>}
        <div class="muted small">{`Keeps dead letters ${deadRetention(q.dead_retention_seconds)}, history ${historyRetention(q.history_retention_seconds)}`}</div>
      </>
    ),
  },
  {
    name: "State",
    cell: (q) => (
      <span class="row">
        <State state={q.paused_at ? "paused" : "active"} />
        {q.fair && <State state="fair" />}
        {q.hidden && <State state="hidden" />}
        {q.circuits.length > 0 && <State state="open" text={plural(q.circuits.length, "open circuit")} />}
      </span>
    ),
  },
  { name: "Ready", kind: "number", cell: (q) => <Count n={q.ready + q.due} href={jobs(q, "ready")} /> },
  {
    name: "Running",
    kind: "number",
    cell: (q) => (
      <>
        <Count n={q.running} href={jobs(q, "running")} />
        {q.max_running > 0 && <span class="muted">{` of ${count(q.max_running)}`}</span>}
      </>
    ),
  },
  { name: "Scheduled", kind: "number", cell: (q) => <Count n={q.scheduled} href={jobs(q, "scheduled")} /> },
  { name: "Waiting", kind: "number", cell: (q) => <Count n={q.waiting} href={jobs(q, "waiting")} /> },
  { name: "Held", kind: "number", cell: (q) => <Count n={q.held} href={jobs(q, "held")} /> },
  { name: "Dead", kind: "number", cell: (q) => <Count n={q.dead} href={href("/dead-letters", { queue: q.name })} /> },
  { name: "Oldest ready", kind: "number", cell: (q) => (q.oldest_ready_seconds > 0 ? duration(q.oldest_ready_seconds) : "–") },
];

const actions: Column<Queue> = {
  name: "Actions",
  kind: "actions",
  cell: (queue) => (
    <div class="row">
      <Button icon={queue.paused_at ? Play : Pause} onClick={() => openDialog(<PauseDialog queue={queue} />)}>
        {queue.paused_at ? "Resume" : "Pause"}
      </Button>
      <Button
        kind="quiet"
        icon={Settings2}
        label={`Settings of ${queue.name}`}
        onClick={() => openDialog(<SettingsDialog queue={queue} />)}
      />
    </div>
  ),
};

export function QueueList() {
  const operator = useCan("operate");
  const list = useRows(
    "/queues",
    {},
    (answer) => answer.queues,
    (queue) => queue.name,
    true,
  );
  return (
    <Page title="Queues" summary="Job counts and settings. Open a queue to see who is using it.">
      <Card flush>
        <List
          name="Queues"
          list={list}
          columns={operator ? [...columns, actions] : columns}
          empty={
            <Empty icon={Layers} title="No queues yet">
              A queue appears when its first job is inserted.
            </Empty>
          }
        />
      </Card>
    </Page>
  );
}
