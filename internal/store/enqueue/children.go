package enqueue

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// DeadChildError is returned when a new child has the key of one that is in the dead-letter queue. That one
// can neither be waited for nor replaced until it is retried or deleted.
type DeadChildError struct {
	Key string
	ID  tree.ID // the dead letter
	// Places lists the plan indexes of all such children, in ascending order. Key and ID refer to the first.
	Places []int
}

func (e *DeadChildError) Error() string {
	more := ""
	if n := len(e.Places) - 1; n > 0 {
		more = fmt.Sprintf(", and %d more keys are those of others", n)
	}
	return fmt.Sprintf("coppice: child key %q is that of dead letter %d%s; retry or delete what is dead, or use other keys",
		e.Key, e.ID, more)
}

// retryRaces calls insert, and again if keys or the parent changed concurrently.
func retryRaces(ctx context.Context, insert func() error) error {
	for try := 1; ; try++ {
		err := insert()
		if try >= maxKeyTries || !errors.Is(err, errKeyFreed) && !errors.Is(err, errParentChanged) {
			return err
		}
		if err := pgdb.WaitToRetry(ctx, try); err != nil {
			return err
		}
	}
}

// insertChildren inserts children by the method that suits their number, keys and transaction. It returns the plan without
// skipped nodes, and a result for each spec of the original plan.
func insertChildren(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, plan *tree.Plan, link *parentLink) (*tree.Plan, []Inserted, error) {
	var rows []Inserted
	err := checkDependents(plan, link)
	switch {
	case err != nil, len(plan.Specs) == 0:
	case hasDedupKeys(plan):
		plan, rows, err = insertKeyed(ctx, db, plan, link, inSavepoint(ctx, tx))
	default:
		rows, err = insertMany(ctx, db, tx, plan, link)
	}
	if err == nil {
		err = assignToBulk(ctx, db, tx, link.bulk, rows)
	}
	return plan, rows, err
}

// existingChildrenSQL looks up a job's children by key: live (jobs_child), ended (results_child) and dead
// (dead_jobs_child). It costs one lookup per key and index, even with a million children, and takes no locks.
const existingChildrenSQL = `
SELECT u.n::integer, coalesce(d.id, l.id, e.child_id), d.id IS NOT NULL
FROM unnest($2::text[]) WITH ORDINALITY AS u(key, n)
LEFT JOIN LATERAL (SELECT c.id FROM {s}.jobs c WHERE c.parent_id = $1::bigint AND c.child_key = u.key LIMIT 1) l ON true
LEFT JOIN LATERAL (SELECT c.child_id FROM {s}.results c WHERE c.parent_id = $1::bigint AND c.child_key = u.key LIMIT 1) e ON true
LEFT JOIN LATERAL (SELECT c.id FROM {s}.dead_jobs c WHERE c.parent_id = $1::bigint AND c.child_key = u.key LIMIT 1) d ON true
WHERE l.id IS NOT NULL OR e.child_id IS NOT NULL OR d.id IS NOT NULL`

// existingChildren finds the plan's children whose keys the parent already has, and maps their plan indexes to the
// existing ids. The parent is locked, so no child can move between tables meanwhile.
func existingChildren(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, parent int64, plan *tree.Plan) (map[int]tree.ID, error) {
	existing := map[int]tree.ID{}
	var dead []int // plan indexes
	for part := range slices.Chunk(keyedChildren(plan), chunkRows) {
		keys := pgdb.Column(part, func(i int) string { return plan.Specs[i].ChildKey })
		var n int
		var id int64
		var isDead bool
		err := pgdb.QueryTx(ctx, tx, db.SQL(existingChildrenSQL), []any{parent, keys}, pgdb.ScanEach([]any{&n, &id, &isDead}, func() {
			existing[part[n-1]] = tree.ID(id)
			if isDead {
				dead = append(dead, part[n-1])
			}
		}))
		if err != nil {
			return nil, err
		}
	}
	if len(dead) > 0 {
		slices.Sort(dead)
		return nil, &DeadChildError{Places: dead, Key: plan.Specs[dead[0]].ChildKey, ID: existing[dead[0]]}
	}
	return existing, nil
}

// keyedChildren returns the indexes of the plan's roots that have a child key.
func keyedChildren(plan *tree.Plan) (at []int) {
	for i := range plan.Specs {
		if spec := &plan.Specs[i]; spec.Parent < 0 && spec.ChildKey != "" {
			at = append(at, i)
		}
	}
	return at
}

// assignToBulkSQL assigns new jobs ($2) to their parent's bulk operation ($1) and records their number, if the operation's
// canary or stop condition is still active. It only reads the operation's row, because a transaction that has locked a
// job must not wait for it. It uses bulks_pkey and jobs_pkey; the jobs were inserted by this transaction.
const assignToBulkSQL = `WITH assigned AS (
		UPDATE {s}.jobs SET bulk_id = $1::bigint, judged = true WHERE id = ANY ($2::bigint[]) AND (
			SELECT b.finished_at IS NULL AND (b.stop_share IS NOT NULL OR b.canary_trees IS NOT NULL AND NOT b.canary_passed)
			FROM {s}.bulks b WHERE b.id = $1::bigint)
		RETURNING id
	)
	INSERT INTO {s}.bulk_children (bulk_id, first_id, jobs) SELECT $1::bigint, min(id), count(*) FROM assigned HAVING count(*) > 0`

// assignToBulk makes a bulk operation's canary and stop condition count the new children of a job that it restored. bulk is
// zero if no operation restored the job.
func assignToBulk(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, bulk int64, children []Inserted) error {
	if bulk == 0 {
		return nil
	}
	ids := make([]int64, 0, len(children))
	for _, c := range children {
		if !c.Skipped && !c.Duplicate {
			ids = append(ids, int64(c.ID))
		}
	}
	return db.ExecTx(ctx, tx, assignToBulkSQL, bulk, ids)
}
