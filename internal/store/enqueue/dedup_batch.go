package enqueue

import (
	"context"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// insertKeyedBatchSQL inserts jobs in the order of its arrays, skipping those whose dedup key is held (jobs_dedup). It
// returns the allocated ids and those that it inserted. It waits at most 50 ms for a key that another transaction is
// taking or freeing. The timeout is set once the table is locked, so a table lock does not break up every batch. For the
// keepalives, see insertOneKeyedSQL.
var insertKeyedBatchSQL = insertText(`WITH allocated AS MATERIALIZED (
		SELECT array(SELECT nextval({seq}) FROM generate_series(1, $36::integer)) AS ids, set_config('lock_timeout', '50', true)
	), inserted AS (`, `d.ids[n.id]`, `d.ids[n.parent]`, `d.ids[n.root]`, `allocated d CROSS JOIN `,
	` ON CONFLICT (dedup_key) WHERE dedup_key IS NOT NULL DO NOTHING RETURNING id)
	SELECT d.ids, array(SELECT id FROM inserted) FROM allocated d, (SELECT `+pgdb.Keepalives+`) AS settings`)

// IsOneKeyed reports whether a plan is one job with a dedup key that leaves the key's holder unchanged.
func IsOneKeyed(plan *tree.Plan) bool {
	return len(plan.Specs) == 1 && plan.Specs[0].DedupKey != "" && plan.Specs[0].OnDuplicate != tree.Replace
}

// InsertKeyedBatch inserts plans for which [IsOneKeyed] is true in one statement, as if in sequence, and returns a result
// for each. A nil result means that nothing was written for the plan, and that the caller must pass it to [Insert]: some
// key of the batch is locked, or the plan's key was held by a job that could not be looked up.
//
// Locks: only the new rows and their keys, in ascending order of key.
func InsertKeyedBatch(ctx context.Context, db *pgdb.DB, plans []*tree.Plan) ([][]Inserted, error) {
	plan, err := db.Cipher().EncryptPlan(tree.Join(plans...))
	if err != nil {
		return nil, err
	}
	tx := db.Bare()
	if db.PoolSendsText() && len(plans) > 1 { // arrays may have NULL elements, which depend on array_nulls
		tx = db.Autocommit()
	}
	ordinals := pgdb.Column(indexes(plan), func(i int) int64 { return int64(i + 1) })
	args := append(specArgs(plan, keyOrder(plan), ordinals, nil), int32(len(plans)))
	var ids, insertedIDs pgtype.FlatArray[int64]
	err = pgdb.QueryTx(ctx, tx, db.SQL(insertKeyedBatchSQL), args, pgdb.ScanTxRow(&ids, &insertedIDs))
	out := make([][]Inserted, len(plans))
	switch {
	case pgdb.IsLockTimeout(err) || pgdb.IsRetryable(err) || pgdb.IsReadOnly(err): // Insert waits or retries
		return out, nil
	case err != nil:
		return nil, wrapInsert(db, err)
	}
	inserted := make(map[int64]bool, len(insertedIDs))
	for _, id := range insertedIDs {
		inserted[id] = true
	}
	var held []string
	for i, id := range ids {
		if inserted[id] {
			out[i] = []Inserted{{ID: tree.ID(id)}}
		} else {
			held = append(held, plan.Specs[i].DedupKey)
		}
	}
	// The other plans have committed, so an error must not fail the batch. Insert reports it if it persists.
	holders, _ := findHolders(ctx, db, db.Autocommit(), held)
	var duplicates []Inserted
	for _, holder := range holders {
		duplicates = append(duplicates, holder.duplicate())
	}
	confirmed := confirmHolders(ctx, db, duplicates, nil) == nil
	for i := range out {
		if holder, ok := holders[plan.Specs[i].DedupKey]; ok && confirmed && out[i] == nil {
			out[i] = []Inserted{holder.duplicate()}
		}
	}
	return out, nil
}
