package ops

import (
	"cmp"
	"context"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/human"
)

// Plan is a change that has been checked and counted.
type Plan[R any] struct {
	Result  R          // what would happen; after Apply, what did, even if it failed partway
	Empty   bool       // nothing matches, or all would be refused, so no bulk operation starts
	InBulk  bool       // Apply starts a bulk operation. A front end may choose this for a retry or delete by ID
	Started *bulk.Bulk // that operation, which the front end runs or leaves to the reapers

	Progress func(done int) // called by changes that take several transactions

	session     *Session
	count       int64 // what the user confirms
	confirmed   bool
	recount     func(context.Context) (int64, error) // for a change that cannot check the count itself
	checkShown  func(context.Context) error          // set by noteShown
	change      func(context.Context) error
	noteApplied func(R, error) error // adds to the error of change what stays applied; may be nil
	bulkParts   func() []bulk.Part   // of the bulk operation
	nodes       []*Plan[R]           // in a cluster, the plans that this one combines
	leftOut     view.LeftOut         // of a selection of dead letters
}

func newPlan[R any](s *Session, result R, count int64) *Plan[R] {
	return &Plan[R]{Result: result, Progress: func(int) {}, session: s, count: count}
}

// ExcludeLater binds the change to the time at which its filter was resolved.
func (p *Plan[R]) ExcludeLater() { p.session.AsOf = p.session.before(p.session.now) }

// Confirm binds the change to the plan's time, count and matches, because a user has agreed to them.
func (p *Plan[R]) Confirm() {
	p.ExcludeLater()
	p.session.MaxMatched, p.confirmed = &p.count, true
}

// Apply makes the change, unless this is a dry run. Errors: dlq.ErrTooManyMatches, [*PartialError] and those of the library.
func (p *Plan[R]) Apply(ctx context.Context) (err error) {
	if p.confirmed && p.checkShown != nil {
		if err := p.checkShown(ctx); err != nil {
			return err
		}
	}
	switch {
	case p.session.DryRun, p.InBulk && p.Empty:
		return nil
	case p.InBulk:
		p.Started, err = bulk.StartParts(ctx, p.session.db(), p.bulkParts(), p.session.missing(), p.session.By)
		return err
	case p.confirmed && p.recount != nil:
		n, err := p.recount(ctx)
		if err := cmp.Or(err, deadletter.CheckMatched(n, &p.count)); err != nil {
			return err
		}
	}
	defer p.reportLeftOut() // a change may replace the result
	if err = p.change(ctx); p.noteApplied != nil {
		err = p.noteApplied(p.Result, err)
	}
	return err
}

// reportLeftOut adds the count of unevaluated dead letters to the result.
func (p *Plan[R]) reportLeftOut() {
	if result, ok := any(&p.Result).(interface{ SetLeftOut(to view.LeftOut) }); ok && (p.leftOut.Unevaluated > 0 || p.leftOut.UnevaluatedAtLeast) {
		result.SetLeftOut(p.leftOut)
	}
}

// asBulkParts returns the bulk operation of one server's plan.
func (p *Plan[R]) asBulkParts(dead bulk.Spec, live *bulk.JobBulkSpec) []bulk.Part {
	return []bulk.Part{{DB: p.session.db(), Node: p.session.Node, Matched: p.count, Dead: dead, Live: live}}
}

// InvalidError is a request that is wrong whatever the database holds. That of a single field is an *input.FieldError instead.
type InvalidError struct{ error }

func (e *InvalidError) Unwrap() error { return e.error }

func invalid(err error) error {
	if err == nil {
		return nil
	}
	return &InvalidError{err}
}

// PartialError is the failure of a change that stays applied to some jobs. Its text is that of the cause.
type PartialError struct {
	error

	Applied int
	Done    string // as in "3 jobs restored"
}

func (e *PartialError) Unwrap() error { return e.error }

func withApplied(err error, applied int, noun, verb string) error {
	if err == nil || applied == 0 {
		return err
	}
	return &PartialError{err, applied, human.Plural(applied, noun) + " " + verb}
}
