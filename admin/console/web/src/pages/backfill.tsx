import { Ban } from "lucide";
import type { ComponentChildren } from "preact";
import { get, send, type Schema } from "../data/api";
import { capitalize, count, duration, parseList, plural } from "../data/format";
import { parsePeriods, periodName, periodParam } from "../data/periods";
import { useCan } from "../data/session";
import { ActionDialog, usePreview, type Outcome } from "../ui/action";
import { Button } from "../ui/button";
import { openDialog, opening } from "../ui/dialog";
import { Check, Field, useForm } from "../ui/form";
import { Card } from "../ui/layout";
import { Findings, Headline, PlanDialog, useAllow, type PlanParts } from "../ui/plan";
import { ProgressBar } from "../ui/progress";
import { State } from "../ui/state";
import { Names, Time } from "../ui/values";
import { Notes, useDownstream } from "./downstream";
import { useRepeatOnce } from "./repeat-once";
import { SkipStepsInput, type Step } from "./step-input";

type Schedule = Schema["Schedule"];
type Backfill = Schema["ScheduleBackfill"];

function unitOf(schedule: Schedule): string {
  return periodParam(schedule) ? "period" : "tick";
}

function handled(backfill: Backfill): number {
  return backfill.done + (backfill.omitted ?? 0);
}

/** What a backfill runs, and without which steps. */
function Contents({ backfill: { periods, param, skip } }: { backfill: Backfill }) {
  return (
    <>
      <Names label={param ? `Runs for ${param}` : "Runs for"} names={periods?.map(periodName)} />
      <Names label="Skips" names={skip} />
    </>
  );
}

function partsOf(plan: Backfill, unit: string, inTurn: boolean, remedy: ComponentChildren): PlanParts {
  const { ticks, pace, withheld, already_run: done } = plan;
  const notes = [
    ticks > 1 && (inTurn ? "Each run waits for the one before it to end." : "The oldest starts first."),
    ticks > pace && `Starting them takes at least ${duration((ticks - 1) / pace)}.`,
    done > 0 && !plan.missing && `${plural(done, `other ${unit} has`, `other ${unit}s have`)} already run.`,
    withheld && `${count(withheld)} left out: resolved by hand, or not undone.`,
  ];
  return {
    work: (
      <>
        <Headline count={plural(ticks, unit)}>{["will run.", ...notes].filter(Boolean).join(" ")}</Headline>
        <Contents backfill={plan} />
      </>
    ),
    stops: { findings: plan.findings },
    findings: (
      <>
        <Notes notes={plan.notes} />
        <Findings warnings={[plan.warning]} findings={plan.findings} />
        {remedy}
      </>
    ),
  };
}

/** The first values of the form. */
export interface BackfillForm {
  periods?: string[];
  missing?: boolean;
  rerun?: boolean;
  downstream?: boolean;
  skip?: string[];
  from?: string;
  to?: string;
}

/** Returns a handler that reads a schedule, and opens its backfill. */
export function backfilling(name: string, form: BackfillForm) {
  return opening(async () => <BackfillDialog schedule={(await get("/schedules/{name}", { name, runs: 1 })).schedule} {...form} />);
}

export function BackfillDialog({ schedule, ...first }: BackfillForm & { schedule: Schedule }) {
  const { periods = [], missing = false, rerun = false, skip = [], from = "", to = "" } = first;
  const { name, zone, overlap } = schedule;
  const param = periodParam(schedule);
  const unit = unitOf(schedule);
  const steps = (schedule.job as { children?: Step[] } | undefined)?.children ?? [];
  const { allow, allowed } = useAllow();
  const [form, bind] = useForm({ periods: periods.join(", "), missing, from, to, skip: skip.join(", "), pace: "", rerun });
  const named = parsePeriods(form.periods);
  const request = {
    ...form,
    periods: named.length > 0 ? named : undefined,
    from: form.from.trim() || undefined,
    to: form.to.trim() || undefined,
    skip: parseList(form.skip),
    allow,
    pace: form.pace.trim() || undefined,
  };
  const selected = request.from || request.missing || request.periods;
  const once = useRepeatOnce();
  const [effects, bindEffects] = useForm({ repeat_once_only: false });
  const plain = { ...request, ...effects, repeat: once.repeat };
  const preview = usePreview(plain, async (signal) =>
    selected ? send("post", "/schedules/{name}/backfill", { ...plain, dry_run: true }, { params: { name }, signal }) : null,
  );
  const plan = preview.current ? preview.data : null;
  const downstream = useDownstream(
    selected ? request : null,
    (body, signal) => send("post", "/schedules/{name}/backfill/downstream", body, { params: { name }, signal }),
    first.downstream,
  );
  const run = async (reason?: string): Promise<Outcome> => {
    // Time passes while the plan is read, so the request is limited to what the plan showed.
    const shown = {
      ...(request.from && { from: plan?.from, to: plan?.to }),
      ...(request.missing && { periods: plan?.periods }),
      max_ticks: plan?.ticks,
    };
    const { ticks, notes = [] } = await send("post", "/schedules/{name}/backfill", { ...plain, ...shown, reason }, { params: { name } });
    const message = `Started a backfill of ${plural(ticks, unit)}.`;
    // The limited request may no longer select the periods that were stopped.
    const stopped = [...(plan?.notes ?? []), ...notes].find((note) => note.reason === "stopped");
    return stopped ? { message: `${message} ${stopped.text}.`, tone: "warn" } : { message };
  };
  const skipInput = (downstream.steps || steps.length > 0 || schedule.job === "(hidden)") && (
    <SkipStepsInput steps={steps} downstream={downstream.steps} {...bind("skip")} />
  );
  const range = (
    <div class="stack tight">
      <div class="fields">
        <Field
          label="From"
          placeholder="2027-01-31, or 3d ago"
          required={!param && named.length === 0}
          autofocus={!param}
          {...bind("from")}
        />
        <Field label="To" placeholder="Now" {...bind("to")} />
      </div>
      <p class="muted small">{`These select by the time of the tick. Both ends are included, and times without an offset are in ${zone}.`}</p>
    </div>
  );
  return (
    <PlanDialog
      title={`Backfill schedule ${name}`}
      confirm={plan ? `Run ${plural(plan.ticks, unit)}` : "Run"}
      disabled={!plan?.ticks}
      run={run}
      preview={preview}
      allowed={allowed}
      parts={preview.data && partsOf(preview.data, unit, overlap !== "allow", once.offer(preview.data.findings))}
      {...downstream.dialog}
      options={skip.length > 0 && skipInput}
      rareOptions={
        <>
          {param && from === "" && range}
          <div class="fields">
            {skip.length === 0 && skipInput}
            <Field label="Ticks per second" placeholder="The schedule's pace, or 30/min" {...bind("pace")} />
          </div>
          {form.rerun && !downstream.steps && (
            <Check label="Repeat once-only effects" hint="They happen a second time." {...bindEffects("repeat_once_only")} />
          )}
        </>
      }
    >
      {param ? (
        <>
          <Field
            label="Periods"
            placeholder={form.missing ? "All that are missing" : "2027-01-31, 2027-02-03..2027-02-07"}
            hint={`Values or ranges of ${param.name}.${param.time ? ` A date means that whole day in ${zone}.` : ""}`}
            autofocus
            {...bind("periods")}
          />
          {from !== "" && range}
        </>
      ) : (
        range
      )}
      <div class="halves choices">
        <Check
          label={form.missing ? "Run failed and partly done periods from the start" : `Include ${unit}s that have already run`}
          hint="Their completed steps run again."
          {...bind("rerun")}
        />
        {downstream.offer(plan?.outdates)}
        {param && <Check label="Only missing periods" {...bind("missing")} />}
      </div>
    </PlanDialog>
  );
}

function CancelDialog({ schedule, backfill }: { schedule: Schedule; backfill: Backfill }) {
  const { name } = schedule;
  const run = async (reason?: string) => {
    await send("post", "/schedules/{name}/backfill/cancel", { reason }, { params: { name } });
    return { message: "Cancelled the backfill." };
  };
  return (
    <ActionDialog danger title={`Cancel the backfill of ${name}`} confirm="Cancel the backfill" run={run}>
      <p>{`${count(backfill.ticks - handled(backfill))} of ${plural(backfill.ticks, unitOf(schedule))} will not run. Runs that have started continue.`}</p>
    </ActionDialog>
  );
}

/** The progress of a schedule's latest backfill. */
export function BackfillCard({ schedule, backfill: b }: { schedule: Schedule; backfill: Backfill }) {
  const cancellable = useCan("operate") && !b.finished_at;
  return (
    <Card
      title="Backfill"
      actions={
        <>
          <State state={b.progress.state} />
          {cancellable && (
            <Button icon={Ban} onClick={() => openDialog(<CancelDialog schedule={schedule} backfill={b} />)}>
              Cancel
            </Button>
          )}
        </>
      }
    >
      <ProgressBar large progress={b.progress} />
      <p class="muted">
        {plural(b.ticks, unitOf(schedule))}
        {!b.periods?.length && (
          <>
            {" from "}
            <Time exact at={b.from} zone={schedule.zone} /> to <Time exact at={b.to} zone={schedule.zone} />
          </>
        )}
        , started <Time at={b.started_at} zone={schedule.zone} /> by <span>{b.actor}</span>
      </p>
      <Contents backfill={b} />
      {b.warning && <p class="muted wrap">{capitalize(b.warning)}</p>}
    </Card>
  );
}
