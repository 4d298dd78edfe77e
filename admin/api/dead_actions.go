package api

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

func (s *server) deadActionRoutes() {
	register(s, operation{
		ID: "retryDeadLetters", Method: http.MethodPost, Path: "/dead-letters/retry", Nodes: allNodes, Roles: operators, Scoped: true,
		Summary: "Retry dead letters with their trees",
		Description: "A filter, rate, canary or stop condition starts a bulk operation, which the response contains. An entry that " +
			"cannot be restored is a refusal, not an error: repeating a retry returns 200 with requeued set to false. " +
			"If selected work is left undone, shortfall says so; for a bulk operation, read it again when that has ended.",
	}, retryDeadLetters)
	register(s, operation{
		ID: "deleteDeadLetters", Method: http.MethodPost, Path: "/dead-letters/delete", Nodes: allNodes, Roles: operators, Scoped: true,
		Summary: "Delete dead letters permanently",
		Description: "Finalizers that wait for them run without them, or are cancelled if they require them. " +
			"A filter or rate starts a bulk operation, which the response contains.",
	}, deleteDeadLetters)
	register(s, operation{
		ID: "keepDeadLetters", Method: http.MethodPost, Path: "/dead-letters/keep", Nodes: allNodes, Roles: operators, Scoped: true,
		Summary: "Exempt dead letters from retention",
	}, keepDeadLetters(true))
	register(s, operation{
		ID: "unkeepDeadLetters", Method: http.MethodPost, Path: "/dead-letters/unkeep", Nodes: allNodes, Roles: operators, Scoped: true,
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

// parse returns nil if no canary was requested.
func (in *canaryRequest) parse() (*bulk.Canary, error) {
	if in == nil {
		return nil, nil
	}
	within, err := parseWait(in.Within)
	if err != nil {
		return nil, invalidAt("body.canary.within", err)
	}
	return &bulk.Canary{Trees: in.Trees, Share: in.Share, Within: within}, nil
}

type stopRequest struct {
	Share float64 `json:"share" minimum:"0" exclusiveMaximum:"1" doc:"The share of finished jobs that may fail."`
	After int     `json:"after,omitempty" minimum:"1" doc:"How many jobs must finish before share applies; by default, 100."`
}

// spec validates the request's options, and returns them as a bulk operation without a selection.
func (in retryRequest) spec() (spec bulk.Spec, err error) {
	spec.Kind = dlq.BulkRetry
	if spec.Options, err = retryOptions(in.RetryOptions); err != nil {
		return spec, err
	}
	if spec.Pace, err = parseRate(in.Rate); err != nil {
		return spec, err
	}
	if spec.Pace != 0 && spec.Options.Spread != 0 {
		return spec, invalidAt("body.spread", errors.New("cannot be used with rate, which already spreads the jobs"))
	}
	if spec.Canary, err = in.Canary.parse(); err != nil {
		return spec, err
	}
	if in.Stop != nil {
		spec.Stop = &bulk.Stop{Share: in.Stop.Share, After: in.Stop.After}
	}
	return spec, ops.CheckBulk(spec)
}

// retryOptions parses and validates the options of a retry.
func retryOptions(in param.RetryOptions) (o deadletter.RestoreOptions, err error) {
	o = deadletter.RestoreOptions{
		Only: in.Only, Detach: in.Detach, Reopen: in.Reopen, Again: in.Again, SkipSuperseded: in.SkipSuperseded, Release: in.Release,
		Allow: in.Allow, AllowUndone: in.AllowUndone, SupersededBy: in.SupersededBy,
		Priority: in.Priority, Strict: in.Strict,
	}
	if err := o.Allow.Check(); err != nil {
		return o, invalidAt("body.allow", err)
	}
	if o.Delay, err = parseWait(in.Delay); err != nil {
		return o, invalidAt("body.delay", err)
	}
	if o.Spread, err = parseWait(in.Spread); err != nil {
		return o, invalidAt("body.spread", err)
	}
	return o, ops.CheckBulk(bulk.Spec{Kind: dlq.BulkRetry, Options: o})
}

// parseWait parses a time from now.
func parseWait(q param.Quantity) (time.Duration, error) {
	d, err := q.Duration()
	if d < 0 || d > tree.MaxDuration {
		err = errors.New("must be from 0 to " + human.Duration(tree.MaxDuration))
	}
	return d, err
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
	sel, err := c.selectDead(ctx, in.Body.DeadSelection, in.Body.Action)
	if err != nil {
		return out, err
	}
	p, err := c.ops.PlanRetry(ctx, sel, spec)
	if err != nil {
		return out, err
	}
	var leftOut error // of a bulk operation that has ended already
	err = apply(ctx, c, p, func(b bulk.Bulk) {
		p.Result.SetBulk(b)
		leftOut = bulk.StrictRetryError(&b)
	})
	p.Result.Evaluation = c.evaluation
	running := p.Result.Bulk != nil && !p.Result.Bulk.State.Ended()
	return retryResult{Retry: p.Result, Requeued: running || !in.Body.DryRun && p.Result.Jobs > 0}, cmp.Or(err, leftOut)
}

type deleteRequest struct {
	param.DeadSelection
	param.Action
	Rate  param.Quantity `json:"rate,omitempty" doc:"The maximum dead letters per second, or a rate such as 30/min."`
	Quick bool           `json:"quick,omitempty" doc:"In a dry run, examine at most 2,000 matches among 20,000 dead letters."`
}

func deleteDeadLetters(ctx context.Context, c *call, in *struct{ Body deleteRequest }) (out view.Delete, err error) {
	if in.Body.Quick && !in.Body.DryRun {
		return out, invalidAt("body.quick", errors.New("requires dry_run"))
	}
	c.ops.Destroys = true
	pace, err := parseRate(in.Body.Rate)
	if err := cmp.Or(err, ops.CheckBulk(bulk.Spec{Kind: dlq.BulkDelete, Pace: pace})); err != nil {
		return out, err
	}
	sel, err := c.selectDead(ctx, in.Body.DeadSelection, in.Body.Action)
	if err != nil {
		return out, err
	}
	p, err := c.ops.PlanDelete(ctx, sel, pace, in.Body.Quick)
	if err != nil {
		return out, err
	}
	err = apply(ctx, c, p, p.Result.SetBulk)
	p.Result.Evaluation = c.evaluation
	return p.Result, err
}

type keepRequest struct {
	param.DeadSelection
	param.Action
}

func keepDeadLetters(keep bool) func(context.Context, *call, *struct{ Body keepRequest }) (view.Keep, error) {
	return func(ctx context.Context, c *call, in *struct{ Body keepRequest }) (out view.Keep, err error) {
		c.cannotFailTrees, c.ops.Destroys = keep, !keep
		sel, err := c.selectDead(ctx, in.Body.DeadSelection, in.Body.Action)
		if err != nil {
			return out, err
		}
		p, err := c.ops.PlanKeep(ctx, sel, keep)
		if err != nil {
			return out, err
		}
		err = p.Apply(ctx)
		p.Result.Evaluation = c.evaluation
		return p.Result, err
	}
}
