package enqueue

import (
	"context"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// insertion is a plan during one try of a transaction. A batch of them shares its statements.
type insertion struct {
	plan      *tree.Plan
	link      *parentLink
	existing  map[int]tree.ID // children that omitExisting has removed from plan, by their former indexes
	omitsDead bool            // omitExisting removes a child whose key a dead letter has, instead of refusing the plan
	ids       []int64         // one for each spec of plan, once allocated
	tx        pgdb.TxID       // the transaction that allocated them

	out     []Inserted // one for each spec of plan
	made    *tree.Plan // plan without the skipped specs
	refusal error      // if set, nothing of the plan is written

	keyless     map[int64]bool // the ids of once-only children that are written without their dedup keys, which are held
	yieldsToOwn bool           // a node in a tree has the dedup key of an earlier node
}

func (in *insertion) refused() bool { return in.refusal != nil }

// reset gives the insertion the results of a plan that is written in full.
func (in *insertion) reset() {
	in.out, in.made, in.refusal, in.keyless = newResults(in.ids), in.plan, nil, nil
	in.yieldsToOwn = false
}

// newID returns the id of a spec that was inserted, and 0 for one that was left out.
func (in *insertion) newID(i int) tree.ID {
	if in.out[i].Skipped || in.out[i].Duplicate {
		return 0
	}
	return in.out[i].ID
}

// member is a spec of a batch.
type member struct {
	*tree.Spec
	in    *insertion
	index int // in in.plan
}

// members returns the specs of a batch that match, in order.
func members(batch []*insertion, match func(member) bool) (all []member) {
	for _, in := range batch {
		for i := range in.plan.Specs {
			if m := (member{&in.plan.Specs[i], in, i}); match(m) {
				all = append(all, m)
			}
		}
	}
	return all
}

// insertAll writes a batch by the method that suits its size, keys and transaction.
func insertAll(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, batch ...*insertion) error {
	if slices.ContainsFunc(batch, func(in *insertion) bool { return hasDedupKeys(in.plan) }) {
		return (&keyedInsert{db: db, batch: batch}).run(ctx, tx)
	}
	if to, ok := pgdb.DriverOf(tx); ok && len(batch) == 1 && len(batch[0].plan.Specs) >= minCopyRows {
		return copyIn(ctx, db, tx, to, batch[0])
	}
	return insertChunks(ctx, db, tx, batch...)
}

// insertChunks writes a batch without dedup keys, with one statement per chunk.
func insertChunks(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, batch ...*insertion) error {
	if err := allocateIDs(ctx, db, tx, batch); err != nil {
		return err
	}
	var jobs []newJob
	for _, in := range batch {
		in.reset()
		jobs = appendJobs(jobs, in.plan, in.ids, in.link)
	}
	return queueChunks(ctx, tx, db.SQL(insertPreallocatedSQL()), jobs, pgdb.DiscardRows)
}

// allocateIDs gives ids to the insertions that have none.
func allocateIDs(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, batch []*insertion) error {
	total := 0
	for _, in := range batch {
		total += len(in.plan.Specs) - len(in.ids)
	}
	if total == 0 {
		return nil
	}
	ids, txID, err := queryIDArray(ctx, db, tx, allocateIDsSQL, int32(total))
	if err != nil {
		return err
	}
	for _, in := range batch {
		if n := len(in.plan.Specs); len(in.ids) == 0 {
			in.ids, ids = ids[:n], ids[n:]
			in.tx = txID
		}
	}
	return nil
}
