package api

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/store/deadletter"
	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func (s *server) deadActionRoutes() {
	register(s, operation{
		ID: "retryDeadLetters", Method: http.MethodPost, Path: "/dead-letters/retry", Roles: operators, Scoped: true,
		Summary: "Retry dead letters with their trees",
		Description: "A filter, rate, canary or stop condition starts a bulk operation, which the answer contains. An entry that " +
			"cannot be restored is a refusal, not an error: repeating a retry answers 200 with requeued set to false.",
	}, retryDeadLetters)
	register(s, operation{
		ID: "deleteDeadLetters", Method: http.MethodPost, Path: "/dead-letters/delete", Roles: operators, Scoped: true,
		Summary: "Delete dead letters permanently",
		Description: "Finalizers that wait for them run without them, or are cancelled if they require them. " +
			"A filter or rate starts a bulk operation, which the answer contains.",
	}, deleteDeadLetters)
	register(s, operation{
		ID: "keepDeadLetters", Method: http.MethodPost, Path: "/dead-letters/keep", Roles: operators, Scoped: true,
		Summary: "Exempt dead letters from retention",
	}, keepDeadLetters(true))
	register(s, operation{
		ID: "unkeepDeadLetters", Method: http.MethodPost, Path: "/dead-letters/unkeep", Roles: operators, Scoped: true,
		Summary: "Make dead letters subject to retention again",
	}, keepDeadLetters(false))
}

type retryRequest struct {
	param.DeadSelection
	param.Action
	param.RetryOptions
	Rate   param.Quantity `json:"rate,omitempty" doc:"The maximum dead letters per second, or a rate such as 30/min."`
	Canary *canaryRequest `json:"canary,omitempty" doc:"Retry a few trees first, and continue only if they succeed."`
	Stop   *stopRequest   `json:"stop,omitempty" doc:"Stop if too many restored jobs fail again."`
}

type canaryRequest struct {
	Trees  int            `json:"trees" minimum:"1" maximum:"1000"`
	Share  float64        `json:"share,omitempty" exclusiveMinimum:"0" maximum:"1" doc:"The share that must succeed; by default, all."`
	Within param.Quantity `json:"within,omitempty" doc:"The time allowed: seconds, or a duration such as 10m, the default."`
}

type stopRequest struct {
	Share float64 `json:"share" minimum:"0" exclusiveMaximum:"1" doc:"The share of finished jobs that may fail."`
	After int     `json:"after,omitempty" minimum:"1" doc:"How many jobs must finish before share applies; by default, 100."`
}

// spec validates the request's options, and returns them as a bulk operation without a selection.
func (in retryRequest) spec() (spec dlq.BulkSpec, err error) {
	spec.Kind, spec.MaxMatched = dlq.BulkRetry, in.MaxMatched
	if spec.Options, err = retryOptions(in.RetryOptions); err != nil {
		return spec, err
	}
	if spec.Pace, err = parseRate(in.Rate); err != nil {
		return spec, err
	}
	if spec.Pace != 0 && spec.Options.Spread != 0 {
		return spec, invalidAt("body.spread", errors.New("cannot be used with rate, which already spreads the jobs"))
	}
	if in.Canary != nil {
		spec.Canary = &dlq.Canary{Trees: in.Canary.Trees, Share: in.Canary.Share}
		if spec.Canary.Within, err = in.Canary.Within.Duration(); err != nil {
			return spec, invalidAt("body.canary.within", err)
		}
	}
	if in.Stop != nil {
		spec.Stop = &dlq.BulkStop{Share: in.Stop.Share, After: in.Stop.After}
	}
	return spec, checkSpec(spec)
}

// retryOptions parses and validates the options of a retry.
func retryOptions(in param.RetryOptions) (o dlq.Options, err error) {
	o = dlq.Options{
		Only: in.Only, Detach: in.Detach, Reopen: in.Reopen, Again: in.Again, SkipSuperseded: in.SkipSuperseded, Release: in.Release,
		Priority: in.Priority,
	}
	if o.Delay, err = in.Delay.Duration(); err != nil {
		return o, invalidAt("body.delay", err)
	}
	if o.Spread, err = in.Spread.Duration(); err != nil {
		return o, invalidAt("body.spread", err)
	}
	return o, checkSpec(dlq.BulkSpec{Kind: dlq.BulkRetry, Options: o})
}

func checkSpec(spec dlq.BulkSpec) error {
	spec.Filter.All = true
	return invalid(spec.Check())
}

// parseRate rejects zero, which may come from a script's arithmetic.
func parseRate(q param.Quantity) (float64, error) {
	if q == "" {
		return 0, nil
	}
	rate, err := input.Rate(string(q))
	if err == nil && rate == 0 {
		err = errors.New("0 is ambiguous; omit the rate for no limit")
	}
	return rate, invalidAt("body.rate", err)
}

type retryResult struct {
	Requeued bool `json:"requeued" doc:"Jobs were restored, or a bulk operation is restoring them. False in a dry run."`
	view.Retry
}

func retryDeadLetters(ctx context.Context, c *call, in *struct{ Body retryRequest }) (out retryResult, err error) {
	spec, err := in.Body.spec()
	if err != nil {
		return out, err
	}
	by, f, byID, err := c.deadAction(ctx, in.Body.DeadSelection, in.Body.Action)
	if err != nil {
		return out, err
	}
	plan, matched := &dlq.Plan{}, new(int64)
	var found bool
	switch {
	case byID:
		matched = nil
		if plan, err = c.letters.Plan(ctx, spec.Options, f.IDs...); err == nil {
			found = plan.Jobs+plan.Skipped > 0 || len(plan.Refused) == 0
		}
	case in.Body.DryRun:
		plan, *matched, err = c.letters.PlanMatching(ctx, spec.Options, f)
	default: // a plan would delay the start of a large operation
		found, err = c.anyDead(ctx, f)
	}
	if err != nil {
		return out, err
	}
	out.Retry = view.NewRetry(plan, matched, in.Body.DryRun)
	switch out.AsOf = c.asOf; {
	case in.Body.DryRun && spec.Canary != nil && plan.Jobs > 0:
		canary, err := c.letters.PlanCanary(ctx, c.selecting(spec, f, byID))
		if err != nil {
			return out, err
		}
		out.SetCanary(canary)
	case in.Body.DryRun:
	case byID && spec.Pace == 0 && spec.Canary == nil && spec.Stop == nil:
		got, err := c.letters.Retry(ctx, by, spec.Options, f.IDs...)
		if err != nil {
			return out, partly(err, got.Jobs, "job", "restored")
		}
		out.SetResult(got)
		out.Requeued = got.Jobs > 0
	case found:
		b, err := c.startBulk(ctx, by, c.selecting(spec, f, byID))
		if err != nil {
			return out, err
		}
		out.SetBulk(*b)
		out.Requeued = b.Jobs > 0 || !b.State.Ended()
	}
	return out, nil
}

// deadAction returns the actor of an action on dead letters, and the results of deadSelection.
func (c *call) deadAction(ctx context.Context, s param.DeadSelection, a param.Action) (by store.By, f dlq.Filter, byID bool, err error) {
	if by, err = c.by(a.Reason); err == nil {
		f, byID, err = c.deadSelection(ctx, s)
	}
	return by, f, byID, err
}

func (c *call) anyDead(ctx context.Context, f dlq.Filter) (bool, error) {
	entries, _, err := c.letters.List(ctx, f, dlq.Page{Limit: 1})
	return len(entries) > 0, err
}

// selecting adds a selection to a bulk operation. A limited caller's names its queues, for allowsBulk.
func (c *call) selecting(spec dlq.BulkSpec, f dlq.Filter, byID bool) dlq.BulkSpec {
	switch {
	case !byID:
		spec.Filter = f
	case c.limited():
		spec.Filter = dlq.Filter{IDs: f.IDs, Queues: slices.Clone(c.Queues)}
	default:
		spec.IDs = f.IDs
	}
	return spec
}

// refuseNotDead returns a refusal for each listed job that is not a dead letter.
func (c *call) refuseNotDead(ctx context.Context, ids []tree.ID) ([]store.Refusal, error) {
	dead := map[tree.ID]bool{}
	for chunk := range slices.Chunk(ids, dlq.MaxPage) {
		entries, _, err := c.letters.List(ctx, dlq.Filter{IDs: chunk}, dlq.Page{Limit: dlq.MaxPage})
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			dead[e.ID] = true
		}
	}
	if ids = slices.DeleteFunc(slices.Clone(ids), func(id tree.ID) bool { return dead[id] }); len(ids) == 0 {
		return nil, nil
	}
	plan, err := c.letters.Plan(ctx, dlq.Options{}, ids...) // its refusals include each job's state
	if err != nil {
		return nil, err
	}
	return plan.Refused, nil
}

type deleteRequest struct {
	param.DeadSelection
	param.Action
	Rate  param.Quantity `json:"rate,omitempty" doc:"The maximum dead letters per second, or a rate such as 30/min."`
	Quick bool           `json:"quick,omitempty" doc:"In a dry run, examine at most 2,000 matches among 20,000 dead letters."`
}

type deleteResult struct {
	view.Delete
	Partial bool `json:"partial,omitempty" doc:"With quick: matched is a lower bound."`
}

func deleteDeadLetters(ctx context.Context, c *call, in *struct{ Body deleteRequest }) (out deleteResult, err error) {
	if in.Body.Quick && !in.Body.DryRun {
		return out, invalidAt("body.quick", errors.New("requires dry_run"))
	}
	spec := dlq.BulkSpec{Kind: dlq.BulkDelete, MaxMatched: in.Body.MaxMatched}
	spec.Pace, err = parseRate(in.Body.Rate)
	if err := cmp.Or(err, checkSpec(spec)); err != nil {
		return out, err
	}
	by, f, byID, err := c.deadAction(ctx, in.Body.DeadSelection, in.Body.Action)
	if err != nil {
		return out, err
	}
	var plan dlq.DeletePlan
	if in.Body.Quick {
		plan, out.Partial, err = c.quickDeletePlan(ctx, f)
	} else {
		plan, err = c.letters.PlanDelete(ctx, f)
	}
	if err != nil {
		return out, err
	}
	refused, err := c.refuseNotDead(ctx, in.Body.IDs)
	if err != nil {
		return out, err
	}
	out.Delete = view.NewDelete(plan, refused, in.Body.DryRun)
	switch out.AsOf = c.asOf; {
	case in.Body.DryRun:
	case byID && spec.Pace == 0:
		got, err := c.letters.Delete(ctx, by, f.IDs...)
		if err != nil {
			return out, partly(err, got.Entries, "dead letter", "deleted")
		}
		out.SetResult(got)
	case plan.Matched > 0:
		b, err := c.startBulk(ctx, by, c.selecting(spec, f, byID))
		if err != nil {
			return out, err
		}
		out.SetBulk(*b)
	}
	return out, nil
}

type keepRequest struct {
	param.DeadSelection
	param.Action
}

type keepResult struct {
	view.Keep
	AsOf    time.Time `json:"as_of,omitzero" doc:"When the filter was evaluated."`
	Matched *int64    `json:"matched,omitempty" doc:"Counted only for a dry run or max_matched."`
	DryRun  bool      `json:"dry_run"`
	Expired int64     `json:"expired" doc:"The dead letters that lose their exemption and are past retention, so that reapers purge them."`
}

func keepDeadLetters(keep bool) func(context.Context, *call, *struct{ Body keepRequest }) (keepResult, error) {
	return func(ctx context.Context, c *call, in *struct{ Body keepRequest }) (out keepResult, err error) {
		by, f, byID, err := c.deadAction(ctx, in.Body.DeadSelection, in.Body.Action)
		if err != nil {
			return out, err
		}
		refused, err := c.refuseNotDead(ctx, in.Body.IDs)
		if err != nil {
			return out, err
		}
		out = keepResult{Keep: view.NewKeep(0, refused), DryRun: in.Body.DryRun, AsOf: c.asOf}
		if in.Body.DryRun || in.Body.MaxMatched != nil {
			n, err := c.letters.Count(ctx, f)
			if err := cmp.Or(err, deadletter.CheckMatched(n, in.Body.MaxMatched)); err != nil {
				return out, err
			}
			out.Matched = &n
		}
		if !keep {
			plan, err := c.letters.PlanUnkeep(ctx, f)
			if err != nil {
				return out, err
			}
			out.Expired = plan.Matched
		}
		switch {
		case f.Kept != nil && *f.Kept == keep: // none would change
		case in.Body.DryRun:
			f.Kept = new(!keep)
			n, err := c.letters.Count(ctx, f)
			out.Changed = int(n)
			return out, err
		case !byID:
			out.Changed, err = c.letters.KeepMatching(ctx, by, keep, f, nil)
		case keep:
			out.Changed, err = c.letters.Keep(ctx, by, f.IDs...)
		default:
			out.Changed, err = c.letters.Unkeep(ctx, by, f.IDs...)
		}
		return out, partly(err, out.Changed, "dead letter", "changed")
	}
}
