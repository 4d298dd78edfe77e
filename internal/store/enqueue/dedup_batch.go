package enqueue

import (
	"context"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// insertKeyedBatchSQL inserts jobs in the order of its arrays, skipping those whose dedup key is held (jobs_dedup). It
// returns the allocated ids and those that it inserted. Its last parameter, unless empty, limits the wait for a key that another
// transaction is taking or freeing. The timeout is set once the table is locked, so a table lock does not break up every
// batch. It sets the keepalives itself, because the keys stay locked until the client's last message, which a broken network
// may never deliver.
var insertKeyedBatchSQL = allocatingInsertText(`,
			CASE WHEN `+extraParam(2)+`::text <> '' THEN set_config('lock_timeout', `+extraParam(2)+`::text, true) END`,
	` ON CONFLICT (dedup_key) WHERE dedup_key IS NOT NULL DO NOTHING RETURNING id)
	SELECT d.ids, array(SELECT id FROM inserted) FROM allocated d, (SELECT `+pgdb.Keepalives+`) AS settings`)

// batchKeyWait is how long a batch waits for a key.
const batchKeyWait = "50ms"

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
	plan, err := storedForm(db, tree.Join(plans...))
	if err != nil {
		return nil, err
	}
	out, err := insertKeyedSingles(ctx, db, plan, batchKeyWait)
	if pgdb.IsLockTimeout(err) || pgdb.IsRetryable(err) || pgdb.IsReadOnly(err) { // Insert waits or retries
		return make([][]Inserted, len(plans)), nil
	}
	return out, wrapInsert(db, err)
}

// insertOneKeyed is a batch of one that waits for its key. It returns nil if the key's holder has ended before it was found.
func insertOneKeyed(ctx context.Context, db *pgdb.DB, plan *tree.Plan) (out []Inserted, err error) {
	err = db.Retry(ctx, pgdb.RetryLockTimeouts, func() error {
		results, err := insertKeyedSingles(ctx, db, plan, "")
		if err == nil {
			out = results[0]
		}
		return err
	})
	return out, err
}

// insertKeyedSingles inserts single jobs with dedup keys in a transaction of one statement. If keys are held, a second one
// finds their holders. Each spec gets a result, which is nil if its holder was not found.
func insertKeyedSingles(ctx context.Context, db *pgdb.DB, plan *tree.Plan, keyWait string) ([][]Inserted, error) {
	tx := db.Bare()
	if db.PoolSendsText() && len(plan.Specs) > 1 { // arrays may have NULL elements, which depend on array_nulls
		tx = db.Autocommit()
	}
	var ids, insertedIDs pgtype.FlatArray[int64]
	args := append(allocatingArgs(plan, keyOrder(plan)), keyWait)
	if err := pgdb.QueryTx(ctx, tx, db.SQL(insertKeyedBatchSQL), args, pgdb.ScanTxRow(&ids, &insertedIDs)); err != nil {
		return nil, err
	}
	inserted := pgdb.SetOf(insertedIDs)
	out := make([][]Inserted, len(ids))
	var held []string
	for i, id := range ids {
		if inserted[id] {
			out[i] = []Inserted{{ID: tree.ID(id)}}
		} else {
			held = append(held, plan.Specs[i].DedupKey)
		}
	}
	if held == nil {
		return out, nil
	}
	holders, err := findConfirmedHolders(ctx, db, held)
	if err != nil && len(inserted) == 0 { // otherwise the error would hide the jobs that have committed
		return nil, err
	}
	for i := range out {
		if holder, ok := holders[plan.Specs[i].DedupKey]; ok && out[i] == nil {
			out[i] = []Inserted{holder.duplicate()}
		}
	}
	return out, nil
}
