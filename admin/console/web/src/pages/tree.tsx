import { CornerLeftUp, Crosshair, Grid3x3, RotateCcw } from "lucide";
import { useState } from "preact/hooks";
import type { Schema } from "../data/api";
import { capitalize, count, plural, sum } from "../data/format";
import { encryptionKey, pretty } from "../data/json";
import { useQuery } from "../data/query";
import { href, hrefWith, useRoute } from "../data/route";
import { argsOf, fullName, isLocal, jobName, pipelineOf } from "../data/runs";
import { useCan } from "../data/session";
import { Button } from "../ui/button";
import { openDialog } from "../ui/dialog";
import { Card, Notice, Page, Tabs } from "../ui/layout";
import { Loaded } from "../ui/loaded";
import { Bar, JobState, Legend, stateParts } from "../ui/state";
import { JobLink, Time } from "../ui/values";
import { AuditList } from "./audit";
import { byFilter } from "./dead-selection";
import { noSuchJob } from "./job";
import { LiveActions } from "./live-dialog";
import { RelatedTrees } from "./related-trees";
import { RerunButton, useRoot } from "./rerun";
import { ResultsButton } from "./results";
import { RetryDialog } from "./retry-dialog";
import { WaitingSteps } from "./signals";
import { RunNeedNotices } from "./step-needs";
import { maxSteps, Steps, useGraph } from "./steps";
import { RunTimeline, Timeline } from "./timeline";
import { LimitTree } from "./tree-limit";
import { pagesText } from "./tree-node";
import { TreePicture } from "./tree-picture";

type Job = Schema["Job"];
type Detail = Schema["TreeDetail"];

/** Says why some jobs are not running. The ids at the end of the server's text are replaced by links. */
function Reason({ reason: { text, jobs, count: n } }: { reason: Schema["ReasonGroup"] }) {
  return (
    <p>
      <span>{capitalize(text.replace(/ \((e\.g\. )?[\d, ]+\)$/, ""))}</span>
      {n === 1 ? " job" : " jobs"}
      {jobs.map((id, i) => [i === 0 && n > jobs.length ? ", such as " : ", ", <JobLink key={String(id)} id={id} />])}
    </p>
  );
}

/** Says what keeps the tree from finishing, with a link to the dead letter that blocks it. */
function Obstacles({ job, blocker }: { job: Job; blocker?: number }) {
  const live = job.place === "live";
  const dead = useQuery("/jobs/{id}", blocker ? { id: blocker, failures: 0 } : null, { every: 10 }).data;
  const reasons = useQuery("/trees/{id}/explain", live && !blocker ? { id: job.id, jobs: 1 } : null, { every: 10 }).data?.reasons ?? [];
  const stalledKey = useQuery("/jobs/{id}/explain", blocker ? { id: job.id } : null, { every: 10 }).data?.stalled_key;
  if (!blocker)
    return (
      reasons.length > 0 && (
        <Notice tone="neutral">
          {reasons.slice(0, 3).map((reason) => (
            <Reason key={reason.because + reason.key} reason={reason} />
          ))}
        </Notice>
      )
    );
  return (
    <Notice tone="bad">
      <div class="row">
        <div class="grow blocker">
          <strong>
            Blocked by <span>{dead?.kind ?? "job"}</span> {`#${blocker}`}
            {dead?.key && <span class="wrap">{` (${dead.key})`}</span>}
          </strong>
          <code class="clamp">{dead?.headline ?? dead?.error ?? "…"}</code>
        </div>
        <Button href={href("/dead-letters", { tree: job.tree })}>Show all causes</Button>
        <Button icon={Crosshair} href={href(`/dead-letters/${blocker}`)}>
          Go to the failed job
        </Button>
      </div>
      {stalledKey && <p>{capitalize(stalledKey.text)}</p>}
    </Notice>
  );
}

/** How far the topmost paged job has got. */
function Paging({ top }: { top: Detail["job"] }) {
  const paged = [top, ...top.children].find((job) => job.pages);
  if (!paged?.pages) return null;
  const { cursor } = paged.pages;
  return (
    <p>
      {`${paged.key ?? paged.kind} has read ${pagesText(paged.pages)}.`}
      {cursor !== undefined && (
        <> Cursor: {encryptionKey(cursor) ? "encrypted" : <code>{pretty(cursor).replace(/\s+/g, " ").slice(0, 200)}</code>}</>
      )}
    </p>
  );
}

function Summary({ job, detail }: { job: Job; detail: Detail }) {
  const parts = stateParts(detail.states);
  const total = sum(parts.map((part) => part.count));
  const completed = detail.states.completed ?? 0;
  const progress = detail.more_pages
    ? `${plural(completed, "job", "jobs", detail.states_at_least)} completed so far`
    : `${count(completed, detail.states_at_least)} of ${plural(total, "job", "jobs", detail.states_at_least)} completed`;
  return (
    <Card>
      <div class="row spread">
        <strong>{`${progress}${job.parent ? " in the whole tree" : ""}`}</strong>
        <Legend parts={parts} atLeast={detail.states_at_least} />
      </div>
      {!detail.more_pages && <Bar large parts={parts} />}
      <Paging top={detail.job} />
      {job.place === "live" && <WaitingSteps tree={job.tree} />}
      <Obstacles job={job} blocker={detail.job.stalled_by} />
      <RunNeedNotices steps={detail.needs} />
      <RelatedTrees job={job} detail={detail} />
      {detail.orphans && (
        <Notice tone="warn">
          <p>
            Some dead letters have lost their parent.{" "}
            <a href={href("/dead-letters", { tab: "entries", tree: job.tree, orphans: true })}>Show the orphans</a>
          </p>
        </Notice>
      )}
    </Card>
  );
}

function Actions({ job, dead, maxRunning }: { job: Job; dead: number; maxRunning?: number }) {
  const root = !job.parent;
  const target = () => ({
    of: root ? ("trees" as const) : ("jobs" as const),
    id: job.id,
    text: `${fullName(job)} and its live descendants`,
  });
  const retry = () =>
    openDialog(
      <RetryDialog
        selection={byFilter({ tree: [String(job.tree)] }, `The dead letters of ${root ? fullName(job) : `tree #${job.tree}`}`)}
      />,
    );
  return (
    <>
      {root && job.place !== "history" && <LimitTree tree={job.tree} maxRunning={maxRunning} />}
      {job.place === "live" && (
        <LiveActions target={target} names={[job.held ? "release" : "hold", "run-now", "priority", "move", "cancel"]} />
      )}
      {dead > 0 && (
        <Button kind="primary" icon={RotateCcw} onClick={retry}>
          Retry the tree
        </Button>
      )}
    </>
  );
}

function Views({ top, isRun, root, edition }: { top: Schema["Branch"]; isRun: boolean; root?: Job; edition?: number }) {
  const { query } = useRoute();
  const current = query.get("job");
  const graph = useGraph(top);
  // The first view is chosen once, so that a fan-out does not replace it.
  const [first] = useState(
    graph === "whole" && (!current || top.children.some((child) => String(child.id) === current)) ? "graph" : "structure",
  );
  const tab = query.get("tab") ?? first;
  const names = {
    ...((graph || tab === "graph") && { graph: "Graph" }),
    structure: "Structure",
    timeline: "Timeline",
    audit: "Audit log",
  };
  return (
    <>
      <Tabs
        name="Views"
        tabs={Object.entries(names).map(([name, text]) => ({ text, href: hrefWith({ tab: name }), current: tab === name }))}
      />
      {tab === "graph" ? (
        <Steps parent={top} root={root} />
      ) : (
        <Card flush>
          {tab === "timeline" && (graph || isRun) ? (
            <RunTimeline id={top.id} finished={!!root && root.place !== "live"} />
          ) : tab === "timeline" ? (
            <Timeline top={top} />
          ) : tab === "audit" ? (
            <AuditList params={{ tree: top.id }} />
          ) : (
            <TreePicture key={edition} top={top} current={current} />
          )}
        </Card>
      )}
    </>
  );
}

/** A tree, or the branch below any of its jobs. */
export function TreePage({ id }: { id: string }) {
  const operator = useCan("operate");
  const job = useQuery("/jobs/{id}", { id, failures: 0 });
  const detail = useQuery("/trees/{id}", { id, depth: 4, children: maxSteps, summary: true }, { every: 3 });
  const both = { ...detail, error: job.error ?? detail.error, data: job.data && detail.data && { job: job.data, detail: detail.data } };
  const top = job.data;
  const root = useRoot(top);
  const maxRunning = detail.data?.max_running;
  const crumbs: [string, string][] = [["Trees", href("/trees")]];
  const pipeline = top && pipelineOf(top.kind);
  if (top?.parent) crumbs.push([`${top.run ?? "Tree"} #${top.tree}`, href(`/trees/${top.tree}`, { job: id })]);
  return (
    <Page
      title={top ? `${jobName(top)} #${id}` : `Tree #${id}`}
      crumbs={crumbs}
      badges={top && <JobState job={{ ...top, stalled_by: detail.data?.job.stalled_by }} />}
      summary={
        top && (
          <>
            {argsOf(top) && <code class="tree-args">{argsOf(top)}</code>}
            {isLocal(top.queue) ? (
              "Local run"
            ) : (
              <>
                Queue <span>{top.queue}</span>
              </>
            )}
            , created <Time at={top.created_at} />
            {maxRunning !== undefined && `, at most ${plural(maxRunning, "job")} of the tree running`}
          </>
        )
      }
      actions={
        top && (
          <>
            {top.parent && (
              <Button icon={CornerLeftUp} href={href(`/trees/${top.parent}`, { job: id })}>
                Up to the parent
              </Button>
            )}
            {pipeline && (
              <Button icon={Grid3x3} href={href(`/pipelines/${pipeline}`)}>
                All runs
              </Button>
            )}
            {top.round > 0 && <ResultsButton id={top.id} pending={top.children.pending > 0} />}
            <RerunButton job={top} root={root} />
            {operator && <Actions job={top} dead={detail.data?.states.dead ?? 0} maxRunning={maxRunning} />}
          </>
        )
      }
    >
      <Loaded query={both} lines={8} missing={noSuchJob}>
        {({ job, detail }) => (
          <>
            <Summary job={job} detail={detail} />
            <Views top={{ ...detail.job, kind: jobName(job) }} isRun={!!job.run && !job.parent} root={root} edition={both.edition} />
          </>
        )}
      </Loaded>
    </Page>
  );
}
