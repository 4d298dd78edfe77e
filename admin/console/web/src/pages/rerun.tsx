import { Repeat } from "lucide";
import type { ComponentChildren } from "preact";
import { get, send, type Schema } from "../data/api";
import { parseList, plural } from "../data/format";
import { periodName } from "../data/periods";
import { useQuery } from "../data/query";
import { href } from "../data/route";
import { fullName, scheduleOf } from "../data/runs";
import { useCan } from "../data/session";
import { isStopped } from "../data/stops";
import { usePreview } from "../ui/action";
import { Button } from "../ui/button";
import { openDialog } from "../ui/dialog";
import { Check, useForm } from "../ui/form";
import { Findings, Headline, PlanDialog, useAllow, useSticky, type PlanParts } from "../ui/plan";
import { stateOf } from "../ui/state";
import { Names } from "../ui/values";
import { Replaced, useDownstream } from "./downstream";
import { markDone, useRepeatOnce } from "./repeat-once";
import { SkipStepsInput, useSteps } from "./step-input";

type Job = Schema["Job"];

function nameOf({ id, kind, key }: { id: number; kind: string; key?: string }): string {
  return key || `${kind} #${id}`;
}

/** Names the run that a rerun repeats. The name of a pipeline's run includes its period, unless that is a tick. */
export function runName({ run = "", period = "" }: Schema["Rerun"]): string {
  return run.includes(period) ? run : `${run} ${periodName(period)}`.trim();
}

function partsOf(plan: Schema["Rerun"], remedy: ComponentChildren): PlanParts {
  return {
    work: (
      <>
        <Headline count={plural(plan.repeated, "job")}>
          {plan.reused > 0
            ? `in a new tree. ${plural(plan.reused, "other keeps its result", "others keep their results")}.`
            : "in a new tree."}
        </Headline>
        {runName(plan) && <Names label="Run" names={[runName(plan)]} />}
        <Names label="Repeats" names={markDone(plan.jobs.map(nameOf), plan.findings)} total={plan.repeated} />
        <Names label="Skips" names={plan.skipped?.map(nameOf)} />
      </>
    ),
    stopped: isStopped(plan.findings),
    stops: { findings: plan.findings },
    findings: (
      <>
        <Replaced plan={plan} />
        <Findings warnings={plan.warnings} findings={plan.findings} unstated={plan.unstated_findings ?? []} />
        {remedy}
      </>
    ),
  };
}

export function RerunDialog({ job, root }: { job: Job; root: Job }) {
  const from = job.parent ? `id:${job.id}` : undefined;
  const params = { id: job.tree };
  const [form, bind] = useForm({
    allow_undone: false,
    undo_reused: false,
    repeat_once_only: false,
    replace: root.place === "live",
    skip: "",
  });
  const once = useRepeatOnce();
  const { allow, allowed } = useAllow();
  const request = { ...form, from, skip: parseList(form.skip), repeat: once.repeat, allow };
  const steps = useSteps(job.tree);
  const states = usePreview(null, (signal) => get("/trees/{id}", { ...params, depth: 0 }, signal)).data?.end_states;
  const hasUndo = "coppice.on_failure_undoes" in ((root.meta ?? {}) as Record<string, string>);
  const preview = usePreview(request, (signal) => send("post", "/trees/{id}/rerun", { ...request, dry_run: true }, { params, signal }));
  const { allow_undone, undo_reused, skip } = request;
  const downstream = useDownstream({ tree: job.tree, from, skip, allow, allow_undone, undo_reused }, (body, signal) =>
    send("post", "/trees/rerun/downstream", body, { signal }),
  );
  const repeatsEffects = useSticky(!!preview.error?.message.includes("repeat-once-only"));
  const replaces = downstream.dialog ? root.place !== "history" : form.replace;
  const canSkip = downstream.steps || steps.some(({ key }) => key);
  const canUndo = from && hasUndo;
  const run = async (reason?: string) => {
    const { tree } = await send("post", "/trees/{id}/rerun", { ...request, reason }, { params });
    return { message: `Inserted tree #${tree}.`, next: href(`/trees/${tree}`) };
  };
  return (
    <PlanDialog
      title={from ? `Rerun from ${job.key ?? `job #${job.id}`}` : `Rerun tree #${job.tree}`}
      confirm={preview.data ? `Rerun ${plural(preview.data.repeated, "job")}` : "Rerun"}
      danger={form.replace}
      disabled={!preview.current}
      run={run}
      preview={preview}
      allowed={allowed}
      parts={preview.data && partsOf(preview.data, once.offer(preview.data.findings))}
      {...downstream.dialog}
      options={
        states?.some(({ state }) => state === "undo_failed") && (
          <Check
            label="Rerun although the undo did not complete"
            hint="Work that was not undone is done twice."
            {...bind("allow_undone")}
          />
        )
      }
      rareOptions={
        (canSkip || canUndo) && (
          <>
            {canSkip && <SkipStepsInput steps={steps} downstream={downstream.steps} {...bind("skip")} />}
            {canUndo && (
              <Check
                label="Undo everything if the new tree fails"
                hint="This includes the work that it reuses."
                {...bind("undo_reused")}
              />
            )}
          </>
        )
      }
    >
      <p class="muted wrap">{`A new tree repeats ${from ? "this job and all that depends on it" : "every job"}. The old one, ${fullName(root)}, ${replaces ? "is cancelled" : "stays as it is"}.`}</p>
      {scheduleOf(root) && downstream.offer(preview.data?.outdates)}
      {repeatsEffects && !downstream.dialog && (
        <Check label="Repeat once-only effects" hint="They happen a second time." {...bind("repeat_once_only")} />
      )}
      {root.place === "dead" && !downstream.dialog && (
        <Check label="Replace the failed tree" hint="Its dead letters are cancelled." {...bind("replace")} />
      )}
    </PlanDialog>
  );
}

/** Returns the root of a job's tree, once it has been read. */
export function useRoot(job: Job | undefined): Job | undefined {
  const root = useQuery("/jobs/{id}", job?.parent ? { id: job.tree, failures: 0 } : null, { every: 10 });
  return job?.parent ? root.data : job;
}

/** Reruns all of a tree that is known only by its id. */
export function RerunTreeButton({ tree }: { tree: number }) {
  const root = useQuery("/jobs/{id}", { id: tree, failures: 0 }, { every: 10 }).data;
  return root ? <RerunButton job={root} root={root} /> : null;
}

/** Reruns a tree from this job, or all of it if the job is its root. The tree must have ended, or be stalled: then the rerun replaces it. */
export function RerunButton({ job, root }: { job: Job; root: Job | undefined }) {
  const operator = useCan("operate");
  const live = root?.place === "live";
  if (!operator || !root || (live && stateOf(root) !== "stalled")) return null;
  return (
    <Button icon={Repeat} onClick={() => openDialog(<RerunDialog job={job} root={root} />)}>
      {(live ? "Replace" : "Rerun") + (job.parent ? " from here" : "")}
    </Button>
  );
}
