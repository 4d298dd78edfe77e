import { CalendarClock, CircleCheck, Plus, SearchX } from "lucide";
import type { Schema } from "../data/api";
import { count } from "../data/format";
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
import { PeriodStrip, StripLegend } from "./period-strip";
import { ScheduleDialog, scheduleLink } from "./schedule-dialog";

type Schedule = Schema["Schedule"];

/** A schedule's state, and whatever keeps it from ticking. */
export function ScheduleState({ schedule }: { schedule: Schedule }) {
  return (
    <span class="row job-state">
      {!schedule.overdue && <State state={schedule.state} />}
      {schedule.error ? <State state="failed" text="Failing" /> : schedule.overdue && <State state="warning" text="Overdue" />}
      {!!schedule.outdated_steps && <State state="outdated" text={`${count(schedule.outdated_steps)} outdated`} />}
    </span>
  );
}

function PeriodCount({ schedule, state }: { schedule: Schedule; state: "failed" | "missing" }) {
  const n = schedule[`${state}_periods`];
  if (!n) return <Count n={0} />;
  return (
    <a href={scheduleLink(schedule.name)} aria-label={`${count(n)} ${state} in ${schedule.name}`}>
      <State state={state} text={count(n)} />
    </a>
  );
}

const columns: Column<Schedule>[] = [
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
  { name: "Recent periods", cell: (s) => <PeriodStrip periods={s.recent ?? []} /> },
  { name: "Failed", kind: "number", cell: (s) => <PeriodCount schedule={s} state="failed" /> },
  { name: "Missing", kind: "number", cell: (s) => <PeriodCount schedule={s} state="missing" /> },
  { name: "State", cell: (s) => <ScheduleState schedule={s} /> },
  {
    name: "Last run",
    cell: ({ last, recent, zone }) =>
      last?.job ? (
        <span class="row job-state">
          {/* A run with other params has no period, so the strip does not show it. */}
          {!recent?.some(({ job }) => String(job) === String(last.job)) && <State state={last.state} />}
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
        {!!list.rows?.length && <StripLegend />}
        <List name="Schedules" list={list} columns={columns} empty={<NoSchedules {...filter} />} />
      </Card>
    </Page>
  );
}
