import { send, type Answer, type Schema } from "../data/api";
import { count, plural, sum } from "../data/format";
import { href } from "../data/route";
import { Unevaluated } from "../search/coverage";
import { ActionDialog, Previewed, usePreview, type Outcome } from "../ui/action";
import { Figure, Figures } from "../ui/layout";
import { ChangeDialog, Headline, Warnings, type PlanParts } from "../ui/plan";
import { AffectedJobs, without } from "./affected";
import { confirmed } from "./confirmed";
import { Scope, type DeadSelection } from "./dead-selection";
import { FailureJobsNotice, UnmetNeedsNotice } from "./failure-jobs";

/** Returns the outcome of an action, and the first refusal if there was one. */
export function withRefusals(message: string, result: { refused: Record<string, number>; refusals: Schema["Refusal"][] }): Outcome {
  const refused = sum(Object.values(result.refused));
  if (refused === 0) return { message: `${message}.` };
  return { message: `${message}; ${count(refused)} refused. ${result.refusals[0]?.sentence ?? ""}`, tone: "warn" };
}

function partsOfDelete(plan: Answer<"/dead-letters/delete", "post">): PlanParts {
  const { at_least: atLeast, undos = 0, protected: guarded = 0 } = plan;
  const some = (n: number, noun: string) => plural(n, noun, undefined, atLeast);
  return {
    work: (
      <Headline count={plural(plan.matched - plan.live_children, "dead letter", undefined, plan.partial)}>
        will be deleted permanently, with errors and logs.
      </Headline>
    ),
    findings: (
      <>
        <Unevaluated of={plan} noun="dead letter" />
        <AffectedJobs of={plan.affected} how={without(plan.matched)} atLeast={atLeast} />
        <Warnings
          of={[
            plan.stalled > 0 && "A tree that loses a job is reported as incomplete.",
            undos > 0 && `${some(undos, "undo job")} can then never complete, so the failed work may stay in effect.`,
            plan.kept > 0 && `${some(plan.kept, "dead letter")} will be deleted although exempt from retention.`,
            guarded > 0 && `${some(guarded, "dead letter")} will be deleted despite a floor or a required archive.`,
            plan.orphans > 0 && `${some(plan.orphans, "dead letter")} below them will lose their parent.`,
            plan.live_children > 0 && `${some(plan.live_children, "dead letter")} with live children will not be deleted.`,
          ]}
        />
        <UnmetNeedsNotice blocks={plan.blocks} />
        <FailureJobsNotice plan={plan} />
      </>
    ),
    undo: { final: true, text: "To keep the evidence, choose Dismiss instead." },
  };
}

export function DeleteDialog({ selection }: { selection: DeadSelection }) {
  const dryRun = (quick: boolean, signal: AbortSignal) =>
    send("post", "/dead-letters/delete", { ...selection.body(), dry_run: true, quick }, { signal });
  const first = usePreview(null, (signal) => dryRun(true, signal));
  const full = usePreview(first.data?.at_least, async (signal) => (first.data?.at_least ? dryRun(false, signal) : null));
  const preview = { ...first, data: full.data ?? first.data };
  const partial = preview.data?.partial ?? false;
  const matched = preview.data?.matched ?? 0;
  const run = async (reason?: string): Promise<Outcome> => {
    const counted = confirmed(partial ? { as_of: preview.data?.as_of } : preview.data);
    const result = await send("post", "/dead-letters/delete", { ...selection.body(), ...counted, reason });
    if (result.bulk) return { message: `Deleting ${plural(result.bulk.matched, "dead letter")}.`, next: href(`/bulks/${result.bulk.id}`) };
    return withRefusals(`Deleted ${plural(result.deleted, "dead letter")}`, result);
  };
  const deleted = matched - (preview.data?.live_children ?? 0);
  return (
    <ChangeDialog
      danger
      title="Delete dead letters"
      confirm={preview.data ? `Delete ${plural(deleted, "dead letter", undefined, partial)}` : "Delete"}
      disabled={!preview.current || (partial ? !full.error : deleted === 0)}
      run={run}
      preview={preview}
      parts={preview.data && partsOfDelete(preview.data)}
      unfinished={!!first.data?.at_least && !full.data && !full.error}
    >
      <Scope selection={selection} />
    </ChangeDialog>
  );
}

export function KeepDialog({ selection, keep }: { selection: DeadSelection; keep: boolean }) {
  const path = keep ? "/dead-letters/keep" : "/dead-letters/unkeep";
  const preview = usePreview(null, (signal) => send("post", path, { ...selection.body(), dry_run: true }, { signal }));
  const run = async (reason?: string) => {
    const result = await send("post", path, { ...selection.body(), ...confirmed(preview.data), reason });
    return withRefusals(`${keep ? "Keeping" : "No longer keeping"} ${plural(result.changed, "dead letter")}`, result);
  };
  return (
    <ActionDialog
      title={keep ? "Keep dead letters" : "Stop keeping dead letters"}
      confirm={keep ? "Keep" : "Stop keeping"}
      disabled={!preview.current}
      run={run}
    >
      <Scope selection={selection} />
      <Unevaluated of={preview.data} noun="dead letter" />
      <Previewed preview={preview}>
        {(plan) => (
          <Figures>
            <Figure name="Dead letters" value={count(plan.matched ?? 0)} note={keep ? "exempt from retention" : "subject to retention"} />
            {!keep && <Figure name="Past retention" value={count(plan.expired)} note="deleted by the next purge" />}
          </Figures>
        )}
      </Previewed>
      <AffectedJobs of={preview.data?.affected} how="without them" when="right after the purge" atLeast={preview.data?.at_least} />
      <FailureJobsNotice plan={preview.data} />
    </ActionDialog>
  );
}
