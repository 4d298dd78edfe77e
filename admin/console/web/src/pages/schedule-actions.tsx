import { History, Pause, Pencil, Play, Trash2, Zap } from "lucide";
import { get, send, type Schema } from "../data/api";
import { plural } from "../data/format";
import { canBackfill } from "../data/periods";
import { href } from "../data/route";
import { useCan } from "../data/session";
import { isStopped } from "../data/stops";
import { ActionDialog, Previewed, usePreview, type Outcome } from "../ui/action";
import { Button } from "../ui/button";
import { Description } from "../ui/description";
import { openDialog } from "../ui/dialog";
import { Field, useForm } from "../ui/form";
import { Notice } from "../ui/layout";
import { Findings, Headline, PlanDialog, useAllow } from "../ui/plan";
import { Names } from "../ui/values";
import { BackfillDialog } from "./backfill";
import { FailureJobsNotice } from "./failure-jobs";
import { Lifts } from "./lifts";
import { markDone } from "./repeat-once";
import { overlapPolicies, ScheduleDialog } from "./schedule-dialog";
import { describeDefault } from "./schedule-params";
import type { Step } from "./step-input";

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
      <Field label="Note" placeholder="Optional; shown with the schedule and in the audit log" autofocus {...bind("note")} name="reason" />
    </ActionDialog>
  );
}

export function ResumeDialog({ schedule: { name } }: { schedule: { name: string } }) {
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

/** Returns the values that a run would get if it started when the schedule was read. */
function defaultsOf({ params = [], default_dates }: Schema["Schedule"]): Record<string, string> {
  return { ...Object.fromEntries(params.map((param) => [param.name, param.default ?? ""])), ...default_dates };
}

function hintFor(param: Schema["ScheduleParam"], zone: string): string {
  if (param.date || param.time) return `Default: ${describeDefault(param)}, in ${zone}`;
  return param.default == null ? "Required" : `Default: ${describeDefault(param)}`;
}

function TriggerDialog({ schedule }: Props) {
  const { name, overlap, zone, params: declared = [] } = schedule;
  const [form, bind] = useForm({ overlap });
  const [values, bindParam] = useForm(defaultsOf(schedule));
  const required = declared.filter((param) => param.default == null);
  const complete = required.every((param) => values[param.name]);
  const { allow, allowed } = useAllow();
  // Defaults are not sent, because the server may have concealed them.
  const trigger = (defaults: Record<string, string>, body: { dry_run?: boolean; reason?: string }, signal?: AbortSignal) => {
    const given = Object.fromEntries(Object.entries(values).filter(([param, value]) => value !== defaults[param]));
    return send(
      "post",
      "/schedules/{name}/trigger",
      { ...body, overlap: form.overlap, params: given, allow },
      { params: { name }, signal },
    );
  };
  const preview = usePreview([form.overlap, values, allow], async (signal) =>
    complete ? trigger(defaultsOf(schedule), { dry_run: true }, signal) : null,
  );
  const run = async (reason?: string): Promise<Outcome> => {
    // If the day has changed since the form opened, the run must still get the date that the form shows.
    const current = await get("/schedules/{name}", { name, runs: 1 });
    const { run } = await trigger(defaultsOf(current.schedule), { reason });
    if (run?.job) return { message: `Started job #${run.job}.` };
    return { tone: run?.state === "skipped" ? "warn" : "good", message: `The run is ${run?.state}: ${run?.explanation}.` };
  };
  const busy = preview.data?.in_progress ?? 0;
  // A run of which only the undo job is left is not cancelled.
  const cancels = form.overlap === "cancel" ? busy - (preview.data?.undoing ?? 0) : 0;
  const inTurn = form.overlap === "queue" || form.overlap === "wait";
  const steps = (schedule.job as { children?: Step[] } | undefined)?.children ?? [];
  const names = steps.map(({ key, kind }) => key ?? kind ?? "signal");
  const parts = preview.data && {
    work: (
      <>
        {busy > 0 && form.overlap === "skip" ? (
          <Headline count="No run">of this schedule starts while another is in progress, unless you choose otherwise below.</Headline>
        ) : (
          <Headline count="1 run">{`of ${name}, ${busy > 0 && inTurn ? "after those in progress" : "even if it is paused"}. Its ticks stay as they are.`}</Headline>
        )}
        <Names label="Steps" names={markDone(names, preview.data.findings)} />
      </>
    ),
    stopped: isStopped(preview.data.findings),
    stops: { findings: preview.data.findings },
    findings: (
      <>
        {busy > 0 && (
          <Notice tone="warn">
            {`${plural(busy, "earlier run is", "earlier runs are")} still in progress.`}
            <Field label="For this run" options={Object.entries(overlapPolicies)} {...bind("overlap")} />
          </Notice>
        )}
        <FailureJobsNotice plan={preview.data} />
        <Findings findings={preview.data.findings} />
      </>
    ),
  };
  return (
    <PlanDialog
      title={`Trigger schedule ${name}`}
      confirm={cancels > 0 ? `Cancel ${plural(cancels, "run")} and trigger` : "Trigger"}
      danger={cancels > 0}
      disabled={!preview.current || !complete}
      run={run}
      preview={preview}
      parts={parts}
      allowed={allowed}
    >
      <Description text={schedule.description} />
      {declared.map((param, i) => (
        <Field
          key={param.name}
          label={param.name}
          placeholder={schedule.default_dates?.[param.name]}
          hint={[param.description, hintFor(param, zone)].filter(Boolean).join("\n")}
          required={required.includes(param)}
          autofocus={i === 0}
          {...bindParam(param.name)}
          name={`params.${param.name}`}
        />
      ))}
    </PlanDialog>
  );
}

function DeleteDialog({ schedule: { name, runs_started } }: Props) {
  const preview = usePreview(null, (signal) => send("post", "/schedules/{name}/delete", { dry_run: true }, { params: { name }, signal }));
  const run = async (reason?: string) => {
    await send("post", "/schedules/{name}/delete", { reason }, { params: { name } });
    return { message: `Deleted schedule ${name}.`, next: href("/schedules") };
  };
  return (
    <ActionDialog danger title={`Delete schedule ${name}`} confirm="Delete" run={run}>
      <p>{`This deletes the schedule and the record of its ${plural(runs_started, "run")}, and cannot be undone. Jobs that it inserted are unaffected.`}</p>
      <Previewed preview={preview}>
        {({ warnings }) =>
          warnings?.map((text) => (
            <Notice key={text} tone="warn">
              {text}
            </Notice>
          ))
        }
      </Previewed>
    </ActionDialog>
  );
}

export function ScheduleActions({ schedule }: Props) {
  const operator = useCan("operate") && schedule.state !== "removed";
  const admin = useCan("administer");
  const paused = schedule.paused_at !== null;
  const actions = [
    { text: "Trigger", icon: Zap, Dialog: TriggerDialog, shown: operator },
    { text: "Backfill", icon: History, Dialog: BackfillDialog, shown: operator && canBackfill(schedule) },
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
