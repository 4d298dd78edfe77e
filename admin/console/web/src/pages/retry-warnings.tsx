import type { ComponentChildren } from "preact";
import type { Schema } from "../data/api";
import { capitalize, effectsInFlight, plural } from "../data/format";
import { Notice } from "../ui/layout";
import { useSticky } from "../ui/plan";
import { JobLink, TreeLink } from "../ui/values";

type Plan = Schema["PlanResult"];
type Warning = Schema["Warning"];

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

function WarningLine({ plan, warning }: { plan: Plan; warning: Warning }) {
  const lines = examples(plan, warning);
  const text = capitalize(warning.text);
  if (lines.length === 0) return <p>{text}</p>;
  return (
    <details class="plan-line">
      <summary>{text}</summary>
      <ul>
        {lines.map((line, i) => (
          <li key={i}>{line}</li>
        ))}
      </ul>
    </details>
  );
}

/** A control that sets some options of the request. */
export interface Remedy {
  options: string[];
  chosen: boolean;
  control: ComponentChildren;
}

/** The warnings that one control resolves, with that control. It stays once they are gone, so that it can be changed back. */
function Resolvable({ plan, warnings, remedy }: { plan: Plan; warnings: Warning[]; remedy: Remedy }) {
  const avoidsStop = plan.findings?.some((f) => f.stops && f.remedy?.options?.some((name) => remedy.options.includes(name)));
  return (
    useSticky(warnings.length > 0 || avoidsStop || remedy.chosen) && (
      <Notice tone={warnings.length > 0 ? "warn" : "neutral"}>
        {warnings.map((warning) => (
          <WarningLine key={warning.text} plan={plan} warning={warning} />
        ))}
        {remedy.control}
      </Notice>
    )
  );
}

/** Shows some warnings of a retry, each beside the option that resolves it. */
export function RetryWarnings({ plan, warnings, remedies }: { plan: Plan; warnings: Warning[]; remedies: Remedy[] }) {
  const byRemedy = Map.groupBy(warnings, (warning) =>
    remedies.find(({ options }) => options.some((name) => warning.options.includes(name))),
  );
  return (
    <>
      {remedies.map((remedy) => (
        <Resolvable key={remedy.options.join()} plan={plan} warnings={byRemedy.get(remedy) ?? []} remedy={remedy} />
      ))}
      {byRemedy.get(undefined)?.map((warning) => (
        <Notice key={warning.text} tone="warn">
          <WarningLine plan={plan} warning={warning} />
        </Notice>
      ))}
    </>
  );
}
