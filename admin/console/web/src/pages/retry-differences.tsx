import type { Schema } from "../data/api";
import { capitalize, count, plural } from "../data/format";
import { href } from "../data/route";
import { Button } from "../ui/button";
import { Notice } from "../ui/layout";
import { JobLink } from "../ui/values";
import { narrowedBy, type DeadSelection } from "./dead-selection";

type Plan = Schema["PlanResult"];

interface Props {
  plan: Plan;
  selection: DeadSelection;
  /** Plans a retry of one part. If only is set, the other parts would otherwise return with their trees. */
  narrow: (part: DeadSelection, only: boolean) => void;
}

/** The warnings that divide a selection, such as that some jobs got further. Each part can be listed, or retried alone. */
export function Differences({ plan, selection, narrow }: Props) {
  const { progress_sampled: sampled, progress_unreadable: unreadable } = plan;
  return (
    <>
      {plan.warnings.map(
        ({ type, text, parts, options, sampled, unevaluated }) =>
          parts && (
            <Notice key={text} tone="warn">
              <strong class="wrap">{capitalize(text)}</strong>
              {type === "later_run" && <p>To retry only the newest job for each item, name the item's field under "Superseded by".</p>}
              <ul class="stack tight">
                {parts.map(({ label, count: n, where }) => {
                  const part = narrowedBy(selection, where);
                  return (
                    <li key={where.join()} class="row">
                      <a class="grow wrap" href={href("/dead-letters", { ...part.params, tab: "entries" })}>
                        {`${capitalize(label)} (${count(n, Boolean(sampled))}): `}
                        <code>{where.join(" · ")}</code>
                      </a>
                      <Button onClick={() => narrow(part, options.includes("only"))}>{`Plan ${label}`}</Button>
                    </li>
                  );
                })}
              </ul>
              {unevaluated ? <p>{`No part selects the ${plural(unevaluated, "dead letter")} that could not be evaluated.`}</p> : null}
            </Notice>
          ),
      )}
      {plan.more && <Notice tone="info">The check for later runs, and for jobs that got further, comes at the end of the plan.</Notice>}
      {sampled ? (
        <Notice tone="info">{`Only a sample of ${count(sampled)} was checked for later runs and for jobs that got further.`}</Notice>
      ) : null}
      {unreadable ? (
        <Notice tone="info">{`The hidden or encrypted logs and checkpoints of ${plural(unreadable, "dead letter")} were not compared.`}</Notice>
      ) : null}
    </>
  );
}

/** Says that a retry cancels superseded jobs, with examples of what supersedes them. */
export function Superseded({ plan: { skipped, superseded, more } }: { plan: Plan }) {
  return (
    skipped > 0 && (
      <Notice tone="info">
        <details class="plan-line">
          <summary>{`${plural(skipped, "superseded job", undefined, more)} will be cancelled`}</summary>
          <ul>
            {superseded.map(({ id, key, by }) => (
              <li key={String(id)}>
                <JobLink id={id} /> <code>{key}</code>, newer job <JobLink id={by} />
              </li>
            ))}
          </ul>
        </details>
      </Notice>
    )
  );
}
