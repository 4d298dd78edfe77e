import { Network } from "lucide";
import { Problem, type Schema } from "../data/api";
import { capitalize, count, duration, effectsInFlight, label, plural, reasonLabel } from "../data/format";
import { encryptionKey, pretty } from "../data/json";
import { useQuery } from "../data/query";
import { href } from "../data/route";
import { jobName, scheduleOf } from "../data/runs";
import { Button } from "../ui/button";
import { Description, stepDescription } from "../ui/description";
import { Card, Facts, Notice, Page } from "../ui/layout";
import { Loaded } from "../ui/loaded";
import { Bar, JobState, Legend, State, stateParts } from "../ui/state";
import { Code, CopyButton, JobLink, Tags, Time, TreeLink, VersionLink } from "../ui/values";
import { AuditList } from "./audit";
import { DeadNeighbors } from "./dead-neighbors";
import { JobActions } from "./job-actions";
import { Logs } from "./logs";
import { RelatedTrees } from "./related-trees";
import { signalKind, WaitingSteps } from "./signals";
import { NeedNotices, NeedsCard } from "./step-needs";
import { pagesText } from "./tree-node";

type Job = Schema["Job"];

export const noSuchJob = "No job has this id. It may have been deleted, or purged by its queue's retention.";

function Data({ name, value }: { name: string; value: unknown }) {
  if (value === undefined) return null;
  const key = encryptionKey(value);
  if (key)
    return (
      <Card title={name}>
        <p class="muted">
          {`Encrypted with key ${key}. To read it, run `}
          <code>coppice encryption decrypt</code>.
        </p>
      </Card>
    );
  const text = pretty(value);
  return (
    <Card title={name} actions={<CopyButton name={name.toLowerCase()} text={text} />}>
      <Code text={text} />
    </Card>
  );
}

/** A step's result beside its log. A long one opens on request. */
export function JobResult({ job: { result } }: { job: Job }) {
  if (result == null || encryptionKey(result)) return null;
  const text = pretty(result);
  return (
    <details open={text.split("\n").length <= 12}>
      <summary>Result</summary>
      <Code text={text} />
    </details>
  );
}

/** The headline of a job's error, which opens into the whole text. */
export function JobError({ job: { error, headline, place } }: { job: Job }) {
  if (!error) return null;
  return (
    <Notice tone={place === "dead" ? "bad" : "neutral"}>
      {headline && headline !== error ? (
        <details class="plan-line">
          <summary>
            <code>{headline}</code>
          </summary>
          <Code text={error} />
        </details>
      ) : (
        <code>{error}</code>
      )}
    </Notice>
  );
}

/** The row for which a job of a pipeline's step runs. */
export function StepRow({ job: { row, args } }: { job: Job }) {
  if (!row) return null;
  // A row that is not an object is stored under the name "line".
  const { line, ...others } = (args ?? {}) as Record<string, unknown>;
  const value = line !== undefined && Object.keys(others).length === 0 ? line : args;
  return (
    <p class="clamp">
      {row.inner ? [`Step ${row.inner} of `, <a href={href(`/trees/${row.job}`)}>{`row ${row.number}`}</a>] : `Row ${row.number}`}
      {" of step "}
      <a href={href(`/trees/${row.step_job}`)}>{row.step}</a>
      {!encryptionKey(args) && [": ", <code>{typeof value === "string" ? value : JSON.stringify(value)}</code>]}
    </p>
  );
}

/** The description of a step, which only its schedule stores. */
export function StepDescription({ job }: { job: Job }) {
  const inner = job.row?.inner && `${job.row.step}/${job.row.inner}`;
  const name = (inner !== undefined || String(job.parent) === String(job.tree)) && scheduleOf(job);
  const schedule = useQuery("/schedules/{name}", name ? { name, runs: 1 } : null, { every: "never" }).data?.schedule;
  return <Description text={stepDescription(schedule, inner ?? job.key ?? job.kind)} />;
}

function Attempts({ job }: { job: Job }) {
  if (job.failures.length === 0) return <p class="card-body muted">No failed attempts are recorded.</p>;
  return (
    <ol class="attempts">
      {job.failures.map((failure, i) => (
        <li key={`${failure.at} ${failure.attempt}`} class="stack tight">
          <div class="row">
            <strong>{`Attempt ${failure.attempt}`}</strong>
            <State state="failed" text={label(failure.outcome)} />
            <span class="muted attempt-notes">
              {[
                failure.round > 0 && `round ${failure.round}`,
                failure.restore > 0 && `after retry ${failure.restore}`,
                failure.worker && `worker ${failure.worker}`,
                failure.version && `version ${failure.version}`,
              ]
                .filter(Boolean)
                .join(" · ")}
            </span>
            <span class="muted">
              <Time exact at={failure.at} />
            </span>
          </div>
          <Code text={failure.error} />
          {failure.stack && (
            <details open={i === 0}>
              <summary>Stack trace</summary>
              <Code text={failure.stack} />
            </details>
          )}
        </li>
      ))}
    </ol>
  );
}

/** Words the reasons whose text has a time, so that it is in the chosen zone. Others keep the server's text. */
function Obstacle({ reason: { because, text, since, actor, why, key, worker, count: dead = 0 } }: { reason: Schema["Obstacle"] }) {
  const subjects: Record<string, string> = {
    held: "Held",
    paused: `Queue ${key} is paused`,
    running: `Running on worker #${worker}`,
    stalled: `Stalled by ${plural(dead, "dead letter")}`,
  };
  if (!subjects[because] || !since) return <span>{capitalize(text)}</span>;
  return (
    <span>
      <strong>{subjects[because]}</strong> since <Time exact at={since} />
      {actor && <span>{` by ${actor}`}</span>}
      {why && <span>{`: ${because === "stalled" ? why.replace(/^\w+: /, "") : why}`}</span>}
    </span>
  );
}

/** Says why a live job is not running. */
export function Explanation({ id }: { id: string }) {
  const { data } = useQuery("/jobs/{id}/explain", { id });
  const shownElsewhere = ["signal", data?.needs?.cause && "needs"];
  const reasons = data?.reasons.filter((reason) => !shownElsewhere.includes(reason.because)) ?? [];
  return (
    reasons.length > 0 && (
      <Notice tone={reasons.some((reason) => reason.because === "stalled") ? "warn" : "info"}>
        {reasons.map((reason) => (
          <p key={reason.because}>
            <Obstacle reason={reason} /> {reason.cause && <a href={href(`/jobs/${reason.cause}`)}>Open the dead letter</a>}
          </p>
        ))}
        {data?.stalled_key && <p>{capitalize(data.stalled_key.text)}</p>}
      </Notice>
    )
  );
}

const undecidedAdvice = "May have happened. If it did, complete this job. If it did not, retry it.";

function Details({ job }: { job: Job }) {
  const at = (time?: string | null) => time && <Time exact at={time} />;
  const { pending, completed, dead, cancelled } = job.children;
  const children = stateParts({ live: pending, completed, dead, cancelled });
  const schedule = scheduleOf(job);
  const inFlight = effectsInFlight(job.step_in_flight);
  return (
    <div class="stack">
      <Card title="Details">
        <Facts
          of={{
            Run: job.run && <a href={href(`/trees/${job.tree}`)}>{job.run}</a>,
            Queue: job.queue,
            Tree: <TreeLink id={job.tree} />,
            Parent: job.parent && <JobLink id={job.parent} />,
            Schedule: schedule && <a href={href(`/schedules/${schedule}`)}>{schedule}</a>,
            Reason: job.reason && reasonLabel(job.reason),
            Share: job.share && <a href={href("/queues", { name: job.queue })}>{job.share}</a>,
            Subject: job.subject && <a href={href("/dead-letters", { tab: "entries", subject: job.subject })}>{job.subject}</a>,
            Origin: job.origin,
            Impact: job.place !== "history" && (job.subject ?? job.origin) && <State state={job.impact} />,
            Attempts: `${count(job.attempt)} of ${count(job.max_attempts)}`,
            Retries: job.restores > 0 && count(job.restores),
            Snoozes: job.snoozes > 0 && count(job.snoozes),
            "Lost attempts": job.lost > 0 && count(job.lost),
            Progress: job.progress !== undefined && `${Math.round(100 * job.progress)}%`,
            Pages: job.pages && pagesText(job.pages),
            Priority: String(job.priority),
            Timeout: job.timeout_seconds > 0 && duration(job.timeout_seconds),
            Worker: job.worker && `#${job.worker}`,
            Version: job.version && <VersionLink version={job.version} />,
            Group: job.group,
            Limit: job.limit,
            "Running jobs of the tree": job.max_running && `At most ${count(job.max_running)}`,
            Circuit: job.circuit,
            Key: job.key,
            After: job.after && job.parent && (
              <a href={href(`/trees/${job.parent}`, { tab: "graph", job: job.id })}>{job.after.join(", ")}</a>
            ),
            "Dedup key": job.dedup_key ?? job.dropped_key,
            "Once-only work": inFlight.isOnce && (job.place === "live" ? "In progress" : undecidedAdvice),
            "Step in flight": inFlight.steps || undefined,
            Tags: job.tags.length > 0 && <Tags tags={job.tags} />,
            Fingerprint: job.fingerprint && (
              <a class="mono" href={href("/dead-letters", { tab: "entries", fingerprint: job.fingerprint })}>
                {job.fingerprint}
              </a>
            ),
            Created: at(job.created_at),
            Due: job.place === "live" && at(job.run_at),
            Started: at(job.started_at),
            Deadline: at(job.deadline_at),
            Died: at(job.failed_at),
            Finished: at(job.finished_at),
            Purged: job.place === "dead" && (job.kept ? "Never: it is kept" : (at(job.purge_at) ?? "Never: the queue keeps dead letters")),
          }}
        />
      </Card>
      {children.length > 0 && (
        <Card title={job.pages?.more ? "Children so far" : "Children"}>
          {!job.pages?.more && <Bar large parts={children} />}
          <Legend parts={children} />
        </Card>
      )}
    </div>
  );
}

/** One job, whether it is live, dead or finished. */
export function JobPage({ id }: { id: string }) {
  const query = useQuery("/jobs/{id}", { id, failures: 1000 });
  const job = query.error instanceof Problem && query.error.status === 404 ? undefined : query.data;
  const section: [string, string] = job?.place === "dead" ? ["Dead letters", href("/dead-letters")] : ["Jobs", href("/jobs")];
  return (
    <Page
      title={job ? `${jobName(job)} #${id}` : `Job #${id}`}
      crumbs={job?.parent ? [section, [`Tree #${job.tree}`, href(`/trees/${job.tree}`)]] : [section]}
      badges={
        job && (
          <>
            <JobState job={job} />
            {job.orphan && <State state="warning" text="Orphan" />}
            {job.place === "dead" && job.parent && <DeadNeighbors id={job.id} />}
          </>
        )
      }
      actions={
        job && (
          <>
            <Button icon={Network} href={href(`/trees/${job.tree}`, { job: job.parent && id })}>
              Show in tree
            </Button>
            <JobActions job={job} />
          </>
        )
      }
    >
      <Loaded query={query} lines={8} missing={noSuchJob}>
        {(job) => (
          <>
            <StepDescription job={job} />
            <StepRow job={job} />
            {job.place === "live" && job.state === "waiting" && (job.kind === signalKind || !job.parent) && (
              <WaitingSteps tree={job.tree} only={job.parent ? job.id : undefined} />
            )}
            {job.place === "live" && <Explanation id={id} />}
            {job.place !== "live" && <JobError job={job} />}
            <NeedNotices step={job.needs} />
            <RelatedTrees job={job} />
            <div class="columns">
              <div class="stack">
                <NeedsCard step={job.needs} />
                <Data name="Args" value={job.args} />
                <Data name="Result" value={job.result} />
                {job.kind !== signalKind && (
                  <Card title="Logs">
                    <Logs job={job} />
                  </Card>
                )}
                <Card flush title={job.failures.length > 0 ? plural(job.failures.length, "failed attempt") : "Attempts"}>
                  <Attempts job={job} />
                </Card>
                {job.pages ? <Data name="Cursor" value={job.pages.cursor} /> : <Data name="Checkpoint" value={job.checkpoint} />}
                <Data name="Completed steps" value={job.steps} />
                <Data name="Metadata" value={job.meta} />
              </div>
              <Details job={job} />
            </div>
            <Card flush title="Audit log">
              <AuditList params={{ job: id }} />
            </Card>
          </>
        )}
      </Loaded>
    </Page>
  );
}
