package control

import (
	"context"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

const (
	// liveJobsSQL uses jobs_pkey and jobs_tree, without locks.
	liveJobsSQL = `SELECT id, 0::bigint FROM {s}.jobs WHERE id = $1::bigint
		UNION ALL SELECT id, parent_id FROM {s}.jobs WHERE root_id = $1::bigint AND parent_id IS NOT NULL`
	// replacingSQL tells the trigger failed_tree_left that the cancellation of tree $1 is no failure.
	replacingSQL = `SELECT set_config('coppice.replacing', $1::bigint::text, true)`
)

// LockedTree is the live jobs of a tree, as a transaction has locked them.
type LockedTree struct {
	root     tree.ID
	parentOf map[int64]int64
}

// LockTree locks the live jobs of a tree by ascending id, and then their dead parents. It misses the jobs that appear while it waits,
// so the caller must read the tree afterwards, and check each live job with [LockedTree.Has].
func LockTree(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, root tree.ID) (LockedTree, error) {
	t := LockedTree{root, map[int64]int64{}}
	var id, parent int64
	err := pgdb.QueryTx(ctx, tx, db.SQL(liveJobsSQL), []any{int64(root)}, pgdb.ScanEach([]any{&id, &parent}, func() { t.parentOf[id] = parent }))
	if err != nil {
		return t, err
	}
	ids := pgdb.SortedKeys(t.parentOf)
	_, parents := byParent(ids, t.parentOf)
	return t, pgdb.ExecSteps(ctx, tx, settle.LockSteps(db, ids, pgdb.Union(nil, parents)))
}

// Has reports whether a job is locked.
func (t LockedTree) Has(id tree.ID) bool {
	_, ok := t.parentOf[int64(id)]
	return ok
}

// CancelReplaced cancels the jobs because another tree takes their place, and so starts no failure job. None of them may be running or
// terminating.
func (t LockedTree) CancelReplaced(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, by storetype.By) error {
	req := termination{outcome: string(tree.Cancelled), action: ActionCancel, by: by}
	return t.end(ctx, db, tx, req, pgdb.Step{SQL: db.SQL(replacingSQL), Args: []any{int64(t.root)}})
}

// DeadLetterInserted sends a tree that tx has inserted to the dead-letter queue, so that no worker ever sees it. text becomes its error.
func DeadLetterInserted(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, root tree.ID, reason tree.Reason, text string) error {
	t, err := LockTree(ctx, db, tx, root)
	if err != nil {
		return err
	}
	return t.end(ctx, db, tx, termination{outcome: string(reason), action: "dead_letter", by: storetype.By{Reason: text}})
}

// end ends all the jobs, after the given steps.
func (t LockedTree) end(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, req termination, steps ...pgdb.Step) error {
	ids := pgdb.SortedKeys(t.parentOf)
	if len(ids) == 0 {
		return nil
	}
	topmost := slices.DeleteFunc(slices.Clone(ids), func(id int64) bool { return t.Has(tree.ID(t.parentOf[id])) })
	children, parents := byParent(ids, t.parentOf)
	steps = append(steps, req.startStep(db, topmost, nil), pgdb.Step{SQL: db.SQL(propagateDownSQL), Args: []any{children, parents}})
	for _, chunk := range slices.Backward(slices.Collect(slices.Chunk(ids, cascadeChunk))) { // children end before their parents
		steps = append(steps, pgdb.Step{SQL: db.SQL(endJobsSQL()), Args: []any{chunk}})
	}
	return pgdb.ExecSteps(ctx, tx, steps)
}
