// Package decision ends dead letters on an operator's word: it dismisses them, takes a dismissal back, or completes them with a
// given result (docs/internals/dead-letters.md, Decisions).
package decision

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/notify"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/onfailure"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// batchSize is the number of entries after which a transaction takes no further tree.
const batchSize = 1_000

// Request selects the entries of a decision.
type Request struct {
	Filter     deadletter.DeadFilter // must not be empty
	DryRun     bool                  // decide without locks or changes
	MaxMatched *int64                // nil: no limit
	Strict     bool                  // change nothing if there is a finding or a refusal
}

// Result is the outcome of a decision. dlq.Decided documents the fields.
type Result struct {
	Matched, Changed, Finalizers, Cancelled, DeadParents, Orphans int
	Refused                                                       []deadletter.Refusal

	Undecided, LeftUndecided int

	Expired     int
	FailureJobs *tree.FailurePreview
	Outlook     gate.Outlook
	Affected    deadletter.Affected // only in a dry run
	Final       bool                // likewise: a tree acts on the dismissal at once, so an undismiss would be refused
}

func (r *Result) add(more Result) {
	r.Outlook = r.Outlook.Plus(more.Outlook)
	r.Affected = r.Affected.Plus(more.Affected)
	r.Final = r.Final || more.Final
	r.Changed += more.Changed
	r.Finalizers += more.Finalizers
	r.Cancelled += more.Cancelled
	r.DeadParents += more.DeadParents
	r.Orphans += more.Orphans
	r.Undecided += more.Undecided
	r.LeftUndecided += more.LeftUndecided
	r.Expired += more.Expired
	r.FailureJobs = onfailure.Sum(r.FailureJobs, more.FailureJobs)
	r.Refused = append(r.Refused, more.Refused...)
}

// operation is one kind of decision.
type operation struct {
	action endstate.Operation // also its name in the audit log
	table  string             // that holds the entries
	decide func(context.Context, *batch) error
	apply  func(context.Context, *batch) error

	predict func(context.Context, *batch) error // nil: it lets no job go on
}

// Tables with entries.
const (
	deadTable      = "dead_jobs"
	dismissedTable = "dismissed_jobs"
)

// run applies the operation to the current matches. All entries of a tree share a transaction.
func (o operation) run(ctx context.Context, db *pgdb.DB, r Request, by storetype.By) (out Result, err error) {
	if r.Filter.IsZero() {
		return out, deadletter.ErrAll
	}
	if err := by.Check(); err != nil {
		return out, err
	}
	if o.table == deadTable { // dismissed entries have no causes
		if err := deadletter.CheckExclusions(ctx, db, r.Filter); err != nil {
			return out, err
		}
	}
	if r.Strict && !r.DryRun { // a finding in the last transaction must prevent the first
		preview := r
		preview.DryRun = true
		if plan, err := o.run(ctx, db, preview, by); err != nil {
			return Result{Matched: plan.Matched, Refused: plan.Refused, Outlook: plan.Outlook}, err
		}
	}
	if o.table == dismissedTable {
		r.Filter = deadletter.OfDismissed(r.Filter)
	}
	batches, err := o.find(ctx, db, &r.Filter, &out)
	err = cmp.Or(err, deadletter.CheckMatched(int64(out.Matched), r.MaxMatched))
	for i := 0; err == nil && i < len(batches); i++ {
		err = o.runBatch(ctx, db, r, by, batches[i], &out)
	}
	if err != nil {
		err = fmt.Errorf("%s dead letters: %w", o.action, err)
	} else if err := out.Outlook.Admit(r.Strict); err != nil {
		return out, err
	}
	if err = deadletter.StrictOutcome(r.Strict, out.Changed, out.Refused, err); r.DryRun && errors.Is(err, tree.ErrStrict) {
		err = fmt.Errorf("%w; no changes made", err)
	}
	return out, err
}

// find divides the matches into batches of whole trees, and refuses the named jobs that are not in the operation's table.
func (o operation) find(ctx context.Context, db *pgdb.DB, f *deadletter.DeadFilter, out *Result) (batches [][]int64, err error) {
	if err := deadletter.PrepareUntilNow(ctx, db, f); err != nil {
		return nil, err
	}
	trees, err := deadletter.MatchesByTree(ctx, db, *f)
	for _, ids := range trees {
		out.Matched += len(ids)
		if last := len(batches) - 1; last >= 0 && len(batches[last]) < batchSize {
			batches[last] = append(batches[last], ids...)
		} else {
			batches = append(batches, ids)
		}
	}
	if err != nil || out.Matched >= len(f.IDs) {
		return batches, err
	}
	out.Refused, err = o.refuseAbsent(ctx, db, db.Autocommit(), pgdb.Bigints(f.IDs))
	return batches, err
}

// refuseAbsent refuses the jobs that are not in the operation's table. It uses the primary key and takes no locks.
func (o operation) refuseAbsent(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, ids []int64) (refused []deadletter.Refusal, err error) {
	absent, err := db.QueryIDsTx(ctx, tx, `SELECT u.id FROM unnest($1::bigint[]) AS u(id)
		WHERE NOT EXISTS (SELECT FROM {s}.`+o.table+` WHERE id = u.id OFFSET 0)`, ids)
	if err == nil && o.table == deadTable {
		_, refused, err = deadletter.FindNamed(ctx, db, tx, pgdb.Column(absent, jobID))
		return refused, err
	}
	for _, id := range absent {
		refused = append(refused, deadletter.Refusal{ID: tree.ID(id), Because: deadletter.RefusedNotDismissed})
	}
	return refused, err
}

func jobID(id int64) tree.ID { return tree.ID(id) }

// runBatch decides on some entries and, unless this is a dry run, changes them under the same locks.
func (o operation) runBatch(ctx context.Context, db *pgdb.DB, r Request, by storetype.By, ids []int64, out *Result) error {
	slices.Sort(ids)
	var b *batch
	attempt := func(tx pgdb.Tx, _ int) error {
		b = &batch{db: db, tx: tx, by: by, action: o.action}
		err := b.read(ctx, o.table, ids)
		if err == nil && !r.DryRun {
			err = b.lock(ctx, o.table, &r.Filter)
		}
		if err == nil && len(b.entries) < len(ids) {
			b.Refused, err = o.refuseAbsent(ctx, db, b.tx, ids)
		}
		if err == nil {
			b.trees, b.scheduled, err = endstate.OfTreesAndRuns(ctx, db, b.tx, b.roots())
		}
		if err == nil {
			err = o.decide(ctx, b)
		}
		if err == nil && r.DryRun && o.predict != nil {
			err = o.predict(ctx, b)
		}
		if b.Changed = len(b.entries); err != nil || r.DryRun || b.Changed == 0 {
			return err
		}
		if err := b.audit(ctx, o); err != nil {
			return err
		}
		if err := o.apply(ctx, b); err != nil {
			return err
		}
		if err := b.recheck(ctx); err != nil {
			return err
		}
		if err := b.stopped.TakeTurns(ctx, db, b.tx); err != nil {
			return err
		}
		return b.readFollowUps(ctx)
	}
	switch err := deadletter.RetryInTx(ctx, db, pgdb.TxOptions{Plan: pgdb.CachedPlan, LockWait: pgdb.InteractiveWait}, attempt); {
	case pgdb.IsLockTimeout(err):
		return fmt.Errorf("another transaction has locked one of them or its parent; try again: %w", err)
	case err != nil:
		return err
	}
	out.add(b.Result)
	if len(b.woken) > 0 {
		_ = notify.Wake(context.WithoutCancel(ctx), db, pgdb.SortedUnique(b.woken)) // workers also poll
	}
	control.FinishCancellations(ctx, db, pgdb.SortedUnique(b.cancelling))
	return nil
}
