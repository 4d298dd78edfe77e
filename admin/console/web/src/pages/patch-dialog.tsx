import { send, type Schema } from "../data/api";
import { count, plural } from "../data/format";
import { parse, parseField } from "../data/json";
import { ActionDialog, Previewed, usePreview } from "../ui/action";
import { Check, Field, useForm } from "../ui/form";
import { JobLink } from "../ui/values";
import { confirmed } from "./confirmed";
import { Scope, type DeadSelection } from "./dead-selection";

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

/** Sets or removes one field in the args of many dead letters. */
export function PatchDialog({ selection }: { selection: DeadSelection }) {
  const [form, bind] = useForm({ path: "", value: "", remove: false });
  const complete = form.path.trim() !== "" && (form.remove || form.value !== "");
  const body = () => ({
    ...selection.body(),
    fields: [{ path: form.path.trim(), value: form.remove ? undefined : readValue(form.value) }],
  });
  const preview = usePreview(form, async (signal) =>
    complete ? send("post", "/dead-letters/edit", { ...body(), dry_run: true }, { signal }) : null,
  );
  const changed = preview.data?.changed ?? 0;
  const run = async (reason?: string) => {
    const result = await send("post", "/dead-letters/edit", { ...body(), ...confirmed(preview.data), reason });
    return { message: `Edited ${plural(result.changed, "dead letter")}. They stay dead until you retry them.` };
  };
  return (
    <ActionDialog
      wide
      title="Edit one field of the args"
      confirm={changed > 0 ? `Save ${plural(changed, "dead letter")}` : "Save"}
      disabled={!preview.current || changed === 0}
      run={run}
    >
      <Scope selection={selection} />
      <div class="fields">
        <Field label="Field" placeholder="user.email or items[0].sku" autofocus {...bind("path")} />
        <Field label="New value" placeholder="Text or JSON" disabled={form.remove} {...bind("value")} />
      </div>
      <Check label="Remove the field" {...bind("remove")} />
      <Previewed preview={preview}>
        {(plan) =>
          plan ? (
            <>
              <strong>{`${count(plan.changed)} of ${plural(plan.matched, "dead letter")} will change${plan.changed > shownDiffs ? ", for example:" : "."}`}</strong>
              {plan.diffs.slice(0, shownDiffs).map((diff) => (
                <Changes key={String(diff.id)} diff={diff} />
              ))}
            </>
          ) : (
            <p class="muted">To give each dead letter its own args, select ten or fewer that are not encrypted.</p>
          )
        }
      </Previewed>
    </ActionDialog>
  );
}
