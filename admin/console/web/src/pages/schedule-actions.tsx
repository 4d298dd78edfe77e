import { History, Pause, Pencil, Play, Trash2, Zap } from "lucide";
import { send, type Schema } from "../data/api";
import { capitalize, count, duration, plural } from "../data/format";
import { href } from "../data/route";
import { useCan } from "../data/session";
import { ActionDialog, Previewed, usePreview, type Outcome } from "../ui/action";
import { Button } from "../ui/button";
import { openDialog } from "../ui/dialog";
import { Check, Field, useForm } from "../ui/form";
import { Facts, Figure, Figures, Notice } from "../ui/layout";
import { Time } from "../ui/values";
import { FailureJobsNotice } from "./failure-jobs";
import { Lifts } from "./lifts";
import { describeDefault, manual, overlapPolicies, ScheduleDialog } from "./schedule-dialog";

interface Props {
  schedule: Schema["Schedule"];
}

function PauseDialog({ schedule: { name } }: Props) {
  const [form, bind] = useForm({ note: "" });
  const run = async () => {
    await send("post", "/schedules/{name}/pause", { reason: form.note.trim() || undefined }, { params: { name } });
    return { message: `Paused schedule ${name}.` };
  };
  return (
    <ActionDialog noReason title={`Pause schedule ${name}`} confirm="Pause" run={run}>
      <p>Its ticks are skipped until it is resumed, and a backfill in progress waits. Runs in progress continue.</p>
      <Field label="Note" placeholder="Optional; shown with the schedule and in the audit log" autofocus {...bind("note")} />
    </ActionDialog>
  );
}

function ResumeDialog({ schedule: { name } }: Props) {
  const preview = usePreview(null, (signal) => send("post", "/schedules/{name}/resume", { dry_run: true }, { params: { name }, signal }));
  const run = async (reason?: string) => {
    await send("post", "/schedules/{name}/resume", { reason }, { params: { name } });
    return { message: `Resumed schedule ${name}.` };
  };
  return (
    <ActionDialog title={`Resume schedule ${name}`} confirm="Resume" disabled={!preview.current && !preview.error} run={run}>
      <Previewed preview={preview}>{(plan) => <Lifts plan={plan} what="pause" />}</Previewed>
      <p>It continues with its next tick. To run the ticks of the pause, backfill them.</p>
    </ActionDialog>
  );
}

function TriggerDialog({ schedule: { name, overlap, params: declared = [] } }: Props) {
  const [form, bind] = useForm({ overlap });
  const initial = Object.fromEntries(declared.map((param) => [param.name, param.default ?? ""]));
  const [values, bindParam] = useForm(initial);
  // Only changed values are sent, because the server computes dates and may have concealed a default.
  const given = Object.fromEntries(Object.entries(values).filter(([param, value]) => value !== initial[param]));
  const required = declared.filter((param) => param.default == null && !param.date);
  const complete = required.every((param) => values[param.name]);
  const trigger = (body: { dry_run?: boolean; reason?: string }, signal?: AbortSignal) =>
    send("post", "/schedules/{name}/trigger", { ...body, overlap: form.overlap, params: given }, { params: { name }, signal });
  const preview = usePreview([form.overlap, given], async (signal) => (complete ? trigger({ dry_run: true }, signal) : null));
  const run = async (reason?: string): Promise<Outcome> => {
    const { run } = await trigger({ reason });
    if (run?.job) return { message: `Started job #${run.job}.` };
    return { tone: run?.state === "skipped" ? "warn" : "good", message: `The run is ${run?.state}: ${run?.explanation}.` };
  };
  const busy = preview.data?.in_progress ?? 0;
  // A run of which only the undo job is left is not cancelled.
  const cancels = form.overlap === "cancel" ? busy - (preview.data?.undoing ?? 0) : 0;
  return (
    <ActionDialog
      title={`Trigger schedule ${name}`}
      confirm={cancels > 0 ? `Cancel ${plural(cancels, "run")} and trigger` : "Trigger"}
      danger={cancels > 0}
      disabled={!preview.current || !complete}
      run={run}
    >
      <p>This runs the schedule once, now, even if it is paused. Its ticks stay as they are.</p>
      {declared.map((param, i) => (
        <Field
          key={param.name}
          label={param.name}
          placeholder={param.date && "YYYY-MM-DD"}
          hint={required.includes(param) ? "Required" : `Default: ${describeDefault(param)}`}
          required={required.includes(param)}
          autofocus={i === 0}
          {...bindParam(param.name)}
        />
      ))}
      <Previewed preview={preview}>
        {() => busy > 0 && <Notice tone="warn">{`${plural(busy, "earlier run is", "earlier runs are")} still in progress.`}</Notice>}
      </Previewed>
      <FailureJobsNotice plan={preview.data ?? undefined} />
      {busy > 0 && <Field label="For this run" options={Object.entries(overlapPolicies)} {...bind("overlap")} />}
    </ActionDialog>
  );
}

export function BackfillDialog({ schedule: { name, zone, overlap }, from = "", to = "" }: Props & { from?: string; to?: string }) {
  const [form, bind] = useForm({ from, to, pace: "", rerun: false });
  const request = { from: form.from.trim(), to: form.to.trim() || undefined, pace: form.pace.trim() || undefined, rerun: form.rerun };
  const preview = usePreview(request, async (signal) =>
    request.from ? send("post", "/schedules/{name}/backfill", { ...request, dry_run: true }, { params: { name }, signal }) : null,
  );
  const plan = preview.current ? preview.data : null;
  const run = async (reason?: string) => {
    const counted = { ...request, from: plan?.from ?? "", to: plan?.to, reason };
    const { ticks } = await send("post", "/schedules/{name}/backfill", counted, { params: { name } });
    return { message: `Started a backfill of ${plural(ticks, "tick")}.` };
  };
  return (
    <ActionDialog
      title={`Backfill schedule ${name}`}
      confirm={plan ? `Run ${plural(plan.ticks, "tick")}` : "Run"}
      disabled={!plan?.ticks}
      run={run}
    >
      <p>{`This runs past ticks, oldest first. Both ends are included, and times without an offset are in ${zone}.`}</p>
      <div class="fields">
        <Field label="From" placeholder="2027-01-31, or 3d ago" required autofocus {...bind("from")} />
        <Field label="To" placeholder="Now" {...bind("to")} />
      </div>
      <Field label="Ticks per second" placeholder="The schedule's pace, or 30/min" {...bind("pace")} />
      <Check label="Include ticks that have already run" {...bind("rerun")} />
      <Previewed preview={preview}>
        {(b) =>
          b &&
          !preview.error && (
            <>
              <Figures>
                <Figure
                  name="To run"
                  value={count(b.ticks)}
                  note={b.ticks > b.pace ? `at least ${duration((b.ticks - 1) / b.pace)}` : ""}
                />
                <Figure name="Already run" value={count(b.already_run)} />
                {!!b.withheld && <Figure name="Left out" value={count(b.withheld)} note="resolved by hand, or not undone" />}
              </Figures>
              <Facts of={{ From: <Time exact at={b.from} />, To: <Time exact at={b.to} /> }} />
              {b.warning && <Notice tone="warn">{capitalize(b.warning)}</Notice>}
              {b.ticks > 1 && overlap !== "allow" && <p class="muted">Each run waits for the one before it to end.</p>}
            </>
          )
        }
      </Previewed>
    </ActionDialog>
  );
}

export function CancelBackfillDialog({ name, backfill }: { name: string; backfill: Schema["ScheduleBackfill"] }) {
  const run = async (reason?: string) => {
    await send("post", "/schedules/{name}/backfill/cancel", { reason }, { params: { name } });
    return { message: "Cancelled the backfill." };
  };
  return (
    <ActionDialog danger title={`Cancel the backfill of ${name}`} confirm="Cancel the backfill" run={run}>
      <p>{`${count(backfill.ticks - backfill.done)} of ${plural(backfill.ticks, "tick")} will not run. Runs that have started continue.`}</p>
    </ActionDialog>
  );
}

function DeleteDialog({ schedule: { name, runs_started } }: Props) {
  const run = async (reason?: string) => {
    await send("post", "/schedules/{name}/delete", { reason }, { params: { name } });
    return { message: `Deleted schedule ${name}.`, next: href("/schedules") };
  };
  return (
    <ActionDialog danger title={`Delete schedule ${name}`} confirm="Delete" run={run}>
      <p>{`This deletes the schedule and the record of its ${plural(runs_started, "run")}, and cannot be undone. Jobs that it inserted are unaffected.`}</p>
    </ActionDialog>
  );
}

export function ScheduleActions({ schedule }: Props) {
  const operator = useCan("operate") && schedule.state !== "removed";
  const admin = useCan("administer");
  const paused = schedule.paused_at !== null;
  const actions = [
    { text: "Trigger", icon: Zap, Dialog: TriggerDialog, shown: operator },
    {
      text: "Backfill",
      icon: History,
      Dialog: BackfillDialog,
      shown: operator && schedule.cron !== manual && schedule.backfill?.finished_at !== null,
    },
    { text: "Pause", icon: Pause, Dialog: PauseDialog, shown: operator && !paused },
    { text: "Resume", icon: Play, Dialog: ResumeDialog, shown: operator && paused },
    { text: "Edit", icon: Pencil, Dialog: ScheduleDialog, shown: admin && !schedule.owner },
    {
      text: "Delete",
      icon: Trash2,
      Dialog: DeleteDialog,
      shown: admin && (!schedule.owner || schedule.state === "removed" || schedule.overdue),
    },
  ];
  return (
    <>
      {actions.map(
        ({ text, icon, Dialog, shown }) =>
          shown && (
            <Button key={text} icon={icon} onClick={() => openDialog(<Dialog schedule={schedule} />)}>
              {text}
            </Button>
          ),
      )}
    </>
  );
}
