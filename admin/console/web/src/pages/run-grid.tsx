import { CalendarClock, CornerDownRight, History } from "lucide";
import { useState } from "preact/hooks";
import type { Schema } from "../data/api";
import { capitalize, count, duration, label, plural, timestamp } from "../data/format";
import { causeOf, hasWaiver } from "../data/needs";
import { canBackfill, periodName } from "../data/periods";
import { useQuery } from "../data/query";
import { href, hrefWith, useRoute } from "../data/route";
import { describeStep, hasFailed } from "../data/runs";
import { useCan } from "../data/session";
import { timeZone, useStore } from "../data/store";
import { useArrowKeys } from "../ui/arrow-keys";
import { Button } from "../ui/button";
import { Description, firstLine, stepDescription } from "../ui/description";
import { openDialog } from "../ui/dialog";
import { Check } from "../ui/form";
import { Icon } from "../ui/icon";
import { Card, Empty, Page, Tabs } from "../ui/layout";
import { Loaded } from "../ui/loaded";
import { look, State } from "../ui/state";
import { JobLink, Time, TreeLink } from "../ui/values";
import { BackfillDialog } from "./backfill";
import { MissingPeriods } from "./missing-periods";
import { ResultChart, useMeasure, valueIn, type Measure } from "./result-chart";
import { CauseDialog, CellDialog } from "./run-cell";
import { ScheduleActions } from "./schedule-actions";
import { scheduleLink } from "./schedule-dialog";
import { ScheduleNeeds } from "./schedule-needs";

type Grid = Schema["RunGrid"];
type Run = Schema["GridRun"];
type Cell = Schema["GridCell"];
type Schedule = Schema["Schedule"];

const pageSize = 100;

/** With more steps than this, a cell shows only its icon. */
const maxWide = 8;

/** A column, and the longest time that its step took. */
interface Column {
  index: number;
  name: string;
  longest: number;
  failed: boolean;
  /** The field of the chart. Its step shows that in place of its time. */
  measure?: Measure;
}

function columnsOf(grid: Grid, measure?: Measure): Column[] {
  const columns = grid.steps.map((name, index) => ({ index, name, longest: 0, failed: false, measure }));
  for (const cell of grid.runs.flatMap((run) => run.cells)) {
    const column = columns[cell.step]!;
    column.longest = Math.max(column.longest, cell.seconds ?? 0);
    column.failed ||= hasFailed(cell);
  }
  return columns;
}

function runFailed(run: Run): boolean {
  return run.state === "dead" || run.state === "stalled" || run.cells.some(hasFailed);
}

/** Whether a cell opens its needs, and not its own job. A failure of its own matters more. */
function opensNeeds(cell: Cell): boolean {
  return cell.expired ? !!cell.needs : !!causeOf(cell.needs) && !hasFailed(cell);
}

function open(run: Run, id: number, step?: string, cell?: Cell) {
  const name = `${run.run ?? "run"} #${run.job}`;
  const title = step ? `Step ${step} of ${name}` : name;
  if (cell?.needs && opensNeeds(cell)) openDialog(<CauseDialog step={cell.needs} title={title} expired={cell.expired} />);
  else openDialog(<CellDialog id={id} title={title} runFailed={runFailed(run)} />);
}

/** A step that completed without some of its rows, or that an operator ended, must not look like one that did all its work. */
function stateOf(cell: Cell): string {
  const { needs, state } = cell;
  if (needs?.cause && !hasFailed(cell)) return needs.cause.never ? "unmet_need" : "waits_for_a_need";
  if (needs?.outdated && state !== "dead" && state !== "stalled") return "outdated";
  if (cell.operator) return `${cell.operator}_by_operator`;
  if (cell.optional && state === "dead") return "optional_and_dead";
  if (state === "completed" && !cell.failed && hasWaiver(needs)) return "waived";
  return state === "completed" && cell.failed ? "incomplete" : cell.state;
}

const shortTexts: Record<string, string> = {
  waits_for_a_need: "Waiting",
  unmet_need: "Unmet",
  outdated: "Outdated",
  waived: "Waived",
  optional_and_dead: "Dead, optional",
};

/** A result replaces only the time, and never a word such as "Reused". */
function cellText({ state, seconds, rows = 0, completed = 0, failed, operator }: Cell, result?: string): string {
  if (operator) return operator === "completed" ? "By operator" : label(operator);
  if (failed) return `${count(failed)}/${count(rows)} dead`;
  if (state === "completed" && result) return result;
  if (state === "running" && rows > 0) return `${count(completed)}/${count(rows)}`;
  return seconds !== undefined && (state === "completed" || state === "running") ? duration(seconds) : label(state);
}

function StepCell({ run, cell, column, compact }: { run: Run; cell?: Cell; column: Column; compact: boolean }) {
  if (!cell) return <td class="absent" title={run.unlisted ? "Not listed" : "Not a step of this run"} />;
  const [tone, icon] = look(stateOf(cell));
  const value = valueIn(cell, column.measure);
  const result = value === undefined ? undefined : `${count(value)} ${column.measure?.field}`.trim();
  const text = `${column.name}: ${describeStep(cell)}${result ? `, ${result}` : ""}`;
  const shown = !compact && (shortTexts[stateOf(cell)] ?? cellText(cell, result));
  const props = {
    class: `run-cell ${tone}${hasFailed(cell) ? " failed" : ""}${causeOf(cell.needs) ? " has-cause" : ""}`,
    style: { "--took": `${(100 * (cell.seconds ?? 0)) / (column.longest || 1)}%` },
    title: text,
    "aria-label": shown && !text.toLowerCase().includes(shown.toLowerCase()) ? `${text}, ${shown}` : text, // for voice control
    children: [<Icon of={icon} />, shown],
  };
  // A step that has left the history has no job to open.
  return (
    <td>
      {cell.expired && !cell.needs ? (
        <span role="img" {...props} />
      ) : (
        <button type="button" {...props} onClick={() => open(run, cell.job, column.name, cell)} />
      )}
    </td>
  );
}

interface RowProps {
  grid: Grid;
  run: Run;
  /** Whether it is a rerun of the row above it. */
  nested: boolean;
}

function RunHeader({ grid, run, nested }: RowProps) {
  const tick = timestamp(run.scheduled_at, grid.zone);
  const period = run.period ?? run.periods;
  const unnamed = grid.period_param ? `At ${tick}` : tick; // a bare date would read as a period
  const notes = [
    run.rerun ? !nested && "rerun" : run.cause !== "tick" && run.cause,
    run.run
      ?.replace(/^\S+ ?/, "")
      .replace(`${grid.period_param}=${run.period}`, "")
      .trim(), // the other params
    period && !nested && tick,
    run.versions?.length && `version ${run.versions.join(", ")}`,
    run.ticks > 1 && `to ${timestamp(run.through, grid.zone)}`,
    run.unlisted && `${plural(run.unlisted, "job")} not listed`,
  ];
  const note = notes.filter(Boolean).join(" · ");
  return (
    <th scope="row" class={nested ? "rerun" : undefined}>
      <div>
        {nested && <Icon of={CornerDownRight} />}
        {nested ? " Rerun" : period ? <strong>{periodName(period)}</strong> : unnamed}{" "}
        {run.job && (run.expired ? <span class="muted">{`#${run.job}`}</span> : <TreeLink id={run.job} />)}
      </div>
      <div class="muted small" title={note}>
        {note}
      </div>
    </th>
  );
}

/** Ends a row with what its cells cannot say: why it has none, or who gave its period up. */
function Remark({ run, span, schedule }: { run: Run; span: number; schedule?: Schedule }) {
  const { given_up: givenUp, period } = run;
  const runnable = useCan("operate") && (givenUp || (run.state === "skipped" && run.cause !== "trigger"));
  const selection = period && run.ticks <= 1 ? { periods: [period] } : { from: run.scheduled_at, to: run.through };
  return (
    <td colSpan={span} class="remark">
      {givenUp ? (
        <span>
          Given up <Time at={givenUp.at} zone={schedule?.zone} /> by <span>{givenUp.by}</span>: <span>{givenUp.reason}</span>
        </span>
      ) : run.cells.length === 0 ? (
        <>
          {capitalize(run.explanation ?? "")} {run.blocked_by && <JobLink id={run.blocked_by} />}
        </>
      ) : (
        run.expired && "No longer in the history"
      )}
      {runnable && schedule && canBackfill(schedule) && (
        <Button
          kind="quiet"
          icon={History}
          label={selection.periods ? `Run ${period}` : `Run the ${plural(run.ticks, "skipped tick")}`}
          onClick={() => openDialog(<BackfillDialog schedule={schedule} {...selection} />)}
        />
      )}
    </td>
  );
}

function Row({ grid, run, nested, columns, schedule }: RowProps & { columns: Column[]; schedule?: Schedule }) {
  const cells = new Map(run.cells.map((cell) => [cell.step, cell]));
  const { job } = run;
  const state = run.outcome;
  const failedStep = (run.cells.find(hasFailed) ?? run.cells.find((cell) => causeOf(cell.needs)))?.step;
  // Among many columns, the failed one may be out of sight.
  const culprit = columns.length > maxWide && columns.find(({ index }) => index === failedStep)?.name;
  return (
    <tr>
      <RunHeader grid={grid} run={run} nested={nested} />
      <td class="outcome">
        {job && !run.expired ? (
          <button type="button" onClick={() => open(run, job)}>
            <State state={state} />
          </button>
        ) : (
          <State state={state} />
        )}
        {run.partial && <State state="incomplete" />}
        {!!run.outdated && <State state="outdated" />}
        {run.missing && <State state="missing" />}
        {run.given_up && <State state="given_up" />}
        {run.seconds !== undefined && <span class="muted small">{duration(run.seconds)}</span>}
        {culprit && <div class="muted small">{`at ${culprit}`}</div>}
      </td>
      {cells.size > 0 &&
        columns.map((column) => (
          <StepCell key={column.name} run={run} cell={cells.get(column.index)} column={column} compact={columns.length > maxWide} />
        ))}
      <Remark run={run} span={cells.size > 0 ? 1 : columns.length + 1} schedule={schedule} />
    </tr>
  );
}

function GridTable({ grid, schedule }: { grid: Grid; schedule?: Schedule }) {
  useStore(timeZone);
  const keys = useArrowKeys();
  const [onlyFailed, setOnlyFailed] = useState(false);
  const all = columnsOf(grid, useMeasure(grid).chosen);
  const failed = grid.runs.filter((run) => run.missing || runFailed(run));
  const narrowed = onlyFailed && failed.length > 0;
  const runs = narrowed ? failed : grid.runs;
  const columns = narrowed && all.length > maxWide ? all.filter((column) => column.failed) : all;
  const states = [...new Set(grid.runs.flatMap((run) => run.cells.map(stateOf)))].sort();
  return (
    <>
      {all.length > 0 && (
        <div class="row graph-bar">
          <strong>{`${plural(grid.runs.filter((run) => run.job).length, "run")}, ${plural(all.length, "step")}`}</strong>
          {states.map((state) => (
            <State key={state} state={state} />
          ))}
          <span class="grow muted small">Lines compare a step's times.</span>
          {failed.length > 0 && (
            <Check label={`Only failures (${plural(failed.length, "row")})`} value={onlyFailed} onChange={setOnlyFailed} />
          )}
        </div>
      )}
      <div class={columns.length > maxWide ? "run-grid compact" : "run-grid"} role="region" aria-label="Runs" tabIndex={0}>
        <table {...keys} aria-label="Runs by step">
          <thead>
            <tr>
              <th scope="col">{grid.period_param ? `Period (${grid.period_param})` : "Run"}</th>
              <th scope="col">State</th>
              {columns.map(({ name }) => (
                <th
                  key={name}
                  scope="col"
                  class="step-name"
                  title={[name, firstLine(stepDescription(schedule, name))].filter(Boolean).join(": ")}
                >
                  <span>{name}</span>
                </th>
              ))}
              <td />
            </tr>
          </thead>
          <tbody>
            {runs.map((run, i) => (
              <Row
                key={run.job ? `tree ${run.job}` : `tick ${run.id} ${run.scheduled_at}`}
                grid={grid}
                run={run}
                nested={!!run.rerun && runs[i - 1]?.scheduled_at === run.scheduled_at}
                columns={columns}
                schedule={schedule}
              />
            ))}
          </tbody>
        </table>
      </div>
    </>
  );
}

/** Reads the page of runs that the address selects. */
export function useGrid(of: "schedules" | "pipelines", name: string) {
  const { query } = useRoute();
  const only = (["runs", "skipped"] as const).find((tab) => tab === query.get("tab"));
  const cursor = query.get("cursor") ?? undefined;
  return { name, only, cursor, query: useQuery(`/${of}/{name}/grid`, { name, only, cursor, limit: pageSize }, { every: 3, poll: true }) };
}

/** The runs of a pipeline or a schedule, by step. */
export function RunGrid({ name, only, cursor, query, schedule }: ReturnType<typeof useGrid> & { schedule?: Schedule }) {
  const tabs = Object.entries({ "": "All", runs: "Runs", skipped: "Skipped" });
  return (
    <>
      {schedule && (
        <Tabs
          name="Ticks"
          tabs={tabs.map(([tab, text]) => ({ text, href: hrefWith({ tab, cursor: null }), current: tab === (only ?? "") }))}
        />
      )}
      <Card flush>
        <Loaded query={query} lines={6}>
          {(grid) => (
            <>
              {grid.runs.length > 0 ? (
                <GridTable grid={grid} schedule={schedule} />
              ) : (
                <Empty icon={CalendarClock} title={only === "skipped" ? "No skipped ticks" : "No runs yet"} />
              )}
              {(cursor || grid.next || grid.truncated) && (
                <div class="card-footer row">
                  {cursor && <Button href={hrefWith({ cursor: null })}>Latest runs</Button>}
                  {grid.next && <Button href={hrefWith({ cursor: grid.next })}>Older runs</Button>}
                  {grid.truncated && (
                    <a href={href("/trees", { state: "all", kind: `pipeline:${name}` })}>
                      Some older runs may be missing. Search all trees
                    </a>
                  )}
                </div>
              )}
            </>
          )}
        </Loaded>
      </Card>
    </>
  );
}

/** All runs of a pipeline file, which need not have a schedule. */
export function PipelinePage({ id: name }: { id: string }) {
  const grid = useGrid("pipelines", name);
  const detail = useQuery("/schedules/{name}", grid.query.data?.schedule ? { name, runs: 1 } : null, { poll: true }).data;
  const schedule = detail?.schedule;
  return (
    <Page
      title={name}
      crumbs={[["Trees", href("/trees")]]}
      summary={<>The runs of this pipeline. {schedule && <a href={scheduleLink(name)}>Show its schedule</a>}</>}
      actions={schedule && <ScheduleActions schedule={schedule} />}
    >
      <Description text={schedule?.description} />
      {!!schedule?.missing_periods && <MissingPeriods schedule={schedule} />}
      <ScheduleNeeds detail={detail} />
      <ResultChart grid={grid.query.data} />
      <RunGrid {...grid} schedule={schedule} />
    </Page>
  );
}
