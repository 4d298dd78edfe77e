package schedule

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/tree"
)

// RestoredRun is a tree of a schedule that allows no overlap, as it was before a restore.
type RestoredRun struct {
	RootID   tree.ID
	Schedule string
	Waits    bool // set by [Turns.Assign]

	undoes     tree.ID // if the tree is an undo job, the run that it is part of
	tick       time.Time
	cause      string
	inProgress bool // it is in progress, and does not wait
	busy       bool // some run of its schedule is in progress
}

// jobsOf is the FROM item j of the live jobs of an array of trees, using jobs_pkey and jobs_tree.
func jobsOf(trees string) string { return columnsOfJobs(`*`, trees) }

// columnsOfJobs is jobsOf with only some columns.
func columnsOfJobs(columns, trees string) string {
	return `(SELECT m.* FROM unnest(` + trees + `) AS t(root) CROSS JOIN LATERAL (SELECT ` + columns + ` FROM {s}.jobs WHERE id = t.root
		UNION ALL SELECT ` + columns + ` FROM {s}.jobs WHERE root_id = t.root AND parent_id IS NOT NULL OFFSET 0) m) j`
}

// members is the FROM item j of a run's live jobs, which include those of its undo job.
func members(root string) string { return jobsOf(jobsql.TreesOfRun(root)) }

// isUndoing is true while the undo job of a run, or one of its descendants, is live.
func isUndoing(root string) string {
	return `((SELECT true FROM ` + columnsOfJobs(`id`, `ARRAY[`+jobsql.UndoJobOf(root)+`]`) + ` LIMIT 1) IS TRUE)`
}

// hasJob is true if a live job j of a run meets a condition on its kind, its hold or [control.WorkColumns].
func hasJob(root, condition string) string {
	return `((SELECT true FROM ` + columnsOfJobs(`kind, held, `+control.WorkColumns, jobsql.TreesOfRun(root)) + ` WHERE ` + condition + ` LIMIT 1) IS TRUE)`
}

// HasStopped returns an expression that is true for a run that has stalled and has nothing left to do: all of its live jobs wait for
// other jobs. Such a run is not in progress if its schedule continues on failure. For other schedules the expression is false, without
// reading the tree. It uses schedules_pkey, jobs_stalled and jobs_tree.
func HasStopped(schedule, root string) string {
	return `CASE WHEN (SELECT NOT c.continue_on_failure FROM {s}.schedules c WHERE c.name = ` + schedule + `) THEN false
		ELSE ` + control.HasStopped(root) + ` END`
}

// isInProgress is true while a run is in the way of others.
func isInProgress(schedule, root string) string {
	return `(` + hasJob(root, "true") + ` AND NOT ` + HasStopped(schedule, root) + ` AND NOT ` + IsIdle(root) + `)`
}

// restoredRunsSQL finds the runs among the trees $1. A detached orphan or failure job has a tick too, but is no run. An undo job
// stands for its run. Other metadata is not parsed, which may fail. It uses the primary keys, history_id and audit_tree, without locks.
var restoredRunsSQL = sync.OnceValue(func() string {
	return `SELECT u.id, s.name, coalesce(r.meta ->> '` + reserved.ScheduledAt + `',
			(SELECT to_json(tick) #>> '{}' FROM {s}.period_runs WHERE root_id = coalesce(f.root_id, u.id)), ''),
		coalesce(r.meta ->> '` + reserved.ScheduleCause + `', ''), coalesce(f.root_id, 0)
	FROM unnest($1::bigint[]) AS u(id)
	CROSS JOIN LATERAL (SELECT meta, queue, created_at FROM {s}.dead_jobs WHERE id = u.id
		UNION ALL SELECT meta, queue, created_at FROM {s}.jobs WHERE id = u.id
		UNION ALL SELECT meta, queue, created_at FROM {s}.history WHERE id = u.id LIMIT 1) r
	CROSS JOIN LATERAL (SELECT name, queues, created_at FROM {s}.schedules
		WHERE name = CASE WHEN ` + jobsql.RootMayHaveSchedule + ` THEN r.meta ->> '` + reserved.Schedule + `' END AND on_overlap <> 'allow' OFFSET 0) s
	LEFT JOIN LATERAL (SELECT root_id FROM {s}.failures WHERE undoes AND job_id = u.id
		AND root_id = ` + jobsql.FailedTreeOfRoot + ` OFFSET 0) f ON true
	WHERE EXISTS (SELECT FROM {s}.schedules WHERE name > '' AND on_overlap <> 'allow')
		AND (f.root_id IS NOT NULL OR ` + jobsql.RootIsNoFailureJob + `) AND ` + jobsql.IsRunOfSchedule("coalesce(f.root_id, u.id)") + `
		AND (SELECT s.name FROM {s}.audit a WHERE a.root_id = u.id AND a.job_id = u.id AND a.action = 'detach' LIMIT 1) IS NULL
	ORDER BY ` + periodOrder("u.id")
})

// lockSchedulesSQL locks schedules by ascending name, using schedules_pkey.
const lockSchedulesSQL = `SELECT true FROM {s}.schedules WHERE name = ANY ($1::text[]) ORDER BY name FOR UPDATE`

// runStatesSQL returns inProgress and busy for the runs $1 of the schedules $2, using schedule_runs_pkey and schedule_waits_pkey.
var runStatesSQL = sync.OnceValue(func() string {
	return `WITH busy AS MATERIALIZED (
		SELECT DISTINCT r.schedule FROM {s}.schedule_runs r
		WHERE r.schedule = ANY ($2::text[]) AND r.started_at IS NOT NULL AND ` + isInProgress("r.schedule", "r.job_id") + `)
	SELECT ` + isInProgress("u.name", "u.root") + ` AND NOT EXISTS (
			SELECT FROM {s}.schedule_waits w WHERE w.schedule = u.name AND w.root_id = ANY (` + jobsql.TreesOfRun("u.root") + `)
				AND ` + hasJob("u.root", "j.held") + `),
		u.name IN (SELECT schedule FROM busy)
	FROM unnest($1::bigint[], $2::text[]) WITH ORDINALITY AS u(root, name, n) ORDER BY u.n`
})

// FindRestoredRuns returns the runs among some trees, by period. With lock set it locks their schedules, which must come before any
// lock on a job, so that no other run starts until the transaction ends.
func FindRestoredRuns(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, roots []int64, lock bool) (runs []RestoredRun, err error) {
	err = pgdb.QueryTx(ctx, tx, db.SQL(restoredRunsSQL()), []any{roots}, pgdb.EachRow(func(row pgdb.RowScanner) error {
		var r RestoredRun
		var tick string
		if err := row.Scan(&r.RootID, &r.Schedule, &tick, &r.cause, &r.undoes); err != nil {
			return err
		}
		if r.tick.UnmarshalText([]byte(tick)) == nil { // anyone can insert a job with such metadata
			runs = append(runs, r)
		}
		return nil
	}))
	if err != nil || len(runs) == 0 {
		return nil, err
	}
	roots, names := keys(runs)
	if lock {
		if err := db.ExecTx(ctx, tx, lockSchedulesSQL, names); err != nil {
			return nil, err
		}
	}
	i := -1
	return runs, pgdb.QueryTx(ctx, tx, db.SQL(runStatesSQL()), []any{roots, names}, pgdb.EachRow(func(row pgdb.RowScanner) error {
		i++
		return row.Scan(&runs[i].inProgress, &runs[i].busy)
	}))
}

func keys(runs []RestoredRun) (roots []int64, schedules []string) {
	roots = pgdb.Column(runs, func(r RestoredRun) int64 { return int64(cmp.Or(r.undoes, r.RootID)) })
	return roots, pgdb.Column(runs, func(r RestoredRun) string { return r.Schedule })
}

// Turns holds the schedules of which a restore, or its plan, has already restored a run.
type Turns map[string]bool

// Assign returns those of the runs that are restored, given in ascending order, and decides which of them wait.
func (t Turns) Assign(runs []RestoredRun, restored []tree.ID) (out []RestoredRun) {
	for _, r := range runs {
		if _, ok := slices.BinarySearch(restored, r.RootID); ok {
			r.Waits = !r.inProgress && (r.busy || t[r.Schedule])
			out, t[r.Schedule] = append(out, r), true
		}
	}
	return out
}

// recordTurnsSQL gives schedules the runs that they have forgotten, and holds those that wait ($3). A tick that the schedule has
// handled otherwise, as one of an earlier schedule of its name, is recorded as a trigger. It uses the primary keys and
// jobs_tree. The schedules are locked. A wait names the restored tree ($6), which is the run ($1) or its undo job.
//
// The transaction has inserted or locked the jobs that could start. A run that had stopped also has jobs that wait for those, so the
// statement can skip any that are locked. If an operator has held one of them, hold_below keeps that hold beyond the run's turn.
var recordTurnsSQL = sync.OnceValue(func() string {
	return `WITH u AS (
		SELECT * FROM unnest($1::bigint[], $2::text[], $3::boolean[], $4::timestamptz[], $5::text[], $6::bigint[])
			AS u(root, name, waits, tick, cause, tree)
	), known AS MATERIALIZED (
		SELECT * FROM {s}.schedule_runs WHERE schedule = ANY ($2::text[])
	), recorded AS (
		INSERT INTO {s}.schedule_runs (schedule, job_id, scheduled_at, through_at, ticks, started_at, state, cause)
		SELECT u.name, u.root, u.tick, u.tick, 1, now() + s.clock_offset_us * interval '1 microsecond', 'running',
			CASE WHEN u.cause = 'backfill' OR u.cause = 'tick' AND u.tick <= s.cursor_at AND count(*) OVER (PARTITION BY u.name, u.tick) = 1
				AND (u.name, u.tick) NOT IN (SELECT schedule, scheduled_at FROM known WHERE cause = 'tick') THEN u.cause ELSE 'trigger' END
		FROM u JOIN {s}.schedules s ON s.name = u.name WHERE u.root NOT IN (SELECT job_id FROM known WHERE started_at IS NOT NULL) ORDER BY u.root
	), started AS (
		DELETE FROM {s}.schedule_waits w USING u WHERE w.schedule = u.name AND w.root_id = u.tree AND NOT u.waits RETURNING ` + startDeadlines + `
	), resumed AS (
		UPDATE {s}.waiting_runs SET idle = false WHERE root_id = ANY ($1::bigint[]) AND idle
	), waiting AS (
		INSERT INTO {s}.schedule_waits (schedule, root_id) SELECT name, tree FROM u WHERE waits ON CONFLICT DO NOTHING RETURNING *
	), held AS (
		UPDATE {s}.jobs SET held = true, hold_below = hold_below OR held
		WHERE id = ANY (ARRAY(SELECT id FROM {s}.jobs WHERE id = ANY (ARRAY(
			SELECT j.id FROM u CROSS JOIN LATERAL ` + members("u.root") + ` WHERE u.waits AND (NOT j.held OR j.state = 'waiting'
				AND (SELECT continue_on_failure FROM {s}.schedules WHERE name = u.name)
				AND NOT EXISTS (SELECT FROM {s}.schedule_waits w WHERE w.schedule = u.name AND w.root_id = u.tree)))) FOR UPDATE SKIP LOCKED))
		RETURNING id
	), audited AS (
		INSERT INTO {s}.audit (root_id, job_id, action, queue, actor, reason, detail)
		SELECT tree, tree, 'hold', (SELECT queue FROM {s}.jobs WHERE id = u.tree), 'coppice',
			format('runs of schedule %s do not overlap; this one is released when those before it have ended', name), '{"scope": "tree"}'
		FROM u WHERE waits
	), woken AS (
		UPDATE {s}.schedules SET due_at = least(due_at, now()), watching = true
		WHERE name = ANY (ARRAY(SELECT name FROM u WHERE waits)) AND removed_at IS NULL
	) ` + suspendDeadlines
})

// RecordTurns writes the result of [Turns.Assign], after the jobs have been restored.
func RecordTurns(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, runs []RestoredRun) error {
	if len(runs) == 0 {
		return nil
	}
	roots, names := keys(runs)
	return db.ExecTx(ctx, tx, recordTurnsSQL(), roots, names, pgdb.Column(runs, func(r RestoredRun) bool { return r.Waits }),
		pgdb.Column(runs, func(r RestoredRun) time.Time { return r.tick }), pgdb.Column(runs, func(r RestoredRun) string { return r.cause }),
		pgdb.Column(runs, func(r RestoredRun) int64 { return int64(r.RootID) }))
}
