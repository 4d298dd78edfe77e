import { ArchiveX, Pin, Trash2, Undo2 } from "lucide";
import type { Schema } from "../data/api";
import { plural, reasonLabel, reasons } from "../data/format";
import { href, hrefWith, useRoute } from "../data/route";
import { useRows } from "../data/rows";
import { queueName } from "../data/runs";
import { useCan } from "../data/session";
import { ShortArgs, withChosen } from "../search/columns";
import { Unevaluated } from "../search/coverage";
import { SearchBar, type Menu } from "../search/search-bar";
import { Button } from "../ui/button";
import { openDialog } from "../ui/dialog";
import { Card, Empty, Page, Tabs } from "../ui/layout";
import { List } from "../ui/loaded";
import { SelectionBar } from "../ui/selection-bar";
import { State } from "../ui/state";
import { useSelection, type Column } from "../ui/table";
import { Time, TreeLink, JobTitle } from "../ui/values";
import { Causes, CauseSummary, NoDeadLetters, noMatchYet } from "./causes";
import { DeadActions } from "./dead-actions";
import { KeepDialog } from "./dead-dialogs";
import { byFilter, byIDs, countCauses, filterParams, similarJobs, type DeadParams, type DeadSelection } from "./dead-selection";
import { DecisionDialog } from "./decisions";
import { ExportButton, useTickedForExport } from "./export";
import { InCommon } from "./traits";

const menus: Menu[] = [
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
  text: "Error",
  kind: "Kind",
  queue: "Queue",
  args: "Args",
  since: "Since",
  cause: (ids: string[]) => `Only ${countCauses(ids)}`,
  exclude_cause: (ids: string[]) => `Except ${countCauses(ids)}`,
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

const jobColumn: Column<Schema["DeadLetter"]> = {
  name: "Job",
  kind: "main",
  cell: (entry) => (
    <>
      <a class="clamp" href={href(`/dead-letters/${entry.id}`)}>
        <JobTitle job={entry} />
      </a>
      <ShortArgs of={entry} />
      <code class="muted clamp" title={entry.error}>
        {entry.headline ?? entry.error}
      </code>
    </>
  ),
};

const entryColumns: Column<Schema["DeadLetter"]>[] = [
  jobColumn,
  { name: "Queue", cell: (entry) => queueName(entry.queue) },
  {
    name: "Reason",
    cell: (entry) => (
      <span class="row">
        <span class="nowrap">{reasonLabel(entry.reason)}</span>
        {entry.orphan && <State state="warning" text="Orphan" />}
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

interface ViewProps {
  params: DeadParams;
  /** The fields to add as columns. */
  show: string[];
}

function Entries({ params, show }: ViewProps) {
  const operator = useCan("operate");
  const list = useRows(
    "/dead-letters",
    { ...params, show, quick: true },
    (answer) => answer.letters,
    (entry) => String(entry.id),
    true,
  );
  const selection = useSelection(list);
  const select = () => byIDs([...selection.keys]);
  useTickedForExport(selection.keys, select);
  return (
    <>
      <Unevaluated of={list.data} noun="dead letter" />
      <Card flush>
        <List
          name="Dead letters"
          list={list}
          columns={withChosen(
            list.rows?.some((entry) => entry.subject ?? entry.origin) ? [...entryColumns, impactColumn] : entryColumns,
            list.rows,
          )}
          selection={operator ? selection : undefined}
          empty={list.more ? noMatchYet : <NoDeadLetters filtered={Object.keys(params).length > 0} />}
        />
        <SelectionBar selection={selection} text={plural(selection.keys.size, "dead letter")}>
          <Button icon={Pin} onClick={() => openDialog(<KeepDialog keep selection={select()} />)}>
            Keep
          </Button>
          <ExportButton select={select} />
          <DeadActions select={select} />
        </SelectionBar>
      </Card>
    </>
  );
}

function DismissedActions({ select, scope = "" }: { select: () => DeadSelection; scope?: string }) {
  return (
    <>
      <Button
        icon={Trash2}
        onClick={() => openDialog(<DecisionDialog action="dismissed/delete" selection={select()} />)}
      >{`Delete ${scope}`}</Button>
      <Button
        icon={Undo2}
        onClick={() => openDialog(<DecisionDialog action="undismiss" selection={select()} />)}
      >{`Undismiss ${scope}`}</Button>
    </>
  );
}

function Dismissed({ params, show }: ViewProps) {
  const operator = useCan("operate");
  const list = useRows(
    "/dead-letters/dismissed",
    { ...params, show },
    (answer) => answer.letters,
    (entry) => String(entry.id),
    true,
  );
  const selection = useSelection(list);
  const select = () => byIDs([...selection.keys]);
  useTickedForExport(selection.keys, select);
  return (
    <>
      <Unevaluated of={list.data} noun="dead letter" />
      <Card flush>
        <List
          name="Dismissed dead letters"
          list={list}
          columns={withChosen<Schema["DismissedLetter"]>(
            [
              jobColumn,
              { name: "Reason", cell: (entry) => <span class="wrap">{entry.dismissal?.reason}</span> },
              { name: "Actor", cell: (entry) => <span class="clamp actor">{entry.dismissal?.actor}</span> },
              { name: "Dismissed", cell: (entry) => <Time at={entry.dismissal?.at} /> },
            ],
            list.rows,
          )}
          selection={operator ? selection : undefined}
          empty={
            <Empty icon={ArchiveX} title="No dismissed dead letter matches">
              Dismiss a job that must never run to keep it here as evidence.
            </Empty>
          }
        />
        <SelectionBar selection={selection} text={plural(selection.keys.size, "dead letter")}>
          <DismissedActions select={select} />
        </SelectionBar>
      </Card>
    </>
  );
}

const views = [
  { tab: null, text: "By cause", View: Causes },
  { tab: "entries", text: "Entries", View: Entries },
  { tab: "common", text: "In common", View: InCommon },
  { tab: "dismissed", text: "Dismissed", View: Dismissed, unset: { cause: null, exclude_cause: null } },
];

export function DeadLettersPage() {
  const { query } = useRoute();
  const operator = useCan("operate");
  const params = filterParams(query);
  const { tab, View } = views.find((view) => view.tab === query.get("tab")) ?? views[0]!;
  const [filtered, dismissed] = [Object.keys(params).length > 0, tab === "dismissed"];
  const select = () => byFilter(params, dismissed && !filtered ? "All dismissed dead letters" : undefined);
  const Actions = dismissed ? DismissedActions : DeadActions;
  return (
    <Page
      title="Dead letters"
      summary="Jobs that failed permanently."
      actions={
        <>
          <ExportButton select={select} dismissed={dismissed} />
          {operator && <Actions select={select} scope={filtered ? "all matching" : "all"} />}
        </>
      }
    >
      <Tabs
        name="Views"
        tabs={views.map((view) => ({ text: view.text, href: hrefWith({ tab: view.tab, ...view.unset }), current: view.tab === tab }))}
      />
      <SearchBar
        source={{
          noun: "dead letter",
          counts: "/dead-letters/counts",
          filter: { ...params, dismissed },
          similar: similarJobs(params, dismissed),
          textField: "error",
        }}
        menus={menus}
        chips={chips}
        noColumns={tab !== "entries" && !dismissed}
      />
      {tab === "entries" && params.cause && <CauseSummary params={params} />}
      <View params={params} show={query.getAll("show")} />
    </Page>
  );
}
