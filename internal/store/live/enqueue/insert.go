package enqueue

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// Inserted is the result for one spec of a plan.
type Inserted struct {
	ID        tree.ID
	Duplicate bool // another job held its dedup key: ID is that job's, and nothing was inserted for the spec
	Closing   bool // the holder is being cancelled or stopped, and frees the key when it ends
	Stalled   bool // the holder waits in a stalled tree until the tree's dead letters are retried or deleted
	Replaced  bool // the spec replaced the holder's definition (tree.Replace)
	Skipped   bool // omitted from its tree (tree.Skip): job ID holds its key, or ID is 0 and an ancestor was skipped
	Completed bool // the holder has completed, and keeps the key for a period (tree.DedupFor)
}

// Insert writes a plan in one transaction (docs/internals/settle.md, Inserts). If a live job holds the dedup key of
// a single job, nothing is inserted and the result has the live job's id; a tree with such a node is rejected
// with [*storetype.DuplicateError]. For both the spec's [tree.DuplicatePolicy] may say otherwise. Locks: only the new
// rows and their unique keys, in ascending order of key. The run of a pipeline file first locks its schedule, and a finding
// may stop it with a [*tree.StopError].
func Insert(ctx context.Context, db *pgdb.DB, plan *tree.Plan) (out []Inserted, err error) {
	if hasFileRun(plan) {
		out, _, err = InsertWith(ctx, db, plan, Options{})
		return out, err
	}
	plan, runs, err := findPeriodRuns(ctx, db, nil, plan)
	if err != nil {
		return nil, err
	}
	if plan, err = storedForm(db, plan); err != nil {
		return nil, err
	}
	in := &insertion{plan: plan}
	switch n := len(plan.Specs); {
	case n == 0:
	case IsOneKeyed(plan):
		err = db.Retry(ctx, pgdb.RetryLockTimeouts, func() error {
			return (&keyedInsert{db: db, batch: []*insertion{in}, autocommit: true}).run(ctx, oneStatement(db, plan))
		})
	case hasDedupKeys(plan), n >= minCopyRows, !fitsOneChunk(plan), len(runs) > 0:
		// A refusal commits too, which waits for the standby.
		err = transact(ctx, db, func(tx pgdb.Tx) error {
			in = &insertion{plan: plan}
			if err := insertAll(ctx, db, tx, in); err != nil {
				return err
			}
			return runs.record(ctx, db, tx, in)
		})
	default:
		err = db.Retry(ctx, pgdb.RetryLockTimeouts, func() error { return insertOneStatement(ctx, db, oneStatement(db, plan), in) })
	}
	if err = cmp.Or(err, in.refusal); err != nil {
		return nil, wrapInsert(db, err)
	}
	return in.out, nil
}

// oneStatement returns a Tx in which the plan's statement is its own transaction and takes one round trip. The isolation
// level does not matter for rows that no other session knows of yet.
func oneStatement(db *pgdb.DB, plan *tree.Plan) pgdb.Tx {
	if db.PoolSendsText() && len(plan.Specs) > 1 { // arrays may have NULL elements, which depend on array_nulls
		return db.Autocommit()
	}
	return db.Bare()
}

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
	in := &insertion{plan: plan}
	k := keyedInsert{db: db, batch: []*insertion{in}, autocommit: true, keyWait: "50ms"}
	tx := oneStatement(db, plan)
	if err = k.followRenames(ctx, tx); err == nil {
		err = k.try(ctx, tx)
	}
	if err != nil && len(k.inserted) == 0 && !leftToEach(err) {
		return nil, wrapInsert(db, err)
	}
	out := make([][]Inserted, len(plans))
	for i, r := range in.out {
		if r.Duplicate || k.inserted[int64(r.ID)] {
			out[i] = []Inserted{r}
		}
	}
	return out, nil
}

// leftToEach reports whether a batch has failed for a reason that each of its requests can wait out or retry alone.
func leftToEach(err error) bool {
	return pgdb.IsLockTimeout(err) || pgdb.IsRetryable(err) || pgdb.IsReadOnly(err) || errors.Is(err, errKeyFreed)
}

// InsertTx is [Insert] in the caller's transaction. Workers see the jobs after its commit. After a
// [*storetype.DuplicateError] the transaction can still be used.
func InsertTx(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, plan *tree.Plan) ([]Inserted, error) {
	out, _, err := InsertTxWithID(ctx, db, tx, plan)
	return out, err
}

// InsertTxWithID is [InsertTx] that also returns the transaction's id, unless the plan is empty. That takes no extra round trip.
func InsertTxWithID(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, plan *tree.Plan) ([]Inserted, pgdb.TxID, error) {
	if _, err := admit(ctx, db, tx, plan, Options{}, false); err != nil { // the caller may have locked jobs, so no schedule is locked
		return nil, 0, err
	}
	return insertAdmitted(ctx, db, tx, plan)
}

func insertAdmitted(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, plan *tree.Plan) (_ []Inserted, _ pgdb.TxID, err error) {
	plan, runs, err := findPeriodRuns(ctx, db, tx, plan)
	if err != nil {
		return nil, 0, err
	}
	if plan, err = storedForm(db, plan); err != nil {
		return nil, 0, err
	}
	if len(plan.Specs) == 0 {
		return nil, 0, nil
	}
	var in insertion
	err = inCallerSession(ctx, db, tx, plan, func(tx pgdb.Tx, plan *tree.Plan) error {
		in.plan = plan
		if err := insertTx(ctx, db, tx, &in); err != nil {
			return err
		}
		if err := runs.record(ctx, db, tx, &in); err != nil {
			return wrapInsert(db, err)
		}
		return wrapInsert(db, pgdb.Flush(ctx, tx))
	})
	if err != nil {
		return nil, 0, err
	}
	return in.out, in.tx, nil
}

func insertTx(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, in *insertion) (err error) {
	switch {
	case hasDedupKeys(in.plan):
		err = insertAll(ctx, db, tx, in)
		return snapshotTooOld(wrapInsert(db, cmp.Or(err, in.refusal)))
	case fitsOneChunk(in.plan):
		err = insertOneStatement(ctx, db, tx, in)
	default:
		// If one of several statements fails, undo the others, since the caller may still commit.
		err = pgdb.WithSavepoint(ctx, tx, func(tx pgdb.Tx) error { return insertChunks(ctx, db, tx, in) })
	}
	return wrapInsert(db, err)
}

// transact runs f in a transaction of its own.
func transact(ctx context.Context, db *pgdb.DB, f func(pgdb.Tx) error) error {
	return pgdb.Pipeline(ctx, db, pgdb.TxOptions{Retry: pgdb.RetryLockTimeouts}, f)
}

// newResults returns the results for specs that were all inserted.
func newResults(ids []int64) []Inserted {
	return pgdb.Column(ids, func(id int64) Inserted { return Inserted{ID: tree.ID(id)} })
}

func wrapInsert(db *pgdb.DB, err error) error {
	var dup *storetype.DuplicateError
	if err == nil || errors.As(err, &dup) {
		return err
	}
	// A program that only inserts never checks the schema's version. It finds out when a column or a function is missing.
	if pg, ok := errors.AsType[*pgconn.PgError](err); ok && (pg.Code == "42703" || pg.Code == "42883") && !pgdb.RaisedInFunction(pg) {
		return fmt.Errorf("insert jobs: schema %q seems older than this program, so migrate it first: %w", db.Schema(), err)
	}
	return fmt.Errorf("insert jobs: %w", db.ExplainMissing(err))
}
