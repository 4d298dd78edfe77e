import { ChevronLeft, ChevronRight, Workflow } from "lucide";
import { useRef } from "preact/hooks";
import type { Schema } from "../data/api";
import {
  addDays,
  affectedOn,
  covers,
  daysFrom,
  formatDay,
  needsAttention,
  notableDay,
  stateName,
  urgency,
  worst,
  type Row,
} from "../data/calendar";
import { label } from "../data/format";
import { Links, maxDrawn } from "../data/links";
import { useQuery } from "../data/query";
import { href, hrefWith, navigate, useRoute } from "../data/route";
import { Button } from "../ui/button";
import { Field } from "../ui/form";
import { Icon } from "../ui/icon";
import { Card, Empty, Page } from "../ui/layout";
import { Loaded } from "../ui/loaded";
import { look } from "../ui/state";
import { PipelineGraph, type PipelineNode } from "./pipeline-graph";
import { PipelineChips, PipelinePanel } from "./pipeline-panel";

type Calendar = Schema["Calendar"];

const days = 14;

/** The days of the calendar, each with the most urgent mark of all its periods. */
function Days({ calendar: { first, last, schedules }, day }: { calendar: Calendar; day: string }) {
  const byDay = Map.groupBy(
    schedules.flatMap((row) => row.spans),
    (span) => span.day,
  );
  const turn = (by: number) => hrefWith({ last: addDays(last, by), day: null });
  return (
    <nav class="days" aria-label="Days">
      <Button kind="quiet" icon={ChevronLeft} label="Earlier days" href={turn(-days)} />
      <ol>
        {daysFrom(first, last).map((date) => {
          const mark = worst(byDay.get(date) ?? [])?.mark;
          const [tone, icon] = look(mark ?? "");
          return (
            <li key={date}>
              <a class={tone} href={hrefWith({ day: date })} aria-current={date === day ? "date" : undefined} title={date}>
                <span class="muted">{formatDay(date, { weekday: "short" })}</span> {formatDay(date, { day: "numeric" })}
                <Icon of={icon} />
                <span class="sr-only">{` ${formatDay(date, { month: "long" })}: ${mark ? label(mark).toLowerCase() : "no periods"}`}</span>
              </a>
            </li>
          );
        })}
      </ol>
      <Button kind="quiet" icon={ChevronRight} label="Later days" href={turn(days)} />
    </nav>
  );
}

function nodeOf({ name, spans }: Row, day: string): PipelineNode {
  const span = worst(spans.filter((span) => span.day === day));
  return span ? { name, mark: span.mark, text: stateName(span) } : { name, mark: "none", text: "No period" };
}

const marksOfCauses: Record<string, string> = { dead: "failed", missing: "missing" };

/** Returns the pipelines on a day. One whose own period is fine shows that of another day instead, if that blocks this one. */
function nodesOf({ schedules, problems = [] }: Calendar, day: string): PipelineNode[] {
  const rows = new Map(schedules.map((row) => [row.name, row]));
  const nodes = new Map(schedules.map((row) => [row.name, nodeOf(row, day)]));
  for (const problem of problems.filter(({ type, needs_attention }) => needs_attention && type !== "outdated_steps")) {
    const blocked = affectedOn(problem, day, rows);
    if (blocked.length === 0) continue;
    for (const name of [problem.origin, ...blocked]) if (nodes.has(name)) nodes.get(name)!.stuck = true;
    const origin = nodes.get(problem.origin);
    const mark = marksOfCauses[problem.cause ?? ""] ?? "blocking";
    const other = problem.days.find((began) => isDate(began) && !covers(rows.get(problem.origin), began, day));
    if (origin && other && !blocked.includes(origin.name) && urgency(mark) < urgency(origin.mark))
      Object.assign(origin, { mark, text: `${label(mark)} on ${formatDay(other, { month: "short", day: "numeric" })}` });
  }
  return [...nodes.values()];
}

/** Orders pipelines so that the one to look at comes first: the most urgent, and of those the one on which most others depend. */
function byImportance(nodes: PipelineNode[], links: Links): PipelineNode[] {
  const rank = ({ mark }: PipelineNode) => (needsAttention(mark) ? urgency(mark) : urgency(undefined));
  const reach = new Map(nodes.map(({ name }) => [name, links.below(name, () => true).length]));
  return nodes.toSorted((a, b) => rank(a) - rank(b) || reach.get(b.name)! - reach.get(a.name)!);
}

function Night({ calendar, needs, day }: { calendar: Calendar; needs: Record<string, string[] | null>; day: string }) {
  const { query } = useRoute();
  const all = nodesOf(calendar, day);
  const marks = new Map(all.map(({ name, mark }) => [name, mark]));
  const links = new Links(needs, marks.keys());
  const ordered = byImportance(all, links);
  const origins = ordered.filter(
    ({ name, mark }) =>
      needsAttention(mark) && (mark === "failed" || !links.needs(name).some((other) => needsAttention(marks.get(other)))),
  );
  // The first choice stays while a repair changes the states.
  const first = useRef((origins[0] ?? ordered[0]!).name).current;
  const focus = [query.get("focus"), first].find((name) => name && marks.has(name)) ?? ordered[0]!.name;
  const isLinked = ({ name }: PipelineNode) => links.neighbors(name).length > 0;
  const linked = all.filter((node) => isLinked(node) || node.name === focus);
  const drawn = all.length > maxDrawn && linked.length <= maxDrawn ? linked : all;
  const linkTo = (name: string) => hrefWith({ day, focus: name });
  return (
    <>
      <Card
        flush
        title={formatDay(day, { weekday: "long", year: "numeric", month: "long", day: "numeric" })}
        actions={
          all.length > maxDrawn && (
            <div class="inline-fields">
              <Field
                label="Pipeline"
                options={all.map(({ name }) => [name, name])}
                value={focus}
                onChange={(name) => navigate(linkTo(name))}
              />
            </div>
          )
        }
      >
        {all.length > maxDrawn && origins.length > 0 && (
          <div class="graph-bar">
            <PipelineChips title="Problems begin in" nodes={origins} linkTo={linkTo} />
          </div>
        )}
        <PipelineGraph nodes={drawn} links={links} focus={focus} selects linkTo={linkTo} minFit={0.8} />
      </Card>
      <PipelinePanel key={focus} name={focus} calendar={calendar} day={day} nodes={all} links={links} linkTo={linkTo} />
    </>
  );
}

function isDate(text: string | null): text is string {
  const time = text && /^[12]\d{3}-\d\d-\d\d$/.test(text) ? Date.parse(text) : NaN;
  return !Number.isNaN(time) && new Date(time).toISOString().slice(0, 10) === text; // February 31 is read as a day of March
}

function ChosenDay({ calendar, needs }: { calendar: Calendar; needs: Record<string, string[] | null> }) {
  const given = useRoute().query.get("day");
  // The first choice stays, so that the page does not leave a day as soon as it has been repaired.
  const first = useRef(notableDay(calendar.schedules) ?? calendar.last).current;
  const day = isDate(given) ? given : first;
  return (
    <>
      <Days calendar={calendar} day={day} />
      <Night key={day} calendar={calendar} needs={needs} day={day} />
      {calendar.more && <p class="muted">Only the first 2,000 schedules are shown.</p>}
    </>
  );
}

/** The scheduled pipelines on one day, as a graph of their needs. */
export function PipelinesPage() {
  const { query } = useRoute();
  const [day, last] = [query.get("day"), query.get("last")];
  const recent = useQuery("/calendar", { days, last: isDate(last) ? last : null, problems: true }, { every: 3, poll: true });
  // A link may name a day that lies before those.
  const isElsewhere = isDate(day) && !!recent.data && (day < recent.data.first || day > recent.data.last);
  const around = useQuery("/calendar", isElsewhere ? { days, last: addDays(day, days / 2), problems: true } : null, {
    every: 3,
    poll: true,
  });
  const calendar = isElsewhere ? around : recent;
  const needs = useQuery("/needs", {}, { every: 30 });
  const both = {
    ...calendar,
    error: calendar.error ?? needs.error,
    data: calendar.data && needs.data && { ...needs.data, calendar: calendar.data },
  };
  return (
    <Page title="Pipelines" summary="The periods of one day in all schedules, and which need which.">
      <Loaded query={both} lines={8}>
        {(data) =>
          data.calendar.schedules.length > 0 ? (
            <ChosenDay key={data.calendar.last} {...data} />
          ) : (
            <Card flush>
              <Empty icon={Workflow} title="No schedules" action={<Button href={href("/trees")}>Show the trees</Button>}>
                A pipeline appears here once it has a schedule.
              </Empty>
            </Card>
          )
        }
      </Loaded>
    </Page>
  );
}
