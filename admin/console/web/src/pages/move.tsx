import { Problem, send } from "../data/api";
import { count, plural } from "../data/format";
import { Unevaluated } from "../search/coverage";
import { ActionDialog, Previewed, usePreview } from "../ui/action";
import { Check, Field, useForm } from "../ui/form";
import { Figure, Figures } from "../ui/layout";
import { confirmed } from "./confirmed";
import { Scope, type DeadSelection } from "./dead-selection";
import { FailureJobsNotice } from "./failure-jobs";

/** Returns where jobs move to, once that is entered, and the fields for it. They take the error of the dry run. */
export function useDestination(withKind: boolean) {
  const [form, bind] = useForm({ queue: "", kind: "", forced: "" });
  const [queue, kind] = [form.queue.trim(), form.kind.trim()];
  const force = queue !== "" && form.forced === queue;
  const to = queue || kind ? { to_queue: queue || undefined, to_kind: kind || undefined, force } : undefined;
  const fields = (error?: Error) => (
    <>
      <div class="fields">
        <Field label="To queue" placeholder="Unchanged" autofocus {...bind("queue")} name="to_queue" />
        {withKind && <Field label="To kind" placeholder="Unchanged" {...bind("kind")} name="to_kind" />}
      </div>
      {(force || (error instanceof Problem && error.status === 409 && queue !== "")) && (
        <Check
          label="Force the move"
          hint="The new queue protects their data less."
          value={force}
          onChange={(on) => bind("forced").onChange(on ? queue : "")}
        />
      )}
    </>
  );
  return [to, fields] as const;
}

export function MoveDeadDialog({ selection }: { selection: DeadSelection }) {
  const [to, fields] = useDestination(true);
  const move = (request: object, signal?: AbortSignal) =>
    send("post", "/dead-letters/edit", { ...selection.body(), ...to, ...request }, { signal });
  const preview = usePreview([to], async (signal) => (to ? move({ dry_run: true }, signal) : null));
  const changed = preview.data?.changed ?? 0;
  const run = async (reason?: string) => {
    const result = await move({ ...confirmed(preview.data), reason });
    return { message: `Moved ${plural(result.changed, "dead letter")}. They stay dead until you retry them.` };
  };
  return (
    <ActionDialog
      title="Move dead letters"
      confirm={changed > 0 ? `Move ${plural(changed, "dead letter")}` : "Move"}
      disabled={!preview.current || changed === 0}
      run={run}
    >
      <Scope selection={selection} />
      <Unevaluated of={preview.data} noun="dead letter" />
      {fields(preview.error)}
      <Previewed preview={preview}>
        {(plan) =>
          plan && (
            <Figures>
              <Figure name="Moved" value={count(plan.changed)} note="stay dead until retried" />
              <Figure name="Unchanged" value={count(plan.matched - plan.changed)} />
            </Figures>
          )
        }
      </Previewed>
      <FailureJobsNotice plan={preview.data} />
    </ActionDialog>
  );
}
