package summary

import (
	"context"
	"fmt"
	"time"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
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

// lateSchedule is a row of lateSchedulesSQL: a schedule that is overdue, or whose ticks are skipped or wait behind a run.
type lateSchedule struct {
	Name, Queue, Owner string
	Overdue            bool
	Wait               time.Duration
	Ticks              int64
	Run                tree.ID
	Stalled            bool
}

// lateSchedulesSQL reads the first entries of schedules_pkey, the newest runs of each (schedule_runs_pkey), and the tree that is
// in the way (jobs_pkey, jobs_stalled). A tick that waits has a record, except where the schedule runs every missed tick.
var lateSchedulesSQL = `SELECT s.name, s.queues[1], coalesce(s.owner, ''), s.overdue,
	` + age("CASE WHEN s.overdue THEN s.due_at WHEN r.behind THEN r.scheduled_at END") + `,
	CASE WHEN r.behind THEN r.ticks ELSE 0 END, coalesce(j.id, 0), coalesce(j.stalled, false)
FROM (
	SELECT name, queues, owner, due_at, paused_at, on_overlap, coalesce(error IS NULL AND ` + jobsql.ScheduleOverdue + `, false) AS overdue
	FROM {s}.schedules WHERE removed_at IS NULL AND ($1::text[] IS NULL OR queues <@ $1::text[]) ORDER BY name LIMIT $2::integer) s
LEFT JOIN LATERAL (
	SELECT *, reason = 'overlap' OR on_overlap IS NOT NULL AS behind FROM {s}.schedule_runs
	WHERE schedule = s.name ORDER BY id DESC LIMIT 1) r ON true
LEFT JOIN LATERAL (
	SELECT j.id, (SELECT true FROM {s}.jobs WHERE root_id = j.id AND ` + jobsql.Stalled + ` LIMIT 1) AS stalled FROM {s}.jobs j
	WHERE j.id = coalesce(r.job_id,
		(SELECT job_id FROM {s}.schedule_runs WHERE schedule = s.name AND started_at IS NOT NULL ORDER BY id DESC LIMIT 1)) OFFSET 0) j ON true
WHERE s.overdue OR s.paused_at IS NULL AND j.id IS NOT NULL AND (r.behind OR j.stalled AND s.on_overlap IN ('skip', 'queue'))`

func (l lateSchedule) problem() Problem {
	p := Problem{Type: NoScheduler, NeedsAttention: true, Schedule: l.Name, Queue: l.Queue, Wait: l.Wait}
	if l.Overdue {
		p.Text = fmt.Sprintf("schedule %s is overdue by %s because no scheduler is running it", l.Name, human.Duration(l.Wait))
		p.Command = []string{"schedule", "run"}
		if l.Owner != "" {
			p.Text += "; start " + l.Owner + ", which declares it"
			p.Command = []string{"schedule", "list"}
		}
		return p
	}
	p.Type, p.Job, p.Tree, p.Count = BlockedSchedule, l.Run, l.Run, Count{N: l.Ticks}
	p.NeedsAttention, p.Command = l.Stalled || l.Wait > longWait, []string{"tree", "explain", l.Run.String()}
	state := "unfinished"
	if l.Stalled {
		state = "stalled"
	}
	p.Text = fmt.Sprintf("schedule %s starts nothing while its run %d is %s", l.Name, l.Run, state)
	if l.Ticks > 0 {
		p.Text += fmt.Sprintf("; %s not run in %s", human.Plural(l.Ticks, "tick"), human.Duration(max(l.Wait, time.Second)))
	}
	return p
}
