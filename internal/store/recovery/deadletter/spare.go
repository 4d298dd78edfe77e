package deadletter

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"time"

	sq "github.com/Masterminds/squirrel"
	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// A retry takes the oldest dead letters first, and so does a purge. A retry with a pace, a canary or a pause would therefore lose the
// dead letters that it has yet to reach. So it lists its trees in selected_trees as it starts, and retention spares all dead letters
// of those trees, because one entry restores its siblings and ancestors too. A bulk rerun lists its trees likewise, for their history.
//
// Nothing has to withdraw a list. It counts while its operation is unfinished and has made progress within seven days, which keeps a
// forgotten pause from turning retention off. A dead letter that the operation has restored, and that has died again, is not spared.
//
// A purge that began just before the start would not see the list, and would delete what the retry has counted. The two therefore
// exclude each other by an advisory lock, which each takes before any other. The start waits for the transactions of purges, and then
// selects what they have left. A purge that finds a start under way leaves its work to the next pass.

const (
	selectionLock = `hashtextextended('coppice select ' || {name}, 7305)`
	startLockSQL  = `SELECT pg_advisory_xact_lock(` + selectionLock + `)`
)

// These expressions use selected_trees_pkey and the primary keys of the operations. They cost nothing for a row while no tree is listed.
const (
	anyListed     = `(SELECT min(list) FROM {s}.selected_trees) IS NOT NULL`
	patience      = `interval '7 days'`
	retryProgress = `(SELECT coalesce(stepped_at, started_at) FROM {s}.bulks WHERE id = sel.bulk_id AND finished_at IS NULL)`
	rerunProgress = `(SELECT coalesce(stepped_at, started_at) FROM {s}.rerun_bulks WHERE id = sel.bulk_id AND finished_at IS NULL)`
	// listEnds is when the list sel stops counting, unless there is progress. It is NULL if its operation has ended.
	listEnds = `(CASE WHEN sel.bulk_id = 0 THEN sel.selected_at ELSE coalesce(` + retryProgress + `, ` + rerunProgress + `) END + ` + patience + `)`

	// SparingRetry is a subquery for the retry or rerun that spares dead letter d the longest, with the columns bulk_id and until.
	// It has no row if there is none. bulk_id is zero for a retry that is not a bulk operation.
	SparingRetry = `(SELECT sel.bulk_id, ` + listEnds + ` AS until FROM {s}.selected_trees sel
		WHERE ` + anyListed + ` AND sel.list = d.root_id / ` + idsPerList + ` AND d.root_id = ANY (sel.roots)
			AND sel.bulk_id IS DISTINCT FROM d.bulk_id AND ` + listEnds + ` > now() ORDER BY 2 DESC LIMIT 1)`
	// SparedUntil is the time until which dead letter d is spared even without further progress, or NULL.
	SparedUntil = `CASE WHEN ` + anyListed + ` THEN (SELECT until FROM ` + SparingRetry + ` sparing) END`
	// AwaitsRetry is true if retention must spare dead letter d.
	AwaitsRetry = `(` + SparedUntil + ` IS NOT NULL)`
	// AwaitsRerun is true if retention must spare history row h.
	AwaitsRerun = `(` + anyListed + ` AND (SELECT true FROM {s}.selected_trees sel WHERE sel.list = h.root_id / ` + idsPerList + `
		AND h.root_id = ANY (sel.roots) AND ` + rerunProgress + ` + ` + patience + ` > now() LIMIT 1) IS TRUE)`
)

const (
	// spareSQL and spareEnd enclose a query for an operation's id, a call's id and a root. They lock only the rows that they write.
	spareSQL = `INSERT INTO {s}.selected_trees AS sel (list, bulk_id, call_id, roots)
		SELECT root / ` + idsPerList + `, bulk_id, call_id, array_agg(DISTINCT root) FROM (`
	spareEnd = `) selected (bulk_id, call_id, root) GROUP BY 1, 2, 3
		ON CONFLICT (list, bulk_id, call_id) DO UPDATE SET roots = sel.roots || excluded.roots`

	spareTreesSQL = spareSQL + `SELECT $1::bigint, 0, unnest($2::bigint[])` + spareEnd
	spareCallSQL  = spareSQL + `SELECT 0, $1::bigint, unnest($2::bigint[])` + spareEnd
	// spareNamedSQL uses dead_jobs_pkey.
	spareNamedSQL = spareSQL + `SELECT $1::bigint, 0, d.root_id FROM unnest($2::bigint[]) AS u(id)
		CROSS JOIN LATERAL (SELECT root_id FROM {s}.dead_jobs WHERE id = u.id OFFSET 0) d` + spareEnd
	// spareEntriesSQL uses job_bulk_entries_pkey.
	spareEntriesSQL = spareSQL + `SELECT bulk_id, 0, unnest(ids) FROM {s}.job_bulk_entries WHERE bulk_id = $1::bigint` + spareEnd

	// forgetSelectionsSQL scans selected_trees, which is empty unless a retry is under way or has just ended. It skips locked rows.
	// The lists of a stalled operation stay, because they count again if it continues.
	forgetSelectionsSQL = `DELETE FROM {s}.selected_trees WHERE ctid = ANY (ARRAY(SELECT ctid FROM {s}.selected_trees sel
		WHERE CASE WHEN bulk_id = 0 THEN ` + listEnds + ` < now() ELSE ` + listEnds + ` IS NULL END FOR UPDATE SKIP LOCKED))`
)

// AwaitPurges waits for the transactions of purges, and keeps new ones out until tx ends. A retry calls it before it selects.
func AwaitPurges(ctx context.Context, db *pgdb.DB, tx pgx.Tx) error {
	_, err := tx.Exec(ctx, db.SQL(startLockSQL))
	return err
}

// SpareNamed has retention spare the trees of some dead letters for a bulk retry.
func SpareNamed(ctx context.Context, db *pgdb.DB, tx pgx.Tx, bulk dlqtype.BulkID, ids []int64) error {
	_, err := tx.Exec(ctx, db.SQL(spareNamedSQL), int64(bulk), ids)
	return err
}

// SpareEntries has retention spare the trees that a new bulk rerun has as its entries.
func SpareEntries(ctx context.Context, db *pgdb.DB, tx pgx.Tx, bulk dlqtype.BulkID) error {
	_, err := tx.Exec(ctx, db.SQL(spareEntriesSQL), int64(bulk))
	return err
}

// spareTrees adds trees to those that retention spares for a bulk retry.
func spareTrees(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, bulk dlqtype.BulkID, roots []int64) error {
	if len(roots) == 0 {
		return nil
	}
	return pgdb.ExecSteps(ctx, tx, []pgdb.Step{{SQL: db.SQL(spareTreesSQL), Args: []any{int64(bulk), roots}}})
}

// SpareMatches has retention spare the trees of the matches of f, as [spareForCall] does. It reads like [Matches].
func SpareMatches(ctx context.Context, db *pgdb.DB, f DeadFilter) (release func(), err error) {
	if err := Prepare(ctx, db, &f); err != nil {
		return nil, err
	}
	return spareForCall(ctx, db, func(tx pgx.Tx, call int64) error {
		return readDeadTx(ctx, db, tx, &f, false, func() sq.Sqlizer {
			return f.withQueueAndTimes(f.selectFrom("0").Column("?::bigint", call).Column("d.root_id")).Prefix(spareSQL).Suffix(spareEnd)
		}, nil)
	})
}

// spareBatches has retention spare the trees of a retry that takes several transactions, as [spareForCall] does.
func spareBatches(ctx context.Context, db *pgdb.DB, e entrySet) (release func(), err error) {
	if e.fitOneBatch() {
		return func() {}, nil
	}
	return spareForCall(ctx, db, func(tx pgx.Tx, call int64) error {
		_, err := tx.Exec(ctx, db.SQL(spareCallSQL), call, e.roots)
		return err
	})
}

// releaseTimeout bounds the release of a call's lists, which must outlive the context of its retry.
const releaseTimeout = 5 * time.Second

// spareForCall has retention spare the trees that list writes until release is called, for a retry that is not a bulk operation.
// If the process dies first, they are spared for seven days. It writes nothing unless some queue has a retention.
func spareForCall(ctx context.Context, db *pgdb.DB, list func(tx pgx.Tx, call int64) error) (release func(), err error) {
	if expiring, err := PurgeableQueues(ctx, db); err != nil || len(expiring) == 0 {
		return func() {}, err
	}
	call := 1 + rand.Int64N(math.MaxInt64)
	err = db.Transact(ctx, pgdb.TxOptions{Plan: pgdb.FreePlan}, func(tx pgx.Tx) error {
		if err := AwaitPurges(ctx, db, tx); err != nil {
			return err
		}
		return list(tx, call)
	})
	if err != nil {
		return nil, fmt.Errorf("protect the selected dead letters from retention: %w", err)
	}
	return func() {
		step := pgdb.Step{SQL: db.SQL(`DELETE FROM {s}.selected_trees WHERE call_id = $1::bigint`), Args: []any{call}} // a scan
		// After an error the lists expire, and the status reports what they spare until then.
		_ = db.Batch(context.WithoutCancel(ctx), pgdb.TxOptions{Plan: pgdb.FreePlan, Timeout: releaseTimeout}, step)
	}, nil
}

// CountSpared counts the expired dead letters that retention spares only for a bulk operation, and so purges once that is cancelled.
// It reads like [CountExpired], but only while some tree is listed.
func CountSpared(ctx context.Context, db *pgdb.DB, bulk dlqtype.BulkID) (int64, error) {
	n, err := db.QueryIDs(ctx, `SELECT coalesce(sum(n), 0)::bigint FROM {s}.queues q CROSS JOIN LATERAL (
		SELECT count(*) AS n FROM {s}.dead_jobs d WHERE d.queue = q.name AND `+RetainedSince+` < now() - (`+DeadRetention+`) AND NOT d.kept
			AND NOT `+Undecided+` AND (SELECT bool_and(sel.bulk_id = $1::bigint) FROM {s}.selected_trees sel
				WHERE sel.list = d.root_id / `+idsPerList+` AND d.root_id = ANY (sel.roots)
					AND sel.bulk_id IS DISTINCT FROM d.bulk_id AND `+listEnds+` > now())) d
		WHERE q.dead_retention IS NOT NULL AND `+anyListed, int64(bulk))
	if err != nil {
		return 0, fmt.Errorf("count the dead letters that retention spares for bulk %d: %w", bulk, err)
	}
	return n[0], nil
}

// ForgetSelections deletes the lists of the retries and reruns that have ended.
func ForgetSelections(ctx context.Context, db *pgdb.DB) error {
	if err := db.Batch(ctx, pgdb.AdHoc(), pgdb.Step{SQL: db.SQL(forgetSelectionsSQL)}); err != nil {
		return fmt.Errorf("purge the selections of ended retries: %w", err)
	}
	return nil
}
