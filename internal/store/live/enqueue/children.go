package enqueue

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/signals"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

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
// Live ones are looked up only if $3 is true, since a running job has none, and a serializable read would conflict with other fan-outs.
// The ordered range rules out the other indexes with parent_id, which stale statistics can make look as cheap.
const existingChildrenSQL = `
SELECT u.n::integer, coalesce(d.id, l.id, e.child_id), d.id IS NOT NULL
FROM unnest($1::bigint[], $2::text[]) WITH ORDINALITY AS u(parent, key, n)
LEFT JOIN LATERAL (SELECT c.id FROM {s}.jobs c
	WHERE $3::boolean AND c.parent_id = u.parent AND c.child_key BETWEEN u.key AND u.key ORDER BY c.child_key LIMIT 1) l ON true
LEFT JOIN LATERAL (SELECT c.child_id FROM {s}.results c
	WHERE c.parent_id = u.parent AND c.child_key BETWEEN u.key AND u.key ORDER BY c.child_key LIMIT 1) e ON true
LEFT JOIN LATERAL (SELECT c.id FROM {s}.dead_jobs c
	WHERE c.parent_id = u.parent AND c.child_key BETWEEN u.key AND u.key ORDER BY c.child_key LIMIT 1) d ON true
WHERE l.id IS NOT NULL OR e.child_id IS NOT NULL OR d.id IS NOT NULL`

// omitExisting removes from each plan the children whose keys the parent already has, and refuses it if one of them is dead.
// The parents are locked, so no child can move between tables meanwhile.
func omitExisting(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, mayBeLive bool, batch ...*insertion) error {
	dead := map[*insertion][]int{}
	for part := range slices.Chunk(keyedChildren(batch...), chunkRows) {
		parents := pgdb.Column(part, func(c member) int64 { return c.in.link.parent })
		keys := pgdb.Column(part, func(c member) string { return c.ChildKey })
		var n int
		var id int64
		var isDead bool
		err := pgdb.QueryTx(ctx, tx, db.SQL(existingChildrenSQL), []any{parents, keys, mayBeLive}, pgdb.ScanEach([]any{&n, &id, &isDead}, func() {
			c := part[n-1]
			if c.in.existing == nil {
				c.in.existing = map[int]tree.ID{}
			}
			c.in.existing[c.index] = tree.ID(id)
			if isDead && !c.in.omitsDead {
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
			in.refusal = &storetype.DeadChildError{Places: at, Key: in.plan.Specs[at[0]].ChildKey, ID: in.existing[at[0]]}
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

// parentBulk is the bulk retry that counts the new children of a row of jobs, or 0. A job that a retry has restored, released or gained
// has its bulk_id. A finalizer that stayed live above such a job has none, although its next round is the retry's doing too, so it is looked
// up (bulk_finalizers_job). If a canary has stopped and a second retry goes on with the same tree, the later one gets the children.
// The ordered range rules out the primary key, which looks as cheap while the table is empty.
const parentBulk = `greatest(0, bulk_id, CASE WHEN round > 0 THEN (
		SELECT f.bulk_id FROM {s}.bulk_finalizers f WHERE f.job_id BETWEEN id AND id ORDER BY f.job_id DESC, f.bulk_id DESC LIMIT 1) END)`

// assignToBulkSQL assigns new jobs ($2) to a bulk retry ($1) and records their number, because those that complete may leave no
// history. They are judged while its canary or stop condition is active. It only reads the operation's rows, because a transaction
// that has locked a job must not wait for them. It uses the primary keys; the jobs were inserted by this transaction.
const assignToBulkSQL = `WITH retry AS MATERIALIZED (
		SELECT b.finished_at IS NULL AND (b.stop_share IS NOT NULL OR b.canary_trees IS NOT NULL AND NOT b.canary_passed) AS judges
		FROM {s}.bulks b WHERE b.id = $1::bigint AND (SELECT final FROM {s}.bulk_outcomes WHERE bulk_id = $1::bigint) IS NOT TRUE
	), assigned AS (
		UPDATE {s}.jobs SET bulk_id = $1::bigint, judged = (SELECT judges FROM retry)
		WHERE id = ANY ($2::bigint[]) AND EXISTS (SELECT FROM retry) RETURNING id
	)
	INSERT INTO {s}.bulk_children (bulk_id, first_id, jobs) SELECT $1::bigint, min(id), count(*) FROM assigned HAVING count(*) > 0`

// assignToBulk queues the statement that makes new jobs count for the outcomes, canary and stop condition of their parent's bulk retry.
func assignToBulk(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, in *insertion) error {
	if in.link.bulk == 0 || in.refused() {
		return nil
	}
	return pgdb.Queue(ctx, tx, db.SQL(assignToBulkSQL), []any{in.link.bulk, in.ids}, pgdb.DiscardRows) // no row has the id of a skipped spec
}
