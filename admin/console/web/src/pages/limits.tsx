import { Gauge, Pencil, Plus, Trash2 } from "lucide";
import { send, type Schema } from "../data/api";
import { count, parseNumber, plural, rate } from "../data/format";
import { useRows } from "../data/rows";
import { useCan } from "../data/session";
import { ActionDialog } from "../ui/action";
import { Button } from "../ui/button";
import { openDialog } from "../ui/dialog";
import { Field, useForm } from "../ui/form";
import { Card, Empty, Page } from "../ui/layout";
import { List } from "../ui/loaded";
import type { Column } from "../ui/table";
import { Count } from "../ui/values";

type Limit = Schema["Limit"];

/** The API counts a limit's waiting jobs up to this number. */
const maxParked = 1000;

export function LimitDialog({ limit }: { limit?: Limit }) {
  const text = (n?: number) => (n ? String(n) : "");
  const shownRate = limit?.rate ? rate(limit.rate) : "";
  const [form, bind] = useForm({ key: limit?.key ?? "", max: text(limit?.max_running), rate: shownRate, burst: text(limit?.burst) });
  const run = async (reason?: string) => {
    const rate = (form.rate === shownRate ? text(limit?.rate) : form.rate.trim()) || undefined; // the shown rate may be rounded
    const body = {
      max_running: parseNumber("Running jobs", form.max),
      rate,
      burst: rate ? parseNumber("Burst", form.burst) : undefined,
      reason,
    };
    await send("post", "/limits/{key}", body, { params: { key: form.key } });
    return { message: `Saved limit ${form.key}.` };
  };
  return (
    <ActionDialog title={limit ? `Limit ${limit.key}` : "New limit"} confirm="Save" run={run}>
      {!limit && <Field label="Key" hint="The limit key that jobs are inserted with." required autofocus {...bind("key")} />}
      <div class="fields">
        <Field label="Running jobs" placeholder="No limit" {...bind("max")} />
        <Field label="Rate of starts" placeholder="No limit, or 30/min" {...bind("rate")} />
        <Field label="Burst" placeholder="One second's worth" {...bind("burst")} />
      </div>
    </ActionDialog>
  );
}

function RemoveDialog({ limit: { key, parked } }: { limit: Limit }) {
  const run = async (reason?: string) => {
    await send("post", "/limits/{key}/delete", { reason }, { params: { key } });
    return { message: `Removed limit ${key}.` };
  };
  return (
    <ActionDialog danger title={`Remove limit ${key}`} confirm="Remove" run={run}>
      <p>{`${plural(parked, "waiting job", undefined, parked >= maxParked)} can then start at once.`}</p>
    </ActionDialog>
  );
}

const columns: Column<Limit>[] = [
  { name: "Key", kind: "main", cell: (l) => <strong class="wrap">{l.key}</strong> },
  {
    name: "Running",
    kind: "number",
    cell: (l) => (
      <>
        <Count n={l.running} />
        {l.max_running > 0 && <span class="muted">{` of ${count(l.max_running)}`}</span>}
      </>
    ),
  },
  { name: "Waiting", kind: "number", cell: (l) => <Count n={l.parked} atLeast={l.parked >= maxParked} /> },
  { name: "Rate", kind: "number", cell: (l) => (l.rate > 0 ? rate(l.rate) : "–") },
  { name: "Burst", kind: "number", cell: (l) => (l.rate > 0 ? count(l.burst) : "–") },
];

const actions: Column<Limit> = {
  name: "Actions",
  kind: "actions",
  cell: (limit) => (
    <div class="row">
      <Button kind="quiet" icon={Pencil} label={`Edit ${limit.key}`} onClick={() => openDialog(<LimitDialog limit={limit} />)} />
      <Button kind="quiet" icon={Trash2} label={`Remove ${limit.key}`} onClick={() => openDialog(<RemoveDialog limit={limit} />)} />
    </div>
  ),
};

export function LimitsPage() {
  const operator = useCan("operate");
  const list = useRows(
    "/limits",
    {},
    (answer) => answer.limits,
    (limit) => limit.key,
    true,
  );
  return (
    <Page
      title="Limits"
      summary="Concurrency and rate limits that apply across all workers."
      actions={
        operator && (
          <Button kind="primary" icon={Plus} onClick={() => openDialog(<LimitDialog />)}>
            New limit
          </Button>
        )
      }
    >
      <Card flush>
        <List
          name="Limits"
          list={list}
          columns={operator ? [...columns, actions] : columns}
          empty={
            <Empty icon={Gauge} title="No limits">
              A limit caps how many jobs with its key run at once, or start each second.
            </Empty>
          }
        />
      </Card>
    </Page>
  );
}
