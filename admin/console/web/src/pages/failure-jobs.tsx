import type { Schema } from "../data/api";
import { plural } from "../data/format";
import { Notice } from "../ui/layout";

type Preview = Schema["FailurePreview"];

/** The part of a dry run that is about failures and failure jobs. */
export interface FailurePlan {
  failing?: number;
  blocks?: Schema["Blocks"];
  reverts_to?: Schema["JobAction"]["reverts_to"];
  unblocks?: Schema["Blocks"];
  failure_jobs?: Preview;
  failure_jobs_left?: Preview;
}

/** The most jobs that a notice names. */
const shown = 10;

function describe({ jobs, undos, first }: Preview) {
  const counts = [undos > 0 && plural(undos, "undo job"), jobs > undos && plural(jobs - undos, "failure job")].filter(Boolean);
  const names = first.slice(0, shown).map((f) => `${f.kind}${f.job ? ` #${f.job}` : ""} in queue ${f.queue} for tree #${f.tree}`);
  return `${counts.join(" and ")}: ${names.join(", ")}${jobs > names.length ? ", …" : "."}`;
}

/** Says that cancelling a repeat that has not started gives its period back to the earlier run. */
export function RevertNotice({ plan }: { plan?: FailurePlan | null }) {
  if (!plan?.reverts_to) return null;
  const released = plan.unblocks ? `, and ${plan.unblocks.text} will use that older work` : "";
  return <Notice tone="warn">{`No step has started, so the period goes back to tree #${plan.reverts_to}${released}.`}</Notice>;
}

/** Warns that an action leaves steps waiting for work that will not be done. */
export function UnmetNeedsNotice({ blocks }: { blocks?: Schema["Blocks"] }) {
  return blocks && <Notice tone="warn">{`This leaves ${blocks.text} waiting, until you run the work again or waive their needs.`}</Notice>;
}

/** Counts the other jobs that fail with an action. Names the failure jobs that it starts, or that a move leaves in other queues. */
export function FailureJobsNotice({ plan }: { plan: FailurePlan | null | undefined }) {
  const failing = plan?.failing ?? 0;
  return (
    <>
      {failing > 0 && <Notice tone="warn">{`${plural(failing, "other job")} will fail too, and move to the dead-letter queue.`}</Notice>}
      {plan?.failure_jobs && <Notice tone="warn">{`This starts ${describe(plan.failure_jobs)}`}</Notice>}
      {plan?.failure_jobs_left && <Notice tone="warn">{`This does not move ${describe(plan.failure_jobs_left)}`}</Notice>}
    </>
  );
}
