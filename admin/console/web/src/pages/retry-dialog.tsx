import { useEffect, useRef, useState } from "preact/hooks";
import { get, send, type Schema } from "../data/api";
import { capitalize, count, parseNumber, plural, sum } from "../data/format";
import { Invalid, invalidField } from "../data/invalid";
import { refName } from "../data/needs";
import { href } from "../data/route";
import { describeStopped, stops } from "../data/stops";
import { FieldInput } from "../search/completion";
import { Unevaluated } from "../search/coverage";
import { usePreview, type Outcome, type Preview } from "../ui/action";
import { ErrorNotice } from "../ui/errors";
import { Check, Choice, Field, useForm, type Binding } from "../ui/form";
import { Notice } from "../ui/layout";
import { Findings, Headline, PlanDialog, repeatsStop, useAllow, useSticky } from "../ui/plan";
import { Bar } from "../ui/state";
import { Names } from "../ui/values";
import { CanaryFields, canaryOption, noCanary } from "./canary";
import { confirmed } from "./confirmed";
import { Scope, similarJobs, type DeadSelection } from "./dead-selection";
import { Lifts } from "./lifts";
import { RetriedPeriods, RetriedTrees, SelectedCauses, Unselected, unselectedWarnings } from "./retry-contents";
import { Differences, Superseded } from "./retry-differences";
import { RetryWarnings, type Remedy } from "./retry-warnings";
import { Unusual } from "./traits";

type Plan = Schema["PlanResult"];
type Orphans = "leave" | "reopen" | "detach";

const defaults = {
  release: false,
  skip_superseded: false,
  superseded_by: "",
  again: false,
  allow_undone: false,
  undecided: false,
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
function restoreOptions(form: Form, allow: string[] | undefined) {
  return {
    release: form.release,
    skip_superseded: form.skip_superseded,
    superseded_by: form.superseded_by.trim() || undefined,
    again: form.again,
    allow_undone: form.allow_undone,
    allow: form.undecided ? ["undecided", ...(allow ?? [])] : allow,
    only: form.only,
    reopen: form.orphans === "reopen",
    detach: form.orphans === "detach",
    delay: form.delay.trim() || undefined,
    spread: form.spread.trim() || undefined,
    priority: parseNumber("Priority", form.priority),
  };
}

function parseShare(label: string, text: string): number {
  const percent = parseNumber(label, text.replace("%", "")) ?? 0;
  if (percent < 0 || percent >= 100) throw invalidField(label, "must be at least 0, and less than 100");
  return percent / 100;
}

/** Returns the options that decide how fast. */
function rolloutOptions(form: Form) {
  return {
    rate: form.rate.trim() || undefined,
    canary: canaryOption(form.canary),
    stop: form.stop ? { share: parseShare("Failure threshold (%)", form.stopPercent) } : undefined,
  };
}

function outcome(result: Schema["RetryResult"]): Outcome {
  const stopped = describeStopped(result.refused, "dead letter");
  if (result.bulk) return { next: href(`/bulks/${result.bulk.id}`), message: stopped, tone: "warn" };
  const refused = sum(Object.entries(result.refused).map(([because, n]) => (because in stops ? 0 : n)));
  const parts = [
    `Restored ${plural(result.jobs, "job")}`,
    result.skipped > 0 && `skipped ${count(result.skipped)}`,
    result.cancelled > 0 && `cancelled ${plural(result.cancelled, "job")}`,
    refused > 0 && `refused ${count(refused)}`,
  ];
  return {
    message: `${parts.filter(Boolean).join(", ")}. ${stopped}`.trim(),
    tone: refused > 0 || stopped || result.shortfall ? "warn" : "good",
  };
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

/** Says how far an incomplete plan has got. It has no counts of jobs, which would look like the result. */
function Coverage({ plan: { planned = 0, matched }, stopped }: { plan: Plan; stopped?: Error }) {
  const part = matched == null ? plural(planned, "dead letter") : `${count(planned)} of ${plural(matched, "dead letter")}`;
  return (
    <>
      <Bar large total={matched ?? 4 * planned} parts={[{ name: "planned", count: planned, tone: "info" }]} />
      <p>{`${part} planned so far. If you do not wait, the retry still takes all that match.`}</p>
      {stopped && <Notice tone="warn">{`The rest could not be planned: ${stopped.message}`}</Notice>}
    </>
  );
}

/** More would push the findings off a phone's screen. */
const fewReleases = 6;

function Work({ plan, selection }: { plan: Plan; selection: DeadSelection }) {
  const notes = [
    plan.held > 0 && `${count(plan.held)} of them will wait for a release.`,
    plan.released > 0 && `${plural(plan.released, "held job is", "held jobs are")} released.`,
    plan.cancelled > 0 && `${plural(plan.cancelled, "job lacks", "jobs lack")} a child or dependency, and will be cancelled.`,
  ];
  return (
    <>
      <Headline count={plural(plan.jobs, "job")}>{[`in ${plural(plan.trees, "tree")}.`, ...notes.filter(Boolean)].join(" ")}</Headline>
      <RetriedTrees plan={plan} selection={selection} />
      <RetriedPeriods plan={plan} />
      <Names label="Then these can go on" names={plan.releases?.slice(0, fewReleases).map(refName)} total={plan.releases?.length} />
    </>
  );
}

/** Returns the warnings that no other part of the dialog shows. */
function plainWarnings({ warnings, findings }: Plan): Plan["warnings"] {
  return warnings
    .filter(({ type, parts }) => !parts && !unselectedWarnings.includes(type))
    .filter(({ because = "", text }) => !(because in stops) && !repeatsStop(text, findings));
}

const switches = [
  ["release", "Release held trees", "Lifts the holds above the restored jobs."],
  ["skip_superseded", "Skip superseded jobs", "Cancels those whose dedup key a newer job took."],
  ["again", "Retry jobs that keep dying", "Overrides the limit on repeated retries."],
  ["allow_undone", "Retry undone trees", "The jobs may rely on work that a failure job has undone. A rerun repeats all of it."],
] as const;

const orphanChoices: [Orphans, string, string?][] = [
  ["leave", "Leave orphans dead"],
  ["detach", "Detach orphans", "Each runs as a tree of its own."],
  ["reopen", "Reopen their parents", "The completed finalizers run again."],
];

function remediesOf(form: Form, bind: <K extends keyof Form>(name: K) => Binding<Form[K]>): Remedy[] {
  return [
    ...switches.map(([name, label, hint]) => ({
      options: [name],
      chosen: form[name],
      control: <Check label={label} hint={hint} {...bind(name)} />,
    })),
    {
      options: ["allow undecided"],
      chosen: form.undecided,
      control: (
        <Check
          label="Their once-only work has not happened"
          hint="The selected jobs do it again. First complete those where it has happened."
          {...bind("undecided")}
        />
      ),
    },
    {
      options: ["detach", "reopen"],
      chosen: form.orphans !== "leave",
      control: <Choice<Orphans> label="Orphans" options={orphanChoices} {...bind("orphans")} />,
    },
  ];
}

/** The plan of a retry, with the options that change it. Whoever selects only orphans does not mean to leave them dead. */
export function RetryDialog({ selection: initial }: { selection: DeadSelection }) {
  const [selection, setSelection] = useState(initial);
  const [form, bind] = useForm<Form>({ ...defaults, orphans: initial.params.orphans ? "detach" : "leave" });
  const { allow, allowed } = useAllow();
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
    form.undecided,
    allow,
    form.orphans,
    form.only,
    form.delay,
    form.spread,
    form.priority,
  ];
  const preview = usePlan(planned, () => ({ ...selection.body(), ...restoreOptions(form, allow) }));
  const plan = preview.data;
  const causes = usePreview(selection.params, async (signal) =>
    selection.byFilter ? get("/dead-letters/causes", { ...selection.params, quick: true }, signal) : null,
  );
  const compared = usePreview(selection.params, async (signal) =>
    selection.byFilter ? get("/dead-letters/compare", selection.params, signal) : null,
  );
  const changes = plan ? plan.jobs + plan.skipped : 0;
  const body = () => ({ ...selection.body(), ...restoreOptions(form, allow), ...rolloutOptions(form) });
  const canary = usePreview([planned, form.canary, form.rate, form.stop, form.stopPercent], async (signal) =>
    form.canary.enabled ? send("post", "/dead-letters/retry", { ...body(), dry_run: true }, { signal }) : null,
  );
  const invalid = canary.error instanceof Invalid && canary.error.fields.length > 0 ? canary.error : undefined;
  const missed = canary.current && canary.data?.warnings.find((warning) => warning.type === "canary");
  const large = canary.current && canary.data?.warnings.find((warning) => warning.type === "canary_size");
  const run = async (reason?: string) => {
    const counted = confirmed(plan?.more ? { as_of: plan.as_of } : plan);
    return outcome(await send("post", "/dead-letters/retry", { ...body(), ...counted, reason }));
  };

  const mayBeOutOfDate = useSticky(!!plan?.warnings.some(({ type }) => type === "later_run") || !!plan?.refused.later_run);
  const offersOnly = useSticky(
    form.only || !!plan?.unselected || [...(plan?.warnings ?? []), large].some((warning) => warning && warning.options.includes("only")),
  );
  const supersededBy = (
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
  );
  const parts = plan && {
    work: plan.more ? <Coverage plan={plan} stopped={preview.stopped} /> : <Work plan={plan} selection={selection} />,
    stops: { findings: plan.findings, refused: { counts: plan.refused, noun: "dead letter" } },
    findings: (
      <>
        <Unevaluated of={plan} noun="dead letter" />
        <RetryWarnings plan={plan} warnings={plainWarnings(plan)} remedies={remediesOf(form, bind)} />
        <Findings findings={plan.findings} unstated={plan.unstated_findings ?? []} />
        <Lifts plan={plan} what="hold" />
        <Differences plan={plan} selection={selection} narrow={narrow} />
        {mayBeOutOfDate && supersededBy}
        <Superseded plan={plan} />
        {offersOnly && <Unselected plan={plan} only={bind("only")} />}
        <Unusual kinds={compared.data?.kinds} params={selection.params} />
        <SelectedCauses preview={causes} params={selection.params} />
        {plan.at_least && <Notice tone="info">This plan was made in parts, so more jobs may share a dedup key or delay a group.</Notice>}
        {changes === 0 && plan.warnings.length === 0 && !plan.more && <Notice tone="info">No dead letter matches.</Notice>}
      </>
    ),
  };
  return (
    <PlanDialog
      title="Retry dead letters"
      confirm={plan?.more ? "Retry all that match" : plan ? `Retry ${plural(plan.jobs, "job")}` : "Retry"}
      disabled={
        !preview.current || !!invalid || ![causes, compared].every((read) => read.current || read.error) || (changes === 0 && !plan?.more)
      }
      run={run}
      preview={preview}
      allowed={allowed}
      parts={parts}
      unfinished={plan?.more && !preview.stopped}
      options={
        selection.byFilter && (
          <>
            {(form.canary.enabled || (plan?.jobs ?? 0) > 1) && <CanaryFields {...bind("canary")} />}
            <ErrorNotice error={invalid} />
            {large && (
              <Notice tone="warn">
                {capitalize(large.text)}
                {large.options.includes("only") && ". To do so, choose “Only the selected jobs”."}
              </Notice>
            )}
            {missed && <Notice tone="warn">{capitalize(missed.text)}</Notice>}
          </>
        )
      }
      rareOptions={
        <>
          <div class="fields">
            {selection.byFilter && <Field label="Rate" placeholder="No limit, or 50/s" {...bind("rate")} />}
            <Field label="Delay" placeholder="None, or 10m" {...bind("delay")} />
            <Field label="Spread starts over" placeholder="None, or 1h" {...bind("spread")} />
            <Field label="Priority" placeholder="Unchanged" {...bind("priority")} />
          </div>
          {selection.byFilter && <Check label="Stop if jobs die again" hint="Restored jobs stay restored." {...bind("stop")} />}
          {form.stop && <Field label="Failure threshold (%)" {...bind("stopPercent")} />}
          {!mayBeOutOfDate && supersededBy}
        </>
      }
    >
      <Scope selection={selection} />
    </PlanDialog>
  );
}
