package api

import (
	"context"
	"encoding/json"
	"net/http"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/recovery/decision"
)

func (s *server) deadDecisionRoutes() {
	register(s, operation{
		ID: "dismissDeadLetters", Method: http.MethodPost, Path: "/dead-letters/dismiss", Nodes: allNodes, Roles: operators, Scoped: true,
		Summary: "Keep dead letters as evidence, and never run them",
		Description: "Requires a reason. They leave the dead-letter queue and end as cancelled, so their parents and dependents " +
			"treat them as missing.",
	}, decideDeadLetters(decision.Dismiss, decisionTraits{Destroys: true}))
	register(s, operation{
		ID: "undismissDeadLetters", Method: http.MethodPost, Path: "/dead-letters/undismiss", Nodes: allNodes, Roles: operators, Scoped: true,
		Summary:     "Return dismissed entries to the dead-letter queue",
		Description: "An entry is refused once its parent or a dependent has started without it or was cancelled.",
	}, decideDeadLetters(decision.Undismiss, decisionTraits{Dismissed: true}))
	register(s, operation{
		ID: "listDismissed", Method: http.MethodGet, Path: "/dead-letters/dismissed", Roles: readers, Scoped: true, Nodes: allNodes,
		Summary: "List dismissed dead letters", Description: "They cannot be selected by cause. /jobs/{id} has their args and attempts.",
	}, listDismissed)
	register(s, operation{
		ID: "deleteDismissed", Method: http.MethodPost, Path: "/dead-letters/dismissed/delete", Nodes: allNodes,
		Roles: operators, Scoped: true,
		Summary: "Delete dismissed dead letters permanently",
	}, decideDeadLetters(decision.Delete, decisionTraits{Dismissed: true, Destroys: true}))
	register(s, operation{
		ID: "completeDeadLetters", Method: http.MethodPost, Path: "/dead-letters/complete", Nodes: allNodes,
		Roles: operators, Scoped: true, HasArgs: true,
		Summary:     "Complete dead letters with a given result",
		Description: "Their parents and dependents go on with the result. A parent that is a dead letter still needs a retry.",
	}, completeDeadLetters)
}

type decisionRequest struct {
	param.DeadSelection
	param.Action
}

// decisionTraits are those of [ops.Session] that depend on the decision.
type decisionTraits struct{ Dismissed, Destroys bool }

func decideDeadLetters(decide ops.Decider, traits decisionTraits) func(context.Context, *call, *struct{ Body decisionRequest }) (view.Decision, error) {
	return func(ctx context.Context, c *call, in *struct{ Body decisionRequest }) (view.Decision, error) {
		c.ops.Dismissed, c.ops.Destroys = traits.Dismissed, traits.Destroys
		return c.decide(ctx, in.Body, decide, false)
	}
}

type completeRequest struct {
	param.DeadSelection
	param.Action
	Result json.RawMessage `json:"result" doc:"What the handler would have returned; null for nothing."`
	Strict bool            `json:"strict,omitempty" doc:"Fail and change nothing if the plan has a finding or leaves work out."`
}

func completeDeadLetters(ctx context.Context, c *call, in *struct{ Body completeRequest }) (view.Decision, error) {
	c.ops.Destroys = true
	return c.decide(ctx, decisionRequest{in.Body.DeadSelection, in.Body.Action}, ops.Completing(in.Body.Result), in.Body.Strict)
}

func (c *call) decide(ctx context.Context, in decisionRequest, decide ops.Decider, strict bool) (out view.Decision, err error) {
	sel, err := c.selectDead(ctx, in.DeadSelection, in.Action)
	if err != nil {
		return out, err
	}
	c.ops.SkipPreview = c.ops.SkipPreview && !strict // all nodes are checked before the first changes
	p, err := c.ops.PlanDecision(ctx, sel, decide.Strictly(strict))
	if err != nil {
		return out, err
	}
	err = p.Apply(ctx)
	p.Result.Evaluation = c.evaluation
	return p.Result, err
}

type listDismissedInput struct {
	param.Columns
	param.DeadFilter
	param.Page
	Oldest bool `query:"oldest" doc:"List the oldest first."`
}

func listDismissed(ctx context.Context, c *call, in *listDismissedInput) (out view.DismissedLetters, err error) {
	c.ops.Dismissed = true
	filter, err := c.deadFilter(ctx, in.DeadFilter)
	if err != nil {
		return out, err
	}
	page := deadletter.Page{Cursor: in.Cursor, Limit: in.Size(), OldestFirst: in.Oldest}
	list, next, err := c.ops.DismissedLetters(ctx, filter, page)
	if err != nil {
		return out, err
	}
	out = view.NewDismissedLetters(list, next)
	out.LeftOut, err = c.ops.UnevaluatedOnPage(ctx, filter, page, next)
	return out, err
}
