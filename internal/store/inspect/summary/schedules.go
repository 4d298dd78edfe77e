package summary

import (
	"context"
	"fmt"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/util/cron"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// schedulesSQL scans schedules, without locks. It selects those whose jobs are all in the queues $1, or all if that is NULL.
const schedulesSQL = `SELECT (array_agg(name ORDER BY name) FILTER (WHERE error IS NULL AND ` + jobsql.ScheduleOverdue + `))[:10],
		(array_agg(name ORDER BY name) FILTER (WHERE ` + jobsql.ScheduleFailing + `))[:10],
		(array_agg(name ORDER BY name) FILTER (WHERE paused_at IS NOT NULL))[:10]
	FROM {s}.schedules WHERE removed_at IS NULL AND ($1::text[] IS NULL OR queues <@ $1::text[])`

func (s *Status) readSchedules(ctx context.Context, db *pgdb.DB, queues []string, _ int) error {
	return db.Batch(ctx, pgdb.AdHoc(), pgdb.Step{
		SQL: db.SQL(schedulesSQL), Args: []any{queues}, Rows: pgdb.ScanRow(&s.OverdueSchedules, &s.FailingSchedules, &s.PausedSchedules),
	})
}

// lateSchedule is a row of lateSchedulesSQL: a schedule that is overdue or has paused itself, or whose ticks are skipped or wait for a run or a worker.
type lateSchedule struct {
	Name, Queue, Owner string
	Overdue            bool
	Wait               time.Duration
	Ticks              int64
	Run                tree.ID // that is in the way; zero: none
	Stalled            bool
	PausedFor          string // the failure for which it has paused itself, if any

	// A schedule that runs every missed tick keeps no record of those that wait. They lie after Cursor, which is otherwise nil.
	Cron, Zone  string
	Cursor, End *time.Time
	Now         time.Time // less its jitter
}

// lateSchedulesSQL reads the first selected entries of schedules_pkey, the newest runs of each (schedule_runs_pkey), and the tree that is
// in the way (jobs_pkey, jobs_stalled, failures_pkey). It scans workers for a schedule that is waiting.
func lateSchedulesSQL(selected string) string {
	return `SELECT s.name, s.queues[1], coalesce(s.owner, ''), s.overdue,
	` + age("CASE WHEN s.overdue THEN s.due_at WHEN r.behind THEN r.scheduled_at END") + `,
	CASE WHEN r.behind THEN r.ticks ELSE 0 END, coalesce(j.id, 0), coalesce(j.stalled, false), coalesce(s.paused_for, ''),
	s.cron, s.zone, s.cursor_at, s.end_at, now() + (s.clock_offset_us - s.jitter_us) * interval '1 microsecond'
FROM (
	SELECT name, queues, owner, due_at, paused_at, on_overlap, coalesce(error IS NULL AND ` + jobsql.ScheduleOverdue + `, false) AS overdue,
		cron, zone, end_at, clock_offset_us, jitter_us, continue_on_failure,
		CASE WHEN pause_on_failure AND paused_at IS NOT NULL AND paused_by = 'coppice' THEN note END AS paused_for,
		CASE WHEN watching AND owner IS NOT NULL THEN (SELECT bool_and(w.stopping) FROM {s}.workers w
			WHERE w.expires_at > now() AND schedules.kind = ANY (w.kinds || w.finalizes)) END AS draining,
		CASE WHEN watching AND on_missed = 'all' THEN greatest(cursor_at, start_at) END AS cursor_at
	FROM {s}.schedules WHERE removed_at IS NULL AND (` + selected + `) ORDER BY name LIMIT $2::integer) s
LEFT JOIN LATERAL (
	SELECT min(scheduled_at) AS scheduled_at, count(*) AS ticks, true AS behind FROM {s}.schedule_runs
	WHERE (s.on_overlap = 'wait' OR s.draining) AND schedule = s.name AND state = 'queued' HAVING count(*) > 0
	UNION ALL (SELECT scheduled_at, ticks, reason = 'overlap' OR on_overlap IS NOT NULL FROM {s}.schedule_runs
		WHERE schedule = s.name ORDER BY id DESC LIMIT 1) LIMIT 1) r ON true
LEFT JOIN LATERAL (
	SELECT j.id, (SELECT j.id <> started.job_id OR NOT s.continue_on_failure FROM {s}.jobs
		WHERE root_id = j.id AND ` + isStalled + ` LIMIT 1) AS stalled
	FROM (SELECT id, job_id FROM {s}.schedule_runs WHERE schedule = s.name AND started_at IS NOT NULL
		ORDER BY id DESC LIMIT CASE WHEN r.behind OR s.cursor_at IS NOT NULL THEN $2::integer ELSE 1 END) started
	CROSS JOIN LATERAL (SELECT id FROM {s}.jobs WHERE id = ANY (` + jobsql.TreesOfRun("started.job_id") + `) OFFSET 0) j
	WHERE NOT ` + schedule.HasStopped("s.name", "started.job_id") + `
		AND NOT (` + schedule.IsIdle("started.job_id") + ` AND (SELECT state = 'running' FROM {s}.period_runs WHERE root_id = started.job_id))
	ORDER BY started.id DESC LIMIT 1) j ON true
WHERE s.overdue OR s.paused_for IS NOT NULL OR s.paused_at IS NULL AND (j.id IS NOT NULL OR (s.draining AND r.behind))
	AND (r.behind OR (j.stalled OR s.cursor_at IS NOT NULL) AND s.on_overlap IN ('skip', 'queue', 'wait'))`
}

func scheduleProblems(schedules []lateSchedule) (problems []Problem) {
	for _, l := range schedules {
		ticks := Count{N: l.Ticks}
		if wait := l.unrecordedWait(); wait > time.Minute && !l.Overdue {
			ticks, l.Wait = Count{N: l.Ticks + 1, AtLeast: true}, max(l.Wait, wait)
		}
		switch {
		case l.PausedFor != "":
			problems = append(problems, l.pauseProblem())
		case l.Overdue, l.Stalled, ticks.N > 0:
			problems = append(problems, l.problem(ticks))
		}
	}
	return problems
}

// unrecordedWait returns for how long the first tick after the cursor has been due.
func (l lateSchedule) unrecordedWait() time.Duration {
	parsed, err := cron.Parse(l.Cron, l.Zone)
	if err != nil || l.Cursor == nil { // only another host may know the zone
		return 0
	}
	tick := parsed.Next(*l.Cursor)
	if tick.IsZero() || l.End != nil && tick.After(*l.End) {
		return 0
	}
	return l.Now.Sub(tick)
}

func overdueText(name string, by time.Duration) string {
	return fmt.Sprintf("schedule %s is overdue by %s because no scheduler is running it", name, human.Duration(by))
}

// pauseProblem reports a pause that no person has chosen. It outlasts the repair of the failure, and its ticks do not count as missing.
func (l lateSchedule) pauseProblem() Problem {
	return Problem{
		Type: BlockedSchedule, NeedsAttention: true, Schedule: l.Name, Queue: l.Queue, Command: []string{"schedule", "resume", l.Name},
		Text: fmt.Sprintf("schedule %s has paused itself (%s), and starts nothing; resume it once the cause is fixed", l.Name, l.PausedFor),
	}
}

func (l lateSchedule) problem(ticks Count) Problem {
	p := Problem{Type: NoScheduler, NeedsAttention: true, Schedule: l.Name, Queue: l.Queue, Wait: l.Wait}
	if l.Overdue {
		p.Text = overdueText(l.Name, l.Wait)
		p.Command = []string{"schedule", "run"}
		if l.Owner != "" {
			p.owner = l.Owner
			p.Text += "; start " + l.Owner + ", which declares it"
			p.Command = []string{"schedule", "list"}
		}
		return p
	}
	p.Type, p.Job, p.Tree, p.Count = BlockedSchedule, l.Run, l.Run, ticks
	p.NeedsAttention, p.Command = l.Stalled || l.Wait > longWait, []string{"tree", "explain", l.Run.String()}
	state := "unfinished"
	if l.Stalled {
		state = "stalled"
	}
	p.Text = fmt.Sprintf("schedule %s starts nothing while its run %d is %s", l.Name, l.Run, state)
	if l.Run == 0 {
		p.Text = fmt.Sprintf("schedule %s starts nothing while all of its workers are draining", l.Name)
		p.Command = []string{"worker", "list"}
	}
	if ticks.N > 0 {
		p.Text += fmt.Sprintf("; %s not run in %s", plural(ticks, "tick"), human.Duration(max(l.Wait, time.Second)))
	}
	return p
}
