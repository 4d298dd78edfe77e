import { Gauge, Pencil, Plus, Trash2 } from "lucide";
import { send, type Schema } from "../data/api";
import { count, plural, rate } from "../data/format";
import { useRows } from "../data/rows";
import { useCan } from "../data/session";
import { ActionDialog } from "../ui/action";
import { Button } from "../ui/button";
import { openDialog } from "../ui/dialog";
import { Card, Empty, Page } from "../ui/layout";
import { List } from "../ui/loaded";
import type { Column } from "../ui/table";
import { Count } from "../ui/values";
import { describeLimit, LimitDialog, maxParked } from "./limit-dialog";

type Limit = Schema["Limit"];

function RemoveDialog({ limit }: { limit: Limit }) {
  const { key, parked } = limit;
  const run = async (reason?: string) => {
    await send("post", "/limits/{key}/delete", { reason }, { params: { key } });
    return { message: `Removed limit ${key}.` };
  };
  return (
    <ActionDialog danger title={`Remove limit ${key}`} confirm="Remove" run={run}>
      <p>{`It allows ${describeLimit(limit)}. ${plural(parked, "waiting job", undefined, parked >= maxParked)} can then start at once.`}</p>
      <p class="muted">You can add it again. Jobs that have started continue.</p>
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
