import type { ComponentChildren } from "preact";
import type { Answer, Body, Schema } from "../data/api";
import { count, plural } from "../data/format";
import { parse, parseField } from "../data/json";
import { Unevaluated } from "../search/coverage";
import { ActionDialog, Previewed, usePreview } from "../ui/action";
import { Check, Field, useForm } from "../ui/form";
import { Notice } from "../ui/layout";
import { JobLink } from "../ui/values";
import { confirmed } from "./confirmed";

const shownDiffs = 5;

/** Reads a value as JSON, or as a string if it is plain text. */
function readValue(text: string): unknown {
  if (/^\s*["[{]/.test(text)) return parseField("New value", text);
  try {
    return parse(text);
  } catch {
    return text;
  }
}

function Changes({ diff }: { diff: Schema["EditDiff"] }) {
  return (
    <div class="stack tight">
      <span class="small">
        <JobLink id={diff.id} />
      </span>
      <pre class="code diff" tabIndex={0}>
        {diff.changes.map(({ field, before, after }) => [
          before && <del>{`- ${field}: ${before}`}</del>,
          after && <ins>{`+ ${field}: ${after}`}</ins>,
        ])}
      </pre>
    </div>
  );
}

interface Props {
  noun: "job" | "dead letter";
  /** Sends an edit of the selection. */
  edit: (
    request: Pick<Body<"/jobs/edit">, "fields" | "dry_run" | "reason">,
    signal?: AbortSignal,
  ) => Promise<Answer<"/jobs/edit", "post">>;
  /** Says what is selected. */
  children: ComponentChildren;
}

/** Sets or removes one field in the args of many dead letters or live jobs. */
export function PatchDialog({ noun, edit, children }: Props) {
  const dead = noun === "dead letter";
  const [form, bind] = useForm({ path: "", value: "", remove: false });
  const complete = form.path.trim() !== "" && (form.remove || form.value !== "");
  const body = () => ({ fields: [{ path: form.path.trim(), value: form.remove ? undefined : readValue(form.value) }] });
  const preview = usePreview(form, async (signal) => (complete ? edit({ ...body(), dry_run: true }, signal) : null));
  const changed = preview.data?.changed ?? 0;
  const run = async (reason?: string) => {
    const result = await edit({ ...body(), ...confirmed(preview.data), reason });
    return { message: `Edited ${plural(result.changed, noun)}.${dead ? " They stay dead until you retry them." : ""}` };
  };
  return (
    <ActionDialog
      wide
      title="Edit one field of the args"
      confirm={changed > 0 ? `Save ${plural(changed, noun)}` : "Save"}
      disabled={!preview.current || changed === 0}
      run={run}
    >
      {children}
      <Unevaluated of={preview.data} noun={noun} />
      <div class="fields">
        <Field label="Field" placeholder="user.email or items[0].sku" autofocus {...bind("path")} name="fields" />
        <Field label="New value" placeholder="Text or JSON" disabled={form.remove} {...bind("value")} />
      </div>
      <Check label="Remove the field" {...bind("remove")} />
      <Previewed preview={preview}>
        {(plan) =>
          plan ? (
            <>
              <strong>{`${count(plan.changed)} of ${plural(plan.matched, noun)} will change${plan.changed > shownDiffs ? ", for example:" : "."}`}</strong>
              {plan.running ? (
                <Notice tone="warn">{`${plural(plan.running, "running job is", "running jobs are")} left out.`}</Notice>
              ) : null}
              {plan.dedup_keys ? (
                <Notice tone="info">{`${plural(plan.dedup_keys, "job keeps its dedup key", "jobs keep their dedup keys")}.`}</Notice>
              ) : null}
              {plan.diffs.slice(0, shownDiffs).map((diff) => (
                <Changes key={String(diff.id)} diff={diff} />
              ))}
            </>
          ) : (
            dead && <p class="muted">To give each dead letter its own args, select ten or fewer that are not encrypted.</p>
          )
        }
      </Previewed>
    </ActionDialog>
  );
}
