package summary

import (
	"fmt"
	"time"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// A schedule with a date or time param has missing periods, each of which must be made up. Without such a param, any run does the work
// of the earlier ones. So a tick whose work was dropped is a problem only until a later run completes.

// The causes of dropped ticks, besides the reasons for skipping one.
const (
	causeDeadline = "deadline"
	causePurge    = "purge"
)

// unfinishedRun is a row of unfinishedRunsSQL: a run, or a series of skipped ticks, after a schedule's last completed run.
type unfinishedRun struct {
	Schedule, Queue string
	Tick            time.Time // the last one
	Ticks           int64
	Cause           scheduletype.Cause
	State           scheduletype.RunState
	Reason          scheduletype.SkipReason
	Job             tree.ID // the run, or the job that was in its way
	EndedBy         string  // the last action in the audit log that can have ended the run
	KeyWasKept      bool    // the job that held its dedup key had completed before the tick
	Repeats         bool    // a rerun of it is in progress, or its schedule has a backfill that is
}

// unfinishedRunsSQL reads the first entries of schedules_pkey, and the runs of each back to its last completed one (schedule_runs_pkey,
// period_runs_pkey). For a run that has ended, it uses audit_tree, and looks in period_runs_period for a rerun that has completed. It
// takes no locks.
//
// It also looks up the holder of a duplicate's key (jobs_pkey, history_id). One that was still live at the tick does the tick's work, which
// is what the key is for. If its history has expired, only a schedule with dedup_for is likely to have met a completed one.
const unfinishedRunsSQL = `SELECT s.name, s.queues[1], r.through_at, r.ticks, r.cause, coalesce(p.state, r.state), coalesce(r.reason, ''),
	coalesce(r.job_id, 0), coalesce(CASE WHEN coalesce(p.state, r.state) IN ('cancelled', 'dead', 'ended') AND coalesce(
		(SELECT true FROM {s}.period_runs WHERE schedule = s.name AND starts_at = p.starts_at AND state = 'completed' LIMIT 1),
		(SELECT true FROM {s}.period_runs WHERE schedule = s.name AND starts_at IS NULL AND state = 'completed'
			AND (root_id > r.job_id) IS TRUE LIMIT 1)) IS NULL
	THEN (SELECT action FROM {s}.audit WHERE root_id BETWEEN r.job_id AND r.job_id AND (action IN ('deadline', 'purge', 'dismiss', 'delete')
		OR action = 'cancel' AND actor <> 'coppice') AND (p.state = 'dead' OR at <= p.ended_at) IS NOT FALSE
		ORDER BY root_id DESC, id DESC LIMIT 1) END, ''),
	CASE WHEN r.reason = 'duplicate' THEN coalesce((SELECT false FROM {s}.jobs WHERE id = r.job_id),
		(SELECT finished_at < r.through_at FROM {s}.history WHERE id = r.job_id LIMIT 1), strpos(s.job::text, '"dedup_for"') > 0) ELSE false END,
	s.backfills OR (SELECT true FROM {s}.period_runs WHERE schedule = s.name AND starts_at = p.starts_at AND state = 'running'
		AND root_id > r.job_id LIMIT 1) IS TRUE
FROM (SELECT name, queues, params, job, ` + jobsql.HasUnfinishedBackfill + ` AND NOT (backfill ->> 'paused')::boolean AS backfills FROM {s}.schedules c
	WHERE removed_at IS NULL AND ($1::text[] IS NULL OR queues <@ $1::text[]) ORDER BY name LIMIT $2::integer) s
CROSS JOIN LATERAL (SELECT * FROM {s}.schedule_runs WHERE schedule = s.name AND id > coalesce((
		SELECT id FROM {s}.schedule_runs c WHERE schedule = s.name AND started_at IS NOT NULL
			AND coalesce((SELECT state FROM {s}.period_runs WHERE root_id = c.job_id), c.state) = 'completed' ORDER BY id DESC LIMIT 1), 0)
	OFFSET 0) r
LEFT JOIN LATERAL (SELECT state, starts_at, ended_at FROM {s}.period_runs WHERE root_id = r.job_id AND r.started_at IS NOT NULL OFFSET 0) p ON true
WHERE (s.params::text ~ '"(date|time)":') IS NOT TRUE ORDER BY s.name, r.id DESC`

// dropped returns why the work was dropped, as a code and for people. Both are empty if it may yet be done, if an operator or the schedule's
// policy for overlaps or missed ticks decided against it, or if a dead letter still shows it.
func (r unfinishedRun) dropped() (cause, text string) {
	switch {
	case r.EndedBy == causePurge:
		return causePurge, fmt.Sprintf("run %d failed, and retention purged its dead letters", r.Job)
	case r.EndedBy == causeDeadline && r.State != schedule.RunDead:
		return causeDeadline, fmt.Sprintf("a deadline cancelled run %d", r.Job)
	case r.Cause != schedule.CauseTick: // whoever asked for the run was told that it was skipped
	case r.KeyWasKept:
		return string(r.Reason), fmt.Sprintf("job %d had completed earlier, but still kept its dedup key", r.Job)
	case r.Reason == schedule.SkipParams:
		return string(r.Reason), "its params did not fit the definition"
	}
	return "", ""
}

// isRepair reports whether someone has asked for work that is going to make up for the dropped ticks. The run of a later tick does that
// too, but a schedule whose every run meets its deadline nearly always has one.
func (r unfinishedRun) isRepair() bool {
	isLive := r.State == schedule.RunRequested || r.State == schedule.RunQueued || r.State == schedule.RunRunning
	return r.Repeats || (isLive && r.Cause != schedule.CauseTick)
}

// remedy returns the command that makes up for the run. Unlike a trigger, a backfill keeps the work that the run has completed, and is
// not dropped for the same dedup key again.
func (r unfinishedRun) remedy() []string {
	if r.Cause == schedule.CauseTick || r.Cause == schedule.CauseBackfill {
		return []string{"schedule", "backfill", r.Schedule, "--period", r.Tick.UTC().Format(time.RFC3339Nano)}
	}
	return []string{"schedule", "trigger", r.Schedule}
}

// droppedTickProblems returns a problem for each schedule that has dropped ticks. The runs are ordered by schedule, and newest first.
func droppedTickProblems(runs []unfinishedRun) (problems []Problem) {
	var latest []unfinishedRun
	ticks := map[string]int64{}
	underRepair := map[string]bool{}
	for _, r := range runs {
		underRepair[r.Schedule] = underRepair[r.Schedule] || r.isRepair()
		if cause, _ := r.dropped(); cause == "" {
			continue
		}
		if ticks[r.Schedule] == 0 {
			latest = append(latest, r)
		}
		ticks[r.Schedule] += r.Ticks
	}
	for _, r := range latest {
		cause, why := r.dropped()
		p := Problem{
			Type: DroppedTicks, NeedsAttention: true, Schedule: r.Schedule, Queue: r.Queue, Cause: cause, Count: Count{N: ticks[r.Schedule]},
			Text: fmt.Sprintf("schedule %s has dropped the work of %s, and no later run has completed; for the tick of %s, %s",
				r.Schedule, human.Plural(ticks[r.Schedule], "tick"), r.Tick.UTC().Format(time.RFC3339), why),
			Command: r.remedy(), underRepair: underRepair[r.Schedule],
		}
		if cause == causeDeadline {
			p.Job = r.Job
			p.Tree = r.Job
		}
		problems = append(problems, p)
	}
	return problems
}
