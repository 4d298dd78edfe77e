package deadletter

import (
	"context"
	"slices"
	"strconv"

	"github.com/coppicehq/coppice/internal/store/onfailure"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// declareOptionsSQL passes options to the trigger failed_tree_restored, until the transaction ends.
const declareOptionsSQL = `SELECT set_config('coppice.allow_undone', $1::text, true), set_config('coppice.whole_trees', $2::text, true)`

// refuseUndone refuses the entries of trees whose work a failure job undoes, and returns the other trees. It takes no locks,
// because the trigger checks again.
func refuseUndone(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, e entrySet, roots []int64, o RestoreOptions) ([]int64, []Refusal, error) {
	records, err := onfailure.Read(ctx, db, tx, roots)
	if err != nil || len(records) == 0 {
		return roots, nil, err
	}
	var refused []Refusal
	undone := map[int64]bool{}
	for _, r := range records {
		if !r.Undoes || r.Retried || o.AllowUndone && !r.Unfinished {
			continue
		}
		because := RefusedUndone
		if o.AllowUndone {
			because = RefusedUndoing
		}
		undone[int64(r.Root)] = true
		for _, id := range e.byTree[int64(r.Root)] {
			refused = append(refused, Refusal{ID: tree.ID(id), Because: because, Ancestor: r.Job})
		}
	}
	roots = slices.DeleteFunc(slices.Clone(roots), func(root int64) bool { return undone[root] })
	return roots, refused, db.ExecTx(ctx, tx, declareOptionsSQL, strconv.FormatBool(o.AllowUndone), strconv.FormatBool(!o.Only))
}
