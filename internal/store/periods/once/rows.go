package once

import (
	"context"
	"fmt"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/tree"
)

// A row is known only by its content. Suppose that "ann=1" was paid, another row failed, and the repaired list says "ann=1.0". Nothing is on
// record for that row, and the step has not completed, but Ann must not be paid again. A row that was simply never reached has no record
// either, and should run without a question.
//
// The difference is whether the run has every row on record. If it does, all payments are accounted for, and its other rows are really new.
// If it lacks one, any new row may be that one in another form. The comparison reads the whole run, so it is made once, when the first row
// of a step starts, and stored in once_work beside the rows.

// itemOf returns the key of a row within its step, and whether its args could be read.
func itemOf(db *pgdb.DB, kind string, stored []byte) (item string, readable bool) {
	args := standing.ArgsOf(db.Cipher(), kind, stored)
	return kind + " " + args.Hash(), args.Readable
}

// These statements use the primary keys and the indexes of trees. Only the last one locks anything: the row that it adds.
const (
	// comparisonSQL reads the stored comparison with the key $1 to $5. It is a row without done_in, whose done_by is the job that did the
	// lacking row, if there is one.
	comparisonSQL = `SELECT coalesce(done_by, 0), coalesce(done_at, 'epoch') FROM {s}.once_work
		WHERE (name, schedule, period, item, run) = ($1::text, $2::text, $3::text, $4::text, $5::text)`

	// begunRowsSQL lists the rows of the step $1 to $3 that have happened, or may have.
	begunRowsSQL = `SELECT item, run, coalesce(begun_by, done_by), greatest(interrupted_at, begun_at, done_at) FROM {s}.once_work
		WHERE (name, schedule, period) = ($1::text, $2::text, $3::text) AND item > '' AND num_nonnulls(done_in, begun_by) > 0`

	// treeRowsSQL leaves out a row with several steps. It has the kind and args that the row had as one command, but does none of its work.
	treeRowsSQL = `SELECT kind, args FROM (SELECT kind, args, meta FROM {s}.jobs WHERE root_id = $1::bigint AND parent_id IS NOT NULL
		UNION ALL SELECT kind, args, meta FROM {s}.dead_jobs WHERE root_id = $1::bigint AND parent_id IS NOT NULL
		UNION ALL SELECT kind, args, meta FROM {s}.history WHERE root_id = $1::bigint AND parent_id IS NOT NULL) j
		WHERE NOT ` + jobsql.IsRowOfSteps

	storeComparisonSQL = insertWorkSQL + `done_by, done_at) SELECT ` + workValues + `, nullif($11::bigint, 0), $12::timestamptz` + fromWorkSQL + `
		ON CONFLICT ON CONSTRAINT once_work_pkey DO NOTHING`
)

// readLackingRows tells the rows without a record whether their run lacks a row that has one.
func readLackingRows(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, jobs []*job) error {
	lacking := map[work]event{}
	for _, j := range pgdb.Without(jobs, func(j *job) bool { return j.run == nil || j.isStep }) {
		comparison := *j
		comparison.work.item = fmt.Sprint("rows of tree ", j.root)
		e, known := lacking[comparison.work]
		if !known {
			var err error
			if e, err = compareOnce(ctx, db, tx, &comparison, rowLacking, readRowsNotIn); err != nil {
				return err
			}
			lacking[comparison.work] = e
		}
		if e.job != 0 && !j.hasRecord {
			j.events = append(j.events, e)
		}
	}
	return nil
}

// toleratedRowsSQL lists the once-only dead letters of the tree $1 that have no open question. It uses dead_jobs_tree, without locks.
var toleratedRowsSQL = `SELECT kind, args FROM {s}.dead_jobs d
	WHERE root_id = $1::bigint AND parent_id IS NOT NULL AND once_ms = 0 AND NOT ` + jobsql.HasOnceEffect("d")

// readToleratedRows finds the rows without which steps have completed. Suppose that a row's "export" has failed, so that its "pay" never
// started, and has no record. The repair of that row should pay without a question, since the completed run had this very job.
func readToleratedRows(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, steps []pastStep) error {
	for i, s := range steps {
		if s.state != period.Completed || !s.hasRows {
			continue
		}
		items := map[string]bool{}
		var kind string
		var args []byte
		err := pgdb.QueryTx(ctx, tx, db.SQL(toleratedRowsSQL), []any{int64(s.ranIn)}, pgdb.ScanEach([]any{&kind, &args}, func() {
			if item, readable := itemOf(db, kind, args); readable {
				items[item] = true
			}
		}))
		if err != nil {
			return err
		}
		steps[i].tolerated = items
	}
	return nil
}

// readUncheckedRows tells the rows without a record whether jobs of their kind have started in an unfinished run, before they were once-only.
// The record of a run says that only of its steps, so this is for the rows of a step that is not once-only itself.
func readUncheckedRows(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, jobs []*job) (err error) {
	found := map[work]event{}
	for _, j := range pgdb.Without(jobs, func(j *job) bool { return len(j.unfinished) == 0 || j.stepIsOnce || j.hasRecord }) {
		comparison := *j
		comparison.work.item = fmt.Sprint("unchecked jobs of kind ", j.kind, " for tree ", j.root)
		if _, known := found[comparison.work]; !known {
			if found[comparison.work], err = compareOnce(ctx, db, tx, &comparison, unchecked, readUnchecked); err != nil {
				return err
			}
		}
		if e := found[comparison.work]; e.job != 0 {
			j.events = append(j.events, e)
		}
	}
	return nil
}

// uncheckedSQL finds the last job of the kind $2 in the trees $1 that has started and is not once-only. It uses the indexes of trees, without locks.
const uncheckedSQL = `SELECT j.id, j.started_at FROM unnest($1::bigint[]) AS u(root) CROSS JOIN LATERAL (
		SELECT id, kind, once_ms, started_at FROM {s}.jobs WHERE root_id = u.root AND parent_id IS NOT NULL
		UNION ALL SELECT id, kind, once_ms, started_at FROM {s}.dead_jobs WHERE root_id = u.root AND parent_id IS NOT NULL
		UNION ALL SELECT id, kind, once_ms, coalesce(started_at, CASE WHEN state = 'completed' AND NOT skipped THEN finished_at END)
		FROM {s}.history WHERE root_id = u.root AND parent_id IS NOT NULL) j
	WHERE j.kind = $2::text AND j.once_ms IS NULL AND j.started_at IS NOT NULL ORDER BY j.started_at DESC LIMIT 1`

func readUnchecked(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, j *job) (map[string]event, error) {
	found := map[string]event{}
	e := event{kind: unchecked}
	return found, pgdb.QueryTx(ctx, tx, db.SQL(uncheckedSQL), []any{pgdb.Bigints(j.unfinished), j.kind},
		pgdb.ScanEach([]any{&e.job, &e.at}, func() { found[j.kind] = e }))
}

// compareOnce returns the latest of the events that compare finds, and stores it under the job's work, which is the key of the comparison. The
// event has no job if there is none.
func compareOnce(
	ctx context.Context, db *pgdb.DB, tx pgdb.Tx, j *job, kind eventKind, compare func(context.Context, *pgdb.DB, pgdb.Tx, *job) (map[string]event, error),
) (latest event, err error) {
	w := j.work
	latest = event{kind: kind, at: time.Unix(0, 0)}
	var isStored bool
	read := pgdb.ScanEach([]any{&latest.job, &latest.at}, func() { isStored = true })
	if err := pgdb.QueryTx(ctx, tx, db.SQL(comparisonSQL), []any{w.name, w.Schedule, w.Period, w.item, w.Run}, read); err != nil || isStored {
		return latest, err
	}
	found, err := compare(ctx, db, tx, j)
	if err != nil {
		return latest, err
	}
	for _, e := range found {
		if e.at.After(latest.at) {
			latest = e
		}
	}
	return latest, db.ExecTx(ctx, tx, storeComparisonSQL, append(insertArgs([]*job{j}), int64(latest.job), latest.at)...)
}

// readRowsNotIn returns the rows of the job's step that are on record, and not in its tree.
func readRowsNotIn(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, j *job) (map[string]event, error) {
	rows := map[string]event{}
	other := j.work.Identity
	var item string
	e := event{kind: rowLacking}
	err := pgdb.QueryTx(ctx, tx, db.SQL(begunRowsSQL), []any{j.work.name, other.Schedule, other.Period},
		pgdb.ScanEach([]any{&item, &other.Run, &e.job, &e.at}, func() {
			if other == j.work.Identity || other.MayBe(j.work.Identity) {
				rows[item] = e
			}
		}))
	if err != nil || len(rows) == 0 {
		return nil, err
	}
	var kind string
	var args []byte
	return rows, pgdb.QueryTx(ctx, tx, db.SQL(treeRowsSQL), []any{int64(j.root)}, pgdb.ScanEach([]any{&kind, &args}, func() {
		own, _ := itemOf(db, kind, args) // an unreadable row accounts for none
		delete(rows, own)
	}))
}

// Rows is what a plan can know of the rows of a step, before they are listed.
type Rows struct {
	Undecided   tree.ID // a row that was interrupted, and will ask if it is listed again; 0: none
	Done        tree.ID // one that has completed; 0: none
	ResultsLost bool    // some have completed, and their jobs are no longer stored
}

// rowsOfStepsSQL reads the [Rows] of the steps $1 to $3 in the runs $4. It uses once_work_pkey and history_id, without locks.
const rowsOfStepsSQL = `SELECT u.n, coalesce(w.undecided, 0), coalesce(w.done, 0), w.lost IS TRUE
	FROM unnest($1::text[], $2::text[], $3::text[], $4::text[]) WITH ORDINALITY AS u(name, schedule, period, run, n) CROSS JOIN LATERAL (
		SELECT min(begun_by) FILTER (WHERE interrupted_at IS NOT NULL AND done_in IS NULL) AS undecided,
			min(done_by) FILTER (WHERE done_in IS NOT NULL) AS done,
			bool_or(CASE WHEN done_in IS NOT NULL THEN (SELECT true FROM {s}.history WHERE id = w.done_by LIMIT 1) IS NULL END) AS lost
		FROM {s}.once_work w WHERE (w.name, w.schedule, w.period) = (u.name, u.schedule, u.period) AND item > '' AND run = u.run) w`

func readRowsOfSteps(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, steps []*job, into []Answer) error {
	keys := workArgs(steps)
	var n int
	var rows Rows
	return pgdb.QueryTx(ctx, tx, db.SQL(rowsOfStepsSQL), append(keys[:3:3], keys[4]),
		pgdb.ScanEach([]any{&n, &rows.Undecided, &rows.Done, &rows.ResultsLost}, func() { into[n-1].Rows = rows }))
}
