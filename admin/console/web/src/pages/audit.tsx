import { ScrollText } from "lucide";
import type { ComponentChildren } from "preact";
import type { Schema } from "../data/api";
import { count, label, plural, sum } from "../data/format";
import { pretty } from "../data/json";
import { periodName } from "../data/periods";
import { href, hrefWith, useRoute } from "../data/route";
import { useRows } from "../data/rows";
import { Button } from "../ui/button";
import { Dialog, openDialog } from "../ui/dialog";
import { Filters } from "../ui/filters";
import { Card, Empty, Facts, Page, Tabs } from "../ui/layout";
import { List } from "../ui/loaded";
import type { Column } from "../ui/table";
import { Code, JobLink, Time, TreeLink } from "../ui/values";
import { scheduleLink } from "./schedule-dialog";

type Row = Schema["AuditRow"];

/** The members of an entry's detail that are put into words. */
interface Detail {
  schedule?: string;
  after?: { cron?: string };
  periods?: string;
  ticks?: number;
  rerun?: boolean;
  needs?: string[];
  outdated?: boolean;
  kind?: string;
  matched?: number;
  allow?: string[];
  options?: Record<string, unknown> & { allow?: string[] };
  filter?: { where?: string[]; downstream?: boolean };
}

function detailOf(row: Row): Detail {
  return typeof row.detail === "object" && row.detail ? row.detail : {};
}

/** Returns the name of an action and one line about it. All settings are in its details. */
function describe(row: Row): { name: string; summary?: string } {
  const { after, periods, ticks = 0, rerun, needs, outdated, kind = "", matched = 0, options = {}, filter, allow } = detailOf(row);
  const allowed = (allow ?? options.allow ?? []).map((code) => `allow ${code}`);
  switch (row.action) {
    case "bulk_start": {
      const noun = { retry: "dead letter", delete: "dead letter", rerun: "tree" }[kind];
      const chosen = Object.keys(options).flatMap((name) => (options[name] === true ? label(name).toLowerCase() : []));
      const where = Array.isArray(filter?.where) && !filter.downstream ? filter.where : [];
      return {
        name: filter?.downstream ? "Downstream rerun" : `Bulk ${label(kind).toLowerCase()}`,
        summary: [noun ? plural(matched, noun) : `${count(matched)} selected`, ...where, ...chosen, ...allowed].join(" · "),
      };
    }
    case "schedule_backfill": {
      const selected = periods ? periods.split(",").map(periodName).join(", ") : plural(ticks, "tick");
      return { name: "Backfill", summary: [selected + (rerun ? ", even if already run" : ""), ...allowed].join(" · ") };
    }
    case "insert":
      return { name: "Insert despite a stop", summary: row.summary };
    case "refuse_insert":
      return { name: "Insert refused", summary: "A job of this stalled tree holds the dedup key." };
    case "schedule_create":
      return { name: label(row.action), summary: after?.cron };
    case "waive_need":
      return { name: outdated ? "Accept outdated step" : label(row.action), summary: needs?.join(", ") };
    default:
      return { name: label(row.action), summary: row.summary };
  }
}

function Description({ name, summary }: { name: string; summary?: string }) {
  return (
    <>
      <strong class="nowrap">{name}</strong>
      <span class="muted small clamp">{summary}</span>
    </>
  );
}

function Subject({ row }: { row: Row }) {
  const { schedule } = detailOf(row);
  if (schedule && row.action.startsWith("schedule_"))
    return (
      <a class="pipeline-name" href={scheduleLink(schedule)}>
        {schedule}
      </a>
    );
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

const noEntries = (
  <Empty icon={ScrollText} title="No entries">
    Retries, edits, holds and other changes by operators are recorded here.
  </Empty>
);

const columns: Column<Row>[] = [
  { name: "Time", cell: (row) => <Time exact at={row.at} /> },
  { name: "Actor", cell: (row) => <span class="clamp actor">{row.actor}</span> },
  { name: "Action", cell: (row) => <Description {...describe(row)} /> },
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
];

type Params = Record<string, string[] | string | number>;

/** The entries of the audit log that match the parameters. */
export function AuditList({ params }: { params: Params }) {
  const list = useRows(
    "/audit",
    params,
    (answer) => answer.rows,
    (row) => String(row.id),
    true,
  );
  return <List name="Audit log" list={list} empty={noEntries} columns={columns} />;
}

type Action = Schema["AuditAction"];

/** The cells in which an action with several entries differs from a single entry, by column. */
const cellsOfMany: Record<string, (action: Action, entries: string) => ComponentChildren> = {
  Action: ({ row, counts }) => {
    const { name, summary } = describe(row);
    const tally = Object.entries(counts).map(([action, n]) => `${count(n)} × ${label(action).toLowerCase()}`);
    const example = row.action === "waive_need" ? `, such as ${summary}` : "";
    return <Description name={name} summary={row.tree ? tally.join(", ") + example : summary} />;
  },
  Subject: ({ bulk, row }) => (bulk ? <a href={href(`/bulks/${bulk}`)}>{`Bulk #${bulk}`}</a> : row.tree ? "–" : <Subject row={row} />),
  Details: ({ actors, counts, since, until }, entries) => (
    <div class="row">
      <Button kind="quiet" href={hrefWith({ tab: "entries", actor: actors, action: Object.keys(counts), since, until })}>
        {entries}
      </Button>
    </div>
  ),
};

const actionColumns = columns.map(({ cell, ...column }): Column<Action> => ({
  ...column,
  cell: (action) => {
    const n = sum(Object.values(action.counts));
    const ofMany = (n > 1 || (column.name === "Subject" && !!action.bulk)) && cellsOfMany[column.name];
    return ofMany ? ofMany(action, plural(n, "entry", "entries", action.more)) : cell(action.row);
  },
}));

/** The audit log with one row for each action, which opens its entries. */
function ActionList({ params }: { params: Params }) {
  const list = useRows(
    "/audit/actions",
    params,
    (answer) => answer.actions,
    (action) => action.key,
    true,
    { every: 5 },
  );
  return <List name="Audit log" list={list} empty={noEntries} columns={actionColumns} />;
}

const filters = [
  { name: "actor", label: "Actor" },
  { name: "action", label: "Action" },
  { name: "queue", label: "Queue" },
  { name: "tree", label: "Tree id" },
  { name: "job", label: "Job id" },
  { name: "since", label: "Since (2h)" },
  { name: "until", label: "Until" },
];

export function AuditPage() {
  const { query } = useRoute();
  const params = Object.fromEntries(filters.map(({ name }) => [name, query.getAll(name)]));
  const entries = query.get("tab") === "entries";
  return (
    <Page title="Audit log" summary="Who changed what, when and why.">
      <Filters filters={filters} />
      <Tabs
        name="Views"
        tabs={[
          { text: "Actions", href: hrefWith({ tab: null }), current: !entries },
          { text: "Entries", href: hrefWith({ tab: "entries" }), current: entries },
        ]}
      />
      <Card flush>{entries ? <AuditList params={params} /> : <ActionList params={params} />}</Card>
    </Page>
  );
}
