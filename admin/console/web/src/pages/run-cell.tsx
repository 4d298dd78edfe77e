import { ChartGantt, RotateCcw } from "lucide";
import { useState } from "preact/hooks";
import type { Schema } from "../data/api";
import { count, plural } from "../data/format";
import { causeOf, refName } from "../data/needs";
import { useQuery } from "../data/query";
import { href } from "../data/route";
import { isLocal } from "../data/runs";
import { useCan } from "../data/session";
import { Button } from "../ui/button";
import { Dialog, openDialog } from "../ui/dialog";
import { Field } from "../ui/form";
import { Card } from "../ui/layout";
import { Loaded } from "../ui/loaded";
import { JobState } from "../ui/state";
import { byFilter } from "./dead-selection";
import { Explanation, JobError, JobResult, noSuchJob, StepDescription, StepRow } from "./job";
import { Logs } from "./logs";
import { RerunButton, useRoot } from "./rerun";
import { RetryDialog } from "./retry-dialog";
import { signalKind, WaitingSteps } from "./signals";
import { NeedNotices, NeedsCard } from "./step-needs";

type Job = Schema["Job"];

const maxChoices = 50;

function Output({ job }: { job: Job }) {
  return (
    <>
      {job.place === "live" && <Explanation id={String(job.id)} />}
      <StepRow job={job} />
      <JobError job={job} />
      <JobResult job={job} />
      {job.kind === signalKind ? <WaitingSteps tree={job.tree} only={job.id} /> : <Logs job={job} />}
    </>
  );
}

/** The output of a job with children. It begins with that of a dead letter below it, which says more than the job's own. */
function ParentOutput({ job }: { job: Job }) {
  const state = job.children.dead > 0 ? "dead" : undefined;
  const rows = useQuery("/jobs/{id}/children", { id: job.id, state, limit: maxChoices }).data?.children ?? [];
  const choices = new Map(rows.map((row) => [String(row.id), `${row.key ?? row.kind} #${row.id}: ${row.state}`]));
  const blocker = job.stalled_by && String(job.stalled_by);
  if (blocker && !choices.has(blocker)) choices.set(blocker, `Job #${blocker}: dead`);
  const [chosen, setChosen] = useState<string>();
  const id = chosen ?? (blocker || String(((state && rows[0]) ?? job).id));
  const query = useQuery("/jobs/{id}", { id, failures: 0 });
  return (
    <>
      <Field
        label="Log of"
        hint={rows.length === maxChoices ? `The first ${maxChoices} children are listed. Open the job for the others.` : undefined}
        options={[[String(job.id), "The job itself"], ...choices]}
        value={id}
        onChange={setChosen}
      />
      <Loaded query={query} lines={3} missing={noSuchJob}>
        {(shown) => <Output key={id} job={shown} />}
      </Loaded>
    </>
  );
}

function Actions({ job, runFailed }: { job: Job; runFailed: boolean }) {
  const root = useRoot(job);
  const canRetry = useCan("operate") && runFailed;
  const selection = byFilter({ tree: [String(job.tree)] }, `The dead letters of ${job.run ?? "tree"} #${job.tree}`);
  return (
    <>
      <Button icon={ChartGantt} href={href(`/trees/${job.tree}`, { tab: "timeline" })}>
        Timeline
      </Button>
      <Button href={href(`/jobs/${job.id}`)}>{`Open job #${job.id}`}</Button>
      {!isLocal(job.queue) && <RerunButton job={job} root={root} />}
      {canRetry && (
        <Button kind="primary" icon={RotateCcw} onClick={() => openDialog(<RetryDialog selection={selection} />)}>
          Retry the run
        </Button>
      )}
    </>
  );
}

/** What a waiting or outdated cell leads to: the cause, with its log. Either job may have left the history. */
export function CauseDialog({ step, title, expired }: { step: Schema["StepNeeds"]; title: string; expired?: boolean }) {
  const cause = causeOf(step);
  const job = useQuery("/jobs/{id}", cause?.job ? { id: cause.job, failures: 0 } : null).data;
  return (
    <Dialog wide title={title} footer={!expired && <Button href={href(`/jobs/${step.job}`)}>{`Open job #${step.job}`}</Button>}>
      <NeedNotices step={step} />
      {cause && job && (
        <Card title={refName(cause)} actions={<JobState job={job} />}>
          <Output job={job} />
        </Card>
      )}
      <NeedsCard step={step} />
    </Dialog>
  );
}

/** What any other cell of the grid leads to: the log of its job, and a retry or rerun. */
export function CellDialog({ id, title, runFailed }: { id: number; title: string; runFailed: boolean }) {
  const query = useQuery("/jobs/{id}", { id, failures: 0 });
  return (
    <Dialog wide title={title} footer={query.data && <Actions job={query.data} runFailed={runFailed} />}>
      <Loaded query={query} lines={4} missing={noSuchJob}>
        {(job) => {
          const { pending, completed, dead, cancelled } = job.children;
          const children = pending + completed + dead + cancelled;
          return (
            <>
              <div class="row">
                <JobState job={job} />
                {children > 0 && (
                  <span class="muted">{`${count(completed)} of ${plural(children, "child", "children")} completed, ${count(dead)} dead`}</span>
                )}
              </div>
              <StepDescription job={job} />
              <NeedNotices step={job.needs} />
              {children > 0 ? <ParentOutput job={job} /> : <Output job={job} />}
              <NeedsCard step={job.needs} />
            </>
          );
        }}
      </Loaded>
    </Dialog>
  );
}
