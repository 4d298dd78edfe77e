import { get, send, type Schema } from "../data/api";
import { encryptionKey, pretty } from "../data/json";
import { ActionDialog, Previewed, usePreview } from "../ui/action";
import { Dialog } from "../ui/dialog";
import { Check, useForm } from "../ui/form";
import { Notice } from "../ui/layout";
import { ArgsEditor, explainEdit, readEdit } from "./edit-dialog";
import type { Target } from "./live-dialog";
import { PatchDialog } from "./patch-dialog";

type Job = Schema["Job"];

/** Changes one field in the args of live jobs. */
export function PatchJobsDialog({ target: { ids, filter, text } }: { target: Target }) {
  return (
    <PatchDialog noun="job" edit={(request, signal) => send("post", "/jobs/edit", { ...request, ids, filter }, { signal })}>
      <p class="muted wrap">{text}</p>
    </PatchDialog>
  );
}

function Editor({ job }: { job: Job }) {
  const { id } = job;
  const [form, bind] = useForm({ args: pretty(job.args), runNow: false });
  const edit = readEdit(job, form.args);
  const run = async (reason?: string) => {
    try {
      await send("post", "/jobs/edit", { ids: [id], args: edit.args, if_args: job.args, reason });
    } catch (error) {
      throw new Error(`${explainEdit(error)}.`, { cause: error });
    }
    try {
      if (form.runNow) await send("post", "/jobs/{id}/run-now", { reason }, { params: { id } });
    } catch (error) {
      throw new Error(`The args were saved, but the job was not made due: ${(error as Error).message}`, { cause: error });
    }
    return { message: `Edited job #${id}.` };
  };
  return (
    <ActionDialog wide title="Edit args" confirm="Save" disabled={!("args" in edit)} run={run}>
      <ArgsEditor job={job} {...bind("args")} />
      {job.dedup_key && <Notice tone="info">The job keeps its dedup key.</Notice>}
      {job.state === "scheduled" && <Check label="Run now" hint="Otherwise it waits until it is due." {...bind("runNow")} />}
    </ActionDialog>
  );
}

/** Edits the args of a live job that is not running. */
export function EditJobDialog({ job }: { job: Job }) {
  const preview = usePreview(null, async (signal) => {
    const { hidden } = await get("/queues/{name}", { name: job.queue }, signal);
    if (hidden) throw new Error(`The args of queue ${job.queue} are hidden, so they cannot be edited here.`);
    return get("/jobs/{id}", { id: job.id, failures: 0 }, signal);
  });
  if (!preview.data)
    return (
      <Dialog wide title="Edit args">
        <Previewed preview={preview}>{() => null}</Previewed>
      </Dialog>
    );
  // The server can patch what the console cannot show.
  if (encryptionKey(preview.data.args)) return <PatchJobsDialog target={{ of: "jobs", ids: [job.id], text: `Job #${job.id}` }} />;
  return <Editor job={preview.data} />;
}
