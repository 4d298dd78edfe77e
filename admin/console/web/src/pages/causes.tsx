import { CircleCheck, CircleMinus, SearchX } from "lucide";
import { useState } from "preact/hooks";
import type { Answer, Schema } from "../data/api";
import { count, duration, plural, reasonLabel, sum, timestamp } from "../data/format";
import { href, hrefWith } from "../data/route";
import { queueName } from "../data/runs";
import { useRows } from "../data/rows";
import { useCan } from "../data/session";
import { Unevaluated } from "../search/coverage";
import { Button } from "../ui/button";
import { Card, Empty } from "../ui/layout";
import { List, Loaded } from "../ui/loaded";
import { SelectionBar } from "../ui/selection-bar";
import { Sparkline } from "../ui/sparkline";
import { useSelection, type Column } from "../ui/table";
import { Code, Time } from "../ui/values";
import { DeadActions } from "./dead-actions";
import { byFilter, type DeadParams, type DeadSelection } from "./dead-selection";
import { useTickedForExport } from "./export";
import { InCommon } from "./traits";
import { about, headlineOf, narrowed, Variants, Versions } from "./variants";

type Cause = Schema["DeadCause"];

/** Returns a row for each set of related causes. */
export function rowsOf({ related, causes, from, to }: Answer<"/dead-letters/causes">) {
  return related.map((row) => ({ ...row, from, to, causes: causes.filter((cause) => row.causes.includes(cause.id)) }));
}

type Row = ReturnType<typeof rowsOf>[number];

export function NoDeadLetters({ filtered }: { filtered: boolean }) {
  if (filtered)
    return (
      <Empty icon={SearchX} title="No dead letter matches" action={<Button href={href("/dead-letters")}>Clear the filters</Button>} />
    );
  return (
    <Empty icon={CircleCheck} tone="good" title="No dead letters">
      A job that fails permanently is kept here until you retry, dismiss or delete it.
    </Empty>
  );
}

export const noMatchYet = <Empty icon={SearchX} title="No match among the dead letters searched so far" />;

function selectCauses(params: DeadParams, causes: Cause[]): DeadSelection {
  const within = Object.keys(params).length > 0 ? ", within the current filters" : "";
  return byFilter(narrowed(params, causes), `${plural(causes.length, "cause")}${within}: ${causes.map(headlineOf).join(" · ")}`);
}

/** What tells a cause from another with the same headline. */
function Differs({ cause }: { cause?: Cause }) {
  return cause?.differs && <div class="mono small wrap">{cause.differs}</div>;
}

/** The headline of related causes, what differs within them, and on request each of them. */
export function CauseText({ causes, params }: { causes: Cause[]; params: DeadParams }) {
  const link = (of: Cause[]) => (
    <a class="plain mono wrap grow" href={href("/dead-letters", { ...narrowed(params, of), tab: "entries" })} title={of[0]?.error}>
      {headlineOf(of[0] ?? {})}
    </a>
  );
  const filters = (name: "kind" | "queue" | "reason") =>
    [...new Set(causes.flatMap((cause) => cause[`${name}s`]))].map((value, i) => [
      i > 0 && ", ",
      <a key={value} class="muted" title={`Filter by this ${name}`} href={href("/dead-letters", { ...params, [name]: value })}>
        {name === "reason" ? reasonLabel(value) : name === "queue" ? queueName(value) : value}
      </a>,
    ]);
  const trees = Math.max(...causes.map((cause) => cause.trees));
  const kept = sum(causes.map((cause) => cause.kept ?? 0));
  const sampled = causes.some((cause) => cause.more_trees);
  return (
    <div class="cause">
      {link(causes)}
      {causes.length === 1 && <Differs cause={causes[0]} />}
      <div class="muted small wrap">
        {filters("kind")} · {filters("queue")} · {filters("reason")} ·{" "}
        <span class="nowrap">{plural(trees, "tree", "trees", causes.length > 1 || causes[0]?.more_trees)}</span>
        {kept > 0 && <span class="nowrap">{` · ${count(kept, sampled)} kept`}</span>}
      </div>
      <Variants causes={causes} params={params} />
      <Versions causes={causes} params={params} />
      {causes.every((cause) => !cause.varies) && causes.some((cause) => cause.sampled || !cause.examined) && (
        <div class="muted small">
          {causes.every((cause) => cause.examined) ? "A sample shows no variants." : "Not searched for variants. Open it to search."}
        </div>
      )}
      {causes.length > 1 && (
        <details class="related">
          <summary>{`${count(causes.length)} related causes`}</summary>
          <ul>
            {causes.map((cause) => (
              <li key={cause.id} class="row">
                {link([cause])}
                <Differs cause={cause} />
                <strong>{about(cause.count, cause.estimated)}</strong>
              </li>
            ))}
          </ul>
        </details>
      )}
    </div>
  );
}

export function Deaths({ row: { deaths, from, to, first, last } }: { row: Row }) {
  const seconds = (Date.parse(last) - Date.parse(first)) / 1000;
  return (
    <div class="stack tight">
      {deaths && from && to && <Sparkline name="Deaths" counts={deaths} from={from} to={to} />}
      <span class="muted small nowrap">
        <Time at={last} />
        {seconds >= 1 && <span title={`Since ${timestamp(first)}`}>{`, over ${duration(seconds).split(" ")[0]}`}</span>}
      </span>
    </div>
  );
}

/** Returns the columns of a table of causes. params is the filter that they were found with. */
export function causeColumns(params: DeadParams, operator: boolean): Column<Row>[] {
  const columns: Column<Row>[] = [
    { name: "Cause", kind: "main", cell: (row) => <CauseText causes={row.causes} params={params} /> },
    { name: "Dead letters", kind: "number", cell: (row) => <strong>{about(row.count, row.estimated)}</strong> },
    { name: "Deaths", cell: (row) => <Deaths row={row} /> },
  ];
  const actions = (row: Row) => (
    <div class="row">
      <DeadActions inRow select={() => selectCauses(params, row.causes)} />
    </div>
  );
  return operator ? [...columns, { name: "Actions", kind: "actions", cell: actions }] : columns;
}

export function useCauses(params: DeadParams, quick = false) {
  // A row that gains a cause is a new row, so that a selection never grows unseen.
  return useRows("/dead-letters/causes", { ...params, quick }, rowsOf, (row) =>
    row.causes
      .map((cause) => cause.id)
      .sort()
      .join(" "),
  );
}

export function Causes({ params }: { params: DeadParams }) {
  const operator = useCan("operate");
  const [counted, setCounted] = useState<string>();
  const list = useCauses(params, counted !== JSON.stringify(params));
  const partial = list.data?.partial ?? false;
  const selection = useSelection(list);
  const selected = list.rows?.filter((row) => selection.keys.has(list.keyOf(row))).flatMap((row) => row.causes) ?? [];
  useTickedForExport(selection.keys, () => selectCauses(params, selected));
  const title =
    list.data && list.data.total > 0
      ? `${plural(list.data.total, "dead letter", undefined, partial)}, ${plural(list.data.causes.length, "cause", "causes", list.data.more || partial)}`
      : "Causes";
  return (
    <>
      <Unevaluated of={list.data} noun="dead letter" />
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
          <Button
            icon={CircleMinus}
            href={hrefWith({ exclude_cause: [...(params.exclude_cause ?? []), ...selected.map((cause) => cause.id)] })}
          >
            Exclude
          </Button>
          <DeadActions select={() => selectCauses(params, selected)} />
        </SelectionBar>
      </Card>
    </>
  );
}

/** Describes the causes that a list of dead letters is filtered by. */
export function CauseSummary({ params }: { params: DeadParams }) {
  const list = useCauses(params, true);
  if (list.error || list.data?.total === 0) return null; // the list below says why
  return (
    <div class="halves">
      <Card title="What failed">
        <Loaded query={list} lines={3}>
          {({ partial }) =>
            list.rows?.map((row) => (
              <div key={list.keyOf(row)} class="stack options">
                <CauseText causes={row.causes} params={params} />
                <strong>{`${about(row.count, row.estimated)}${partial ? "+" : ""} died`}</strong>
                <Deaths row={row} />
                <details>
                  <summary>Full text of one error</summary>
                  <Code text={row.causes[0]?.error ?? ""} />
                </details>
              </div>
            ))
          }
        </Loaded>
      </Card>
      <InCommon params={params} />
    </div>
  );
}
