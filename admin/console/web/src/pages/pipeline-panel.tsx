import { useState } from "preact/hooks";
import type { Schema } from "../data/api";
import { affectedOn, covers, describe, worst, type NeedProblem } from "../data/calendar";
import { count, label, plural } from "../data/format";
import type { Links } from "../data/links";
import { useQuery } from "../data/query";
import { href } from "../data/route";
import { Button } from "../ui/button";
import { Card, Notice } from "../ui/layout";
import { Loaded } from "../ui/loaded";
import { State } from "../ui/state";
import { PeriodActions } from "./period-actions";
import { graphLink, isBlocked, type PipelineNode } from "./pipeline-graph";
import { ProblemFinding } from "./problems";
import { scheduleLink } from "./schedule-dialog";
import { RunNeedNotices, Waivers } from "./step-needs";
import { headlineOf } from "./variants";

const fewChips = 12;

interface ChipsProps {
  title: string;
  nodes: PipelineNode[];
  linkTo: (name: string) => string;
}

/** Links to some pipelines, each in the color of its state. */
export function PipelineChips({ title, nodes, linkTo }: ChipsProps) {
  const [all, setAll] = useState(false);
  if (nodes.length === 0) return null;
  return (
    <div class="row pipeline-chips">
      <strong>{title}</strong>
      {nodes.slice(0, all ? undefined : fewChips).map(({ name, mark, text = label(mark) }) => (
        <a key={name} href={linkTo(name)} title={text} aria-label={`${name}: ${text}`}>
          <State state={mark} text={name} />
        </a>
      ))}
      {nodes.length > fewChips && (
        <Button kind="quiet" expanded={all} onClick={() => setAll(!all)}>
          {all ? "Show fewer" : `Show all ${count(nodes.length)}`}
        </Button>
      )}
    </div>
  );
}

/** The errors of a run that has failed, or has completed without some steps. */
function Errors({ tree }: { tree: number }) {
  const causes = useQuery("/dead-letters/causes", { tree, quick: true }, { every: 10 }).data?.causes ?? [];
  return causes.slice(0, 3).map((cause) => (
    <Notice key={cause.id} tone="bad">
      <div class="row finding">
        <code class="grow">{headlineOf(cause)}</code>
        <Button href={href(`/dead-letters/${cause.sample}`)}>Open the dead letter</Button>
      </div>
    </Notice>
  ));
}

/** The pipelines that some problems reach. Each links to this day if it is affected there, and otherwise to its first such day. */
function Reached({ problems, day, outdated }: { problems: NeedProblem[]; day: string; outdated: boolean }) {
  const affects = problems.flatMap(({ type, affects }) => ((type === "outdated_steps") === outdated ? affects : []));
  const days = Map.groupBy(affects, ({ schedule }) => schedule);
  if (problems.every(({ origin }) => days.size === 1 && days.has(origin))) return null; // only its own later steps
  const nodes = [...days.keys()].map((name) => ({ name, mark: outdated ? "outdated" : "waiting" }));
  const linkTo = (name: string) => graphLink(name, (days.get(name)!.find((at) => at.day === day) ?? days.get(name)![0]!).day || day);
  const title = `It ${outdated ? "has outdated" : "blocks"} ${plural(nodes.length, "pipeline")}`;
  return <PipelineChips title={title} nodes={nodes} linkTo={linkTo} />;
}

interface Props {
  name: string;
  calendar: Schema["Calendar"];
  day: string;
  nodes: PipelineNode[];
  links: Links;
  linkTo: (name: string) => string;
}

/** One pipeline on one day: why it is in its state, all that it blocks or has outdated, and its repair. */
export function PipelinePanel({ name, calendar, day, nodes, links, linkTo }: Props) {
  const rows = new Map(calendar.schedules.map((row) => [row.name, row]));
  const row = rows.get(name)!;
  const spans = row.spans.filter((span) => span.day === day);
  const { mark, job, began } = worst(spans) ?? {};
  const asksWhy = job && (isBlocked(mark) || mark === "outdated" || mark === "waived");
  const why = useQuery("/schedules/{name}/needs", asksWhy ? { name, tree: job } : null, { every: 5, poll: true });
  const byName = new Map(nodes.map((node) => [node.name, node]));
  const isOfThisDay = (problem: NeedProblem) => problem.days.some((began) => covers(row, began, day));
  const problems = (calendar.problems ?? []).filter((p) => p.origin === name && (isOfThisDay(p) || affectedOn(p, day, rows).length > 0));
  const untold = problems.filter((problem) => !asksWhy || !affectedOn(problem, day, rows).includes(name)); // its steps say the others
  const failedRun = mark === "failed" || mark === "incomplete" ? job : untold.find(({ cause }) => cause === "dead")?.tree;
  const notable = spans.filter((span) => span.mark !== "completed");
  return (
    <Card
      title={name}
      actions={
        <>
          <State state={byName.get(name)!.mark} text={byName.get(name)!.text} />
          {row.paused && <State state="paused" />}
          <Button href={scheduleLink(name)}>Show all runs</Button>
          <PeriodActions row={row} first={day} last={day} hasDependents={links.neededBy(name).length > 0} />
        </>
      }
    >
      {began && <p class="muted">{`This day belongs to the period that began on ${began}.`}</p>}
      {row.kind !== "date" && notable.length > 0 && <p class="muted wrap">{notable.slice(0, 6).map(describe).join("; ")}</p>}
      {failedRun && <Errors tree={failedRun} />}
      {untold.length > 0 && (
        <ul class="findings card">
          {untold.map((problem, i) => (
            <ProblemFinding key={i} problem={isOfThisDay(problem) ? { ...problem, schedule: undefined } : problem} />
          ))}
        </ul>
      )}
      {asksWhy && (
        <Loaded query={why} lines={2}>
          {({ steps }) => (
            <>
              <RunNeedNotices steps={steps?.map((step) => ({ ...step, blocks: undefined }))} />
              <Waivers steps={steps} />
            </>
          )}
        </Loaded>
      )}
      <Reached problems={problems} day={day} outdated={false} />
      <Reached problems={problems} day={day} outdated />
      <PipelineChips title="Needed by" nodes={links.neededBy(name).map((other) => byName.get(other)!)} linkTo={linkTo} />
      <PipelineChips title="It needs" nodes={links.needs(name).map((other) => byName.get(other)!)} linkTo={linkTo} />
      {links.neighbors(name).length === 0 && <p class="muted">No need links it to the other pipelines of this page.</p>}
    </Card>
  );
}
