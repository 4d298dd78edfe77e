package schedule

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/tree"
)

// How many records a schedule keeps.
const (
	keepFinished   = 100
	keepSkipped    = 100
	keepInProgress = 1_000
)

// run is a row of schedule_runs. Its ID is zero until it is saved.
type run struct {
	scheduletype.Run
	overlap scheduletype.OverlapPolicy // while it waits
	given   []byte                     // while it waits, the params of its trigger as they are stored; nil: none
	current scheduletype.RunState      // of its tree when it was read; State is what a scheduler last saw
	closing bool                       // its root is already terminating
	retried bool                       // it was restored, and waits for its turn
	held    bool                       // it is retried, and no operator has released it
	undoing bool                       // its tree has ended, and its undo job is live
	stopped bool                       // see HasStopped
	changed bool

	idle       bool      // see IsIdle
	unexamined bool      // it would be idle, or have work, if a scheduler had examined its needs
	resumedAt  time.Time // when its turn began after a wait for needs; zero: it has not waited

	givesWay  bool   // see removed_steps.go; only a step sets it
	idlePeers []*run // the idle runs whose work it would repeat; likewise

	period    *period.Period // nil: that of its tick or params
	queuedFor queuedPeriod
}

// runColumns reads row r of schedule_runs and the state of its tree, using jobs_stalled, jobs_pkey, jobs_tree,
// dead_jobs_pkey, failures_pkey and history_id. A run that has finished is checked too, because a retry can revive its tree.
var runColumns = `r.id, r.scheduled_at, r.through_at, r.ticks, r.cause, r.state, coalesce(r.reason, ''), coalesce(r.job_id, 0),
	r.started_at, coalesce(r.on_overlap, ''),
	CASE WHEN r.started_at IS NULL THEN r.state ELSE coalesce(
		(SELECT 'stalled' FROM unnest(` + jobsql.TreesOfRun("r.job_id") + `) AS t(root) CROSS JOIN LATERAL (SELECT FROM {s}.jobs j
			WHERE j.root_id = t.root AND j.state = 'waiting' AND j.stalled_at IS NOT NULL AND j.closing IS NULL LIMIT 1) j LIMIT 1),
		(SELECT 'running' FROM {s}.jobs j WHERE j.id = r.job_id),
		(SELECT 'running' FROM {s}.jobs j WHERE j.root_id = r.job_id AND j.parent_id IS NOT NULL LIMIT 1),
		(SELECT 'dead' FROM {s}.dead_jobs d WHERE d.id = r.job_id),
		CASE WHEN r.state IN ('completed', 'cancelled', 'ended') THEN r.state END,
		(SELECT h.state FROM {s}.history h WHERE h.id = r.job_id LIMIT 1),
		'ended') END,
	coalesce((SELECT j.closing IS NOT NULL FROM {s}.jobs j WHERE j.id = r.job_id), false),
	(SELECT ` + hasJob("w.root_id", "j.held") + ` FROM {s}.schedule_waits w WHERE w.schedule = r.schedule
		AND w.root_id = ANY (` + jobsql.TreesOfRun("r.job_id") + `) LIMIT 1),
	r.started_at IS NOT NULL AND ` + isUndoing("r.job_id") + `,
	r.started_at IS NOT NULL AND ` + HasStopped("r.schedule", "r.job_id") + `, r.params::text,
	coalesce(r.period_value, ''), coalesce(r.period_position, 0), r.resumed_at,
	r.started_at IS NOT NULL AND ` + IsIdle("r.job_id") + `, r.started_at IS NOT NULL AND ` + control.OnlyAwaitsNeeds("r.job_id")

// scanRun reads runColumns, followed by more.
func scanRun(from pgx.Row, more ...any) (*run, error) {
	r := new(run)
	var held *bool // nil: it has no wait
	targets := []any{
		&r.ID, utc(&r.ScheduledAt), utc(&r.Through), &r.Ticks, &r.Cause, &r.State, &r.Reason, &r.JobID, utc(&r.StartedAt), &r.overlap,
		&r.current, &r.closing, &held, &r.undoing, &r.stopped, &r.given, &r.queuedFor.value, &r.queuedFor.position,
		utc(&r.resumedAt), &r.idle, &r.unexamined,
	}
	err := from.Scan(append(targets, more...)...)
	r.unexamined = r.unexamined && !r.idle
	r.retried = held != nil
	r.held = r.retried && *held
	return r, err
}

// runsSQL lists a schedule's runs by schedule_runs_pkey, without locks.
var runsSQL = sync.OnceValue(func() string {
	return `SELECT ` + runColumns + ` FROM {s}.schedule_runs r WHERE r.schedule = $1::text ORDER BY r.id`
})

func rowToRun(row pgx.CollectableRow) (*run, error) { return scanRun(row) }

// lockedRunsSQL is runsSQL after an attempt to lock the schedule. A lock gives the transaction an id, so schedulers that
// lost the race need not read the runs.
var lockedRunsSQL = sync.OnceValue(func() string {
	return `SELECT ` + runColumns + ` FROM {s}.schedule_runs r
	WHERE r.schedule = $1::text AND pg_current_xact_id_if_assigned() IS NOT NULL ORDER BY r.id`
})

// CountUndoing counts those of the runs with the given roots of which only the undo job is left. It takes no locks.
func CountUndoing(ctx context.Context, db *pgdb.DB, roots []int64) (int, error) {
	ids, err := db.QueryIDs(ctx, `SELECT r.job_id FROM unnest($1::bigint[]) AS r(job_id) WHERE `+isUndoing("r.job_id"), roots)
	return len(ids), err
}

// public returns the run with the current state of its tree. It counts as running until its undo job has ended.
func (r *run) public() scheduletype.Run {
	out := r.Run
	out.State = r.current
	if r.undoing && r.current != RunStalled {
		out.State = RunRunning
	}
	return out
}

// inProgress reports whether the run is in the way of others.
func (r *run) inProgress(def scheduletype.Definition) bool {
	if r.givesWay || (r.stopped && def.ContinueOnFailure) || (r.idle && r.current == RunRunning) {
		return false
	}
	return isLiveRun(r.current) || r.undoing
}

func (r *run) setState(state scheduletype.RunState) {
	r.State, r.current, r.changed = state, state, true
}

// newRun returns a run that is not recorded until it is started, queued or skipped.
func newRun(tick time.Time, cause scheduletype.Cause, policy scheduletype.OverlapPolicy) *run {
	return &run{Run: scheduletype.Run{ScheduledAt: tick, Through: tick, Ticks: 1, Cause: cause}, overlap: policy}
}

// record sets the state of a run, and adds it to the schedule's if it is new.
func (s *locked) record(r *run, state scheduletype.RunState) {
	if state == RunQueued {
		s.noteNotStarted(r, period.Queued, "")
	}
	if r.State == "" {
		s.runs = append(s.runs, r)
	}
	r.setState(state)
}

// skip records that a run does not start. Consecutive ticks that are skipped for one reason share a record.
func (s *locked) skip(r *run, reason scheduletype.SkipReason, obstacle tree.ID) {
	s.noteNotStarted(r, period.Skipped, reason)
	s.withdrew = s.withdrew || r.Cause != CauseTick
	if s.TicksSkipped += r.Ticks; reason == SkipMissed {
		s.TicksMissed += r.Ticks
	}
	if n := len(s.runs); n > 0 && r.State == "" && r.Cause == CauseTick {
		if last := s.runs[n-1]; last.Cause == CauseTick && last.Reason == reason && last.JobID == obstacle {
			last.Through, last.Ticks, last.changed = r.Through, last.Ticks+r.Ticks, true
			return
		}
	}
	r.Reason, r.JobID = reason, obstacle
	s.record(r, RunSkipped)
}

// skipLeading skips the pending ticks up to now, as far as they match.
func (s *locked) skipLeading(reason scheduletype.SkipReason, match func(tick time.Time) bool) {
	if s.timing == nil {
		return
	}
	if ticks := s.timing.leading(s.cursor, s.now, match); ticks.ticks > 0 {
		s.skip(&run{Run: scheduletype.Run{ScheduledAt: ticks.first, Through: ticks.last, Ticks: ticks.ticks, Cause: CauseTick}}, reason, 0)
		s.cursor = ticks.last
	}
}

// skipPending skips all pending ticks up to now.
func (s *locked) skipPending(reason scheduletype.SkipReason) {
	s.skipLeading(reason, func(time.Time) bool { return true })
	s.cursor = latest(s.cursor, s.now)
}

// find returns the oldest run in a state, or nil.
func (s *locked) find(state scheduletype.RunState) *run {
	for _, r := range s.runs {
		if r.State == state {
			return r
		}
	}
	return nil
}

// inProgress returns the runs in progress, oldest first.
func (s *locked) inProgress() (busy []*run) {
	for _, r := range s.runs {
		if r.inProgress(s.Definition) || isLiveRun(r.State) && r.State != r.current { // a step has yet to observe its end
			busy = append(busy, r)
		}
	}
	return busy
}

// retriesWait reports whether a restored run waits for its turn.
func (s *locked) retriesWait() bool {
	return slices.ContainsFunc(s.runs, func(r *run) bool { return r.retried })
}

// These statements use schedule_runs_pkey. The lock on the schedule's row protects its runs.
const (
	insertRunSQL = `INSERT INTO {s}.schedule_runs
		(schedule, through_at, ticks, state, reason, job_id, started_at, on_overlap, params, period_value, period_position, scheduled_at, cause)
		VALUES ($1::text, $2::timestamptz, $3::bigint, $4::text, $5::text, $6::bigint, $7::timestamptz, $8::text, $9::text::json,
			nullif($10::text, ''), nullif($11::integer, 0), $12::timestamptz, $13::text) RETURNING id`
	updateRunSQL = `UPDATE {s}.schedule_runs SET through_at = $2::timestamptz, ticks = $3::bigint, state = $4::text, reason = $5::text,
		job_id = $6::bigint, started_at = $7::timestamptz, on_overlap = $8::text, params = $9::text::json,
		period_value = nullif($10::text, ''), period_position = nullif($11::integer, 0)
		WHERE schedule = $1::text AND id = $12::bigint`
	deleteRunsSQL = `DELETE FROM {s}.schedule_runs WHERE schedule = $1::text AND id = ANY ($2::bigint[])`
)

// saveRuns queues the statements that save the runs and delete the oldest.
func (s *locked) saveRuns(ctx context.Context) error {
	for _, r := range s.runs {
		if !r.changed {
			continue
		}
		if !waitsToStart(r.State) {
			r.overlap, r.given = "", nil
		}
		args := []any{
			s.Name, r.Through, r.Ticks, string(r.State), pgdb.OrNull(string(r.Reason)), pgdb.OrNull(int64(r.JobID)), orNull(r.StartedAt),
			pgdb.OrNull(string(r.overlap)), pgdb.OrNull(string(r.given)), r.queuedFor.value, int32(r.queuedFor.position),
		}
		var err error
		if r.ID != 0 {
			err = s.db.ExecTx(ctx, s.tx, updateRunSQL, append(args, r.ID)...)
		} else {
			err = pgdb.Queue(ctx, s.tx, s.db.SQL(insertRunSQL), append(args, r.ScheduledAt, string(r.Cause)), pgdb.ScanTxRow(&r.ID))
		}
		if err != nil {
			return err
		}
	}
	var old []int64
	finished, skipped, inProgress := keepFinished, keepSkipped, keepInProgress
	for _, r := range slices.Backward(s.runs) {
		room := &finished
		switch {
		case waitsToStart(r.State), r.inProgress(s.Definition) && s.Overlap != OverlapAllow:
			continue
		case r.State == RunSkipped:
			room = &skipped
		case r.stopped && s.ContinueOnFailure: // like a dead run, it is recorded again if it is retried
		case isLiveRun(r.State) || isLiveRun(r.current) || r.undoing:
			room = &inProgress
		}
		if *room--; *room < 0 {
			old = append(old, r.ID)
		}
	}
	if len(old) == 0 {
		return nil
	}
	return s.db.ExecTx(ctx, s.tx, deleteRunsSQL, s.Name, old)
}
