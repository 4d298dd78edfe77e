package deadletter

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// This file maintains the counts of dead letters.
//
// Counting millions of dead letters takes seconds, so their number is maintained for each group: a queue, kind, reason
// and fingerprint. A group's count is the sum of n over two tables:
//
//   - dead_changes is append-only. Triggers on dead_jobs add one row per statement and group, positive or negative, in
//     the same transaction. No writer updates a shared row, so jobs that die together neither wait nor deadlock.
//   - dead_tallies has one row per group. Reapers move the changes into it with [FoldTallies].
//
// Many statements insert and delete dead letters, so triggers count those, once per statement. A dead letter changes its group
// only when an operator moves it, and that statement adds the changes itself. TRUNCATE empties both tables.

// foldBatchSize is how many changes one transaction of a fold adds up.
const foldBatchSize = 20_000

// foldLockSQL allows one fold per schema at a time, since two would wait for each other's rows.
const foldLockSQL = `SELECT pg_try_advisory_xact_lock(hashtextextended($1::text, 7305))`

// foldSQL moves an arbitrary batch of changes into the tallies. It returns their number, in a row with a NULL group,
// and the groups that are now empty. It finds changes by ctid and tallies by dead_tallies_pkey. Nothing else modifies
// these rows, so it never waits.
const foldSQL = `WITH deleted AS (
	DELETE FROM {s}.dead_changes WHERE ctid = ANY (ARRAY(SELECT ctid FROM {s}.dead_changes LIMIT $1::integer))
	RETURNING n, queue, kind, reason, fingerprint
), upserted AS (
	INSERT INTO {s}.dead_tallies AS t (n, queue, kind, reason, fingerprint)
	SELECT sum(n), queue, kind, reason, fingerprint FROM deleted GROUP BY queue, kind, reason, fingerprint HAVING sum(n) <> 0
	ON CONFLICT (queue, kind, reason, fingerprint) DO UPDATE SET n = t.n + excluded.n
	RETURNING n, queue, kind, reason, fingerprint
)
SELECT count(*), NULL, NULL, NULL, NULL FROM deleted
UNION ALL SELECT 0, queue, kind, reason, fingerprint FROM upserted WHERE n = 0`

// deleteEmptyTalliesSQL removes groups that are empty, by dead_tallies_pkey.
const deleteEmptyTalliesSQL = `DELETE FROM {s}.dead_tallies t
	USING unnest($1::text[], $2::text[], $3::text[], $4::text[]) AS u(queue, kind, reason, fingerprint)
	WHERE t.queue = u.queue AND t.kind = u.kind AND t.reason = u.reason AND t.fingerprint = u.fingerprint AND t.n = 0`

// FoldTallies merges recent changes to the dead-letter queue into the tallies, so that [DeadGroups] and
// [store.Store.Queues] read one row per group. Without it they are still exact, but slow down with every statement that
// changes the dead-letter queue. It runs transactions of at most 20,000 rows until none are left, and returns the
// number of changes merged. It returns zero if another fold is running in any process.
//
// Locks: an advisory lock, without waiting, and rows that nothing else modifies.
func FoldTallies(ctx context.Context, db *pgdb.DB) (int, error) {
	total := 0
	for {
		before := total
		err := pgdb.InBatchesUpTo(ctx, &pgdb.StateOf[batchSizes](db).fold, foldBatchSize, func(limit int) (int, error) {
			changes, err := foldOnce(ctx, db, limit)
			total += changes
			return changes, err
		})
		if err != nil {
			return total, fmt.Errorf("fold tallies: %w", err)
		}
		if total-before < foldBatchSize {
			return total, nil
		}
	}
}

func foldOnce(ctx context.Context, db *pgdb.DB, limit int) (changes int, err error) {
	err = db.Transact(ctx, pgdb.TxOptions{}, func(tx pgx.Tx) error {
		changes = 0
		var acquired bool
		if err := tx.QueryRow(ctx, foldLockSQL, "coppice tallies "+db.Schema()).Scan(&acquired); err != nil || !acquired {
			return err
		}
		var empty [4][]string
		var n int
		var group [4]*string
		targets := []any{&n, &group[0], &group[1], &group[2], &group[3]}
		err := pgdb.QueryTx(ctx, pgdb.PgxTx(tx), db.SQL(foldSQL), []any{int32(limit)}, pgdb.ScanEach(targets, func() {
			changes += n
			for i, word := range group {
				if word != nil {
					empty[i] = append(empty[i], *word)
				}
			}
		}))
		if err != nil || len(empty[0]) == 0 {
			return err
		}
		_, err = tx.Exec(ctx, db.SQL(deleteEmptyTalliesSQL), empty[0], empty[1], empty[2], empty[3])
		return err
	})
	return changes, err
}
