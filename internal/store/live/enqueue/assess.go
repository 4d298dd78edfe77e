package enqueue

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/tree"
)

// The run of a pipeline file may be the work of a period, so it passes the gate in every kind of insert. Other trees cost no statement.
// A role that cannot read the earlier runs must still be able to insert, so it gets no findings, unless it is strict.

// Options are what an insert can say to the gate.
type Options struct {
	Strict bool       // insert nothing if there is a finding, or a job would be left out as a duplicate
	Allow  tree.Allow // the findings that do not stop it
	Actor  string     // who has allowed that; "": the database's role
}

// Findings holds what the gate says of the runs of pipeline files in a plan, in the order of its roots. It ends with the last such run.
type Findings [][]tree.Finding

// All returns the findings of all roots.
func (f Findings) All() []tree.Finding { return gate.Merge(f...) }

// Preview returns the findings of inserting a plan. Errors: [*tree.StrictError], [tree.ErrInvalid].
func Preview(ctx context.Context, db *pgdb.DB, plan *tree.Plan, o Options) (Findings, error) {
	if err := o.Allow.Check(); err != nil {
		return nil, invalidRunError{err}
	}
	found, err := assess(ctx, db, db.Autocommit(), plan, o, false)
	if err != nil && !o.goesOnAfter(err) {
		return nil, wrapInsert(db, err)
	}
	return found, gate.Strict(o.Strict, found.All(), "")
}

func (o Options) goesOnAfter(err error) bool { return pgdb.HasCode(err, "42501") && !o.Strict } // insufficient_privilege

// invalidRunError is a [tree.ErrInvalid] that concerns no single job.
type invalidRunError struct{ error }

// Is makes it match.
func (invalidRunError) Is(target error) bool { return target == tree.ErrInvalid }

func (e invalidRunError) Unwrap() error { return e.error }

// InsertWith is [Insert] with options, and also returns the findings. Errors: also [*tree.StrictError].
func InsertWith(ctx context.Context, db *pgdb.DB, plan *tree.Plan, o Options) (out []Inserted, found Findings, err error) {
	if !o.Strict && !hasFileRun(plan) {
		if err := o.Allow.Check(); err != nil {
			return nil, nil, invalidRunError{err}
		}
		out, err = Insert(ctx, db, plan)
		return out, nil, err
	}
	err = transactInSteps(ctx, db, func(tx pgdb.Tx) error {
		out, found, err = InsertWithTx(ctx, db, tx, plan, o)
		return err
	})
	return out, found, err
}

// transactInSteps is [transact] without a pipeline, which could not go on after a statement that the role may not run.
func transactInSteps(ctx context.Context, db *pgdb.DB, f func(pgdb.Tx) error) error {
	return db.Transact(ctx, pgdb.TxOptions{Retry: pgdb.RetryLockTimeouts}, func(tx pgx.Tx) error { return f(pgdb.PgxTx(tx)) })
}

// InsertWithTx is [InsertWith] in a transaction that has locked no job, and that rolls back after an error. It locks the schedules of
// the runs, so that the later of two such inserts finds the other's run.
func InsertWithTx(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, plan *tree.Plan, o Options) ([]Inserted, Findings, error) {
	found, err := admit(ctx, db, tx, plan, o, true)
	if err != nil {
		return nil, found, err
	}
	out, _, err := insertAdmitted(ctx, db, tx, plan)
	if i := slices.IndexFunc(out, func(job Inserted) bool { return job.Duplicate && !job.Replaced }); i >= 0 && o.Strict {
		return nil, found, gate.Strict(true, nil, "job "+out[i].ID.String()+" holds a dedup key, so nothing was inserted")
	}
	if err != nil {
		return nil, found, err
	}
	return out, found, auditAllowed(ctx, db, tx, plan, out, found, o)
}

// heldKeySQL uses jobs_dedup, without locks.
const heldKeySQL = `SELECT EXISTS (SELECT FROM {s}.jobs WHERE dedup_key = $1::text)`

// admit returns the findings, and an error if they keep the plan from being inserted. A run whose dedup key is held starts nothing, so
// it is a duplicate as usual.
func admit(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, plan *tree.Plan, o Options, lock bool) (found Findings, err error) {
	if err := o.Allow.Check(); err != nil {
		return nil, invalidRunError{err}
	}
	if !hasFileRun(plan) {
		return nil, nil
	}
	try := func(lock bool) error {
		return pgdb.WithSavepoint(ctx, tx, func(tx pgdb.Tx) (err error) {
			found, err = assess(ctx, db, tx, plan, o, lock)
			return err
		})
	}
	if err = try(lock); lock && o.goesOnAfter(err) { // a lock takes a further privilege
		err = try(false)
	}
	if err != nil && !o.goesOnAfter(err) {
		return nil, wrapInsert(db, err)
	}
	if err := gate.Strict(o.Strict, found.All(), ""); err != nil {
		return found, err
	}
	for i, root := range rootIndexes(plan)[:len(found)] {
		stop := gate.Stop(found[i])
		if stop == nil {
			continue
		}
		var isHeld bool
		if err := pgdb.QueryTx(ctx, tx, db.SQL(heldKeySQL), []any{plan.Specs[root].DedupKey}, pgdb.ScanTxRow(&isHeld)); err != nil {
			return found, wrapInsert(db, err)
		}
		if !isHeld {
			return found, invalidRunError{stop}
		}
		found[i] = nil
	}
	return found, nil
}

func hasFileRun(plan *tree.Plan) bool {
	for i := range plan.Specs {
		if plan.Specs[i].Parent < 0 && isFileRun(&plan.Specs[i]) {
			return true
		}
	}
	return false
}

func rootIndexes(plan *tree.Plan) (roots []int) {
	for i := range plan.Specs {
		if plan.Specs[i].Parent < 0 {
			roots = append(roots, i)
		}
	}
	return roots
}

// auditAllowedSQL locks only a new row.
const auditAllowedSQL = `INSERT INTO {s}.audit (root_id, job_id, action, queue, actor, detail)
	VALUES ($1::bigint, $1::bigint, 'insert', $2::text, coalesce(nullif($3::text, ''), current_user::text), json_build_object('allow', $4::text[]))`

// auditAllowed records the runs that went ahead only because of the option Allow.
func auditAllowed(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, plan *tree.Plan, out []Inserted, found Findings, o Options) error {
	if len(found) == 0 {
		return nil
	}
	for i, root := range rootIndexes(plan)[:len(found)] {
		allowed := pgdb.Without(found[i], func(f tree.Finding) bool { return !f.Allowed })
		if len(allowed) == 0 || out[root].Duplicate {
			continue
		}
		codes := pgdb.SortedUnique(pgdb.Column(allowed, func(f tree.Finding) string { return string(f.Code) }))
		if err := db.ExecTx(ctx, tx, auditAllowedSQL, int64(out[root].ID), plan.Specs[root].Queue, o.Actor, codes); err != nil {
			return err
		}
	}
	return nil
}

// lockSchedulesSQL locks rows in the order of schedules_pkey.
const lockSchedulesSQL = `SELECT FROM {s}.schedules WHERE name = ANY ($1::text[]) ORDER BY name FOR UPDATE`

func assess(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, plan *tree.Plan, o Options, lock bool) (Findings, error) {
	intents, ordinals, err := intentsOf(ctx, db, tx, plan, o.Allow)
	if err != nil || len(intents) == 0 {
		return nil, err
	}
	// Uploads are separate work, so they need not wait for each other.
	exclusive := pgdb.Without(intents, func(in gate.Intent) bool { return !o.Strict && (in.MaybeSame || in.Period.Kind == "") })
	if lock && len(exclusive) > 0 {
		if err := db.ExecTx(ctx, tx, lockSchedulesSQL, pgdb.Column(exclusive, func(in gate.Intent) string { return in.Schedule })); err != nil {
			return nil, err
		}
	}
	assessed, err := gate.Assess(ctx, db, tx, intents...)
	if err != nil {
		return nil, err
	}
	found := make(Findings, slices.Max(ordinals)+1)
	for i, ordinal := range ordinals {
		found[ordinal] = assessed.Of(i).Findings()
	}
	return found, nil
}

// intentsOf returns an intent for each tree that names a period, and the tree's place among the roots.
func intentsOf(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, plan *tree.Plan, allow tree.Allow) (intents []gate.Intent, ordinals []int, _ error) {
	for ordinal, i := range rootIndexes(plan) {
		root := &plan.Specs[i]
		run, err := runOfInsert(ctx, db, tx, root)
		if err != nil {
			return nil, nil, err
		}
		if run.Schedule == "" {
			continue
		}
		in := gate.IntentOf(run)
		in.Asked = gate.Request{Allow: allow, NamesRun: true}
		in.FromDefinition = false // the file may differ from the one that the workers have declared
		in.Steps = gate.StepsOf(plan, i)
		_ = db.Cipher().Decode(payload.Args(root.Kind), root.Args, &in.Params) // a field that is no text is no param
		intents = append(intents, in)
		ordinals = append(ordinals, ordinal)
	}
	return intents, ordinals, nil
}
