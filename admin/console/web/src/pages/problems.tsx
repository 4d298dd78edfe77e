import {
  Archive,
  ArrowRightLeft,
  CalendarClock,
  CalendarX,
  CirclePause,
  Cpu,
  FileDiff,
  FileX,
  Gauge,
  History,
  Link,
  OctagonX,
  Timer,
  TriangleAlert,
  type IconNode,
} from "lucide";
import type { ComponentChildren } from "preact";
import { get, type Schema } from "../data/api";
import { capitalize, label } from "../data/format";
import { href, useRoute } from "../data/route";
import { useCan } from "../data/session";
import { Button } from "../ui/button";
import { openDialog, opening } from "../ui/dialog";
import { Icon } from "../ui/icon";
import { Remedies } from "../ui/plan";
import type { Tone } from "../ui/state";
import { JobLink, Time } from "../ui/values";
import { byFilter } from "./dead-selection";
import { ExportButton } from "./export";
import { LimitDialog } from "./limit-dialog";
import { LiveDialog } from "./live-dialog";
import { matching } from "./live-selection";
import { graphLink } from "./pipeline-graph";
import { ConcurrencyDialog } from "./queues";
import { RerunTreeButton } from "./rerun";
import { RetentionDialog } from "./retention";
import { scheduleLink } from "./schedule-dialog";

type Problem = Schema["Status"]["problems"][number];

interface FindingProps {
  icon: IconNode;
  tone: Tone;
  title: string;
  detail: ComponentChildren;
  children?: ComponentChildren;
}

export function Finding({ icon, tone, title, detail, children }: FindingProps) {
  return (
    <li class={tone}>
      <Icon of={icon} />
      <div class="grow">
        <strong class="wrap">{title}</strong>
        <p class="muted wrap">{detail}</p>
      </div>
      <div class="row">{children}</div>
    </li>
  );
}

const icons: Record<string, IconNode> = {
  no_worker: Cpu,
  unhandled_kind: Cpu,
  encrypted_condition: Cpu,
  held_jobs: CirclePause,
  backlog: Gauge,
  blocked_schedule: CalendarClock,
  no_scheduler: CalendarClock,
  failed_reload: FileX,
  wrong_file: FileX,
  different_files: FileDiff,
  lost_pause: CirclePause,
  undeclared_pipeline: CalendarClock,
  missing_periods: CalendarX,
  slow_step: Timer,
  blocked_steps: Link,
  unmet_need: OctagonX,
  outdated_steps: History,
  purge: Archive,
  no_archive: Archive,
  postponed_purge: Archive,
};

async function findLimit(key: string, cursor?: string): Promise<Schema["Limit"]> {
  const { limits, next } = await get("/limits", { cursor, limit: 1000 });
  const limit = limits.find((limit) => limit.key === key);
  if (!limit && !next) throw new Error(`Limit ${key} has been removed.`);
  return limit ?? findLimit(key, next);
}

const aboutNeeds = ["blocked_steps", "unmet_need", "outdated_steps"];

function FailedWith({ error }: { error?: string }) {
  return error && <code class="clamp">{error}</code>;
}

/** What the problems say that this one stands for. They begin with "schedule". */
function Also({ problem: { also = [] } }: { problem: Problem }) {
  return also.map((text) => <span key={text}>{` ${capitalize(text)}. `}</span>);
}

/** A problem with needs. Its text begins with a name, which keeps its case. */
function NeedFinding({ problem }: { problem: Problem }) {
  const { type, cause, summary = "", error, schedule, period, job, remedies } = problem;
  const [title = "", ...rest] = summary.split("; ");
  const detail = (
    <>
      {rest.length > 0
        ? `${rest.join("; ").replace(/^(this|that|have|a) /, capitalize)}.`
        : "Repeat these steps, or accept them as they are."}
      <Also problem={problem} />
      <FailedWith error={error} />
    </>
  );
  return (
    <Finding icon={icons[type]!} tone={error ? "bad" : problem.needs_attention ? "warn" : "info"} title={title} detail={detail}>
      <Remedies of={remedies} />
      {job && type !== "outdated_steps" && <Button href={href(`/jobs/${job}`)}>Show the cause</Button>}
      {schedule && cause !== "unknown_schedule" && <Button href={graphLink(schedule, period)}>Show in the graph</Button>}
    </Finding>
  );
}

function NextSteps({ problem: { type, cause, queue, kind, limit, schedule, job, tree, workers } }: { problem: Problem }) {
  const [operator, admin] = [useCan("operate"), useCan("administer")];
  const isHere = useRoute().path === `/schedules/${schedule}`;
  if (type === "uneven_settings") return <Button href={href("/audit")}>Show the audit log</Button>;
  if (tree && type === "stalled_key")
    return (
      <>
        <RerunTreeButton tree={tree} />
        <Button href={href(`/trees/${tree}`)}>Show the tree</Button>
      </>
    );
  if (workers) return <Button href={href("/workers")}>Show workers</Button>;
  if (type === "failed_reload" || type === "wrong_file") return null; // the reader may not list workers
  if (schedule && type === "missing_periods") return <Button href={scheduleLink(schedule)}>Show missing periods</Button>;
  if (job && type === "slow_step") return <Button href={href(`/jobs/${job}`)}>Show the step</Button>;
  if (schedule || type === "no_scheduler")
    return (
      <>
        {(tree ?? job) && <Button href={href(`/trees/${tree ?? job}`)}>Show the run</Button>}
        {!isHere && (
          <Button href={schedule ? scheduleLink(schedule) : href("/schedules")}>
            {schedule ? "Show the schedule" : "Show schedules"}
          </Button>
        )}
      </>
    );
  if (queue && (type === "purge" || type === "no_archive"))
    return (
      <>
        {admin && <Button onClick={() => openDialog(<RetentionDialog queue={{ name: queue }} />)}>Change retention</Button>}
        <ExportButton select={() => byFilter({ queue: [queue] })} />
        <Button label={`Show the dead letters of ${queue}`} href={href("/dead-letters", { queue })}>
          Show
        </Button>
      </>
    );
  const held = type === "held_jobs";
  const target = matching("jobs", { queue: queue ? [queue] : [], kind: kind ? [kind] : [] });
  const stranded = type === "no_worker" || type === "unhandled_kind";
  return (
    <>
      {operator && stranded && (
        <Button icon={ArrowRightLeft} onClick={() => openDialog(<LiveDialog action="move" target={target} />)}>
          Move
        </Button>
      )}
      {operator && limit && cause === "limit" && (
        <Button
          onClick={opening(async () => (
            <LimitDialog limit={await findLimit(limit)} />
          ))}
        >
          Change limit
        </Button>
      )}
      {operator && queue && cause === "queue_limit" && (
        <Button
          onClick={opening(async () => (
            <ConcurrencyDialog queue={await get("/queues/{name}", { name: queue })} />
          ))}
        >
          Change concurrency
        </Button>
      )}
      {(stranded || type === "encrypted_condition" || cause === "workers" || cause === "circuit") && (
        <Button href={href("/workers")}>Show workers</Button>
      )}
      {tree && cause === "tree_limit" ? (
        <Button href={href(`/trees/${tree}`)}>Show the tree</Button>
      ) : job && !stranded && !held ? (
        <Button href={href(`/jobs/${job}`)}>Show a job</Button>
      ) : (
        <Button href={href("/jobs", { queue, kind, state: held && "held" })}>Show jobs</Button>
      )}
    </>
  );
}

export function LastChange({ change }: { change: NonNullable<Problem["change"]> }) {
  return (
    <>
      <a href={href("/audit", { action: change.action, queue: change.queue })}>Last change</a> <Time at={change.at} /> by{" "}
      <span>{change.actor}</span>: <span>{[label(change.action), change.summary].filter(Boolean).join(", ")}</span>
      {change.reason && <span>{` (${change.reason})`}</span>}
    </>
  );
}

export function OtherHolds({ holds }: { holds: Problem["other_holds"] }) {
  return (
    <>
      {holds?.map(({ id, actor, reason }) => (
        <strong key={id}>
          <br />
          Some are <a href={href("/audit", { action: "hold", actor })}>held by {actor}</a>
          {reason ? ` (${reason}).` : "."}
        </strong>
      ))}
    </>
  );
}

/** Several problems with one explanation. */
export function GroupFinding({ group: { type, text, needs_attention } }: { group: Schema["ProblemGroup"] }) {
  const [title = "", ...rest] = text.split("; ");
  const missing = type === "missing_periods";
  return (
    <Finding
      icon={icons[type] ?? TriangleAlert}
      tone={needs_attention ? "warn" : "info"}
      title={capitalize(title)}
      detail={missing ? "Make them up, or give them up, on each schedule's page." : `${capitalize(rest.join("; "))}.`}
    >
      {type === "no_worker" ? (
        <>
          <Button href={href("/workers")}>Show workers</Button>
          <Button href={href("/queues")}>Show queues</Button>
        </>
      ) : (
        <Button href={href("/schedules", { tab: missing && "missing" })}>Show schedules</Button>
      )}
    </Finding>
  );
}

/** A problem of the status, with the last change that may have caused it. */
export function ProblemFinding({ problem }: { problem: Problem }) {
  const { type, text, needs_attention, finalizers } = problem;
  // A schedule's creation explains nothing, and its summary is the whole definition.
  const change = problem.change?.action === "schedule_create" ? undefined : problem.change;
  if (aboutNeeds.includes(type)) return <NeedFinding problem={problem} />;
  const [title = "", ...rest] = text.split("; ");
  const detail = (
    <>
      {rest.length > 0 && <span>{`${capitalize(rest.join("; "))}. `}</span>}
      {finalizers && <span>Finalizers: {finalizers.map((id, i) => [i > 0 && ", ", <JobLink key={i} id={id} />])}. </span>}
      <Also problem={problem} />
      <FailedWith error={problem.error} />
      {problem.errors?.map((error, i) => (
        <code key={i}>
          <br />
          {error}
        </code>
      ))}
      {change && rest.length > 0 && <br />}
      {change && <LastChange change={change} />}
      <OtherHolds holds={problem.other_holds} />
    </>
  );
  return (
    <Finding icon={icons[type] ?? TriangleAlert} tone={needs_attention ? "warn" : "info"} title={capitalize(title)} detail={detail}>
      <Remedies of={problem.remedies} />
      <NextSteps problem={problem} />
    </Finding>
  );
}
