import { ListChecks } from "lucide";
import type { Schema } from "../data/api";
import { count, label, plural } from "../data/format";
import { href } from "../data/route";
import { useRows } from "../data/rows";
import { Card, Empty, Page } from "../ui/layout";
import { List } from "../ui/loaded";
import { Bar, State, type Part } from "../ui/state";
import { Count, Time } from "../ui/values";

type Bulk = Schema["Bulk"];

export function bulkTitle(bulk: Bulk): string {
  if (bulk.rerun?.downstream) return `Downstream rerun #${bulk.id}`;
  return `Bulk ${label(bulk.kind).toLowerCase()} #${bulk.id}`;
}

/** A downstream rerun ends when it has inserted its trees, long before they have repaired anything. */
export function BulkState({ bulk: { state, rerun } }: { bulk: Bulk }) {
  const outcomes = state === "done" && rerun?.downstream ? rerun.outcomes : undefined;
  if (outcomes?.failed) return <State state="failed" text={`${plural(outcomes.failed, "run")} failed`} />;
  if (outcomes?.live) return <State state="running" text={`${plural(outcomes.live, "run")} in progress`} />;
  return <State state={state} />;
}

export function BulkProgress({ bulk, large }: { bulk: Bulk; large?: boolean }) {
  return (
    <Bar
      large={large}
      total={bulk.matched}
      parts={[{ name: `of ${count(bulk.matched)} processed`, count: bulk.processed, tone: bulk.state === "done" ? "good" : "info" }]}
    />
  );
}

/** Returns what has become of the trees that a bulk rerun inserted. */
export function rerunParts({ rerun }: Bulk): Part[] {
  const outcomes = rerun?.outcomes;
  if (!outcomes) return [];
  const parts: Part[] = [
    { name: "completed", count: outcomes.completed, tone: "good" },
    { name: "failed", count: outcomes.failed, tone: "bad" },
    { name: "cancelled", count: outcomes.cancelled, tone: "neutral" },
    { name: "in progress", count: outcomes.live, tone: "info" },
    { name: "unknown", count: outcomes.unknown, tone: "neutral" },
  ];
  return parts.filter((part) => part.count > 0);
}

/** The progress of a rerun is that of its new trees, because inserting them is not yet success. */
function ProgressCell({ bulk }: { bulk: Bulk }) {
  const parts = rerunParts(bulk);
  const outcomes = parts.map((part) => `${count(part.count)} ${part.name}`).join(", ");
  return (
    <div class="stack tight progress">
      {outcomes ? <Bar total={bulk.matched} parts={parts} /> : <BulkProgress bulk={bulk} />}
      <span class="muted small">{`${count(bulk.processed)} of ${count(bulk.matched)}${outcomes && `: ${outcomes}`}`}</span>
    </div>
  );
}

export function BulksPage() {
  const list = useRows(
    "/bulks",
    {},
    (answer) => answer.bulks,
    (bulk) => String(bulk.id),
    true,
  );
  return (
    <Page title="Bulk operations" summary="Actions on everything that matches a filter. They continue when you close this page.">
      <Card flush>
        <List
          name="Bulk operations"
          list={list}
          empty={
            <Empty icon={ListChecks} title="No bulk operations">
              Retrying, rerunning, deleting, holding or cancelling by filter starts one.
            </Empty>
          }
          columns={[
            {
              name: "Operation",
              kind: "main",
              cell: (b) => (
                <>
                  <a href={href(`/bulks/${b.id}`)}>{bulkTitle(b)}</a>
                  <div class="muted small clamp">
                    <span>{b.actor}</span>
                    {b.reason && <span>{`: ${b.reason}`}</span>}
                  </div>
                </>
              ),
            },
            { name: "State", cell: (b) => <BulkState bulk={b} /> },
            { name: "Progress", cell: (b) => <ProgressCell bulk={b} /> },
            { name: "Refused", kind: "number", cell: (b) => <Count n={b.refused} /> },
            {
              name: "Died again",
              kind: "number",
              cell: (b) => (b.kind === "retry" ? <Count n={Math.max(b.outcomes?.died ?? 0, b.died)} /> : "–"),
            },
            { name: "Started", cell: (b) => <Time at={b.started_at} /> },
          ]}
        />
      </Card>
    </Page>
  );
}
