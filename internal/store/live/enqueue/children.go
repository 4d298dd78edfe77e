package enqueue

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/signals"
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

// insertChildren inserts the children of each parent, or sets its refusal.
func insertChildren(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, batch ...*insertion) error {
	for _, in := range batch {
		in.refusal = cmp.Or(in.refusal, checkDependents(in.plan, in.link))
	}
	if err := insertAll(ctx, db, tx, slices.DeleteFunc(slices.Clone(batch), (*insertion).refused)...); err != nil {
		return err
	}
	for _, in := range batch {
		if err := assignToBulk(ctx, db, tx, in); err != nil {
			return err
		}
	}
	return nil
}

// finishChildren does what is left once the parents count their new children. It returns the effects of the signals that were
// kept for new steps.
func finishChildren(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, x signals.Expecting, batch ...*insertion) (signals.Effects, error) {
	for _, in := range batch {
		if err := unblockAfterExisting(ctx, db, tx, in); err != nil {
			return signals.Effects{}, err
		}
	}
	return x.Deliver(ctx, db, tx, pgdb.Column(batch, (*insertion).children)...)
}

func (in *insertion) children() signals.Children {
	return signals.Children{Parent: tree.ID(in.link.parent), Plan: in.plan, IDOf: in.newID}
}

// existingChildrenSQL looks up children by parent and key: live (jobs_child), ended (results_child) and dead
// (dead_jobs_child). It costs one lookup per key and index, even with a million children, and takes no locks.
// The ordered range rules out the other indexes with parent_id, which stale statistics can make look as cheap.
const existingChildrenSQL = `
SELECT u.n::integer, coalesce(d.id, l.id, e.child_id), d.id IS NOT NULL
FROM unnest($1::bigint[], $2::text[]) WITH ORDINALITY AS u(parent, key, n)
LEFT JOIN LATERAL (SELECT c.id FROM {s}.jobs c
	WHERE c.parent_id = u.parent AND c.child_key BETWEEN u.key AND u.key ORDER BY c.child_key LIMIT 1) l ON true
LEFT JOIN LATERAL (SELECT c.child_id FROM {s}.results c
	WHERE c.parent_id = u.parent AND c.child_key BETWEEN u.key AND u.key ORDER BY c.child_key LIMIT 1) e ON true
LEFT JOIN LATERAL (SELECT c.id FROM {s}.dead_jobs c
	WHERE c.parent_id = u.parent AND c.child_key BETWEEN u.key AND u.key ORDER BY c.child_key LIMIT 1) d ON true
WHERE l.id IS NOT NULL OR e.child_id IS NOT NULL OR d.id IS NOT NULL`

// omitExisting removes from each plan the children whose keys the parent already has, and refuses it if one of them is dead.
// The parents are locked, so no child can move between tables meanwhile.
func omitExisting(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, batch ...*insertion) error {
	dead := map[*insertion][]int{}
	for part := range slices.Chunk(keyedChildren(batch...), chunkRows) {
		parents := pgdb.Column(part, func(c member) int64 { return c.in.link.parent })
		keys := pgdb.Column(part, func(c member) string { return c.ChildKey })
		var n int
		var id int64
		var isDead bool
		err := pgdb.QueryTx(ctx, tx, db.SQL(existingChildrenSQL), []any{parents, keys}, pgdb.ScanEach([]any{&n, &id, &isDead}, func() {
			c := part[n-1]
			if c.in.existing == nil {
				c.in.existing = map[int]tree.ID{}
			}
			c.in.existing[c.index] = tree.ID(id)
			if isDead {
				dead[c.in] = append(dead[c.in], c.index)
			}
		}))
		if err != nil {
			return err
		}
	}
	for _, in := range batch {
		if at := dead[in]; at != nil {
			slices.Sort(at)
			in.refusal = &DeadChildError{Places: at, Key: in.plan.Specs[at[0]].ChildKey, ID: in.existing[at[0]]}
		}
		in.plan, _ = in.plan.Without(slices.Sorted(maps.Keys(in.existing)))
		in.ids = in.ids[:min(len(in.ids), len(in.plan.Specs))]
	}
	return nil
}

// keyedChildren returns the roots of the plans that have a child key.
func keyedChildren(batch ...*insertion) []member {
	return members(batch, func(m member) bool { return m.Parent < 0 && m.ChildKey != "" })
}

// assignToBulkSQL assigns new jobs ($2) to their parent's bulk operation ($1) and records their number, if the operation's
// canary or stop condition is still active. It only reads the operation's row, because a transaction that has locked a
// job must not wait for it. It uses bulks_pkey and jobs_pkey; the jobs were inserted by this transaction.
//
// Jobs of a fair queue (queues_pkey) are also assigned, because the operation is their share, unless its outcomes would then
// count them as restored (bulk_outcomes_pkey).
const assignToBulkSQL = `WITH watching AS MATERIALIZED (
		SELECT FROM {s}.bulks b WHERE b.id = $1::bigint
			AND b.finished_at IS NULL AND (b.stop_share IS NOT NULL OR b.canary_trees IS NOT NULL AND NOT b.canary_passed)
	), assigned AS (
		UPDATE {s}.jobs j SET bulk_id = $1::bigint, judged = EXISTS (SELECT FROM watching)
		WHERE id = ANY ($2::bigint[]) AND (EXISTS (SELECT FROM watching) OR (SELECT q.fair FROM {s}.queues q WHERE q.name = j.queue)
			AND j.created_at >= (SELECT o.created_before FROM {s}.bulk_outcomes o WHERE o.bulk_id = $1::bigint))
		RETURNING id, judged
	)
	INSERT INTO {s}.bulk_children (bulk_id, first_id, jobs)
	SELECT $1::bigint, min(id), count(*) FROM assigned WHERE judged HAVING count(*) > 0`

// assignToBulk makes a bulk operation's canary and stop condition count the new children of a job that it restored.
func assignToBulk(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, in *insertion) error {
	if in.link.bulk == 0 || in.refused() {
		return nil
	}
	return db.ExecTx(ctx, tx, assignToBulkSQL, in.link.bulk, in.ids) // no row has the id of a skipped spec
}
