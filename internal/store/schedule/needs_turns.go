package schedule

import (
	"context"
	"slices"
	"sync"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
)

// A run that has nothing to do but wait for needs is idle. It gives up its turn, and takes another like a retried run when a step is
// released (docs/internals/schedules.md, Runs that wait for needs).

// hasWork is true if a run has a live job that waits neither for other jobs nor for needs. A job that is only ending needs no turn.
func hasWork(root string) string {
	return hasJob(root, control.HasWork+` AND (j.closing IS NULL OR j.state = 'running')`)
}

// IsIdle returns an expression that is true for a run that has given up its turn to wait for needs. It uses waiting_runs_pkey, and
// reads the tree only if the run has a row there.
func IsIdle(root string) string {
	return `((SELECT NOT ` + hasWork(root) + ` FROM {s}.waiting_runs idle_run WHERE idle_run.root_id = ` + root + ` AND idle_run.idle) IS TRUE)`
}

// examinedRun is a run with needs, before or after a transaction that releases steps.
type examinedRun struct {
	RestoredRun
	overlap   scheduletype.OverlapPolicy
	continues bool // its schedule continues on failure
	tickIsDue bool

	live, closing, stalled, hasWork bool
	waitingSteps                    []int64
	recorded, idle                  bool // it has a row in waiting_runs, and that row's value
	awaitsTurn                      bool
	othersAwaitTurn                 bool
}

func (r *examinedRun) hasStopped() bool { return r.continues && r.stalled && !r.hasWork }

// isIdleNow decides whether the run is idle. One that fails or is cancelled while it is idle stays so, because it has no turn.
func (r *examinedRun) isIdleNow() bool {
	switch {
	case !r.live:
		return false
	case r.closing:
		return r.idle
	case r.hasWork:
		return false
	}
	return r.idle || (len(r.waitingSteps) > 0 && (!r.stalled || r.continues || r.awaitsTurn))
}

// examinedRunsSQL reads the runs $1, by period. It uses the primary keys, need_steps_waiting, jobs_stalled and jobs_tree, without locks.
var examinedRunsSQL = sync.OnceValue(func() string {
	return `SELECT u.root, p.schedule, p.tick, p.cause, s.on_overlap, s.continue_on_failure, s.due, r.id IS NOT NULL, r.closing IS NOT NULL,
		(SELECT true FROM {s}.jobs WHERE root_id = u.root AND ` + jobsql.Stalled + ` LIMIT 1) IS TRUE, ` + hasWork("u.root") + `,
		ARRAY(SELECT job_id FROM {s}.need_steps WHERE root_id = u.root AND waiting_since IS NOT NULL), w.idle IS NOT NULL, w.idle IS TRUE,
		(SELECT true FROM {s}.schedule_waits WHERE schedule = p.schedule AND root_id = u.root) IS TRUE,
		(SELECT true FROM {s}.schedule_waits WHERE schedule = p.schedule AND root_id <> u.root LIMIT 1) IS TRUE
	FROM (SELECT DISTINCT unnest($1::bigint[])) AS u(root)
	CROSS JOIN LATERAL (SELECT * FROM {s}.period_runs WHERE root_id = u.root OFFSET 0) p
	CROSS JOIN LATERAL (SELECT on_overlap, continue_on_failure, (due_at <= now() AND NOT watching) IS TRUE AS due
		FROM {s}.schedules WHERE name = p.schedule OFFSET 0) s
	LEFT JOIN LATERAL (SELECT id, closing FROM {s}.jobs WHERE id = u.root OFFSET 0) r ON true
	LEFT JOIN LATERAL (SELECT idle FROM {s}.waiting_runs WHERE root_id = u.root OFFSET 0) w ON true
	ORDER BY coalesce(p.starts_at, p.tick), p.position, u.root`
})

func scanExaminedRun(from pgdb.RowScanner) (r examinedRun, err error) {
	err = from.Scan(&r.RootID, &r.Schedule, &r.tick, &r.cause, &r.overlap, &r.continues, &r.tickIsDue, &r.live, &r.closing, &r.stalled,
		&r.hasWork, &r.waitingSteps, &r.recorded, &r.idle, &r.awaitsTurn, &r.othersAwaitTurn)
	return r, err
}

// turnChanges follows some runs through a transaction that may release their steps, or make them wait.
type turnChanges struct {
	roots  []int64
	before map[int64]examinedRun

	resumed []RestoredRun // have work again, and need a turn
	failed  []RestoredRun // while they were idle
	unheld  []RestoredRun // waited for a turn that they no longer need
	late    []RestoredRun // have a step that has stopped waiting
	waits   []waitChange
	idle    []int64

	changed []string // the schedules in which a turn has begun or ended
	passing []string // those of them in which a run waits for its turn
	madeDue bool     // one of them now has work for a scheduler
}

// lockSchedulesOfSQL locks the schedules of the runs $1 by ascending name. It uses the primary keys.
const lockSchedulesOfSQL = `SELECT FROM {s}.schedules
	WHERE name = ANY (ARRAY(SELECT schedule FROM {s}.period_runs WHERE root_id = ANY ($1::bigint[]))) ORDER BY name FOR UPDATE`

// followTurns locks the schedules of runs, which must come before any lock on a job, and queues a read of the runs as they are now.
func followTurns(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, roots []int64) (*turnChanges, error) {
	if err := db.ExecTx(ctx, tx, lockSchedulesOfSQL, roots); err != nil {
		return nil, err
	}
	t := &turnChanges{roots: roots, before: map[int64]examinedRun{}}
	return t, pgdb.Queue(ctx, tx, db.SQL(examinedRunsSQL()), []any{roots}, pgdb.EachRow(func(from pgdb.RowScanner) error {
		r, err := scanExaminedRun(from)
		t.before[int64(r.RootID)] = r
		return err
	}))
}

// update ends the turns of the runs that only wait, and holds those that have work again until their turn. It locks jobs out of order,
// and so relies on the transaction's short lock timeout.
func (t *turnChanges) update(ctx context.Context, db *pgdb.DB, tx pgdb.Tx) error {
	err := pgdb.QueryTx(ctx, tx, db.SQL(examinedRunsSQL()), []any{t.roots}, pgdb.EachRow(func(from pgdb.RowScanner) error {
		r, err := scanExaminedRun(from)
		t.compare(t.before[int64(r.RootID)], r)
		return err
	}))
	if err != nil {
		return err
	}
	for _, part := range []func(context.Context, *pgdb.DB, pgdb.Tx) error{t.liftHolds, t.assign, t.saveWaits, t.tellSchedules} {
		if err := part(ctx, db, tx); err != nil {
			return err
		}
	}
	return nil
}

// compare decides what must be written for one run.
func (t *turnChanges) compare(was, r examinedRun) {
	root := int64(r.RootID)
	idle := r.isIdleNow()
	waits := r.live && len(r.waitingSteps) > 0
	works := r.live && !r.closing && r.hasWork
	resumed := works && (r.idle || was.hasStopped())
	released := works && slices.ContainsFunc(was.waitingSteps, func(id int64) bool { return !slices.Contains(r.waitingSteps, id) })
	switch {
	case resumed && !r.awaitsTurn && r.overlap != OverlapAllow:
		t.resumed = append(t.resumed, r.RestoredRun)
	case idle && r.awaitsTurn && !r.closing:
		t.unheld = append(t.unheld, r.RestoredRun)
	case r.idle && r.stalled && !r.hasWork:
		t.failed = append(t.failed, r.RestoredRun)
	}
	if idle {
		t.idle = append(t.idle, root)
	}
	if resumed || released || (works && !was.hasWork && r.tickIsDue) { // in the last case, it has waited for a scheduler
		t.late = append(t.late, r.RestoredRun)
	}
	if r.recorded || waits || (works && !was.hasWork) {
		t.waits = append(t.waits, waitChange{root: root, schedule: r.Schedule, waits: waits, idle: idle, released: released, worked: was.hasWork})
	}
	if resumed || !works {
		t.changed = append(t.changed, r.Schedule)
		if r.othersAwaitTurn {
			t.passing = append(t.passing, r.Schedule)
		}
	}
}

const idleReason = "it waits for needs, and lets other runs go first until they are met"

// liftHolds ends the waits for a turn of runs that have become idle. None of their jobs can start.
func (t *turnChanges) liftHolds(ctx context.Context, db *pgdb.DB, tx pgdb.Tx) error {
	if len(t.unheld) == 0 {
		return nil
	}
	roots, names := keys(t.unheld)
	if err := db.ExecTx(ctx, tx, endWaitsSQL, roots, names); err != nil {
		return err
	}
	return db.ExecTx(ctx, tx, releaseRunSQL, roots, idleReason)
}

// busySchedulesSQL lists those of the schedules $2 in which a run other than $1 is in progress, or waits for its turn. It uses the
// primary keys and jobs_tree, without locks.
var busySchedulesSQL = sync.OnceValue(func() string {
	return `SELECT u.name FROM (SELECT DISTINCT unnest($2::text[])) AS u(name)
	WHERE coalesce((SELECT true FROM {s}.schedule_waits WHERE schedule = u.name LIMIT 1), (SELECT true FROM {s}.schedule_runs r
		WHERE r.schedule = u.name AND r.started_at IS NOT NULL AND r.job_id <> ALL ($1::bigint[])
			AND ` + isInProgress("r.schedule", "r.job_id") + ` LIMIT 1))`
})

// assign gives the turn in each free schedule to its earliest resumed run, and holds the others. A schedule may have forgotten an idle
// run, so one that has failed is recorded again too.
func (t *turnChanges) assign(ctx context.Context, db *pgdb.DB, tx pgdb.Tx) error {
	if len(t.resumed) > 0 {
		roots, names := keys(t.resumed)
		taken := Turns{}
		var name string
		args := []any{slices.Concat(roots, t.idle), names}
		if err := pgdb.QueryTx(ctx, tx, db.SQL(busySchedulesSQL()), args, pgdb.ScanEach([]any{&name}, func() { taken[name] = true })); err != nil {
			return err
		}
		for i, r := range t.resumed {
			t.resumed[i].Waits = taken[r.Schedule]
			taken[r.Schedule] = true
		}
	}
	return RecordTurns(ctx, db, tx, slices.Concat(t.resumed, t.failed))
}

// tellSchedulesSQL notes that the runs $1 of the schedules $2 are late. It makes those of the locked schedules $3 due that may be waiting
// for a change of turns. It uses the primary keys.
const tellSchedulesSQL = `WITH late AS (
		UPDATE {s}.schedule_runs r SET resumed_at = ` + scheduleNow + `
		WHERE schedule = ANY ($2::text[]) AND job_id = ANY ($1::bigint[]) AND started_at IS NOT NULL
	)
	UPDATE {s}.schedules s SET due_at = least(due_at, now()) WHERE name = ANY ($3::text[]) AND removed_at IS NULL AND (pause_on_failure
		OR ((watching OR on_overlap = 'wait') AND (SELECT true FROM {s}.schedule_waits WHERE schedule = s.name LIMIT 1) IS NULL)) RETURNING true`

// scheduleNow is the time on the clock of the schedule of the row r.
const scheduleNow = `(SELECT now() + clock_offset_us * interval '1 microsecond' FROM {s}.schedules WHERE name = r.schedule)`

func (t *turnChanges) tellSchedules(ctx context.Context, db *pgdb.DB, tx pgdb.Tx) error {
	if len(t.late) == 0 && len(t.changed) == 0 {
		return nil
	}
	roots, names := keys(t.late)
	return pgdb.Queue(ctx, tx, db.SQL(tellSchedulesSQL), []any{roots, names, t.changed}, pgdb.ScanEach([]any{&t.madeDue}, func() {}))
}

// passOn starts the runs whose turn has come, after the commit. After a failure, their schedules' next steps do that.
func (r *Runner) passOn(ctx context.Context, t *turnChanges) {
	if t.madeDue {
		select {
		case r.Due <- struct{}{}:
		default:
		}
	}
	for _, name := range pgdb.Union(nil, t.passing) {
		_ = releaseNextRun(ctx, r.DB, name)
	}
	_ = recheckOrder(ctx, r.DB, t.idle)
}
