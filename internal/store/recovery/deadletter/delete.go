package deadletter

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	sq "github.com/Masterminds/squirrel"
	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/onfailure"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// MaxDeleteEntries is how many dead letters one call may name.
const MaxDeleteEntries = MaxRestoreEntries

// deleteBatchSize bounds the dead letters of one transaction of a delete.
const deleteBatchSize = 1_000

// Deleted is the result of a delete, or of a purge of one queue. dlq.Deleted documents the fields.
type Deleted struct {
	Entries int       `json:"entries"`
	Resumed int       `json:"resumed"`
	Refused []Refusal `json:"refused"`
	Woken   []string  `json:"-"`

	Cancelled int `json:"cancelled"`

	cancelling []tree.ID // of one transaction: the trees that need a cascade
}

// Add merges another result into d.
func (d *Deleted) Add(more *Deleted) {
	d.Entries += more.Entries
	d.Resumed += more.Resumed
	d.Cancelled += more.Cancelled
	d.Refused = append(d.Refused, more.Refused...)
	d.Woken = pgdb.Union(d.Woken, more.Woken)
}

// DeletePlanEntries is the maximum number of dead letters whose relatives a [dlqtype.DeletePlan] examines.
const DeletePlanEntries = 100_000

// orphansLeftExpr counts the dead children that would remain after deleting dead letters d. Each row adds its dead
// children to its own total and subtracts one from its parent's. A self-join of d could become a quadratic nested loop.
const orphansLeftExpr = `(SELECT coalesce(sum(o.n), 0)::bigint FROM (SELECT sum(u.n) AS n FROM d
	CROSS JOIN LATERAL (VALUES (d.id, d.dead), (d.parent_id, -1)) AS u(id, n) WHERE d.pending = 0 GROUP BY u.id HAVING sum(u.n) > 0) o)`

// undosExpr counts the undo jobs to which deletable dead letters d belong, unless their trees were retried without them. It uses the
// primary keys.
const undosExpr = `count(DISTINCT d.root_id) FILTER (WHERE d.pending = 0 AND (SELECT j.undoes
	AND (SELECT job_id = j.job_id AND NOT retried FROM {s}.failures WHERE root_id = j.root_id) FROM {s}.failure_jobs j WHERE j.job_id = d.root_id))`

// finalizersAboveSQL defines f as the live jobs that are affected if the deletable dead letters in d leave.
var finalizersAboveSQL = sync.OnceValue(func() string {
	return `f AS MATERIALIZED (` + jobsql.AffectedWithout(`SELECT * FROM d WHERE d.pending = 0`) + `)`
})

// DeletePlan is the public plan, with the jobs that its counts stand for.
type DeletePlan struct {
	dlqtype.DeletePlan
	Affected Affected
}

// PlanDelete reports what deleting the dead letters that match f would do. It counts them like [CountDead],
// samples the newest like [DeadLetters], and looks up their parents in jobs_pkey regardless of statistics. It
// takes no locks. Errors: [jobsql.ErrBadFilter].
func PlanDelete(ctx context.Context, db *pgdb.DB, f DeadFilter) (plan DeletePlan, err error) {
	if plan.Matched, err = CountDead(ctx, db, f); err != nil || plan.Matched == 0 {
		return plan, err
	}
	var examined int64
	var mayFail []int64 // the matches in live trees with failure jobs
	err = readDead(ctx, db, &f, true, func() sq.Sqlizer {
		// Ask for no more than match, or the scan would read all other rows in search of one more.
		sample := f.selectSample(int(min(plan.Matched, DeletePlanEntries)),
			"d.id, d.root_id, d.pending, d.dead, d.kept, d.parent_id, d.kind, d.child_key, d.state, d.queue, d.failed_at, d.imported_at, "+ // a filter may join other kinds
				jobsql.IsProducer+" AS producer, "+jobsql.IsOptional+" AS optional")
		return sq.Select("count(*)", "count(*) FILTER (WHERE d.pending > 0)",
			"(SELECT count(*) FROM f WHERE blocked AND NOT cancelled)", "(SELECT count(*) FROM f WHERE cancelled)",
			"count(*) FILTER (WHERE d.kept AND d.pending = 0)", "count(*) FILTER (WHERE d.pending = 0 AND "+isProtected+")",
			orphansLeftExpr, undosExpr, removalExpr(),
			"array_agg(d.id) FILTER (WHERE d.pending = 0 AND d.parent_id IS NOT NULL AND "+onfailure.DefinedFor("d.root_id")+")").
			From("d").PlaceholderFormat(sq.Dollar).
			PrefixExpr(sq.ConcatExpr("WITH d AS MATERIALIZED (", sample.PlaceholderFormat(sq.Question), "), "+finalizersAboveSQL()))
	}, pgdb.ScanRow(&examined, &plan.LiveChildren, &plan.Finalizers, &plan.Cancelled, &plan.Kept, &plan.Protected,
		&plan.Orphans, &plan.Undos, &plan.Affected, &mayFail))
	if err == nil {
		plan.FailureJobs, err = onfailure.AfterRemoval(ctx, db, db.Autocommit(), mayFail)
	}
	if err != nil {
		return plan, fmt.Errorf("plan a delete of dead letters: %w", err)
	}
	if plan.AtLeast = examined == DeletePlanEntries && plan.Matched > examined; !plan.AtLeast {
		plan.Matched = examined // some may have gone since
	}
	return plan, nil
}

// DeleteDead permanently removes dead letters, with their errors and their children's results. A finalizer with nothing
// left to wait for then proceeds without them, and one that requires them is cancelled.
// Dead children of a deleted job become orphans.
//
// Jobs that are not dead letters or have live children are refused and do not affect the others. An entry is skipped if
// the database rejects it ([Skipped]), or if another transaction keeps it or its parent locked for two seconds or the
// session's own lock_timeout ([*storetype.LockedError]). The others are still deleted, and the error names the first
// skipped entry. After any other error, the result reports what was deleted so far.
//
// Locks: live parents by ascending id, then dead parents, then parents in the history, so that they cannot be reopened,
// then the other dead letters.
func DeleteDead(ctx context.Context, db *pgdb.DB, ids []tree.ID, by storetype.By) (*Deleted, error) {
	var skipped Skipped
	out, err := deleteDead(ctx, db, ids, &Removal{Actor: by}, &skipped)
	return out, errors.Join(err, skipped.Err("delete dead letters"))
}

// DeleteStillMatching is DeleteDead for dead letters that recently matched f. It silently skips any that no longer
// match once locked, for example because they were restored and died again, or are now kept. Entries that the database
// rejects are recorded in skipped rather than in the error; use the same skipped in all calls for the filter.
func DeleteStillMatching(ctx context.Context, db *pgdb.DB, f DeadFilter, ids []tree.ID, by storetype.By, skipped *Skipped) (*Deleted, error) {
	if err := Prepare(ctx, db, &f); err != nil {
		return &Deleted{}, fmt.Errorf("delete dead letters: %w", err)
	}
	return deleteDead(ctx, db, ids, &Removal{Actor: by, filter: &f}, skipped)
}

func deleteDead(ctx context.Context, db *pgdb.DB, ids []tree.ID, removal *Removal, skipped *Skipped) (*Deleted, error) {
	out := &Deleted{}
	if err := checkRequest(ids, removal.Actor); err != nil {
		return out, err
	}
	for chunk := range slices.Chunk(distinct(ids), deleteBatchSize) {
		if err := removeAll(ctx, db, chunk, removal, skipped, out); err != nil {
			return out, fmt.Errorf("delete dead letters: %w", err)
		}
	}
	return out, nil
}

// removeAll removes dead letters, in one transaction if possible. It stops after too many rejections; earlier removals
// remain committed.
func removeAll(ctx context.Context, db *pgdb.DB, ids []int64, removal *Removal, skipped *Skipped, out *Deleted) error {
	o := pgdb.TxOptions{Plan: pgdb.CachedPlan, LockWait: pgdb.InteractiveWait}
	findLocked := func(tx pgx.Tx, ids []int64) (map[int64]int64, error) {
		return LockedEntries(ctx, db, tx, ids, settle.FindHeldLocks)
	}
	if removal.isPurge() { // a purge leaves locked rows for its next pass
		o, findLocked = pgdb.TxOptions{LockWait: pgdb.BriefWait}, nil
	}
	remove := func(ids []int64) error {
		var batch *Deleted
		err := RetryInTx(ctx, db, o, func(tx pgdb.Tx, _ int) (err error) {
			batch, err = RemoveTx(ctx, db, tx, ids, removal)
			return err
		})
		if err == nil {
			out.Add(batch)
			control.FinishCancellations(ctx, db, batch.cancelling)
		}
		return err
	}
	return pgdb.InBatches(&pgdb.StateOf[batchSizes](db).remove, ids,
		func(ids []int64) error { return skipped.runUnlocked(ctx, db, "dead letter", ids, remove, findLocked) },
		func(id int64, err error) error { return skipped.reject(fmt.Errorf("dead letter %d: %w", id, err)) })
}
