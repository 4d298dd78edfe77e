import { CircleCheck, CircleMinus, Pencil, Pin, RotateCcw, SearchX, Trash2 } from "lucide";
import { useState } from "preact/hooks";
import type { Schema } from "../data/api";
import { count, plural, reasonLabel, reasons, sum } from "../data/format";
import { href, hrefWith, useRoute } from "../data/route";
import { useRows } from "../data/rows";
import { useCan } from "../data/session";
import { Button } from "../ui/button";
import { openDialog } from "../ui/dialog";
import { Filters, type Filter } from "../ui/filters";
import { Card, Empty, Page, Tabs } from "../ui/layout";
import { List } from "../ui/loaded";
import { SelectionBar } from "../ui/selection-bar";
import { State } from "../ui/state";
import { useSelection, type Column } from "../ui/table";
import { Count, Time, TreeLink } from "../ui/values";
import { DeleteDialog, KeepDialog } from "./dead-dialogs";
import { byFilter, byIDs, filterParams, type DeadSelection } from "./dead-selection";
import { EditDialog } from "./edit-dialog";
import { RetryDialog } from "./retry-dialog";

type Cause = Schema["DeadCause"];
type Params = Record<string, string[]>;

const filters: Filter[] = [
  { name: "text", label: "Text in the error", wide: true },
  { name: "kind", label: "Kind" },
  { name: "queue", label: "Queue" },
  { name: "args", label: "Args, as JSON" },
  { name: "since", label: "Since (2h)" },
  { name: "reason", label: "Reason", options: [["", "Any reason"], ...Object.entries(reasons)] },
  {
    name: "impact",
    label: "Impact",
    options: [
      ["", "Any impact"],
      ["blocking", "Blocking"],
      ["degraded", "Degraded"],
      ["none", "No impact"],
    ],
  },
];

const chips = {
  cause: "Cause",
  exclude_cause: (causes: string[]) => `Except ${plural(causes.length, "cause")}`,
  orphans: "Orphans",
  tree: "Tree",
  parent: "Parent",
  fingerprint: "Fingerprint",
  tag: "Tag",
  subject: "Subject",
  origin: "Origin",
  until: "Until",
  roots: "Roots",
  kept: "Kept",
};

export function NoDeadLetters({ filtered }: { filtered: boolean }) {
  if (filtered)
    return (
      <Empty icon={SearchX} title="No dead letter matches" action={<Button href={href("/dead-letters")}>Clear the filters</Button>} />
    );
  return (
    <Empty icon={CircleCheck} tone="good" title="No dead letters">
      A job that fails permanently is kept here until you retry or delete it.
    </Empty>
  );
}

const noMatchYet = <Empty icon={SearchX} title="No match among the dead letters searched so far" />;

/** The buttons for some dead letters. In a row, they are quiet. */
export function DeadActions({ select, inRow }: { select: () => DeadSelection; inRow?: boolean }) {
  const kind = inRow ? "quiet" : undefined;
  return (
    <>
      <Button kind={kind} icon={Pencil} label="Edit args" onClick={() => openDialog(<EditDialog selection={select()} />)}>
        {!inRow && "Edit args"}
      </Button>
      <Button kind={kind} icon={Trash2} label="Delete" onClick={() => openDialog(<DeleteDialog selection={select()} />)}>
        {!inRow && "Delete"}
      </Button>
      <Button kind={inRow ? undefined : "primary"} icon={RotateCcw} onClick={() => openDialog(<RetryDialog selection={select()} />)}>
        Retry
      </Button>
    </>
  );
}

function selectCauses(params: Params, causes: Cause[]): DeadSelection {
  const within = Object.keys(params).some((name) => name !== "cause") ? ", within the current filters" : "";
  const text = `${plural(causes.length, "cause")}${within}: ${causes.map((cause) => cause.error).join(" · ")}`;
  return byFilter({ ...params, cause: causes.map((cause) => cause.id) }, text);
}

/** Returns the columns of a table of causes. params is the filter that they were found with. */
export function causeColumns(params: Params, operator: boolean): Column<Cause>[] {
  const entries = (cause: Cause) => href("/dead-letters", { ...params, tab: "entries", cause: cause.id });
  const narrow = (name: string, values: string[]) =>
    values.map((value, i) => [
      i > 0 && ", ",
      <a key={value} class="muted" title={`Filter by this ${name}`} href={href("/dead-letters", { ...params, [name]: value })}>
        {name === "reason" ? reasonLabel(value) : value}
      </a>,
    ]);
  const columns: Column<Cause>[] = [
    {
      name: "Cause",
      kind: "main",
      cell: (cause) => (
        <div>
          <a class="plain mono clamp" href={entries(cause)} title={cause.error}>
            {cause.error || "(no error text)"}
          </a>
          <span class="muted small clamp">
            {narrow("kind", cause.kinds)} · {narrow("queue", cause.queues)} · {narrow("reason", cause.reasons)}
          </span>
        </div>
      ),
    },
    { name: "Dead letters", kind: "number", cell: (cause) => <strong>{(cause.estimated ? "about " : "") + count(cause.count)}</strong> },
    { name: "Trees", kind: "number", cell: (cause) => <Count n={cause.trees} atLeast={cause.more_trees} /> },
    { name: "First", cell: (cause) => <Time at={cause.first} /> },
    { name: "Latest", cell: (cause) => <Time at={cause.last} /> },
  ];
  if (!operator) return columns;
  return [
    ...columns,
    {
      name: "Actions",
      kind: "actions",
      cell: (cause) => (
        <div class="row">
          <DeadActions inRow select={() => selectCauses(params, [cause])} />
        </div>
      ),
    },
  ];
}

export function useCauses(params: Params, quick = false) {
  return useRows(
    "/dead-letters/causes",
    { ...params, quick },
    (answer) => answer.causes,
    (cause) => cause.id,
  );
}

function Causes({ params }: { params: Params }) {
  const operator = useCan("operate");
  const [counted, setCounted] = useState<string>();
  const list = useCauses(params, counted !== JSON.stringify(params));
  const partial = list.data?.partial ?? false;
  const selection = useSelection(list);
  const selected = list.rows?.filter((cause) => selection.keys.has(cause.id)) ?? [];
  const title =
    list.data && list.data.total > 0
      ? `${plural(list.data.total, "dead letter", undefined, partial)}, ${plural(list.data.causes.length, "cause", "causes", list.data.more || partial)}`
      : "Causes";
  return (
    <Card flush title={title}>
      <List
        name="Causes"
        list={list}
        columns={causeColumns(params, operator)}
        selection={operator ? selection : undefined}
        empty={partial ? noMatchYet : <NoDeadLetters filtered={Object.keys(params).length > 0} />}
      />
      {partial && (
        <div class="card-footer row">
          <span class="muted">These figures cover only some of the dead letters. Actions apply to all that match.</span>
          <Button onClick={() => setCounted(JSON.stringify(params))}>Count all</Button>
        </div>
      )}
      {list.data && list.data.other > 0 && (
        <p class="card-footer muted">{`${count(list.data.other)} more have rarer causes. Use the filters to find them.`}</p>
      )}
      <SelectionBar
        selection={selection}
        text={`${plural(selected.length, "cause")}, ${plural(sum(selected.map((cause) => cause.count)), "dead letter")}`}
      >
        <Button icon={CircleMinus} href={hrefWith({ exclude_cause: [...(params.exclude_cause ?? []), ...selection.keys] })}>
          Exclude
        </Button>
        <DeadActions select={() => selectCauses(params, selected)} />
      </SelectionBar>
    </Card>
  );
}

const entryColumns: Column<Schema["DeadLetter"]>[] = [
  {
    name: "Job",
    kind: "main",
    cell: (entry) => (
      <>
        <a class="clamp" href={href(`/dead-letters/${entry.id}`)}>
          <span>{entry.kind}</span> {`#${entry.id}`}
        </a>
        <code class="muted clamp">{entry.error}</code>
      </>
    ),
  },
  { name: "Queue", cell: (entry) => entry.queue },
  {
    name: "Reason",
    cell: (entry) => (
      <span class="row">
        <span class="nowrap">{reasonLabel(entry.reason)}</span>
        {entry.orphan && <State state="stalled" text="Orphan" />}
        {entry.kept && <State state="kept" />}
      </span>
    ),
  },
  { name: "Tree", cell: (entry) => <TreeLink id={entry.tree} /> },
  { name: "Attempts", kind: "number", cell: (entry) => `${entry.attempt} of ${entry.max_attempts}` },
  { name: "Died", cell: (entry) => <Time at={entry.failed_at} /> },
];

/** Shown only if a listed job has a subject or an origin. */
const impactColumn: Column<Schema["DeadLetter"]> = {
  name: "Impact",
  cell: (entry) => (
    <span class="row">
      {entry.impact === "none" ? <span class="muted">None</span> : <State state={entry.impact} />}
      {entry.subject && (
        <a class="clamp" title="Filter by this subject" href={hrefWith({ subject: entry.subject })}>
          {entry.subject}
        </a>
      )}
    </span>
  ),
};

function Entries({ params }: { params: Params }) {
  const operator = useCan("operate");
  const list = useRows(
    "/dead-letters",
    { ...params, quick: true },
    (answer) => answer.letters,
    (entry) => String(entry.id),
    true,
  );
  const selection = useSelection(list);
  const select = () => byIDs([...selection.keys]);
  return (
    <Card flush>
      <List
        name="Dead letters"
        list={list}
        columns={list.rows?.some((entry) => entry.subject ?? entry.origin) ? [...entryColumns, impactColumn] : entryColumns}
        selection={operator ? selection : undefined}
        empty={list.more ? noMatchYet : <NoDeadLetters filtered={Object.keys(params).length > 0} />}
      />
      <SelectionBar selection={selection} text={plural(selection.keys.size, "dead letter")}>
        <Button icon={Pin} onClick={() => openDialog(<KeepDialog keep selection={select()} />)}>
          Keep
        </Button>
        <DeadActions select={select} />
      </SelectionBar>
    </Card>
  );
}

export function DeadLettersPage() {
  const { query } = useRoute();
  const operator = useCan("operate");
  const params = filterParams(query);
  const entries = query.get("tab") === "entries";
  const all = Object.keys(params).length > 0 ? "all matching" : "all";
  const actions = (
    <>
      <Button icon={Pencil} onClick={() => openDialog(<EditDialog selection={byFilter(params)} />)}>{`Edit ${all}`}</Button>
      <Button icon={Trash2} onClick={() => openDialog(<DeleteDialog selection={byFilter(params)} />)}>{`Delete ${all}`}</Button>
      <Button
        kind="primary"
        icon={RotateCcw}
        onClick={() => openDialog(<RetryDialog selection={byFilter(params)} />)}
      >{`Retry ${all}`}</Button>
    </>
  );
  return (
    <Page
      title="Dead letters"
      summary="Jobs that failed permanently. Their trees wait until you retry or delete them."
      actions={operator && actions}
    >
      <Tabs
        name="Views"
        tabs={[
          { text: "By cause", href: hrefWith({ tab: null }), current: !entries },
          { text: "Entries", href: hrefWith({ tab: "entries" }), current: entries },
        ]}
      />
      <Filters filters={filters} chips={chips} />
      {entries ? <Entries params={params} /> : <Causes params={params} />}
    </Page>
  );
}
