import { Problem, type Schema } from "../data/api";
import { count, duration } from "../data/format";
import { pretty } from "../data/json";
import { manual, periodParam } from "../data/periods";
import { useQuery } from "../data/query";
import { href } from "../data/route";
import { pipelineOf } from "../data/runs";
import { Description, stepDescription } from "../ui/description";
import { Card, Facts, Notice, Page } from "../ui/layout";
import { Loaded } from "../ui/loaded";
import { State } from "../ui/state";
import { Code, Time } from "../ui/values";
import { BackfillCard } from "./backfill";
import { MissingPeriods } from "./missing-periods";
import { ProblemFinding } from "./problems";
import { ResultChart } from "./result-chart";
import { RunGrid, useGrid } from "./run-grid";
import { ScheduleActions } from "./schedule-actions";
import { ScheduleCalendar } from "./schedule-calendar";
import { missedPolicies, overlapPolicies, Ticks } from "./schedule-dialog";
import { ScheduleNeeds } from "./schedule-needs";
import { describeDefault } from "./schedule-params";
import { ScheduleState } from "./schedules";

type Schedule = Schema["Schedule"];

function Notices({ schedule: s }: { schedule: Schedule }) {
  return (
    <>
      {s.error && (
        <Notice tone="bad">
          <p>
            A tick failed <Time at={s.error_at} zone={s.zone} />: <code>{s.error}</code>
          </p>
        </Notice>
      )}
      {s.overdue && !s.error && (
        <Notice tone="warn">
          <p>
            {`It is ${duration(s.lag_seconds)} behind, and is waiting for a scheduler. Start `}
            <code>{s.owner || "coppice schedule run"}</code>
            {s.owner ? ", the program that declares it." : " or a program that runs schedules."}
          </p>
        </Notice>
      )}
      {!s.overdue && !s.error && s.lag_seconds > 60 && (
        <Notice tone="warn">
          <p>{`It is ${duration(s.lag_seconds)} behind, because it runs every missed tick. To drop these, pause and resume it.`}</p>
        </Notice>
      )}
      {s.paused_at && (
        <Notice tone="warn">
          <p>
            Paused <Time at={s.paused_at} zone={s.zone} /> by <span>{s.paused_by}</span>
            {s.pause_note && <span>{`: ${s.pause_note}`}</span>}
          </p>
        </Notice>
      )}
      {s.state === "removed" && <Notice tone="info">{`It has stopped, because ${s.owner} no longer declares it.`}</Notice>}
    </>
  );
}

/** What the overview says of this schedule: why it starts nothing, what its steps wait for, and what it blocks. */
function Problems({ of: problems }: { of: Schema["StatusProblem"][] }) {
  return (
    problems.length > 0 && (
      <Card flush>
        <ul class="findings">
          {problems.map((problem, i) => (
            <ProblemFinding key={i} problem={problem} />
          ))}
        </ul>
      </Card>
    )
  );
}

function Settings({ schedule: s }: { schedule: Schedule }) {
  return (
    <Card title="Details">
      <Facts
        of={{
          "Next tick": s.next[0] ? (
            <Time exact at={s.next[0]} zone={s.zone} />
          ) : (
            `None: it is ${s.cron === manual ? "started manually" : s.state}.`
          ),
          "Declared by": s.owner,
          Queues: s.queues.join(", "),
          Overlap: overlapPolicies[s.overlap] ?? s.overlap,
          "Missed ticks": (missedPolicies[s.missed] ?? s.missed) + (s.window_seconds ? `, within ${duration(s.window_seconds)}` : ""),
          "On failure": s.pause_on_failure ? "Pause" : s.continue_on_failure ? "Continue, also after a stalled run" : "Continue",
          Params: s.params?.map((param) => (
            <div key={param.name}>
              {`${param.name}: ${describeDefault(param)}`}
              <div class="muted small">
                <Description text={param.description} />
              </div>
            </div>
          )),
          Jitter: s.jitter_seconds > 0 && `Up to ${duration(s.jitter_seconds)}`,
          Start: s.start && <Time exact at={s.start} zone={s.zone} />,
          End: s.end && <Time exact at={s.end} zone={s.zone} />,
          Runs: count(s.runs_started),
          Skipped: count(s.ticks_skipped) + (s.ticks_missed ? `, of which ${count(s.ticks_missed)} missed` : ""),
          Changed: <Time at={s.updated_at} zone={s.zone} />,
        }}
      />
      {s.notes?.map((note) => (
        <p key={note} class="muted small">
          {note}
        </p>
      ))}
      {s.next.length > 1 && (
        <details>
          <summary>Further ticks</summary>
          <Ticks ticks={s.next.slice(1)} />
        </details>
      )}
      <details>
        <summary>The job as JSON</summary>
        {s.job === "(hidden)" ? <State state="hidden" /> : <Code text={pretty(s.job)} />}
      </details>
    </Card>
  );
}

function StepDescriptions({ schedule, order = [] }: { schedule: Schedule; order?: string[] }) {
  const names = [...new Set([...order, ...Object.keys(schedule.step_descriptions ?? {})])].filter((name) =>
    stepDescription(schedule, name),
  );
  return (
    names.length > 0 && (
      <Card title="Steps">
        {names.map((name) => (
          <div key={name}>
            <strong class="wrap">{name}</strong>
            <Description text={stepDescription(schedule, name)} />
          </div>
        ))}
      </Card>
    )
  );
}

export function SchedulePage({ id: name }: { id: string }) {
  const query = useQuery("/schedules/{name}", { name, runs: 1 }, { poll: true });
  const recent = useQuery("/calendar", { schedule: name, problems: true }, { every: 5, poll: true }).data;
  const grid = useGrid("schedules", name);
  const s = query.error instanceof Problem && query.error.status === 404 ? undefined : query.data?.schedule;
  return (
    <Page
      title={name}
      crumbs={[["Schedules", href("/schedules")]]}
      badges={s && <ScheduleState schedule={s} spans={recent?.schedules[0]?.spans} />}
      summary={
        s && (
          <>
            {pipelineOf(s.kind) ? `Runs the pipeline ${pipelineOf(s.kind)}` : `Inserts ${s.kind}`}
            {s.cron === manual ? (
              " when it is triggered"
            ) : (
              <>
                {" "}
                at <code>{s.cron}</code>
                {` in ${s.zone}`}
              </>
            )}
          </>
        )
      }
      actions={s && <ScheduleActions schedule={s} />}
    >
      <Loaded query={query}>
        {({ schedule, needs, needed_by }) => (
          <>
            <Description text={schedule.description} />
            <Notices schedule={schedule} />
            <Problems of={[schedule.blocked ?? [], recent?.problems ?? []].flat()} />
            {!!schedule.missing_periods && <MissingPeriods schedule={schedule} />}
            {schedule.backfill && <BackfillCard schedule={schedule} backfill={schedule.backfill} />}
            <div class="pictures">
              {(schedule.cron !== manual || periodParam(schedule)) && (
                <ScheduleCalendar
                  name={name}
                  newest={schedule.recent?.at(-1)?.period.slice(0, 10)}
                  isLinked={!!(needs ?? needed_by)}
                  hasDependents={!!needed_by}
                />
              )}
              <ResultChart grid={grid.query.data} />
            </div>
            <RunGrid {...grid} schedule={schedule} />
            <ScheduleNeeds detail={query.data} />
            <div class="pictures">
              <Settings schedule={schedule} />
              <StepDescriptions schedule={schedule} order={grid.query.data?.steps} />
            </div>
          </>
        )}
      </Loaded>
    </Page>
  );
}
