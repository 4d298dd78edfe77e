import { send, type Schema } from "../data/api";
import { count, plural, sum } from "../data/format";
import { href } from "../data/route";
import { Unevaluated } from "../search/coverage";
import { ActionDialog, Previewed, usePreview, type Outcome } from "../ui/action";
import { Figure, Figures, Notice } from "../ui/layout";
import { confirmed } from "./confirmed";
import { Scope, type DeadSelection } from "./dead-selection";
import { FailureJobsNotice, UnmetNeedsNotice } from "./failure-jobs";

/** Returns the outcome of an action, and the first refusal if there was one. */
export function withRefusals(message: string, result: { refused: Record<string, number>; refusals: Schema["Refusal"][] }): Outcome {
  const refused = sum(Object.values(result.refused));
  if (refused === 0) return { message: `${message}.` };
  return { message: `${message}; ${count(refused)} refused. ${result.refusals[0]?.sentence ?? ""}`, tone: "warn" };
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
  return (
    <ActionDialog
      danger
      title="Delete dead letters"
      confirm={preview.data ? `Delete ${plural(matched, "dead letter", undefined, partial)}` : "Delete"}
      disabled={!preview.current || (partial ? !full.error : matched === 0)}
      run={run}
    >
      <Scope selection={selection} />
      <Unevaluated of={preview.data} noun="dead letter" />
      <Previewed preview={preview}>
        {(plan) => (
          <>
            <Figures>
              <Figure
                name="Dead letters"
                value={count(plan.matched, partial)}
                note={partial && !full.error ? "still counting" : "deleted permanently"}
              />
              <Figure
                name="Waiting finalizers"
                value={count(plan.stalled, plan.at_least)}
                note="may run without them, leaving their trees incomplete"
              />
            </Figures>
            {plan.requiring > 0 && (
              <Notice tone="warn">{`${plural(plan.requiring, "other job", undefined, plan.at_least)} cannot run without them, and will be cancelled.`}</Notice>
            )}
            {!!plan.undos && (
              <Notice tone="warn">{`${plural(plan.undos, "undo job", undefined, plan.at_least)} can then never complete, so the failed work may stay in effect.`}</Notice>
            )}
            {plan.kept > 0 && (
              <Notice tone="warn">{`${count(plan.kept, plan.at_least)} are exempt from retention, and will be deleted anyway.`}</Notice>
            )}
            {plan.orphans > 0 && (
              <Notice tone="warn">{`${plural(plan.orphans, "dead letter", undefined, plan.at_least)} below them will lose their parent.`}</Notice>
            )}
            {plan.live_children > 0 && (
              <Notice tone="info">{`${count(plan.live_children, plan.at_least)} have live children, and will not be deleted.`}</Notice>
            )}
          </>
        )}
      </Previewed>
      <UnmetNeedsNotice blocks={preview.data?.blocks} />
      <FailureJobsNotice plan={preview.data} />
    </ActionDialog>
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
      <FailureJobsNotice plan={preview.data} />
    </ActionDialog>
  );
}
