import { useRef, useState } from "preact/hooks";
import { get, Problem, send, type Schema } from "../data/api";
import { plural } from "../data/format";
import { encryptionKey, parseField, pretty } from "../data/json";
import { ActionDialog, Previewed, usePreview } from "../ui/action";
import { Dialog } from "../ui/dialog";
import { Field, type Binding } from "../ui/form";
import { Notice } from "../ui/layout";
import { Diff } from "../ui/values";
import { Scope, type DeadSelection } from "./dead-selection";
import { PatchDialog } from "./patch-dialog";

type Job = Schema["Job"];

/** Up to this many dead letters are edited one by one. More get the same change. */
const maxEditors = 10;

/** Returns the args that a text describes if they differ from the job's, or the reason why it is invalid. */
export function readEdit(job: Job, text: string | undefined): { args?: unknown; error?: Error } {
  try {
    const args = text === undefined ? job.args : parseField("Args", text);
    return pretty(args) === pretty(job.args) ? {} : { args };
  } catch (error) {
    return { error: error as Error };
  }
}

/** Says why an edit of args failed. */
export function explainEdit(error: unknown): string {
  return error instanceof Problem && error.type.endsWith("edit-conflict")
    ? "Someone has changed these args since you opened them, so your edit was not saved. Close this dialog, and edit the new args"
    : (error as Error).message;
}

/** The args of a job as text, and how they differ from the stored ones. */
export function ArgsEditor({ job, ...text }: Binding<string> & { job: Job }) {
  const edit = readEdit(job, text.value);
  return (
    <div class="stack editor">
      <Field
        label={`Args of ${job.kind} #${job.id}`}
        hint={job.headline}
        rows={Math.min(pretty(job.args).split("\n").length, 14)}
        {...text}
      />
      {edit.error && <Notice tone="bad">{edit.error.message}</Notice>}
      {"args" in edit && <Diff before={job.args} after={edit.args} />}
    </div>
  );
}

function Editors({ jobs }: { jobs: Job[] }) {
  const [texts, setTexts] = useState<Record<string, string>>({});
  const edits = jobs.map((job) => ({ job, ...readEdit(job, texts[job.id]) }));
  const changed = edits.filter((edit) => "args" in edit);
  const saved = useRef(new Map<number, unknown>());
  const run = async (reason?: string) => {
    for (const { job, args } of changed) {
      const seen = saved.current.has(job.id) ? saved.current.get(job.id) : job.args;
      if (pretty(seen) === pretty(args)) continue;
      try {
        await send("post", "/dead-letters/edit", { ids: [job.id], args, if_args: seen, reason });
      } catch (error) {
        const others = saved.current.size > 0 ? " The dead letters above it were saved." : "";
        throw new Error(`Job #${job.id}: ${explainEdit(error)}.${others}`, { cause: error });
      }
      saved.current.set(job.id, args);
    }
    return { message: `Edited ${plural(changed.length, "dead letter")}. They stay dead until you retry them.` };
  };
  return (
    <ActionDialog
      wide
      title="Edit args"
      confirm={changed.length > 0 ? `Save ${plural(changed.length, "dead letter")}` : "Save"}
      disabled={changed.length === 0 || edits.some((edit) => edit.error)}
      run={run}
    >
      {jobs.map((job) => (
        <ArgsEditor
          key={job.id}
          job={job}
          value={texts[job.id] ?? pretty(job.args)}
          onChange={(text) => setTexts((old) => ({ ...old, [job.id]: text }))}
        />
      ))}
    </ActionDialog>
  );
}

export function EditDialog({ selection }: { selection: DeadSelection }) {
  const preview = usePreview(null, async (signal) => {
    const { letters } = await get("/dead-letters", { ...selection.params, oldest: true, limit: maxEditors + 1 }, signal);
    if (letters.length > maxEditors) return null;
    for (const name of new Set(letters.map((letter) => letter.queue))) {
      if ((await get("/queues/{name}", { name }, signal)).hidden)
        throw new Error(`The args of queue ${name} are hidden, so they cannot be edited here.`);
    }
    const jobs = await Promise.all(letters.map(({ id }) => get("/dead-letters/{id}", { id }, signal)));
    return jobs.some((job) => encryptionKey(job.args)) ? null : jobs; // the server can patch what the console cannot show
  });
  if (preview.data === null)
    return (
      <PatchDialog
        noun="dead letter"
        edit={(request, signal) => send("post", "/dead-letters/edit", { ...selection.body(), ...request }, { signal })}
      >
        <Scope selection={selection} />
      </PatchDialog>
    );
  if (preview.data?.length) return <Editors jobs={preview.data} />;
  return (
    <Dialog wide title="Edit args">
      <Scope selection={selection} />
      <Previewed preview={preview}>{() => <Notice tone="info">No dead letter matches.</Notice>}</Previewed>
    </Dialog>
  );
}
