import { ScrollText } from "lucide";
import type { Schema } from "../data/api";
import { label } from "../data/format";
import { pretty } from "../data/json";
import { useRoute } from "../data/route";
import { useRows } from "../data/rows";
import { Button } from "../ui/button";
import { Dialog, openDialog } from "../ui/dialog";
import { Filters } from "../ui/filters";
import { Card, Empty, Facts, Page } from "../ui/layout";
import { List } from "../ui/loaded";
import { Code, JobLink, Time, TreeLink } from "../ui/values";

type Row = Schema["AuditRow"];

function Subject({ row }: { row: Row }) {
  if (!row.job && !row.tree && !row.queue) return "–";
  return (
    <span class="row subject">
      {row.job && (
        <span class="nowrap">
          Job <JobLink id={row.job} />
        </span>
      )}
      {row.tree && row.tree !== row.job && (
        <span class="nowrap">
          Tree <TreeLink id={row.tree} />
        </span>
      )}
      {row.queue && <span class="tag">{row.queue}</span>}
    </span>
  );
}

function DetailDialog({ row }: { row: Row }) {
  return (
    <Dialog wide title={label(row.action)}>
      <Facts of={{ Time: <Time exact at={row.at} />, Actor: row.actor, Reason: row.reason, Subject: <Subject row={row} /> }} />
      <Code text={pretty(row.detail)} />
    </Dialog>
  );
}

/** The entries of the audit log that match the parameters. */
export function AuditList({ params }: { params: Record<string, string | number | null> }) {
  const list = useRows(
    "/audit",
    params,
    (answer) => answer.rows,
    (row) => String(row.id),
    true,
  );
  return (
    <List
      name="Audit log"
      list={list}
      empty={
        <Empty icon={ScrollText} title="No entries">
          Retries, edits, holds and other changes by operators are recorded here.
        </Empty>
      }
      columns={[
        { name: "Time", cell: (row) => <Time exact at={row.at} /> },
        { name: "Actor", cell: (row) => <span class="clamp actor">{row.actor}</span> },
        {
          name: "Action",
          cell: (row) => (
            <>
              <strong class="nowrap">{label(row.action)}</strong>
              <span class="muted small clamp">{row.summary}</span>
            </>
          ),
        },
        { name: "Subject", cell: (row) => <Subject row={row} /> },
        { name: "Reason", cell: (row) => <span class="clamp">{row.reason ?? "–"}</span> },
        {
          name: "Details",
          kind: "actions",
          cell: (row) =>
            row.detail != null && (
              <div class="row">
                <Button kind="quiet" onClick={() => openDialog(<DetailDialog row={row} />)}>
                  Details
                </Button>
              </div>
            ),
        },
      ]}
    />
  );
}

const filters = [
  { name: "actor", label: "Actor" },
  { name: "action", label: "Action" },
  { name: "queue", label: "Queue" },
  { name: "tree", label: "Tree id" },
  { name: "job", label: "Job id" },
  { name: "since", label: "Since (2h)" },
];

export function AuditPage() {
  const { query } = useRoute();
  return (
    <Page title="Audit log" summary="Who changed what, when and why.">
      <Filters filters={filters} />
      <Card flush>
        <AuditList params={Object.fromEntries(filters.map(({ name }) => [name, query.get(name)]))} />
      </Card>
    </Page>
  );
}
