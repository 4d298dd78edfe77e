package deadletter

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/onfailure"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// PurgeLimit is the maximum number of dead letters that one reaper pass removes from a queue.
//
// After an outage, or when a retention is shortened, millions may expire at once. A purge locks the dead letters that it removes
// and their parents, for which workers and retries then wait, and a reaper purges one queue after another. The limit keeps these
// locks brief, and gives every queue its turn. The rest is left for later passes; a drain repeats them until none is left.
const PurgeLimit = 1_000

// PurgeDead removes up to limit (1 to PurgeLimit) of a queue's dead letters that are past its retention, oldest first.
// It spares those that are kept or undecided, and the trees of an unfinished retry ([AwaitsRetry]).
// It removes nothing from a queue that has no retention, or that requires archiving. To avoid orphans, a parent is removed no earlier
// than its last child, so it stays while a child is kept, live, or in a queue with a longer retention. Finalizers with
// nothing left to wait for proceed, as in DeleteDead.
//
// It skips locked rows. It also skips rows that the database rejects, and reports them in the error. If a retry and a
// purge race for a dead letter, exactly one wins. Any number of processes may call it concurrently.
//
// Locks: the advisory lock of [AwaitPurges] and a share of the queue's row, without waiting; then as DeleteDead, SKIP LOCKED.
func PurgeDead(ctx context.Context, db *pgdb.DB, queue string, limit int) (*Deleted, error) {
	return PurgeWith(ctx, db, queue, limit, func(ids []int64, remove Remover) error { return remove(ids, nil) })
}

// Remover purges dead letters. archive, if not nil, gets the ascending list of those that are locked and may be removed, and returns
// those whose records it has stored. Without it, nothing is removed from a queue that requires archiving.
type Remover func(ids []int64, archive func(pgdb.Tx, []int64) ([]int64, error)) error

// PurgeWith is [PurgeDead] for a caller that has work to do before the removal, such as archiving. It lists a page of expired dead
// letters without locks, and passes it to purge with a Remover, which locks them, checks them again and deletes them ([RemoveTx]).
// A page has no more dead letters than are left of the limit, so one page is enough unless some of them must stay.
func PurgeWith(ctx context.Context, db *pgdb.DB, queue string, limit int, purge func([]int64, Remover) error) (*Deleted, error) {
	out := &Deleted{}
	limit = min(max(limit, 1), PurgeLimit)
	removal := &Removal{Actor: storetype.By{Actor: "coppice", Reason: "its retention is over"}, PurgeQueue: queue}
	var skipped Skipped
	var after time.Time
	var afterID int64
	var err error
	for page := range 2 * purgePages {
		if page%purgePages == 0 { // start from the oldest
			after, afterID = time.Unix(0, 0).UTC(), 0
		}
		next := params{
			"queue": queue, "after_time": after, "after_id": afterID,
			"limit": int32(limit - out.Entries), "leaves_only": page >= purgePages,
		}
		var ids []int64
		err = db.Batch(ctx, pgdb.TxOptions{}, pgdb.Step{
			SQL: db.SQL(purgeableSQL().text), Args: purgeableSQL().args(next),
			Rows: func(rows pgx.Rows) error {
				ids = nil
				return pgdb.ScanEach([]any{&after, &afterID}, func() { ids = append(ids, afterID) })(rows)
			},
		})
		if err == nil && len(ids) > 0 {
			err = purge(ids, func(ids []int64, archive func(pgdb.Tx, []int64) ([]int64, error)) error {
				removal.archive = archive
				return removeAll(ctx, db, ids, removal, &skipped, out)
			})
		}
		if err != nil || len(ids) == 0 || out.Entries >= limit {
			break
		}
	}
	if errors.Is(err, errPurgeLater) {
		err = nil
	}
	out.Refused = nil // nobody asked for these dead letters, and a later pass tries them again
	doing := fmt.Sprintf("purge queue %q", queue)
	if err != nil {
		err = fmt.Errorf("%s: %w", doing, err)
	}
	return out, errors.Join(err, skipped.Err(doing))
}

// errPurgeLater ends a purge until the next pass.
var errPurgeLater = errors.New("a retry is selecting its dead letters, or the queue's settings are changing")

// purgeLocksSQL takes the selection lock, and a share of the queue's row (queues_pkey), without waiting. A change of the retention or
// of the need for an archive locks that row for update. It therefore either waits until this transaction has ended, or has committed
// before lockRemovedSQL reads the settings. A pause of the queue does not wait.
const purgeLocksSQL = `SELECT pg_try_advisory_xact_lock_shared(` + selectionLock + `)
	AND EXISTS (SELECT FROM {s}.queues WHERE name = $1::text FOR KEY SHARE SKIP LOCKED)`

// mayPurge takes the first locks of a purge, and reports whether they were free.
func mayPurge(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, queue string) (locked bool, err error) {
	err = pgdb.QueryTx(ctx, tx, db.SQL(purgeLocksSQL), []any{queue}, pgdb.ScanTxRow(&locked))
	return locked, err
}

// purgePages bounds the pages that a purge reads to get past dead letters that are locked or must stay because of
// deeper descendants. It then starts over with only those that have no dead children. Only a lock can block these, so
// the purge makes progress however many trees must stay.
const purgePages = 50

// purgeableSQL lists a page of a queue's expired dead letters, oldest first, using dead_jobs_due. For the few with dead children,
// it checks that these have all expired too (dead_jobs_tree); with @leaves_only it omits such parents. The scan starts only if
// the first row has expired, and ends because rows past the expired range bypass the filter and fill the limit (see indexRange).
// IS TRUE keeps the count of children off dead_jobs_due, where it would read all of the queue's expired rows for each parent.
var purgeableSQL = sync.OnceValue(func() statement {
	return named(`SELECT d.since, d.id
	FROM (SELECT now() - (` + DeadRetention + `) AS before FROM {s}.queues q WHERE q.name = @queue::text AND q.dead_retention IS NOT NULL) r
	CROSS JOIN LATERAL (
		SELECT d.queue, ` + RetainedSince + ` AS since FROM {s}.dead_jobs d
		WHERE NOT d.kept AND (d.queue, ` + RetainedSince + `, d.id) > (@queue::text, @after_time::timestamptz, @after_id::bigint)
		ORDER BY d.queue, ` + RetainedSince + `, d.id LIMIT 1) oldest
	CROSS JOIN LATERAL (
		SELECT d.queue, ` + RetainedSince + ` AS since, d.id FROM {s}.dead_jobs d
		WHERE NOT d.kept AND (d.queue, ` + RetainedSince + `, d.id) > (@queue::text, @after_time::timestamptz, @after_id::bigint)
			AND (d.queue <> @queue::text OR ` + RetainedSince + ` >= r.before OR d.pending = 0 AND NOT ` + Undecided + ` AND NOT ` + AwaitsRetry + `
				AND (d.dead = 0 OR NOT @leaves_only::boolean AND d.dead <= @limit::integer AND d.dead = (SELECT count(*) FROM {s}.dead_jobs c
					WHERE c.root_id = d.root_id AND c.parent_id = d.id AND (c.queue = @queue::text AND coalesce(c.imported_at, c.failed_at) < r.before AND NOT c.kept) IS TRUE
						AND NOT ` + jobsql.HasOnceEffect("c") + `)))
		ORDER BY d.queue, ` + RetainedSince + `, d.id LIMIT @limit::integer) d
	WHERE oldest.queue = @queue::text AND oldest.since < r.before AND d.queue = @queue::text AND d.since < r.before`)
})

// PurgeableQueues lists the queues that have a dead-letter retention, in ascending order. It scans all of queues.
func PurgeableQueues(ctx context.Context, db *pgdb.DB) ([]string, error) {
	names, err := pgdb.QueryAll(ctx, db, pgdb.AdHoc(), pgx.RowTo[string],
		`SELECT name FROM {s}.queues WHERE dead_retention IS NOT NULL ORDER BY name`)
	if err != nil {
		return nil, fmt.Errorf("list queues with a retention: %w", err)
	}
	return names, nil
}

// CountExpired counts the dead letters in all queues that are past their retention and not spared. It scans all of
// queues, uses dead_jobs_due and takes no locks.
func CountExpired(ctx context.Context, db *pgdb.DB) (int64, error) {
	n, err := db.QueryIDs(ctx, `SELECT coalesce(sum(n), 0)::bigint FROM {s}.queues q CROSS JOIN LATERAL (
		SELECT count(*) AS n FROM {s}.dead_jobs d WHERE d.queue = q.name AND `+RetainedSince+` < now() - (`+DeadRetention+`) AND NOT d.kept
			AND NOT `+Undecided+` AND NOT `+AwaitsRetry+`) d
		WHERE q.dead_retention IS NOT NULL`)
	if err != nil {
		return 0, fmt.Errorf("count dead letters past their retention: %w", err)
	}
	return n[0], nil
}

// FailureJobsOfReaper names the failure jobs that start when the dead letters of [CountExpired] are purged, and the jobs of
// [control.Overdue] are ended. It also uses jobs_pkey.
func FailureJobsOfReaper(ctx context.Context, db *pgdb.DB) (*tree.FailurePreview, error) {
	ids, err := db.QueryIDs(ctx, `SELECT d.id FROM {s}.queues q CROSS JOIN LATERAL (
		SELECT id FROM {s}.dead_jobs d WHERE d.queue = q.name AND `+RetainedSince+` < now() - (`+DeadRetention+`) AND NOT d.kept
			AND NOT `+Undecided+` AND NOT `+AwaitsRetry+`
			AND d.pending = 0 AND d.parent_id IS NOT NULL AND `+onfailure.DefinedFor("d.root_id")+` OFFSET 0) d
		WHERE q.dead_retention IS NOT NULL`)
	if err != nil {
		return nil, fmt.Errorf("list dead letters past their retention: %w", err)
	}
	cancelled, dying, err := control.Overdue(ctx, db, DeletePlanEntries)
	if err != nil {
		return nil, fmt.Errorf("list overdue jobs: %w", err)
	}
	ofRemovals, err := onfailure.AfterRemoval(ctx, db, db.Autocommit(), append(ids, cancelled...))
	if err != nil {
		return nil, err
	}
	ofDeaths, err := onfailure.AfterDeaths(ctx, db, pgdb.Column(dying, func(id int64) tree.ID { return tree.ID(id) })...)
	return onfailure.Sum(ofRemovals, ofDeaths), err
}

// maxLeftOver is where [LeftOver] stops counting.
const maxLeftOver = 100 * PurgeLimit

// LeftOver returns a lower bound of the expired dead letters that further purges would remove from a queue. It omits parents, which may
// have to stay for their children. It uses queues_pkey and dead_jobs_due, without locks.
func LeftOver(ctx context.Context, db *pgdb.DB, queue string) (int64, error) {
	n, err := db.QueryIDs(ctx, `SELECT count(*) FROM {s}.queues q CROSS JOIN LATERAL (
		SELECT pending, dead FROM {s}.dead_jobs d WHERE d.queue = q.name AND `+RetainedSince+` < now() - (`+DeadRetention+`) AND NOT d.kept
			AND NOT `+Undecided+` AND NOT `+AwaitsRetry+`
		ORDER BY d.queue, `+RetainedSince+`, d.id LIMIT $2::integer) d
		WHERE q.name = $1::text AND d.pending + d.dead = 0`, queue, int32(maxLeftOver))
	if err != nil {
		return 0, fmt.Errorf("count the expired dead letters of queue %q: %w", queue, err)
	}
	return n[0], nil
}
