import { get, send, type Schema } from "../data/api";
import { count, plural, retention } from "../data/format";
import { usePreview } from "../ui/action";
import { Check, Field, useForm } from "../ui/form";
import { Notice } from "../ui/layout";
import { ChangeDialog, type PlanParts } from "../ui/plan";
import { AffectedJobs } from "./affected";
import { FailureJobsNotice } from "./failure-jobs";

export function deadRetention(seconds: number | null): string {
  return seconds === null ? "forever" : retention(seconds);
}

export function historyRetention(seconds: number): string {
  return seconds === 0 ? "none" : retention(seconds);
}

/** Says whether a change of a retention can be undone. */
export function undoOfRetention(purges: boolean): PlanParts["undo"] {
  return purges
    ? { final: true, text: "The purge starts with the next pass of a reaper. Setting the retention back restores nothing." }
    : { text: "Nothing is purged now, and you can set it back." };
}

/** Shows how the server has read the new retention, and what that deletes. */
function partsOf(plan: Schema["RetentionChange"]): PlanParts {
  const history = plan.expired_history;
  const finished = history && (history.rows > 0 || history.estimated) && plural(history.rows, "finished job");
  const archived = plan.archive === "required";
  const onlyArchives = archived && plan.expired > 0 && !finished;
  return {
    work: (
      <p>{`New retention: dead letters ${deadRetention(plan.dead_retention_seconds)}, finished jobs ${historyRetention(plan.history_retention_seconds)}.`}</p>
    ),
    findings: (
      <>
        {plan.expired > 0 && (
          <Notice tone="bad">{`${plural(plan.expired, "dead letter")} will be ${archived ? "archived and purged" : "purged permanently"}.`}</Notice>
        )}
        <AffectedJobs of={plan.affected} how="without them" when="right after the purge" atLeast={plan.at_least} />
        <FailureJobsNotice plan={plan} />
        {finished && (
          <Notice tone="bad">{`${history.estimated ? "About " : ""}${finished} will be purged permanently, with the results.`}</Notice>
        )}
      </>
    ),
    undo: onlyArchives
      ? { text: '"coppice dlq import" brings archived dead letters back, but cannot stop a parent that has started without them.' }
      : undoOfRetention(plan.expired > 0 || Boolean(finished)),
  };
}

export function RetentionDialog({ queue: { name } }: { queue: { name: string } }) {
  const [form, bind] = useForm({ dead: "", dead_floor: "", history: "", archive: "" });
  const changes = Object.fromEntries(Object.entries(form).filter(([, text]) => text.trim() !== ""));
  const changed = Object.keys(changes).length > 0;
  const current = usePreview(null, (signal) => get("/queues/{name}/retention", { name }, signal)).data;
  const preview = usePreview(changes, async (signal) =>
    changed ? send("post", "/queues/{name}/retention", { ...changes, dry_run: true }, { params: { name }, signal }) : null,
  );
  const plan = preview.error ? undefined : preview.data;
  const history = plan?.expired_history;
  const purged = (plan?.expired ?? 0) + (history?.rows ?? 0);
  const run = async (reason?: string) => {
    await send("post", "/queues/{name}/retention", { ...changes, confirm: Boolean(plan?.deletes), reason }, { params: { name } });
    return { message: `Changed the retention of ${name}.` };
  };
  const floor = current && (current.dead_floor_seconds === null ? "none" : retention(current.dead_floor_seconds));
  return (
    <ChangeDialog
      title={`Retention of ${name}`}
      danger={purged > 0}
      confirm={purged > 0 ? `Save and purge ${history?.estimated ? "about " : ""}${count(purged)}` : "Save"}
      disabled={!changed || !preview.current}
      run={run}
      preview={preview}
      parts={plan && partsOf(plan)}
    >
      <div class="fields">
        <Field
          label="Dead letters"
          hint="A duration such as 30d, or forever."
          placeholder={current && deadRetention(current.dead_retention_seconds)}
          autofocus
          {...bind("dead")}
        />
        <Field
          label="Finished jobs"
          hint="A duration such as 30d, none or default."
          placeholder={current && historyRetention(current.history_retention_seconds)}
          {...bind("history")}
        />
      </div>
      <Field
        label="Minimum for dead letters"
        hint="Guards against a shorter setting. A duration, or none."
        placeholder={floor}
        {...bind("dead_floor")}
      />
      <Check
        label="Archive before purging"
        hint="Only a reaper with an archive (--archive-dir) purges its dead letters."
        disabled={!current}
        value={(form.archive || current?.archive) === "required"}
        onChange={(on) => bind("archive").onChange(on ? "required" : "none")}
      />
    </ChangeDialog>
  );
}
