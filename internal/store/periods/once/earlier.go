package once

import (
	"context"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/tree"
)

// Two sources say what has happened. The table once_work has the jobs that passed this check. The records of periods also have the
// steps that ran before somebody added "once" to the file, and those matter most: the first repair after that edit is for last week.

// record is a row of once_work.
type record struct {
	run           string
	begunBy       tree.ID
	begunAt       time.Time // or when that job was interrupted
	isInterrupted bool
	isLive        bool // the job that began it
	isRunning     bool // that job has not reported a failure
	isPartlyDone  bool // that job is live, and has completed a once-only effect
	doneBy        tree.ID
	doneIn        tree.ID
	doneAt        time.Time
	isExpired     bool    // the time for which that completion is remembered has passed
	hasUndo       bool    // the tree doneIn has an undo job, which has not completed
	undoIn        tree.ID // a tree that skipped the work, and whose undo job was then started
	undoAt        time.Time
}

// recordsSQL reads the rows for the work $1 to $4 in all runs. It uses the primary keys, without locks.
var recordsSQL = `SELECT u.n, w.run, coalesce(w.begun_by, 0), coalesce(w.interrupted_at, w.begun_at, 'epoch'), w.interrupted_at IS NOT NULL,
		j.marked IS NOT NULL, j.marked IS TRUE, j.has_effects IS TRUE,
		coalesce(w.done_by, 0), coalesce(w.done_in, 0), coalesce(w.done_at, 'epoch'),
		(w.once_ms > 0 AND w.done_at + w.once_ms * interval '1 millisecond' <= clock_timestamp()) IS TRUE,
		(SELECT undoes AND NOT retried AND job_id IS NOT NULL FROM {s}.failures WHERE root_id = w.done_in) IS TRUE,
		coalesce(w.undo_in, 0), coalesce(w.undo_at, 'epoch')
	FROM unnest($1::text[], $2::text[], $3::text[], $4::text[]) WITH ORDINALITY AS u(name, schedule, period, item, n)
	CROSS JOIN LATERAL (SELECT * FROM {s}.once_work w WHERE (w.name, w.schedule, w.period, w.item) = (u.name, u.schedule, u.period, u.item) OFFSET 0) w
	LEFT JOIN LATERAL (SELECT ` + jobsql.HasOnceEffect("j") + ` AS marked, ` + jobsql.StepsOfRound + ` IS NOT NULL AS has_effects
		FROM {s}.jobs j WHERE j.id = w.begun_by OFFSET 0) j ON true`

// readRecords adds the events in once_work to the jobs.
func readRecords(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, jobs []*job) error {
	var n int
	var r record
	targets := []any{
		&n, &r.run, (*int64)(&r.begunBy), &r.begunAt, &r.isInterrupted, &r.isLive, &r.isRunning, &r.isPartlyDone,
		(*int64)(&r.doneBy), (*int64)(&r.doneIn), &r.doneAt, &r.isExpired, &r.hasUndo, (*int64)(&r.undoIn), &r.undoAt,
	}
	return pgdb.QueryTx(ctx, tx, db.SQL(recordsSQL), workArgs(jobs)[:4], pgdb.ScanEach(targets, func() {
		j := jobs[n-1]
		j.hasRecord = j.hasRecord || r.run == j.work.Run
		j.events = append(j.events, r.events(j)...)
	}))
}

// events says what the row means to a job.
//
// A completion does not expire for a job that was inserted before it. Suppose that a charge is declined in January, and that a second job
// with its key pays a day later. The first is still a dead letter when somebody retries the whole queue in June, and is still that charge.
func (r record) events(j *job) (found []event) {
	own := j.work.Identity
	other := own
	other.Run = r.run
	if other != own && !own.MayBe(other) {
		return nil
	}
	switch {
	case r.begunBy == 0:
	case r.isPartlyDone && r.begunBy == j.ID: // only this job has the results of those effects, and so can go on without repeating them
	case r.isInterrupted, !r.isLive: // without the first, the trigger did not fire
		found = append(found, event{kind: interrupted, job: r.begunBy, at: r.begunAt})
	case r.isRunning, r.isPartlyDone:
		found = append(found, event{kind: running, job: r.begunBy})
	}
	if r.isExpired && !j.insertedAt.Before(r.doneAt) {
		r.doneBy = 0
	}
	done := event{kind: completed, job: r.doneBy, tree: r.doneIn, at: r.doneAt}
	switch {
	case other != own:
		done.kind = doneElsewhere
	case j.work.item != "" && r.doneIn == j.root && r.doneBy != j.ID:
		done.kind = twin
	}
	if r.doneBy != 0 {
		found = append(found, done)
	}
	if r.doneBy != 0 && r.hasUndo {
		found = append(found, event{kind: undoStarted, tree: r.doneIn, at: r.doneAt})
	}
	if r.undoIn != 0 {
		found = append(found, event{kind: undoStarted, tree: r.undoIn, at: r.undoAt})
	}
	return found
}

// pastStep is a step in the record of another run.
type pastStep struct {
	period.Run

	original  tree.ID
	undoneAt  *time.Time // when its run ended, if that has an undo job
	job       tree.ID
	state     period.State
	ranIn     tree.ID // for a copy, the run of its original
	isCopy    bool
	hasBegun  bool
	wasOnce   bool
	hasResult bool
	hasRows   bool
	at        time.Time
	tolerated map[string]bool // see readToleratedRows
}

// pastStepsSQL reads the step $4 in the runs of the schedule $1 that name the period $2, $3, and in the reruns of the tree $6, apart from
// the run $5. Without $7, it leaves out the other runs without a period. The name "" stands for the root. It uses period_runs_period,
// reruns_original and the primary keys, without locks.
const pastStepsSQL = `SELECT r.root_id, ` + runColumns + `, coalesce((SELECT original_id FROM {s}.reruns WHERE root_id = r.root_id), r.root_id),
		CASE WHEN r.undone THEN r.ended_at END, s.job_id, s.state, coalesce(s.ran_in, r.root_id), s.reused, s.has_begun, s.once, s.has_result IS NOT FALSE,
		s.has_rows, coalesce(s.ended_at, s.started_at, r.started_at)
	FROM (SELECT root_id FROM {s}.period_runs WHERE schedule = $1::text AND starts_at = $2::timestamptz
		UNION SELECT root_id FROM {s}.period_runs WHERE $7::boolean AND schedule = $1::text AND starts_at IS NULL AND named_value = $3::text
		UNION SELECT root_id FROM {s}.reruns WHERE original_id = $6::bigint) u
	CROSS JOIN LATERAL (SELECT * FROM {s}.period_runs WHERE root_id = u.root_id AND root_id <> $5::bigint OFFSET 0) r
	CROSS JOIN LATERAL (
		SELECT job_id, state, ran_in, reused, started_at IS NOT NULL OR state = 'stalled' AS has_begun, once, has_result,
			(children > 0) IS TRUE AS has_rows, started_at, ended_at
		FROM {s}.period_steps WHERE root_id = r.root_id AND name = $4::text
		UNION ALL SELECT r.root_id, r.state, NULL, false, false, true, NULL, false, NULL, r.ended_at
		WHERE $4::text = '' AND (r.state <> 'completed' OR (SELECT skipped FROM {s}.history WHERE id = r.root_id LIMIT 1) IS NOT TRUE) OFFSET 0) s`

// readPastSteps adds the events in the records of periods to the jobs. The rows of a step share one statement.
func readPastSteps(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, jobs []*job) error {
	type stepOfRun struct {
		root tree.ID
		name string
	}
	read := map[stepOfRun][]pastStep{}
	for _, j := range pgdb.Without(jobs, func(j *job) bool { return j.run == nil }) {
		if j.run.isLost {
			j.events = append(j.events, event{kind: unrecorded, at: time.Unix(1, 0)}) // any decision is later
		}
		key := stepOfRun{j.root, j.step}
		if _, known := read[key]; !known && j.run.Schedule != "" {
			var s pastStep
			targets := append(append([]any{(*int64)(&s.Root)}, runTargets(&s.Run)...),
				(*int64)(&s.original), &s.undoneAt, (*int64)(&s.job), (*string)(&s.state), (*int64)(&s.ranIn), &s.isCopy, &s.hasBegun, &s.wasOnce,
				&s.hasResult, &s.hasRows, &s.at)
			r := j.run
			args := []any{r.Schedule, r.Start, r.Value, j.step, int64(j.root), int64(r.original), r.identity.Period == r.Value}
			read[key] = nil
			if err := pgdb.QueryTx(ctx, tx, db.SQL(pastStepsSQL), args, pgdb.ScanEach(targets, func() { read[key] = append(read[key], s) })); err != nil {
				return err
			}
			if err := readToleratedRows(ctx, db, tx, read[key]); err != nil {
				return err
			}
		}
		j.events = append(j.events, j.pastEvents(read[key])...)
	}
	return nil
}

// pastEvents says what the same step in other runs means to a job.
func (j *job) pastEvents(steps []pastStep) (found []event) {
	undone := map[tree.ID]bool{} // the runs whose completion of the step an undo job has dealt with
	for _, s := range steps {
		if s.undoneAt != nil && s.state == period.Completed {
			undone[s.ranIn] = true
		}
	}
	for _, s := range steps {
		other := j.run.identityOf(s)
		if other != j.run.identity && !other.MayBe(j.run.identity) {
			continue
		}
		if s.undoneAt != nil {
			found = append(found, event{kind: undoStarted, tree: s.Root, at: *s.undoneAt})
		}
		e := event{job: s.job, tree: s.ranIn, at: s.at, noResult: !s.hasResult, unknownRows: s.hasRows && !s.wasOnce}
		if s.isCopy { // it has the times of its original, which is the job to name
			e.at = e.at.Add(-time.Microsecond)
		}
		switch {
		case undone[s.ranIn]:
			continue
		case s.state != period.Completed:
			j.unfinished = append(j.unfinished, s.Root)
			if e.kind = unchecked; !j.mayHaveBegun(s) {
				continue
			}
		case !j.isStep && j.hasRecord && s.wasOnce: // the record says how this row ended, as when the step has tolerated its failure
			continue
		case s.tolerated[j.work.item]:
			continue
		case !j.isStep:
			e.kind = stepCompleted
		case other == j.run.identity:
			e.kind = completed
		default:
			e.kind = doneElsewhere
		}
		found = append(found, e)
	}
	return found
}

// mayHaveBegun reports whether a step that did not complete may have done some of the job's work without leaving a row in once_work.
func (j *job) mayHaveBegun(s pastStep) bool {
	hasRun := s.hasBegun && s.state != period.Skipped && !s.isCopy
	return hasRun && j.stepIsOnce && !s.wasOnce
}

// identityOf returns the identity of another run. Its params are not on record, so those of a run without a period are known only if it is
// a rerun of the same tree.
func (r *run) identityOf(other pastStep) standing.Identity {
	if r.schedule.UsesArgs(other.Run) && other.original == r.original {
		return r.identity
	}
	return r.schedule.Identify(other.Run, standing.Args{}, standing.Args{})
}

// rowsSQL finds, for each step $1 to $3, the last row that has done its work in the tree $4. It uses once_work_pkey, without locks.
const rowsSQL = `SELECT u.n, w.* FROM unnest($1::text[], $2::text[], $3::text[], $4::bigint[]) WITH ORDINALITY AS u(name, schedule, period, root, n)
	CROSS JOIN LATERAL (SELECT max(done_by), max(done_at) FROM {s}.once_work w
		WHERE (w.name, w.schedule, w.period) = (u.name, u.schedule, u.period) AND item > '' AND done_in + 0 = u.root HAVING count(*) > 0) w`

// readRows tells the finalizers of steps about their rows. If an operator has let a new row run, the step's old result lacks it.
func readRows(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, jobs []*job) error {
	finalizers := pgdb.Without(jobs, func(j *job) bool { return j.round == 0 || j.run == nil })
	if len(finalizers) == 0 {
		return nil
	}
	var n int
	e := event{kind: rowRan}
	args := append(workArgs(finalizers)[:3], pgdb.Column(finalizers, func(j *job) int64 { return int64(j.root) }))
	return pgdb.QueryTx(ctx, tx, db.SQL(rowsSQL), args, pgdb.ScanEach([]any{&n, (*int64)(&e.job), &e.at}, func() {
		finalizers[n-1].events = append(finalizers[n-1].events, e)
	}))
}
