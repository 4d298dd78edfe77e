import { send, type Answer } from "../data/api";
import { capitalize, count, label, parseList, plural } from "../data/format";
import { href } from "../data/route";
import { Unevaluated } from "../search/coverage";
import { ActionDialog, Previewed, usePreview, type Outcome } from "../ui/action";
import { Check, Field, useForm } from "../ui/form";
import { Figure, Figures, Notice } from "../ui/layout";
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
    reasons: ["rerun_before", "rerun"],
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

function PlanSummary({ plan }: { plan: Plan }) {
  const partial = plan.unchecked > 0;
  return (
    <>
      <Figures>
        <Figure name="Trees" value={count(plan.matched)} note={`from ${plural(plan.jobs, "matching job")}`} />
        <Figure name="Repeated" value={count(plan.repeated, partial)} note="jobs run again" />
        <Figure name="Reused" value={count(plan.reused, partial)} note="jobs keep their results" />
        {!!plan.skipped && <Figure name="Skipped" value={count(plan.skipped, partial)} note="steps do not run" />}
        <Figure name="Refused" value={count(plan.refused, partial)} note="trees are not rerun" />
      </Figures>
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
      <Replaced plan={plan} />
      <Unevaluated of={plan} />
      {partial && (
        <Notice tone="info">{`The figures and warnings leave out ${plural(plan.unchecked, "tree")}. Each is checked when its turn comes.`}</Notice>
      )}
      {plan.warnings.map((text) => (
        <Notice key={text} tone="warn">
          {capitalize(text)}
        </Notice>
      ))}
      {Object.entries(plan.refused_by).map(([because, n]) => (
        <Notice key={because} tone="warn">
          <strong>{`${plural(n, "tree")} refused: ${label(because).toLowerCase()}`}</strong>
          <span class="wrap">{capitalize(plan.refusals.find((refusal) => refusal.because === because)?.detail ?? "")}</span>
        </Notice>
      ))}
    </>
  );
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
  const request = { ...form, where, from, skip: parseList(form.skip), undo_reused: form.undo_reused && Boolean(from) };
  const preview = usePreview(request, (signal) => send("post", "/trees/rerun", { ...request, dry_run: true }, { signal }));
  const plan = preview.data;
  const steps = useSteps(plan?.trees[0]?.source ?? plan?.refusals[0]?.id);
  const { skip, again, allow_undone, undo_reused } = request;
  const downstream = useDownstream(
    { where, from, skip, again, allow_undone, undo_reused, rate: rollout.rate.trim() || undefined },
    (body, signal) => send("post", "/trees/rerun/downstream", body, { signal }),
  );
  const scheduled = plan?.outdates || plan?.trees.some(({ period }) => period);
  const run = async (reason?: string): Promise<Outcome> => {
    const pace = { rate: rollout.rate.trim() || undefined, canary: canaryOption(rollout.canary) };
    const { bulk } = await send("post", "/trees/rerun", { ...request, ...pace, ...confirmed(plan), reason });
    return bulk ? { next: href(`/bulks/${bulk.id}`) } : { message: "Nothing matches any more.", tone: "warn" };
  };
  return (
    <ActionDialog
      wide
      title="Rerun trees"
      confirm={plan ? `Rerun ${plural(plan.matched, "tree")}` : "Rerun"}
      danger={form.replace}
      disabled={!preview.current || !plan?.matched}
      run={run}
      {...downstream.action}
    >
      <p class="muted wrap">{["All trees with a matching job", ...where].join(" · ")}</p>
      <div class="halves">
        <FromStepInput steps={steps} {...bind("from")} />
        <SkipStepsInput steps={steps} downstream={downstream.steps} {...bind("skip")} />
      </div>
      {(downstream.plan || scheduled) && downstream.offer(plan?.outdates)}
      {downstream.plan ?? <Previewed preview={preview}>{(plan) => <PlanSummary plan={plan} />}</Previewed>}
      {overrides.map(
        ({ name, reasons, ...texts }) =>
          !(downstream.plan && name === "repeat_once_only") &&
          (form[name] || reasons.some((because) => plan?.refused_by[because])) && <Check key={name} {...texts} {...bind(name)} />,
      )}
      {!downstream.plan && (
        <Check label="Replace stalled and dead trees" hint="Their live jobs and dead letters are cancelled." {...bind("replace")} />
      )}
      {from && (
        <Check
          label="Undo everything if a new tree fails"
          hint="For trees with an undo job. This includes the work that they reuse."
          {...bind("undo_reused")}
        />
      )}
      <div class="halves">
        {!downstream.plan && <CanaryFields {...bindRollout("canary")} />}
        <Field label="Rate" placeholder="No limit, or 30/min" hint="Trees are rerun oldest first." {...bindRollout("rate")} />
      </div>
    </ActionDialog>
  );
}
