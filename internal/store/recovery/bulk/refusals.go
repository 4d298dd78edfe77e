package bulk

import (
	"context"
	"errors"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/tree"
)

// refuse counts refusals and records maxListed of them.
func (b *bulkRow) refuse(refused []deadletter.Refusal) {
	if b.RefusedBy == nil {
		b.RefusedBy = map[deadletter.RefusedBecause]int64{}
	}
	for _, r := range refused {
		b.Refused++
		b.RefusedBy[r.Because]++
	}
	b.Refusals = deadletter.FirstRefusals(append(b.Refusals, refused...), maxListed)
}

// fail counts entries that the database rejected and records the first maxListed.
func (b *bulkRow) fail(entries []tree.ID, cause error) {
	b.Failed += int64(len(entries))
	for _, id := range entries {
		if len(b.Failures) < maxListed {
			b.Failures = append(b.Failures, dlqtype.BulkFailure{ID: id, Error: tree.CleanText(cause.Error(), maxFailureBytes)})
		}
	}
}

var errTreeFailed = errors.New("coppice: the restore of its tree failed in an earlier step")

// maxFailedTrees bounds the failed trees that a bulk operation remembers: they are written with every step.
const maxFailedTrees = 1_000

// rememberFailedTree remembers the one tree of a failed batch if it is large and later steps would repeat the same restore.
func (b *bulkRow) rememberFailedTree(batch *stepBatch, cause error) {
	if root := batch.trees[0]; !errors.Is(cause, errTreeFailed) && batch.loaded.FailsAgain(root, cause) {
		b.carried.FailedTrees = lastN(append(b.carried.FailedTrees, root), maxFailedTrees)
	}
}

// limitRefusal is an entry refused with RefusedOften whose tree has other dead letters.
type limitRefusal struct {
	Root int64   `json:"r"`
	ID   tree.ID `json:"i"`
}

// maxLimitRefusals bounds the refusals that a bulk operation can withdraw, since every step writes the list.
const maxLimitRefusals = 1_000

// updateLimitRefusals withdraws the RefusedOften refusals of entries that this step restored with their trees. It records the
// step's own such refusals if their trees have other dead letters. It uses dead_jobs_pkey and dead_jobs_tree.
func updateLimitRefusals(ctx context.Context, db *pgdb.DB, tx pgx.Tx,
	b *bulkRow, list []deadletter.Entry, trees []int64, refused []deadletter.Refusal,
) error {
	var ids []int64
	for _, o := range b.carried.LimitRefusals {
		if slices.Contains(trees, o.Root) {
			ids = append(ids, int64(o.ID))
		}
	}
	const notDeadSQL = `SELECT id FROM unnest($1::bigint[]) AS u(id) WHERE NOT EXISTS (SELECT FROM {s}.dead_jobs d WHERE d.id = u.id OFFSET 0)`
	if len(ids) > 0 {
		restored, err := db.QueryIDsTx(ctx, pgdb.PgxTx(tx), notDeadSQL, ids)
		if err != nil {
			return err
		}
		b.withdrawRefusals(pgdb.SetOf(restored))
	}
	if len(refused) == 0 {
		return nil
	}
	rootOf := rootsByID(list)
	var overLimit []limitRefusal
	var roots []int64
	for _, r := range refused {
		if r.Because == deadletter.RefusedOften {
			overLimit, roots = append(overLimit, limitRefusal{rootOf[r.ID], r.ID}), append(roots, rootOf[r.ID])
		}
	}
	size, err := deadletter.TreeSizes(ctx, db, pgdb.PgxTx(tx), pgdb.SortedUnique(roots), 2)
	overLimit = slices.DeleteFunc(overLimit, func(o limitRefusal) bool { return size[o.Root] < 2 })
	b.carried.LimitRefusals = lastN(append(b.carried.LimitRefusals, overLimit...), maxLimitRefusals)
	return err
}

// withdrawRefusals withdraws the RefusedOften refusals of the given entries.
func (b *bulkRow) withdrawRefusals(ids map[int64]bool) {
	b.Refused -= int64(len(ids))
	if b.RefusedBy[deadletter.RefusedOften] -= int64(len(ids)); b.RefusedBy[deadletter.RefusedOften] == 0 {
		delete(b.RefusedBy, deadletter.RefusedOften)
	}
	b.Refusals = slices.DeleteFunc(b.Refusals, func(r deadletter.Refusal) bool { return ids[int64(r.ID)] })
	b.carried.LimitRefusals = slices.DeleteFunc(b.carried.LimitRefusals, func(o limitRefusal) bool { return ids[int64(o.ID)] })
}

// lastN returns the last n values, or all if there are fewer.
func lastN[T any](values []T, n int) []T { return values[max(0, len(values)-n):] }
