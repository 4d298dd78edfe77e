import { ListChecks } from "lucide";
import type { Schema } from "../data/api";
import { label } from "../data/format";
import { href } from "../data/route";
import { useRows } from "../data/rows";
import { Card, Empty, Page } from "../ui/layout";
import { List } from "../ui/loaded";
import { describeProgress, ProgressBar } from "../ui/progress";
import { State } from "../ui/state";
import { Time } from "../ui/values";

type Bulk = Schema["Bulk"];

export function bulkTitle(bulk: Bulk): string {
  if (bulk.rerun?.downstream) return `Downstream rerun #${bulk.id}`;
  return `Bulk ${label(bulk.kind).toLowerCase()} #${bulk.id}`;
}

function ProgressCell({ bulk: { progress } }: { bulk: Bulk }) {
  return (
    <div class="stack tight progress">
      <ProgressBar progress={progress} />
      <span class="muted small">{describeProgress(progress)}</span>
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
            { name: "State", cell: (b) => <State state={b.progress.state} /> },
            { name: "Progress", cell: (b) => <ProgressCell bulk={b} /> },
            { name: "Started", cell: (b) => <Time at={b.started_at} /> },
          ]}
        />
      </Card>
    </Page>
  );
}
