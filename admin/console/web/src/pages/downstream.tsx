import { useState } from "preact/hooks";
import { send, type Schema } from "../data/api";
import { capitalize, label, parseList, plural, sum, withChoices } from "../data/format";
import { groupBy, refName } from "../data/needs";
import { periodName } from "../data/periods";
import { href } from "../data/route";
import { describeStopped, isStopped, stops } from "../data/stops";
import { usePreview, type Outcome } from "../ui/action";
import { Check, useForm } from "../ui/form";
import { Notice } from "../ui/layout";
import { Findings, Headline, PlanDialog, useAllow, type PlanParts } from "../ui/plan";
import { Table, type Column } from "../ui/table";
import { Names } from "../ui/values";
import { RepairGraph } from "./pipeline-graph";
import { notRepeated, stepsDone, useRepeatOnce } from "./repeat-once";
import { SkipStepsInput } from "./step-input";

type Plan = Schema["Downstream"];
type Run = Schema["DownstreamRun"];

/** Says what a rerun cancels in the trees that it replaces. */
export function Replaced({ plan }: { plan: { cancelled_jobs?: number; cancelled_dead_letters?: number } }) {
  const { cancelled_jobs: jobs, cancelled_dead_letters: letters } = plan;
  const text = [jobs && plural(jobs, "live job"), letters && plural(letters, "dead letter")].filter(Boolean).join(" and ");
  return text && <Notice tone="warn">{`This cancels ${text}, and cannot be undone.`}</Notice>;
}

/** The reasons for running a step that the reader may not expect. */
const surprises: Record<string, string> = { input: " (for its result)", unfinished: " (unfinished)", once_only: notRepeated };

function stepsOf({ steps }: Run): string {
  return steps.map(({ name, why }) => (name || "The whole run") + (surprises[why] ?? "")).join(", ");
}

function rowKey(run: Run): string {
  return JSON.stringify([run.schedule, stepsOf(run), run.skipped]);
}

function periodsOf(runs: Run[]): string[] {
  const names = runs.map(({ period }) => periodName(period));
  return names.length <= 3 ? names : [plural(names.length, "period"), `from ${names[0]}`, `to ${names.at(-1)}`];
}

/** A row stands for the runs of one pipeline that repeat the same steps. */
const columns: Column<[Run, ...Run[]]>[] = [
  { name: "Pipeline", cell: ([run]) => <strong class="pipeline-name">{run.schedule}</strong> },
  {
    name: "Periods",
    cell: (runs) =>
      periodsOf(runs).map((text, i) => (
        <div key={i} class="nowrap">
          {text}
        </div>
      )),
  },
  {
    name: "Steps",
    kind: "main",
    cell: ([run]) => (
      <>
        <div class="wrap">{stepsOf(run)}</div>
        {run.skipped && <div class="muted wrap">{`Skips ${run.skipped.join(", ")}`}</div>}
      </>
    ),
  },
];

function cancelledBy(runs: Run[]) {
  return {
    cancelled_jobs: sum(runs.map((run) => run.cancelled_jobs ?? 0)),
    cancelled_dead_letters: sum(runs.map((run) => run.cancelled_dead_letters ?? 0)),
  };
}

/** With more rows than this, the table of steps follows the findings. */
const maxRowsFirst = 8;

/** Returns the runs of a plan, in which the once-only steps that will find their work done have that as their reason. */
function runsOf({ runs, findings }: Plan): Run[] {
  const done = new Set(stepsDone(findings).map(({ schedule, period = "", step = "" }) => JSON.stringify([schedule, period, step])));
  return runs.map((run) => ({
    ...run,
    steps: run.steps.map((step) =>
      done.has(JSON.stringify([run.schedule, run.period, step.name])) ? { ...step, why: "once_only" } : step,
    ),
  }));
}

function countLeftOut({ left_out }: Plan): Record<string, number> {
  return Object.fromEntries(groupBy(left_out, (run) => run.because).map((runs) => [runs[0].because, runs.length]));
}

function partsOf(plan: Plan): PlanParts {
  const runs = runsOf(plan);
  const done = runs.flatMap((run) => run.steps).filter(({ why }) => why === "once_only").length;
  const rows = groupBy(runs, rowKey);
  const table = rows.length > 0 && (
    <div class="card">
      <Table name="Steps that run" columns={columns} rows={rows} keyOf={([run]) => rowKey(run)} />
    </div>
  );
  const nodes = groupBy(plan.runs, (run) => run.schedule).map((runs) => {
    const text = plural(sum(runs.map((run) => run.steps.length)), "step");
    return { name: runs[0].schedule, mark: "planned", text };
  });
  const isLong = rows.length > maxRowsFirst;
  return {
    work: table ? (
      <>
        <Headline count={plural(plan.steps, "step")}>
          {`in ${plural(plan.runs.length, "run")} of ${plural(plan.pipelines, "pipeline")}, each after the steps that it needs.` +
            (done > 0 ? ` ${plural(done, "is", "are")} once-only, and will be skipped.` : "")}
        </Headline>
        <RepairGraph nodes={nodes} />
        {isLong ? <p class="muted">All steps are listed below.</p> : table}
      </>
    ) : (
      <Notice tone="info">
        {isStopped(plan.findings) || plan.stays_outdated ? "Nothing is left to run." : "There is nothing to repeat."}
      </Notice>
    ),
    stops: { findings: plan.findings, refused: { counts: countLeftOut(plan), noun: "run" } },
    findings: (
      <>
        <Replaced plan={cancelledBy(plan.runs)} />
        {plan.stays_outdated && (
          <Notice tone="warn">
            <strong>{`${plural(plan.stays_outdated.length, "once-only step stays", "once-only steps stay")} outdated`}</strong>
            <span>That work was done with the old data. Correct it by hand, and then accept it under Pipelines.</span>
            <Names label="Steps" names={plan.stays_outdated.map(refName)} />
          </Notice>
        )}
        {groupBy(
          plan.left_out.filter((run) => !(run.because in stops)),
          (run) => run.because,
        ).map((runs) => (
          <Notice key={runs[0].because} tone="warn">
            <strong>{`${plural(runs.length, "run")} left out: ${label(runs[0].because).toLowerCase()}`}</strong>
            <span class="wrap">{capitalize(withChoices(runs[0].detail))}</span>
            <Names label="Runs" names={runs.map((run) => refName(run) || `Tree #${run.tree}`)} />
          </Notice>
        ))}
        <Notes notes={plan.notes} />
        <Findings warnings={plan.warnings} findings={plan.findings} unstated={plan.unstated_findings ?? []} />
      </>
    ),
    rest: isLong && table,
  };
}

/** Names the periods that a backfill leaves out, or does not run from the start. */
export function Notes({ notes }: Pick<Plan, "notes">) {
  const stoppedFirst = notes?.toSorted((a, b) => Number(b.reason === "stopped") - Number(a.reason === "stopped"));
  return stoppedFirst?.map(({ reason, text }) => (
    <Notice key={reason} tone={reason === "stopped" ? "bad" : reason === "continued" ? "info" : "warn"}>
      {text}
    </Notice>
  ));
}

interface Options {
  dry_run?: boolean;
  reason?: string;
  repeat_once_only: boolean;
  repeat?: string[];
  plan_digest?: string;
}

/**
 * Lets the dialog of a rerun or a backfill also repeat what was built on it. While that is chosen, dialog replaces the dialog's own
 * props, and steps its suggestions of what to skip. A null request is not complete yet.
 */
export function useDownstream<R extends object>(
  request: R | null,
  post: (body: R & Options, signal?: AbortSignal) => Promise<Plan>,
  atFirst = false,
) {
  const [{ chosen, repeat_once_only }, bind] = useForm({ chosen: atFirst, repeat_once_only: false });
  const once = useRepeatOnce({ withPipeline: true });
  const body = chosen && request && { ...request, repeat_once_only, repeat: once.repeat };
  const [revision, setRevision] = useState(0);
  const preview = usePreview([body, revision], async (signal) => (body ? post({ ...body, dry_run: true }, signal) : null));
  const plan = preview.data;
  const offer = (outdates = 0) => (
    <Check
      label="Also repeat what is downstream"
      hint={
        outdates > 0
          ? `Otherwise ${plural(outdates, "step")} that needed this work will be outdated.`
          : "The steps that needed this work, in all pipelines, and the steps after them."
      }
      {...bind("chosen")}
    />
  );
  if (!chosen) return { offer };

  const run = async (reason?: string): Promise<Outcome> => {
    try {
      const result = body && (await post({ ...body, plan_digest: plan?.plan_digest, reason }));
      if (!result || !result.bulk) return { message: "Nothing is left to repeat.", tone: "warn" };
      return { next: href(`/bulks/${result.bulk.id}`), message: describeStopped(countLeftOut(result), "run"), tone: "warn" };
    } catch (error) {
      setRevision(revision + 1); // the plan may have changed while the dialog was open
      throw error;
    }
  };
  const parts = plan && partsOf(plan);
  const names = plan?.runs.flatMap(({ schedule, steps }) => steps.flatMap(({ name }) => (name ? `${schedule}:${name}` : [])));
  return {
    offer,
    steps: [...new Set(names)].map((key) => ({ key })),
    dialog: {
      confirm: plan ? `Run ${plural(plan.steps, "step")}` : "Run",
      danger: Object.values(cancelledBy(plan?.runs ?? [])).some(Boolean),
      disabled: !preview.current || !plan?.runs.length,
      run,
      preview,
      parts: parts && {
        ...parts,
        findings: (
          <>
            {parts.findings}
            {once.offer(plan?.findings)}
            {(repeat_once_only || plan?.left_out.some(({ because }) => because === "once_only")) && (
              <Check
                label="Repeat once-only effects"
                hint="A payment, or work that an operator completed, happens a second time."
                {...bind("repeat_once_only")}
              />
            )}
          </>
        ),
      },
    },
  };
}

/** Repeats the steps that are outdated in some periods of a schedule or in one tree, and all that is downstream of them. */
export function RepeatOutdatedDialog({ remedy: { schedule: name, periods, tree, from, rerun, skip } }: { remedy: Schema["Remedy"] }) {
  const [form, bind] = useForm({ skip: skip?.join(", ") ?? "" });
  const { allow, allowed } = useAllow();
  const { dialog, steps } = useDownstream(
    { skip: parseList(form.skip), allow },
    (body, signal) =>
      tree
        ? send("post", "/trees/rerun/downstream", { ...body, tree, from }, { signal })
        : send("post", "/schedules/{name}/backfill/downstream", { ...body, periods, rerun }, { params: { name }, signal }),
    true,
  );
  const skipInput = <SkipStepsInput steps={[]} downstream={steps} {...bind("skip")} />;
  return (
    dialog && (
      <PlanDialog title="Repeat outdated steps" {...dialog} allowed={allowed} options={skip && skipInput} rareOptions={!skip && skipInput}>
        <p class="muted">This repeats the outdated steps, the steps after them, and all that needed those.</p>
      </PlanDialog>
    )
  );
}
