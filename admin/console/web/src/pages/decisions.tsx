import { send, type Schema } from "../data/api";
import { capitalize, count, plural, sum } from "../data/format";
import { parseField } from "../data/json";
import { refName } from "../data/needs";
import { Unevaluated } from "../search/coverage";
import { usePreview } from "../ui/action";
import { Field, useForm } from "../ui/form";
import { ChangeDialog, Findings, Headline, Warnings, type PlanParts } from "../ui/plan";
import { Names } from "../ui/values";
import { AffectedJobs, without } from "./affected";
import { confirmed } from "./confirmed";
import { withRefusals } from "./dead-dialogs";
import { Scope, type DeadSelection } from "./dead-selection";
import { FailureJobsNotice, UnmetNeedsNotice } from "./failure-jobs";

const decisions = {
  dismiss: { verb: "Dismiss", done: "Dismissed", effect: "will be kept as evidence, and never retried." },
  undismiss: { verb: "Undismiss", done: "Undismissed", effect: "will return to the dead-letter queue, and count as failed again." },
  complete: { verb: "Complete", done: "Completed", effect: "will complete with this result, without running." },
  "dismissed/delete": { verb: "Delete", done: "Deleted", effect: "will be deleted permanently, with the record of the dismissal." },
};

type Action = keyof typeof decisions;
type Plan = Schema["Decision"];

function undoOf(action: Action, { final, affected, changed }: Plan): PlanParts["undo"] {
  if (action === "undismiss") return { text: "You can undo this with another dismissal." };
  if (action !== "dismiss") return { final: true };
  if (final) return { final, text: changed > 1 ? "That holds for each tree that goes on without them." : undefined };
  return { text: affected ? "You can undo this until the parent has started." : "You can undo this later, under Dismissed." };
}

function partsOf(action: Action, plan: Plan): PlanParts {
  const refused = sum(Object.values(plan.refused));
  const { expired = 0, undecided = 0, releases } = plan;
  return {
    work: (
      <>
        <Headline count={plural(plan.changed, "dead letter")}>{decisions[action].effect}</Headline>
        <Names label="Then these can go on" names={releases?.map(refName)} />
      </>
    ),
    findings: (
      <>
        <Unevaluated of={plan} noun="dead letter" />
        <AffectedJobs of={plan.affected} how={action === "complete" ? "with this result" : without(plan.changed)} />
        <Warnings
          of={[
            undecided > 0 && `The once-only work of ${plural(undecided, "job")} will count as done.`,
            expired > 0 &&
              `${plural(expired, "dead letter is", "dead letters are")} past retention, and will be deleted by the next purge.`,
            plan.dead_parents > 0 && `${plural(plan.dead_parents, "dead parent")} will still need a retry.`,
            plan.orphans > 0 && `${plural(plan.orphans, "dead letter")} below them will lose their parent.`,
            refused > 0 && `${count(refused)} refused. ${capitalize(plan.refusals[0]?.sentence ?? "")}`,
          ]}
        />
        <Findings findings={plan.findings} />
        {action === "dismiss" && <UnmetNeedsNotice blocks={plan.blocks} />}
        <FailureJobsNotice plan={plan} />
      </>
    ),
    undo: plan.changed > 0 ? undoOf(action, plan) : undefined,
  };
}

/** Settles dead letters without running them, or takes a dismissal back. */
export function DecisionDialog({ action, selection }: { action: Action; selection: DeadSelection }) {
  const { verb, done } = decisions[action];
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
  const plan = preview.data;
  return (
    <ChangeDialog
      title={`${verb} dead letters`}
      confirm={plan ? `${verb} ${plural(plan.changed, "dead letter")}` : verb}
      danger={action === "dismissed/delete" || Boolean(plan?.expired) || (action === "dismiss" && plan?.final)}
      disabled={!preview.current || !plan?.changed}
      noReason={action === "dismiss"}
      run={run}
      preview={preview}
      parts={plan && partsOf(action, plan)}
      options={
        action === "dismiss" && <Field label="Reason" hint="Kept with each entry." required autofocus {...bind("why")} name="reason" />
      }
    >
      <Scope selection={selection} />
      {action === "complete" && <Field label="Result" hint="JSON, or null." rows={4} required autofocus {...bind("result")} />}
    </ChangeDialog>
  );
}
