import { send, type Answer } from "../data/api";
import { capitalize, count, label, parseList, plural, withChoices } from "../data/format";
import { href } from "../data/route";
import { describeStopped, stops } from "../data/stops";
import { Unevaluated } from "../search/coverage";
import { usePreview, type Outcome } from "../ui/action";
import { Check, Field, useForm } from "../ui/form";
import { Notice } from "../ui/layout";
import { Findings, Headline, PlanDialog, useAllow, type PlanParts } from "../ui/plan";
import { TreeLink } from "../ui/values";
import { CanaryFields, canaryOption, noCanary } from "./canary";
import { confirmed } from "./confirmed";
import { Replaced, useDownstream } from "./downstream";
import { runName } from "./rerun";
import { FromStepInput, SkipStepsInput, useSteps } from "./step-input";

type Plan = Answer<"/trees/rerun", "post">;

/** The options that accept trees which are otherwise refused, each with the reasons for which it is offered. */
const overrides = [
  {
    name: "again",
    reasons: ["rerun_before", "rerun", "cut_short"],
    label: "Include trees that were rerun before, and reruns",
    hint: "Their work is repeated once more.",
  },
  {
    name: "repeat_once_only",
    reasons: ["once_only"],
    label: "Repeat once-only steps",
    hint: "Their effects, such as a payment, happen a second time.",
  },
  {
    name: "allow_undone",
    reasons: ["undo_failed"],
    label: "Include trees whose undo did not complete",
    hint: "Work that was not undone is done twice.",
  },
] as const;

function partsOf(plan: Plan): PlanParts {
  const partial = plan.unchecked > 0;
  const counts = [
    `${partial ? "At least " : ""}${plural(plan.repeated, "job runs", "jobs run")} again`,
    plan.reused > 0 && plural(plan.reused, "keeps its result", "keep their results"),
    plan.skipped && plural(plan.skipped, "step is skipped", "steps are skipped"),
  ];
  const work = (
    <>
      <Headline
        count={plural(plan.matched, "tree")}
      >{`from ${plural(plan.jobs, "matching job")}. ${counts.filter(Boolean).join(", ")}.`}</Headline>
      {plan.trees.length > 0 && (
        <p class="row small">
          <span class="muted">Reruns</span>
          {plan.trees.map((rerun) => (
            <span key={String(rerun.source)} class="wrap">
              <TreeLink id={rerun.source} />
              {` ${runName(rerun)}`}
            </span>
          ))}
          {plan.matched > plan.trees.length && <span class="muted">{`and ${count(plan.matched - plan.trees.length)} more`}</span>}
        </p>
      )}
    </>
  );
  const findings = (
    <>
      <Replaced plan={plan} />
      <Unevaluated of={plan} />
      {partial && (
        <Notice tone="info">{`The figures and warnings leave out ${plural(plan.unchecked, "tree")}. Each is checked just before its rerun.`}</Notice>
      )}
      <Findings warnings={plan.warnings} findings={plan.findings} unstated={plan.unstated_findings ?? []} />
      {Object.entries(plan.refused_by)
        .filter(([because]) => !(because in stops))
        .map(([because, n]) => (
          <Notice key={because} tone="warn">
            <strong>{`${plural(n, "tree")} refused: ${label(because).toLowerCase()}`}</strong>
            <span class="wrap">{capitalize(withChoices(plan.refusals.find((refusal) => refusal.because === because)?.detail ?? ""))}</span>
          </Notice>
        ))}
    </>
  );
  return { work, stops: { findings: plan.findings, refused: { counts: plan.refused_by, noun: "tree" } }, findings };
}

/** Plans and starts a rerun of every tree in which a job meets the conditions. */
export function RerunAllDialog({ where }: { where: string[] }) {
  const [form, bind] = useForm({
    from: "",
    skip: "",
    replace: false,
    again: false,
    repeat_once_only: false,
    allow_undone: false,
    undo_reused: false,
  });
  const [rollout, bindRollout] = useForm({ rate: "", canary: noCanary });
  const from = form.from.trim() || undefined;
  const { allow, allowed } = useAllow();
  const request = { ...form, where, from, allow, skip: parseList(form.skip), undo_reused: form.undo_reused && Boolean(from) };
  const body = () => ({ ...request, rate: rollout.rate.trim() || undefined, canary: canaryOption(rollout.canary) });
  const preview = usePreview([request, rollout], (signal) => send("post", "/trees/rerun", { ...body(), dry_run: true }, { signal }));
  const plan = preview.data;
  const steps = useSteps(plan?.trees[0]?.source ?? plan?.refusals[0]?.id);
  const { skip, again, allow_undone, undo_reused } = request;
  const downstream = useDownstream(
    { where, from, skip, allow, again, allow_undone, undo_reused, rate: rollout.rate.trim() || undefined },
    (body, signal) => send("post", "/trees/rerun/downstream", body, { signal }),
  );
  const scheduled = plan?.outdates || plan?.trees.some(({ period }) => period);
  const run = async (reason?: string): Promise<Outcome> => {
    const { bulk, refused_by } = await send("post", "/trees/rerun", { ...body(), ...confirmed(plan), reason });
    const message = describeStopped(refused_by, "tree");
    return bulk
      ? { next: href(`/bulks/${bulk.id}`), message, tone: "warn" }
      : { message: message || "Nothing matches any more.", tone: "warn" };
  };
  return (
    <PlanDialog
      title="Rerun trees"
      confirm={plan ? `Rerun ${plural(plan.matched, "tree")}` : "Rerun"}
      danger={form.replace}
      disabled={!preview.current || !plan?.matched}
      run={run}
      preview={preview}
      allowed={allowed}
      parts={plan && partsOf(plan)}
      {...downstream.dialog}
      options={
        <>
          {overrides.map(
            ({ name, reasons, ...texts }) =>
              !(downstream.dialog && name === "repeat_once_only") &&
              (form[name] || reasons.some((because) => plan?.refused_by[because])) && <Check key={name} {...texts} {...bind(name)} />,
          )}
          {!downstream.dialog && <CanaryFields {...bindRollout("canary")} />}
        </>
      }
      rareOptions={
        <>
          <div class="fields">
            <SkipStepsInput steps={steps} downstream={downstream.steps} {...bind("skip")} />
            <Field label="Rate" placeholder="No limit, or 30/min" hint="Trees are rerun oldest first." {...bindRollout("rate")} />
          </div>
          {from && (
            <Check
              label="Undo everything if a new tree fails"
              hint="For trees with an undo job. This includes the work that they reuse."
              {...bind("undo_reused")}
            />
          )}
        </>
      }
    >
      <p class="muted wrap">{["All trees with a matching job", ...where].join(" · ")}</p>
      <FromStepInput steps={steps} {...bind("from")} />
      <div class="halves choices">
        {(downstream.dialog || scheduled) && downstream.offer(plan?.outdates)}
        {!downstream.dialog && (
          <Check label="Replace stalled and dead trees" hint="Their live jobs and dead letters are cancelled." {...bind("replace")} />
        )}
      </div>
    </PlanDialog>
  );
}
