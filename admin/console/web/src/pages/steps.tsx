import { ChevronLeft, ChevronRight, Network } from "lucide";
import { useEffect, useRef } from "preact/hooks";
import type { Schema } from "../data/api";
import { count, plural, sum } from "../data/format";
import { useQuery } from "../data/query";
import { href, hrefWith, navigate, useRoute } from "../data/route";
import { Button } from "../ui/button";
import { Card } from "../ui/layout";
import { Loaded } from "../ui/loaded";
import { JobState } from "../ui/state";
import { Tags } from "../ui/values";
import { Explanation, JobError, JobResult, noSuchJob, StepDescription } from "./job";
import { Logs } from "./logs";
import { RerunButton } from "./rerun";
import { signalKind, WaitingSteps } from "./signals";
import { StepGraph, stepName } from "./step-graph";
import { NeedNotices } from "./step-needs";

type Branch = Schema["Branch"];

/** The most children of one parent that are read and drawn at once. */
export const maxSteps = 100;

function unlisted(parent: Branch): number {
  return sum(Object.values(parent.hidden ?? {}));
}

/** Whether a job has a graph: of all its children, or of a part at a time. Of many children, the notable and the last ones decide. */
export function useGraph(parent: Branch): "whole" | "part" | undefined {
  const listed = parent.children.some((child) => child.after);
  const more = unlisted(parent);
  const last = useQuery("/jobs/{id}/children", !listed && more > 0 ? { id: parent.id, position: more, limit: maxSteps } : null, {
    every: "never",
  });
  if (listed || last.data?.children.some((child) => child.after)) return more > 0 ? "part" : "whole";
}

function SelectedStep({ id, root }: { id: string; root?: Schema["Job"] }) {
  const query = useQuery("/jobs/{id}", { id, failures: 0 });
  const panel = useRef<HTMLDivElement>(null);
  useEffect(() => void panel.current?.scrollIntoView({ block: "nearest" }), []);
  return (
    <div ref={panel} class="selected-step">
      <Loaded query={query} lines={4} missing={noSuchJob}>
        {(job) => (
          <Card
            title={`Step ${stepName(job)}`}
            actions={
              <>
                <JobState job={job} />
                {job.round > 0 && (
                  <Button icon={Network} href={href(`/trees/${id}`)}>
                    Show its children
                  </Button>
                )}
                <RerunButton job={job} root={root} />
                <Button href={href(`/jobs/${id}`)}>{`Open job #${id}`}</Button>
              </>
            }
          >
            <StepDescription job={job} />
            {job.place === "live" && <Explanation id={id} />}
            <JobError job={job} />
            <NeedNotices step={job.needs} />
            {job.kind === signalKind ? <WaitingSteps tree={job.tree} only={job.id} /> : <Logs job={job} />}
            <JobResult job={job} />
            {job.after && (
              <div class="row">
                <span class="muted small">After</span>
                <Tags tags={job.after} />
              </div>
            )}
          </Card>
        )}
      </Loaded>
    </div>
  );
}

/** Chooses which of many steps are drawn. Page 0 has the notable ones. */
function Pager({ page, size }: { page: number; size: number }) {
  const go = (page: number) => () => navigate(hrefWith({ page: page || null, job: null }));
  return (
    <div class="row graph-bar">
      <span class="grow">
        {page === 0
          ? `${maxSteps} of ${count(size)} steps, failed and running ones first.`
          : `Steps ${count((page - 1) * maxSteps + 1)} to ${count(Math.min(page * maxSteps, size))} of ${count(size)}.`}
        <span class="muted"> A number such as +1 counts dependencies that are not shown.</span>
      </span>
      <Button onClick={go(page === 0 ? 1 : 0)}>{page === 0 ? "Browse all" : "Failed and running first"}</Button>
      {page > 0 && (
        <>
          <Button icon={ChevronLeft} label="Previous steps" disabled={page === 1} onClick={go(page - 1)} />
          <Button icon={ChevronRight} label="Next steps" disabled={page * maxSteps >= size} onClick={go(page + 1)} />
        </>
      )}
    </div>
  );
}

/** The graph of a job's children, and the logs of the selected one. root is that of the whole tree. */
export function Steps({ parent, root }: { parent: Branch; root?: Schema["Job"] }) {
  const { query } = useRoute();
  const selected = query.get("job");
  const size = parent.children.length + unlisted(parent);
  const page = Math.min(Math.max(parseInt(query.get("page") ?? "") || 0, 0), Math.ceil(size / maxSteps));
  const part = useQuery("/jobs/{id}/children", page > 0 ? { id: parent.id, position: (page - 1) * maxSteps, limit: maxSteps } : null, {
    every: 3,
  });
  const steps = page > 0 ? part.data?.children.map((child) => ({ ...child, summary: child })) : parent.children;
  return (
    <>
      <Card flush>
        {size > maxSteps && <Pager page={page} size={size} />}
        {parent.gone && (
          <p class="graph-bar muted">{`${plural(parent.gone, "finished step is", "finished steps are")} no longer in the history.`}</p>
        )}
        <Loaded query={{ ...part, data: steps }}>
          {(steps) =>
            steps.length > 0 ? (
              <StepGraph key={page} steps={steps} selected={selected} />
            ) : (
              <p class="card-body muted">There are no steps to draw.</p>
            )
          }
        </Loaded>
      </Card>
      {selected && <SelectedStep key={selected} id={selected} root={root} />}
    </>
  );
}
