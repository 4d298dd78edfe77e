import { CalendarClock, CircleCheck, Plus, SearchX } from "lucide";
import type { Schema } from "../data/api";
import { daysFrom, stateName, worst, type Span } from "../data/calendar";
import { count, plural } from "../data/format";
import { useQuery } from "../data/query";
import { hrefWith, useRoute } from "../data/route";
import { useRows } from "../data/rows";
import { useCan } from "../data/session";
import { Button } from "../ui/button";
import { firstLine } from "../ui/description";
import { openDialog } from "../ui/dialog";
import { Filters } from "../ui/filters";
import { Card, Empty, Page, Tabs } from "../ui/layout";
import { List } from "../ui/loaded";
import { State } from "../ui/state";
import type { Column } from "../ui/table";
import { Count, Time, TreeLink } from "../ui/values";
import { AxisDates, MarkLegend, PeriodAxis } from "./period-axis";
import { ScheduleDialog, scheduleLink } from "./schedule-dialog";

type Schedule = Schema["Schedule"];

/** A schedule's state, and whatever keeps it from ticking. One that is behind or has problems does not read "Active". */
export function ScheduleState({ schedule, spans = [] }: { schedule: Schedule; spans?: Span[] }) {
  const { name, failed_periods: failed, missing_periods: missing, outdated_steps: outdated } = schedule;
  const behind = worst(spans.filter(({ mark }) => mark === "late" || mark === "waiting"));
  const periods = (state: string, n: number) =>
    n > 0 && (
      <a href={scheduleLink(name)} aria-label={`${count(n)} ${state} in ${name}`}>
        <State state={state} text={`${count(n)} ${state}`} />
      </a>
    );
  const hasProblem = [schedule.error, schedule.blocked, behind, failed, missing, outdated].some(Boolean);
  return (
    <span class="row schedule-state">
      {!schedule.overdue && !(schedule.state === "active" && hasProblem) && <State state={schedule.state} />}
      {schedule.error ? <State state="failed" text="Failing" /> : schedule.overdue && <State state="warning" text="Overdue" />}
      {schedule.blocked && <State state="blocking" text="Blocked" />}
      {behind && <State state={behind.mark} text={stateName(behind)} />}
      {periods("failed", failed)}
      {missing > failed && periods("missing", missing)}
      {!!outdated && <State state="outdated" text={plural(outdated, "outdated step")} />}
    </span>
  );
}

const columnsFor = (days: string[], spansOf: (schedule: Schedule) => Span[]): Column<Schedule>[] => [
  {
    name: "Schedule",
    kind: "main",
    cell: (s) => (
      <>
        <a class="wrap" href={scheduleLink(s.name)}>
          {s.name}
        </a>
        {s.description && <div class="small clamp">{firstLine(s.description)}</div>}
        <div class="muted small clamp">
          <code>{s.cron}</code>
          <span>{` · ${s.zone} · ${s.kind}`}</span>
        </div>
      </>
    ),
  },
  {
    name: "Last 14 days",
    header: <AxisDates days={days} />,
    cell: (s) => (
      <>
        <AxisDates days={days} />
        <PeriodAxis days={days} spans={spansOf(s)} />
      </>
    ),
  },
  { name: "State", cell: (s) => <ScheduleState schedule={s} spans={spansOf(s)} /> },
  {
    name: "Last run",
    cell: ({ last, recent, zone }) =>
      last?.job ? (
        <span class="row job-state">
          {/* A run with other params has no period, so the axis does not show it. */}
          {!recent?.some(({ job }) => String(job) === String(last.job)) && <State state={last.outcome} />}
          <TreeLink id={last.job} />
          <Time at={last.started_at} zone={zone} />
        </span>
      ) : (
        <span class="muted">None</span>
      ),
  },
  { name: "Next tick", cell: (s) => <Time at={s.next[0]} zone={s.zone} /> },
  { name: "Skipped", kind: "number", cell: (s) => <Count n={s.ticks_skipped} href={scheduleLink(s.name, { tab: "skipped" })} /> },
];

function NoSchedules({ search, missing }: { search: string | null; missing: boolean }) {
  if (search) return <Empty icon={SearchX} title="No schedule matches" />;
  if (missing) return <Empty icon={CircleCheck} tone="good" title="No period is missing" />;
  return (
    <Empty icon={CalendarClock} title="No schedules">
      A program can declare schedules in its code, and an admin can create them here.
    </Empty>
  );
}

export function SchedulesPage() {
  const admin = useCan("administer");
  const { query } = useRoute();
  const filter = { search: query.get("search"), missing: query.get("tab") === "missing" };
  const list = useRows(
    "/schedules",
    filter,
    (answer) => answer.schedules,
    (schedule) => schedule.name,
    true,
  );
  // The names of a long list would not fit in an address, and all are read then.
  const names = list.rows?.map(({ name }) => name);
  const axis = useQuery("/calendar", names?.length ? { schedule: names.length > 50 ? null : names } : null, { every: 5, poll: true });
  const spans = new Map(axis.data?.schedules.map((row) => [row.name, row.spans]));
  const columns = columnsFor(axis.data ? daysFrom(axis.data.first, axis.data.last) : [], ({ name }) => spans.get(name) ?? []);
  return (
    <Page
      title="Schedules"
      summary="Jobs and trees that are inserted at recurring times."
      actions={
        admin && (
          <Button kind="primary" icon={Plus} onClick={() => openDialog(<ScheduleDialog />)}>
            New schedule
          </Button>
        )
      }
    >
      <Filters filters={[{ name: "search", label: "Name, kind, queue or description", wide: true }]} />
      <Tabs
        name="Schedules"
        tabs={[
          { text: "All", href: hrefWith({ tab: null }), current: !filter.missing },
          { text: "With missing periods", href: hrefWith({ tab: "missing" }), current: filter.missing },
        ]}
      />
      <Card flush>
        {!!list.rows?.length && (
          <div class="graph-bar axis-bar" aria-busy={!axis.data && !axis.error}>
            {axis.error ? `The periods could not be read. ${axis.error.message}` : <MarkLegend spans={[...spans.values()].flat()} />}
          </div>
        )}
        <List name="Schedules" list={list} columns={columns} empty={<NoSchedules {...filter} />} />
      </Card>
    </Page>
  );
}
