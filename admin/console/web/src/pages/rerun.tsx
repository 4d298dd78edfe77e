import { Repeat } from "lucide";
import { get, send, type Schema } from "../data/api";
import { capitalize, count, plural } from "../data/format";
import { useQuery } from "../data/query";
import { href } from "../data/route";
import { useCan } from "../data/session";
import { ActionDialog, Previewed, usePreview } from "../ui/action";
import { Button } from "../ui/button";
import { openDialog } from "../ui/dialog";
import { Check, useForm } from "../ui/form";
import { Figure, Figures, Notice } from "../ui/layout";

type Job = Schema["Job"];

const maxNamed = 20;

function RerunDialog({ job }: { job: Job }) {
  const from = job.parent ? `id:${job.id}` : undefined;
  const params = { id: job.tree };
  const [form, bind] = useForm({ allow_undone: false, undo_reused: false });
  const states = usePreview(null, (signal) => get("/trees/{id}", { ...params, depth: 0 }, signal)).data?.end_states;
  const root = usePreview(null, (signal) => get("/jobs/{id}", { ...params, failures: 0 }, signal)).data;
  const hasUndo = "coppice.on_failure_undoes" in ((root?.meta ?? {}) as Record<string, string>);
  const preview = usePreview(form, (signal) => send("post", "/trees/{id}/rerun", { ...form, from, dry_run: true }, { params, signal }));
  const run = async (reason?: string) => {
    const { tree } = await send("post", "/trees/{id}/rerun", { ...form, from, reason }, { params });
    return { message: `Inserted tree #${tree}.`, next: href(`/trees/${tree}`) };
  };
  return (
    <ActionDialog
      title={from ? `Rerun from ${job.key ?? `job #${job.id}`}` : `Rerun tree #${job.tree}`}
      confirm={preview.data ? `Rerun ${plural(preview.data.repeated, "job")}` : "Rerun"}
      disabled={!preview.current}
      run={run}
    >
      <p class="muted">{`A new tree repeats ${from ? "this job and all that depends on it" : "every job"}. Tree #${job.tree} stays as it is.`}</p>
      {states?.some(({ state }) => state === "undo_failed") && (
        <Check label="Rerun although the undo did not complete" hint="Work that was not undone is done twice." {...bind("allow_undone")} />
      )}
      {from && hasUndo && (
        <Check label="Undo everything if the new tree fails" hint="This includes the work that it reuses." {...bind("undo_reused")} />
      )}
      <Previewed preview={preview}>
        {({ repeated, reused, jobs, warnings }) => (
          <>
            <Figures>
              <Figure name="Repeated" value={count(repeated)} note="run again" />
              <Figure name="Reused" value={count(reused)} note="keep their results" />
            </Figures>
            <p class="row">
              <span class="muted small">Repeats</span>
              {jobs.slice(0, maxNamed).map(({ id, kind, key }) => (
                <span key={String(id)} class="tag">
                  {key || `${kind} #${id}`}
                </span>
              ))}
              {repeated > maxNamed && <span class="muted small">{`and ${count(repeated - maxNamed)} more`}</span>}
            </p>
            {warnings.map((text) => (
              <Notice key={text} tone="warn">
                {capitalize(text)}
              </Notice>
            ))}
          </>
        )}
      </Previewed>
    </ActionDialog>
  );
}

/** Whether the tree of a job has finished or died, so that it can be rerun. */
export function useFinished(job: Job | undefined): boolean {
  const root = useQuery("/jobs/{id}", job?.parent && job.place !== "live" ? { id: job.tree, failures: 0 } : null, { every: 10 });
  return ((job?.parent ? root.data : job)?.place ?? "live") !== "live";
}

/** Reruns a finished tree from this job, or all of it if the job is its root. */
export function RerunButton({ job }: { job: Job }) {
  return (
    useCan("operate") && (
      <Button icon={Repeat} onClick={() => openDialog(<RerunDialog job={job} />)}>
        {job.parent ? "Rerun from here" : "Rerun"}
      </Button>
    )
  );
}
