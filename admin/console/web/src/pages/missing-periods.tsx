import { CalendarOff, History, RotateCcw } from "lucide";
import { send, type Schema } from "../data/api";
import { capitalize, plural } from "../data/format";
import { canBackfill, inProgress, periodName } from "../data/periods";
import { useRows } from "../data/rows";
import { useCan } from "../data/session";
import { ActionDialog, Previewed, usePreview } from "../ui/action";
import { Button } from "../ui/button";
import { openDialog } from "../ui/dialog";
import { Field, useForm } from "../ui/form";
import { Card, Notice } from "../ui/layout";
import { List } from "../ui/loaded";
import { SelectionBar } from "../ui/selection-bar";
import { State } from "../ui/state";
import { useSelection, type Column } from "../ui/table";
import { Names, TreeLink } from "../ui/values";
import { BackfillDialog } from "./backfill";
import { byFilter } from "./dead-selection";
import { UnmetNeedsNotice } from "./failure-jobs";
import { RetryDialog } from "./retry-dialog";

type Schedule = Schema["Schedule"];
type Period = Schema["SchedulePeriod"];

/** Gives up the given periods, or else all that are missing. */
function GiveUpDialog({ name, periods }: { name: string; periods?: string[] }) {
  const [form, bind] = useForm({ reason: "" });
  const reason = form.reason.trim();
  const params = { name };
  const preview = usePreview(null, (signal) =>
    send("post", "/schedules/{name}/give-up", { periods, missing: true, dry_run: true }, { params, signal }),
  );
  const plan = preview.data;
  const run = async () => {
    const body = { periods: plan?.periods, missing: true, max_periods: plan?.count, reason };
    const { count } = await send("post", "/schedules/{name}/give-up", body, { params });
    return { message: `Gave up ${plural(count, "period")}.` };
  };
  return (
    <ActionDialog
      noReason
      danger
      title={`Give up periods of ${name}`}
      confirm={plan ? `Give up ${plural(plan.count, "period")}` : "Give up"}
      disabled={!plan?.count || !reason}
      run={run}
    >
      <p>A period that is given up no longer counts as missing. No job changes, and you can still run it later.</p>
      <Previewed preview={preview}>
        {({ periods, count, warning }) => (
          <>
            <Names label="Gives up" names={periods.map(periodName)} />
            {count === 0 && <Notice tone="info">Only a missing period with no run in progress can be given up.</Notice>}
            {warning && <Notice tone="warn">{capitalize(warning)}</Notice>}
          </>
        )}
      </Previewed>
      <UnmetNeedsNotice blocks={plan?.blocks} />
      <Field label="Reason" placeholder="Required; shown with the period and in the audit log" required autofocus {...bind("reason")} />
    </ActionDialog>
  );
}

interface ActionsProps {
  schedule: Schedule;
  rows: Period[];
  /** Backfills or gives up all missing periods, also those beyond the rows that have been read. */
  all?: boolean;
  /** The kind of the buttons. */
  kind?: "quiet";
}

function Actions({ schedule, rows, all, kind }: ActionsProps) {
  const periods = all ? undefined : [...new Set(rows.map((row) => row.period))];
  const failed = rows.filter((row) => row.state === "failed" && row.job);
  const allFailed = failed.length === rows.length; // a backfill then runs nothing, unless it starts them again
  const retry = () => {
    const text = `The dead letters of ${schedule.name} for ${failed.map((row) => periodName(row.period)).join(", ")}`;
    openDialog(<RetryDialog selection={byFilter({ tree: failed.map((row) => String(row.job)) }, text)} />);
  };
  return (
    <>
      {failed.length > 0 && (
        <Button kind={all && allFailed ? "primary" : kind} icon={RotateCcw} onClick={retry}>
          {all || rows.length > 1 ? `Retry ${plural(failed.length, "failed run")}` : "Retry"}
        </Button>
      )}
      {canBackfill(schedule) && (
        <Button
          kind={all && !allFailed ? "primary" : kind}
          icon={History}
          onClick={() => openDialog(<BackfillDialog missing rerun={allFailed} schedule={schedule} periods={periods} />)}
        >
          {all ? "Make up all" : "Make up"}
        </Button>
      )}
      <Button kind={kind} icon={CalendarOff} onClick={() => openDialog(<GiveUpDialog name={schedule.name} periods={periods} />)}>
        {all ? "Give up all" : "Give up"}
      </Button>
    </>
  );
}

const explanations: Record<string, string> = {
  cancelled: "its latest run was cancelled",
  failed: "its latest run failed",
  running: "it is missing until this run completes",
};

const columns: Column<Period>[] = [
  { name: "Period", cell: (p) => <strong class="nowrap">{periodName(p.period)}</strong> },
  { name: "State", cell: (p) => <State state={p.state} /> },
  { name: "Run", cell: (p) => p.job && <TreeLink id={p.job} /> },
  { name: "Why", kind: "main", cell: (p) => capitalize(p.explanation ?? explanations[p.state] ?? "") },
];

/** The missing periods of a schedule, however old, and what can be done about them. */
export function MissingPeriods({ schedule }: { schedule: Schedule }) {
  const operator = useCan("operate");
  const list = useRows(
    "/schedules/{name}/periods",
    { name: schedule.name, missing: true },
    (answer) => answer.periods,
    (p) => (p.position ? `${p.period} (${p.position + 1})` : p.period),
    true,
    { every: 3, poll: true },
  );
  const selection = useSelection(list);
  const rows = list.rows?.filter((p) => !list.gone.has(list.keyOf(p))) ?? [];
  const selected = rows.filter((p) => selection.keys.has(list.keyOf(p)));
  const actions: Column<Period> = {
    name: "Actions",
    kind: "actions",
    cell: (p) => <div class="row">{rows.includes(p) && !inProgress(p) && <Actions kind="quiet" schedule={schedule} rows={[p]} />}</div>,
  };
  return (
    <div class="missing-periods">
      <Card
        flush
        title={plural(schedule.missing_periods ?? 0, "missing period")}
        actions={operator && rows.length > 0 && <Actions all schedule={schedule} rows={rows} />}
      >
        <List
          name="Missing periods"
          list={list}
          columns={operator ? [...columns, actions] : columns}
          selection={operator ? selection : undefined}
          empty={<p class="card-body muted">None is missing any more.</p>}
        />
      </Card>
      <SelectionBar selection={selection} text={plural(selected.length, "period")}>
        <Actions schedule={schedule} rows={selected} />
      </SelectionBar>
    </div>
  );
}
