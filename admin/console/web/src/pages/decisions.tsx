import { send, type Schema } from "../data/api";
import { capitalize, count, plural, sum } from "../data/format";
import { parseField } from "../data/json";
import { Unevaluated } from "../search/coverage";
import { ActionDialog, Previewed, usePreview } from "../ui/action";
import { Field, useForm } from "../ui/form";
import { Figure, Figures, Notice } from "../ui/layout";
import { Findings } from "../ui/plan";
import { confirmed } from "./confirmed";
import { withRefusals } from "./dead-dialogs";
import { Scope, type DeadSelection } from "./dead-selection";
import { FailureJobsNotice, UnmetNeedsNotice } from "./failure-jobs";

const decisions = {
  dismiss: {
    verb: "Dismiss",
    done: "Dismissed",
    effect: "They are kept as evidence, and no retry restores them. This can be undone until their trees have gone on without them.",
    finalizers: "go on without them",
  },
  undismiss: {
    verb: "Undismiss",
    done: "Undismissed",
    effect: "They become dead letters again, and can be retried.",
    finalizers: "count them again",
  },
  complete: {
    verb: "Complete",
    done: "Completed",
    effect: "Each completes with this result, without running. This cannot be undone.",
    finalizers: "get the result",
  },
  "dismissed/delete": { verb: "Delete", done: "Deleted", effect: "The evidence is deleted permanently.", finalizers: undefined },
};

function Consequences({ plan }: { plan: Schema["Decision"] }) {
  const refused = sum(Object.values(plan.refused));
  const expired = plan.expired ?? 0;
  return [
    plan.cancelled > 0 && `${plural(plan.cancelled, "other job")} cannot run without them, and will be cancelled.`,
    expired > 0 && `${plural(expired, "dead letter is", "dead letters are")} past retention, and will be deleted by the next purge.`,
    plan.dead_parents > 0 && `${plural(plan.dead_parents, "dead parent")} will still need a retry.`,
    plan.orphans > 0 && `${plural(plan.orphans, "dead letter")} below them will lose their parent.`,
    refused > 0 && `${count(refused)} refused. ${capitalize(plan.refusals[0]?.sentence ?? "")}`,
  ].map(
    (text) =>
      text && (
        <Notice key={text} tone="warn">
          {text}
        </Notice>
      ),
  );
}

/** Settles dead letters without running them, or takes a dismissal back. */
export function DecisionDialog({ action, selection }: { action: keyof typeof decisions; selection: DeadSelection }) {
  const { verb, done, effect, finalizers } = decisions[action];
  const [form, bind] = useForm({ result: "", why: "" });
  const decide = (request: object, result: string, signal?: AbortSignal) => {
    const body = { ...selection.body(), ...request };
    return action === "complete"
      ? send("post", "/dead-letters/complete", { ...body, result: parseField("Result", result) }, { signal })
      : send("post", `/dead-letters/${action}`, body, { signal });
  };
  const preview = usePreview(null, (signal) => decide({ dry_run: true }, "{}", signal));
  const run = async (reason = form.why.trim() || undefined) => {
    const decision = await decide({ ...confirmed(preview.data), reason }, form.result);
    return withRefusals(`${done} ${plural(decision.changed, "dead letter")}`, decision);
  };
  return (
    <ActionDialog
      title={`${verb} dead letters`}
      confirm={preview.data ? `${verb} ${plural(preview.data.changed, "dead letter")}` : verb}
      danger={action === "dismissed/delete" || Boolean(preview.data?.cancelled) || Boolean(preview.data?.expired)}
      disabled={!preview.current || !preview.data?.changed}
      noReason={action === "dismiss"}
      run={run}
    >
      <Scope selection={selection} />
      <Unevaluated of={preview.data} noun="dead letter" />
      <Previewed preview={preview}>
        {(plan) => (
          <>
            <Figures>
              <Figure name="Dead letters" value={count(plan.changed)} />
              {finalizers && <Figure name="Finalizers" value={count(plan.finalizers)} note={finalizers} />}
            </Figures>
            <Consequences plan={plan} />
            <Findings findings={plan.findings} />
          </>
        )}
      </Previewed>
      {action === "dismiss" && <UnmetNeedsNotice blocks={preview.data?.blocks} />}
      <FailureJobsNotice plan={preview.data} />
      <Notice tone="info">{effect}</Notice>
      {action === "complete" && <Field label="Result" hint="JSON, or null." rows={4} required autofocus {...bind("result")} />}
      {action === "dismiss" && <Field label="Reason" hint="Kept with each entry." required autofocus {...bind("why")} />}
    </ActionDialog>
  );
}
