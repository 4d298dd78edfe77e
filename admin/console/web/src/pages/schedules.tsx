import { CalendarClock, Plus } from "lucide";
import type { Schema } from "../data/api";
import { useRows } from "../data/rows";
import { useCan } from "../data/session";
import { Button } from "../ui/button";
import { openDialog } from "../ui/dialog";
import { Card, Empty, Page } from "../ui/layout";
import { List } from "../ui/loaded";
import { State } from "../ui/state";
import type { Column } from "../ui/table";
import { Count, Time, TreeLink } from "../ui/values";
import { ScheduleDialog, scheduleLink } from "./schedule-dialog";

type Schedule = Schema["Schedule"];

/** A schedule's state, and whatever keeps it from ticking. */
export function ScheduleState({ schedule }: { schedule: Schedule }) {
  return (
    <span class="row job-state">
      {!schedule.overdue && <State state={schedule.state} />}
      {schedule.error ? <State state="failed" text="Failing" /> : schedule.overdue && <State state="stalled" text="Overdue" />}
    </span>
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
        <div class="muted small clamp">
          <code>{s.cron}</code>
          <span>{` · ${s.zone} · ${s.kind}`}</span>
        </div>
      </>
    ),
  },
  { name: "State", cell: (s) => <ScheduleState schedule={s} /> },
  {
    name: "Last run",
    cell: ({ last }) =>
      last?.job ? (
        <span class="row job-state">
          <State state={last.state} />
          <TreeLink id={last.job} />
          <Time at={last.started_at} />
        </span>
      ) : (
        <span class="muted">None</span>
      ),
  },
  { name: "Next tick", cell: (s) => <Time at={s.next[0]} /> },
  { name: "Runs", kind: "number", cell: (s) => <Count n={s.runs_started} /> },
  { name: "Skipped", kind: "number", cell: (s) => <Count n={s.ticks_skipped} href={scheduleLink(s.name, { tab: "skipped" })} /> },
];

export function SchedulesPage() {
  const admin = useCan("administer");
  const list = useRows(
    "/schedules",
    {},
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
      <Card flush>
        <List
          name="Schedules"
          list={list}
          columns={columns}
          empty={
            <Empty icon={CalendarClock} title="No schedules">
              A program can declare schedules in its code, and an admin can create them here.
            </Empty>
          }
        />
      </Card>
    </Page>
  );
}
