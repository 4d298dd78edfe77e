package bulk

import (
	"context"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// A tree whose jobs have skipped themselves does not show that a fix works, so it counts neither for a canary nor against it.

// maxCanaryRepeats is how often a canary that had only such trees is repeated with the next entries. After that it passes, because
// a selection in which everything skips would otherwise advance by one canary a second.
const maxCanaryRepeats = 20

// skippedTreesSQL lists those of the trees $1 in which a job was skipped since $2, and no job but a parent has done any work. It uses
// history_id and history_tree, without locks.
const skippedTreesSQL = `SELECT coalesce(array_agg(root), '{}') FROM unnest($1::bigint[]) AS u(root)
	WHERE (SELECT bool_or(skipped) AND bool_and(skipped IS TRUE OR round > 0) FROM (SELECT * FROM {s}.history WHERE id = u.root
			UNION ALL SELECT * FROM {s}.history WHERE root_id = u.root AND parent_id IS NOT NULL OFFSET 0) j
		WHERE finished_at >= $2::timestamptz AND ` + jobsql.ReusedFrom + ` IS NULL)`

// findSkipped returns such trees among those that have succeeded. It reads a tree's history when more of it has succeeded.
func findSkipped(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, b *bulkRow, succeeded []int64) (skipped []int64, err error) {
	var unread []int64
	before := countEach(b.carried.CanarySucceeded)
	for root, n := range countEach(succeeded) {
		switch {
		case n > before[root]:
			unread = append(unread, root)
		case slices.Contains(b.carried.CanarySkipped, root):
			skipped = append(skipped, root)
		}
	}
	var found []int64
	if len(unread) > 0 {
		err = pgdb.QueryTx(ctx, tx, db.SQL(skippedTreesSQL), []any{unread, b.StartedAt}, pgdb.ScanTxRow(&found))
	}
	return append(skipped, found...), err
}

// repeatCanary makes the next entries the canary.
func (b *bulkRow) repeatCanary() {
	b.canaryAt = nil
	b.setCanary(nil)
	b.carried.CanaryRepeats++
	b.carried.CanaryOffset = 0
	b.forgetCanaryOutcomes()
}

func (b *bulkRow) forgetCanaryOutcomes() {
	b.Why = ""
	b.carried.CanarySucceeded = nil
	b.carried.CanaryFailed = nil
	b.carried.CanarySkipped = nil
	b.carried.CanaryAncestors = nil
	b.carried.CanaryRounds = nil
}

// inCurrentCanary is [Bulk.Tried] without what the canary had before it was last widened.
func (b *bulkRow) inCurrentCanary() int { return max(0, b.Tried()-b.carried.CanaryOffset) }
