import {
  CircleCheck,
  CirclePause,
  CircleX,
  Cpu,
  GitBranch,
  Hourglass,
  ListChecks,
  Repeat,
  RotateCcw,
  TriangleAlert,
  Unlink,
} from "lucide";
import type { Schema } from "../data/api";
import { capitalize, count, duration, plural, sum } from "../data/format";
import { useQuery } from "../data/query";
import { href } from "../data/route";
import { useCan } from "../data/session";
import { Button } from "../ui/button";
import { openDialog } from "../ui/dialog";
import { Card, Figure, Figures, Page } from "../ui/layout";
import { Loaded } from "../ui/loaded";
import { State, type Tone } from "../ui/state";
import { bulkTitle } from "./bulks";
import { CauseText, Deaths, rowsOf } from "./causes";
import { Charts } from "./charts";
import { byFilter } from "./dead-selection";
import { LiveDialog } from "./live-dialog";
import { Finding, GroupFinding, LastChange, OtherHolds, ProblemFinding } from "./problems";
import { RetryDialog } from "./retry-dialog";
import { Unusual } from "./traits";
import { about } from "./variants";

type Status = Schema["Status"];

function counted(n: Schema["StatusCount"], noun: string): string {
  return plural(n.count, noun, undefined, n.at_least);
}

function needsAttention(status: Status): boolean {
  return status.needs_attention || status.problems.some((problem) => problem.needs_attention);
}

/** The status lists at most ten names. */
function ScheduleFinding({ names, tone, noun, why }: { names: string[]; tone: Tone; noun: string; why: string }) {
  if (names.length === 0) return null;
  return (
    <Finding
      icon={tone === "bad" ? TriangleAlert : CirclePause}
      tone={tone}
      title={plural(names.length, noun, undefined, names.length === 10)}
      detail={`${why} ${names.join(", ")}.`}
    >
      <Button label={`Show ${noun}s`} href={href("/schedules")}>
        Show
      </Button>
    </Finding>
  );
}

const shownCauses = 6;

/** The largest sets of related causes, without the dead letters that a problem has shown. */
function TopCauses({ explained, shared }: { explained: string[]; shared: Record<string, number> }) {
  const above = (causes: Schema["DeadCause"][]) =>
    sum(causes.map(({ id, count }) => (explained.includes(id) ? count : (shared[id] ?? 0))));
  const query = useQuery("/dead-letters/causes", { quick: true }, { every: 10 });
  const compared = useQuery("/dead-letters/compare", {}, { every: 60 });
  return (
    <li class="top-causes">
      <Loaded query={query} lines={2}>
        {(answer) => (
          <ul>
            {rowsOf(answer)
              .filter((row) => row.causes.some(({ id }) => !explained.includes(id)))
              .slice(0, shownCauses)
              .map((row) => (
                <li key={row.causes[0]?.id}>
                  <CauseText causes={row.causes} params={{}} />
                  <strong>
                    {about(row.count - above(row.causes), row.estimated) +
                      (answer.partial ? "+" : "") +
                      (above(row.causes) > 0 ? " more" : "")}
                  </strong>
                  <Deaths row={row} />
                </li>
              ))}
            {(answer.more || answer.related.length - explained.length > shownCauses) && (
              <li>
                <a href={href("/dead-letters")}>Show the smaller causes</a>
              </li>
            )}
          </ul>
        )}
      </Loaded>
      <Unusual kinds={compared.data?.kinds} params={{}} />
    </li>
  );
}

/** What needs attention, each line with its next step. */
export function Findings({ status }: { status: Status }) {
  const operator = useCan("operate");
  const { dead_letters, causes, stalled_trees, orphans, held_trees, incomplete_trees, paused_queues, workers } = status;
  const held = status.problems.filter((problem) => problem.type === "held_jobs" && held_trees.count > 0);
  const others = status.problems.filter((problem) => !problem.grouped && !problem.repeats && !held.includes(problem));
  const ranked = [...status.problem_groups, ...others].sort((a, b) => a.rank - b.rank);
  const problems = (urgent: boolean) =>
    ranked.map(
      (entry, i) =>
        entry.needs_attention === urgent &&
        ("names" in entry ? <GroupFinding key={i} group={entry} /> : <ProblemFinding key={i} problem={entry} />),
    );
  // What a problem above describes is not counted again.
  const stalled = stalled_trees.count - (status.explained?.stalled_trees ?? 0);
  const explained = status.explained?.causes ?? [];
  const letters = dead_letters - (status.explained?.dead_letters ?? 0);
  // A line about queues without a worker already says that none is running.
  const noWorker = workers.live === 0 && !status.problems.some(({ type }) => type === "no_worker");
  const pausedBy = new Map(Object.entries(status.paused_by ?? {}));
  const paused = paused_queues.map((queue) => (pausedBy.has(queue) ? `${queue} (by ${pausedBy.get(queue)})` : queue));
  const superseded = status.superseded_letters ?? 0;
  const canRetry = operator && superseded < dead_letters;
  const retry = (params: Record<string, string[]>) => () => openDialog(<RetryDialog selection={byFilter(params)} />);
  return (
    <ul class="findings">
      {!needsAttention(status) && (
        <Finding
          icon={CircleCheck}
          tone="good"
          title="Nothing needs attention"
          detail="There are no dead letters, no missing periods, and no stalled or held trees."
        />
      )}
      <ScheduleFinding names={status.failing_schedules} tone="bad" noun="failing schedule" why="A tick could not start in" />
      {problems(true)}
      {letters > 0 && (
        <Finding
          icon={CircleX}
          tone="bad"
          title={`${plural(letters, letters < dead_letters ? "other dead letter" : "dead letter")} with ${plural(causes.length - explained.length, "cause", "causes", status.more_causes)}`}
          detail={
            <>
              {superseded < dead_letters
                ? "Retry those that can succeed now, and dismiss those that must not run."
                : "None needs a retry."}
              {stalled > 0 && (
                <>
                  {" They hold up "}
                  <a href={href("/trees", { state: "stalled" })}>{counted({ ...stalled_trees, count: stalled }, "stalled tree")}</a>
                  {`, for up to ${duration(status.stalled_seconds)}.`}
                </>
              )}
            </>
          }
        >
          {canRetry && (
            <Button icon={RotateCcw} onClick={retry({})}>
              {letters < dead_letters ? `Retry all ${count(dead_letters)}, with those above` : "Retry all"}
            </Button>
          )}
          <Button kind="primary" href={href("/dead-letters")}>
            Review causes
          </Button>
        </Finding>
      )}
      {letters > 0 && <TopCauses explained={explained} shared={status.explained?.shared ?? {}} />}
      {status.died_again.length > 0 && (
        <Finding
          icon={TriangleAlert}
          tone="bad"
          title={`${plural(status.died_again.length, "cause")} recurred after a retry`}
          detail="Another retry is likely to fail too, unless the cause or the args have changed."
        >
          <Button href={href("/dead-letters", { tab: "entries", cause: status.died_again })}>Review jobs</Button>
        </Finding>
      )}
      {(noWorker || workers.expired > 0) && (
        <Finding
          icon={Cpu}
          tone="warn"
          title={noWorker ? "No worker is running" : `${plural(workers.expired, "worker")} stopped responding`}
          detail={noWorker ? "Jobs wait in their queues until one starts." : "A reaper will rescue their jobs."}
        >
          <Button href={href("/workers")}>Show workers</Button>
        </Finding>
      )}
      {stalled > 0 && letters <= 0 && (
        <Finding
          icon={TriangleAlert}
          tone="warn"
          title={counted(stalled_trees, "stalled tree")}
          detail={`Waiting for dead letters, for up to ${duration(status.stalled_seconds)}.`}
        >
          <Button label="Show stalled trees" href={href("/trees", { state: "stalled" })}>
            Show
          </Button>
        </Finding>
      )}
      {orphans.count > 0 && (
        <Finding
          icon={Unlink}
          tone="warn"
          title={`${counted(orphans, "orphan")} in ${counted(status.orphan_trees, "tree")}`}
          detail="Dead letters whose parent has finished. A retry must detach them or reopen the parent."
        >
          {canRetry && (
            <Button icon={RotateCcw} onClick={retry({ orphans: ["true"] })}>
              Retry orphans
            </Button>
          )}
          <Button label="Show orphans" href={href("/dead-letters", { tab: "entries", orphans: true })}>
            Show
          </Button>
        </Finding>
      )}
      {held_trees.count > 0 && (
        <Finding
          icon={CirclePause}
          tone="warn"
          title={counted(held_trees, "held tree")}
          detail={
            <>
              Their jobs do not start until they are released, even after a retry.
              {held.map(({ queue, text, change, other_holds }) => (
                <span key={queue}>
                  <br />
                  <a href={href("/jobs", { queue, state: "held" })}>{capitalize(text)}</a>. {change && <LastChange change={change} />}
                  <OtherHolds holds={other_holds} />
                </span>
              ))}
            </>
          }
        >
          {operator && (
            <Button
              onClick={() =>
                openDialog(<LiveDialog action="release" target={{ of: "trees", filter: { held: true }, text: "All held trees" }} />)
              }
            >
              Release all
            </Button>
          )}
          <Button label="Show held trees" href={href("/trees", { state: "held" })}>
            Show
          </Button>
        </Finding>
      )}
      {paused_queues.length > 0 && (
        <Finding icon={CirclePause} tone="warn" title={plural(paused_queues.length, "paused queue")} detail={paused.join(", ")}>
          <Button href={href("/queues")}>Show queues</Button>
        </Finding>
      )}
      <ScheduleFinding names={status.paused_schedules} tone="warn" noun="paused schedule" why="Ticks are skipped in" />
      {status.waiting_signals.count > 0 && (
        <Finding
          icon={Hourglass}
          tone="info"
          title={`${counted(status.waiting_signals, "signal")} awaited`}
          detail="Steps that wait for an approval or another system."
        >
          <Button label="Show signals" href={href("/signals")}>
            Show
          </Button>
        </Finding>
      )}
      {superseded > 0 && (
        <Finding
          icon={Repeat}
          tone="info"
          title={`${plural(superseded, "dead letter")} superseded by a rerun`}
          detail="A rerun has replaced their trees, so a retry would repeat its work. Dismiss or delete them."
        >
          <Button label="Show superseded dead letters" href={href("/dead-letters", { tab: "entries", tree: status.superseded_trees })}>
            Show
          </Button>
        </Finding>
      )}
      {problems(false)}
      {incomplete_trees.count > 0 && (
        <Finding
          icon={GitBranch}
          tone="neutral"
          title={`${counted(incomplete_trees, "tree")} completed without some children`}
          detail="Their roots completed in the last 24 hours, although some children had died."
        >
          <Button label="Show incomplete trees" href={href("/trees", { state: "incomplete" })}>
            Show
          </Button>
        </Finding>
      )}
      {status.more_ungrouped && (
        <Finding
          icon={ListChecks}
          tone="neutral"
          title="There may be more problems"
          detail="Not all jobs were examined, or not all problems are listed."
        >
          <Button href={href("/queues")}>Show queues</Button>
        </Finding>
      )}
      {status.bulks.map((bulk) => (
        <Finding
          key={bulk.id}
          icon={ListChecks}
          tone={bulk.state === "stopped" ? "bad" : "info"}
          title={`${bulkTitle(bulk)}: ${bulk.progress.state}`}
          detail={bulk.why ?? `${count(bulk.processed)} of ${count(bulk.matched)} processed`}
        >
          <Button href={href(`/bulks/${bulk.id}`)}>Show progress</Button>
        </Finding>
      ))}
    </ul>
  );
}

export function OverviewPage() {
  const query = useQuery("/status", {}, { every: 5 });
  const waiting = (query.data?.waiting_steps ?? 0) - (query.data?.explained?.waiting_steps ?? 0);
  const attention = query.data && needsAttention(query.data);
  return (
    <Page
      title="Overview"
      badges={query.data && (attention ? <State state="warning" text="Needs attention" /> : <State state="done" text="Healthy" />)}
    >
      <Loaded query={query} lines={8}>
        {(status) => (
          <>
            <Card flush>
              <Findings status={status} />
            </Card>
            <Charts>
              <Figures>
                <Figure
                  name="Died in the last minute"
                  value={count(status.deaths_per_minute.count, status.deaths_per_minute.at_least)}
                  href={href("/dead-letters", { since: "1m" })}
                />
                {waiting > 0 && <Figure name="Steps waiting for work in progress" value={count(waiting)} href={href("/pipelines")} />}
                <Figure name="Live workers" value={count(status.workers.live)} href={href("/workers")} />
              </Figures>
            </Charts>
          </>
        )}
      </Loaded>
    </Page>
  );
}
