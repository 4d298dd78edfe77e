import type { ComponentChildren } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { get, send, type Schema } from "../data/api";
import { capitalize, count, effectsInFlight, parseNumber, plural, sum } from "../data/format";
import { href } from "../data/route";
import { FieldInput } from "../search/completion";
import { Unevaluated } from "../search/coverage";
import { ActionDialog, Previewed, usePreview, type Outcome, type Preview } from "../ui/action";
import { Check, Choice, Field, useForm } from "../ui/form";
import { Figure, Figures, Notice } from "../ui/layout";
import { JobLink, TreeLink } from "../ui/values";
import { CanaryFields, canaryOption, noCanary } from "./canary";
import { confirmed } from "./confirmed";
import { Scope, similarJobs, type DeadSelection } from "./dead-selection";
import { Lifts } from "./lifts";
import { RetriedPeriods, SelectedCauses, Unselected, unselectedWarnings } from "./retry-contents";
import { Differences, Superseded } from "./retry-differences";
import { Unusual } from "./traits";

type Plan = Schema["PlanResult"];
type Orphans = "leave" | "reopen" | "detach";

const defaults = {
  release: false,
  skip_superseded: false,
  superseded_by: "",
  again: false,
  allow_undone: false,
  orphans: "leave" as Orphans,
  only: false,
  delay: "",
  spread: "",
  priority: "",
  canary: noCanary,
  stop: false,
  stopPercent: "20",
  rate: "",
};
type Form = typeof defaults;

/** Returns the options that decide what is restored. */
function restoreOptions(form: Form) {
  return {
    release: form.release,
    skip_superseded: form.skip_superseded,
    superseded_by: form.superseded_by.trim() || undefined,
    again: form.again,
    allow_undone: form.allow_undone,
    only: form.only,
    reopen: form.orphans === "reopen",
    detach: form.orphans === "detach",
    delay: form.delay.trim() || undefined,
    spread: form.spread.trim() || undefined,
    priority: parseNumber("Priority", form.priority),
  };
}

/** Returns the options that decide how fast. */
function rolloutOptions(form: Form) {
  return {
    rate: form.rate.trim() || undefined,
    canary: canaryOption(form.canary),
    stop: form.stop ? { share: (parseNumber("Failure threshold", form.stopPercent.replace("%", "")) ?? 0) / 100 } : undefined,
  };
}

/** Returns the first few jobs or trees that a line of the plan is about. */
function examples(plan: Plan, warning: Schema["Warning"]): ComponentChildren[] {
  const keys = (list: Plan["held_keys"]) =>
    list.map((k) => (
      <>
        <JobLink id={k.id} /> <code>{k.key}</code>, newer job <JobLink id={k.by} />
      </>
    ));
  switch (warning.type) {
    case "held":
      return plan.held_trees.map((t) => (
        <>
          Tree <TreeLink id={t.root_id} />: {plural(t.jobs, "job")}
        </>
      ));
    case "orphans":
      return plan.orphan_groups.map((g) => (
        <>
          Parent <JobLink id={g.parent_id} />: {plural(g.entries, "orphan")}
        </>
      ));
    case "keys_held":
      return keys(plan.held_keys);
    case "keys_completed":
      return keys(plan.completed_keys);
    case "finalizers":
      return plan.finalizers.map((f) => (
        <>
          <JobLink id={f.id} />: {f.state}
        </>
      ));
    case "in_flight":
      return plan.half_done.map((s) => {
        const { isOnce, steps } = effectsInFlight(s.step);
        return isOnce ? (
          <>
            <JobLink id={s.id} /> is once-only, and its work may have happened. If it did, complete the job instead.
          </>
        ) : (
          <>
            <JobLink id={s.id} /> in step <code>{steps}</code>
          </>
        );
      });
    default:
      return plan.refusals.filter((r) => r.because === warning.because).map((r) => r.sentence);
  }
}

function Warning({ plan, warning }: { plan: Plan; warning: Schema["Warning"] }) {
  const lines = examples(plan, warning);
  const text = capitalize(warning.text);
  if (lines.length === 0) return <Notice tone="warn">{text}</Notice>;
  return (
    <Notice tone="warn">
      <details class="plan-line">
        <summary>{text}</summary>
        <ul>
          {lines.map((line, i) => (
            <li key={i}>{line}</li>
          ))}
        </ul>
      </details>
    </Notice>
  );
}

function outcome(result: Schema["RetryResult"]): Outcome {
  if (result.bulk) return { next: href(`/bulks/${result.bulk.id}`) };
  const refused = sum(Object.values(result.refused));
  const parts = [
    `Restored ${plural(result.jobs, "job")}`,
    result.skipped > 0 && `skipped ${count(result.skipped)}`,
    result.cancelled > 0 && `cancelled ${plural(result.cancelled, "job")}`,
    refused > 0 && `refused ${count(refused)}`,
  ];
  return { message: `${parts.filter(Boolean).join(", ")}.`, tone: refused > 0 ? "warn" : "good" };
}

/** Shows a quick first plan, and then continues it until it is complete. stopped is why it could not be continued. */
function usePlan(input: unknown, body: () => Schema["PlanRequest"]): Preview<Plan> & { stopped?: Error } {
  const preview = usePreview(input, (signal) => send("post", "/dead-letters/plan", { ...body(), quick: true }, { signal }));
  const { data: first, current } = preview;
  const latest = useRef(body);
  latest.current = body;
  const [later, setLater] = useState<{ first: Plan; data: Plan; stopped?: Error }>();
  useEffect(() => {
    if (!first || !current) return;
    const abort = new AbortController();
    let data = first;
    const follow = async () => {
      const request = latest.current();
      for (let cursor = first.next; cursor;) {
        const part = await send("post", "/dead-letters/plan", { ...request, as_of: first.as_of, cursor }, { signal: abort.signal });
        if (!part.more || (part.planned ?? 0) > (data.planned ?? 0))
          data = { ...part, matched: part.matched ?? first.matched, unevaluated: part.unevaluated ?? first.unevaluated };
        setLater({ first, data });
        cursor = part.next;
      }
    };
    follow().catch((stopped: Error) => {
      if (!abort.signal.aborted) setLater({ first, data, stopped });
    });
    return () => abort.abort();
  }, [first, current]);
  return later && later.first === first ? { ...preview, data: later.data, stopped: later.stopped } : preview;
}

/** Says how much of the selection an incomplete plan covers. */
function Coverage({ plan, stopped }: { plan: Plan; stopped?: Error }) {
  const planned = plan.planned ?? 0;
  const part = plan.matched == null ? plural(planned, "dead letter") : `${count(planned)} of ${plural(plan.matched, "dead letter")}`;
  const rest = stopped ? `The rest could not be planned: ${stopped.message}` : "Planning the rest…";
  return <Notice tone={stopped ? "warn" : "info"}>{`This plan covers ${part} so far, but a retry takes all that match. ${rest}`}</Notice>;
}

/** The plan of a retry, with the options that change it. */
export function RetryDialog({ selection: initial }: { selection: DeadSelection }) {
  const [selection, setSelection] = useState(initial);
  const [form, bind] = useForm(defaults);
  const narrow = (part: DeadSelection, only: boolean) => {
    setSelection(part);
    if (only) bind("only").onChange(true);
  };
  const planned = [
    selection.params,
    form.superseded_by,
    form.release,
    form.skip_superseded,
    form.again,
    form.allow_undone,
    form.orphans,
    form.only,
    form.delay,
    form.spread,
    form.priority,
  ];
  const preview = usePlan(planned, () => ({ ...selection.body(), ...restoreOptions(form) }));
  const plan = preview.data;
  const causes = usePreview(selection.params, async (signal) =>
    selection.byFilter ? get("/dead-letters/causes", { ...selection.params, quick: true }, signal) : null,
  );
  const compared = usePreview(selection.params, async (signal) =>
    selection.byFilter ? get("/dead-letters/compare", selection.params, signal) : null,
  );
  const offered = new Set(plan?.warnings.flatMap((warning) => warning.options));
  const offer = (option: "release" | "skip_superseded" | "again" | "allow_undone") => offered.has(option) || form[option];
  const offerOrphans = offered.has("detach") || offered.has("reopen") || form.orphans !== "leave";
  const changes = plan ? plan.jobs + plan.skipped : 0;
  const body = () => ({ ...selection.body(), ...restoreOptions(form), ...rolloutOptions(form) });
  const canary = usePreview([planned, form.canary.enabled, form.canary.trees, form.rate], async (signal) =>
    form.canary.enabled ? send("post", "/dead-letters/retry", { ...body(), dry_run: true }, { signal }) : null,
  );
  const missed = canary.current && canary.data?.warnings.find((warning) => warning.type === "canary");
  const large = canary.current && canary.data?.warnings.find((warning) => warning.type === "canary_size");
  const run = async (reason?: string) => {
    const counted = confirmed(plan?.more ? { as_of: plan.as_of } : plan);
    return outcome(await send("post", "/dead-letters/retry", { ...body(), ...counted, reason }));
  };

  return (
    <ActionDialog
      wide
      title="Retry dead letters"
      confirm={plan?.more ? "Retry all that match" : plan ? `Retry ${plural(plan.jobs, "job")}` : "Retry"}
      disabled={!preview.current || ![causes, compared].every((read) => read.current || read.error) || (changes === 0 && !plan?.more)}
      run={run}
    >
      <Scope selection={selection} />
      <Previewed preview={preview}>
        {(plan) => (
          <Figures>
            <Figure name="Restored" value={count(plan.jobs, plan.more)} note={`in ${plural(plan.trees, "tree", "trees", plan.more)}`} />
            <Figure
              name="Stay held"
              value={count(plan.held, plan.more)}
              note={plan.released > 0 ? `${count(plan.released)} released` : "restored, but not run"}
            />
            <Figure name="Skipped" value={count(plan.skipped, plan.more)} note="superseded" />
            {plan.cancelled > 0 && <Figure name="Cancelled" value={count(plan.cancelled, plan.more)} note="lack a child or dependency" />}
            <Figure name="Refused" value={count(sum(Object.values(plan.refused)), plan.more)} note="stay dead" />
          </Figures>
        )}
      </Previewed>
      {plan?.more && <Coverage plan={plan} stopped={preview.stopped} />}
      {plan && <RetriedPeriods plan={plan} />}
      <Unevaluated of={plan} noun="dead letter" />
      {plan && <Differences plan={plan} selection={selection} narrow={narrow} />}
      {plan && <SelectedCauses preview={causes} params={selection.params} />}
      {plan && <Unusual kinds={compared.data?.kinds} params={selection.params} />}
      {plan && <Unselected plan={plan} only={bind("only")} />}
      <div class="stack tight">
        <FieldInput
          labelled
          label="Superseded by"
          placeholder="Nothing, or a field such as args.sku"
          similar={similarJobs(selection.params)}
          {...bind("superseded_by")}
          onSubmit={bind("superseded_by").onChange}
        />
        <span class="muted small">Cancels a dead letter if a newer job of its kind has the same value in this field.</span>
      </div>
      <div class="halves plan">
        <fieldset class="stack options">
          <legend>
            <h3>Options</h3>
          </legend>
          {offer("release") && <Check label="Release held trees" hint="Lifts the holds above the restored jobs." {...bind("release")} />}
          {offer("skip_superseded") && (
            <Check label="Skip superseded jobs" hint="Cancels those whose dedup key a newer job took." {...bind("skip_superseded")} />
          )}
          {offer("again") && (
            <Check label="Retry jobs that keep dying" hint="Overrides the limit on repeated retries." {...bind("again")} />
          )}
          {offer("allow_undone") && (
            <Check
              label="Retry undone trees"
              hint="A failure job undoes their work, and their completed jobs do not run again."
              {...bind("allow_undone")}
            />
          )}
          {offerOrphans && (
            <Choice<Orphans>
              label="Orphans"
              options={[
                ["leave", "Leave orphans dead"],
                ["detach", "Detach orphans", "Each runs as a tree of its own."],
                ["reopen", "Reopen their parents", "The completed finalizers run again."],
              ]}
              {...bind("orphans")}
            />
          )}
        </fieldset>
        <div class="stack options" aria-live="polite">
          <h3>Before you retry</h3>
          {plan?.warnings
            .filter((warning) => !warning.parts && !unselectedWarnings.includes(warning.type))
            .map((warning) => (
              <Warning key={warning.text} plan={plan} warning={warning} />
            ))}
          <Lifts plan={plan} what="hold" />
          {plan && <Superseded plan={plan} />}
          {plan?.at_least && (
            <Notice tone="info">This plan was made in parts, so more jobs may share a dedup key or delay a group.</Notice>
          )}
          {form.allow_undone && (
            <Notice tone="warn">The retried jobs may rely on work that has been undone. A rerun repeats all of it.</Notice>
          )}
          {plan?.warnings.length === 0 &&
            !form.allow_undone &&
            !plan.more &&
            (changes > 0 ? (
              <Notice tone="good">Nothing stays held or is refused, and no completed job runs again.</Notice>
            ) : (
              <Notice tone="info">No dead letter matches.</Notice>
            ))}
        </div>
      </div>
      {selection.byFilter && (
        <fieldset class="stack options">
          <legend>
            <h3>Rollout</h3>
          </legend>
          <div class="halves">
            <CanaryFields {...bind("canary")} />
            <div class="stack options">
              <Check label="Stop if jobs die again" hint="Restored jobs stay restored." {...bind("stop")} />
              {form.stop && <Field label="Failure threshold (%)" {...bind("stopPercent")} />}
            </div>
          </div>
          {large && (
            <Notice tone="warn">
              {capitalize(large.text)}
              {large.options.includes("only") && ". To do so, choose “Only the selected jobs”."}
            </Notice>
          )}
          {missed && <Notice tone="warn">{capitalize(missed.text)}</Notice>}
        </fieldset>
      )}
      <div class="fields">
        {selection.byFilter && <Field label="Rate" placeholder="No limit, or 50/s" {...bind("rate")} />}
        <Field label="Delay" placeholder="None, or 10m" {...bind("delay")} />
        <Field label="Spread starts over" placeholder="None, or 1h" {...bind("spread")} />
        <Field label="Priority" placeholder="Unchanged" {...bind("priority")} />
      </div>
    </ActionDialog>
  );
}
