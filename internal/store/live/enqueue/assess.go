package enqueue

import (
	"context"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/tree"
)

// Findings holds what the gate says of the runs of pipeline files in a plan, in the order of its roots. It ends with the last such run.
type Findings [][]tree.Finding

// All returns the findings of all roots.
func (f Findings) All() []tree.Finding { return gate.Merge(f...) }

// Preview returns the findings of inserting a plan. Other trees than those of pipeline files cost no statement. A role that cannot read
// the earlier runs must still be able to insert, so it gets no findings, unless it is strict. Errors: [*tree.StrictError], and
// [tree.ErrInvalid] if a step would run without the expired result of a once-only step, unless that is allowed.
func Preview(ctx context.Context, db *pgdb.DB, plan *tree.Plan, strict bool, allow tree.Allow) (Findings, error) {
	if err := allow.Check(); err != nil {
		return nil, invalidRunError{err}
	}
	found, assessed, err := assess(ctx, db, db.Autocommit(), plan, false)
	switch {
	case pgdb.HasCode(err, "42501") && !strict: // insufficient_privilege
		return nil, nil
	case err != nil:
		return nil, wrapInsert(db, err)
	}
	if err := assessed.CheckInputs(allow); err != nil {
		return nil, invalidRunError{err}
	}
	return found, gate.Strict(strict, found.All(), "")
}

// invalidRunError is a [tree.ErrInvalid] that concerns no single job.
type invalidRunError struct{ error }

// Is makes it match.
func (invalidRunError) Is(target error) bool { return target == tree.ErrInvalid }

// InsertStrict is [Insert] for a plan that must have no findings. Errors: also [*tree.StrictError].
func InsertStrict(ctx context.Context, db *pgdb.DB, plan *tree.Plan) (out []Inserted, err error) {
	err = transact(ctx, db, func(tx pgdb.Tx) error {
		out, err = InsertStrictTx(ctx, db, tx, plan)
		return err
	})
	return out, err
}

// InsertStrictTx is [InsertStrict] in a transaction that has locked no job, and that rolls back after an error. It locks the schedules of
// the runs, so that the later of two such inserts finds the other's run.
func InsertStrictTx(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, plan *tree.Plan) ([]Inserted, error) {
	found, _, err := assess(ctx, db, tx, plan, true)
	if err != nil {
		return nil, wrapInsert(db, err)
	}
	if err := gate.Strict(true, found.All(), ""); err != nil {
		return nil, err
	}
	out, err := InsertTx(ctx, db, tx, plan)
	if i := slices.IndexFunc(out, func(job Inserted) bool { return job.Duplicate && !job.Replaced }); i >= 0 {
		return nil, gate.Strict(true, nil, "job "+out[i].ID.String()+" holds a dedup key, so nothing was inserted")
	}
	return out, err
}

// lockSchedulesSQL locks rows in the order of schedules_pkey.
const lockSchedulesSQL = `SELECT FROM {s}.schedules WHERE name = ANY ($1::text[]) ORDER BY name FOR UPDATE`

func assess(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, plan *tree.Plan, lock bool) (_ Findings, assessed gate.Assessed, _ error) {
	intents, ordinals, err := intentsOf(ctx, db, tx, plan)
	if err != nil || len(intents) == 0 {
		return nil, assessed, err
	}
	if lock {
		if err := db.ExecTx(ctx, tx, lockSchedulesSQL, pgdb.Column(intents, func(in gate.Intent) string { return in.Schedule })); err != nil {
			return nil, assessed, err
		}
	}
	assessed, err = gate.Assess(ctx, db, tx, intents...)
	if err != nil {
		return nil, assessed, err
	}
	found := make(Findings, slices.Max(ordinals)+1)
	for i, ordinal := range ordinals {
		found[ordinal] = assessed.Of(i).Findings()
	}
	return found, assessed, nil
}

// intentsOf returns an intent for each tree that names a period, and the tree's place among the roots.
func intentsOf(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, plan *tree.Plan) (intents []gate.Intent, ordinals []int, _ error) {
	ordinal := -1
	for i := range plan.Specs {
		root := &plan.Specs[i]
		if root.Parent >= 0 {
			continue
		}
		ordinal++
		run, err := runOfInsert(ctx, db, tx, root)
		if err != nil {
			return nil, nil, err
		}
		if run.Schedule == "" {
			continue
		}
		in := gate.IntentOf(run)
		in.FromDefinition = false // the file may differ from the one that the workers have declared
		in.Steps = gate.StepsOf(plan, i)
		_ = db.Cipher().Decode(payload.Args(root.Kind), root.Args, &in.Params) // a field that is no text is no param
		intents = append(intents, in)
		ordinals = append(ordinals, ordinal)
	}
	return intents, ordinals, nil
}
