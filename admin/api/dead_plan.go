package api

import (
	"context"
	"encoding/json"
	"net/http"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

func (s *server) deadPlanRoutes() {
	register(s, operation{
		ID: "planDeadLetters", Method: http.MethodPost, Path: "/dead-letters/plan", Nodes: allNodes, Roles: readers, Scoped: true,
		Summary: "Show what a retry would do",
		Description: "Changes nothing. The counts cover the whole selection, so the time grows with it. For a large one, " +
			"set quick and follow next. Each of the warnings names the options that change it.",
	}, planDeadLetters)
	register(s, operation{
		ID: "editDeadLetters", Method: http.MethodPost, Path: "/dead-letters/edit", Nodes: allNodes,
		Roles: operators, Scoped: true, HasArgs: true,
		Summary: "Edit dead letters, and optionally retry them",
		Description: "Responds with a diff. If the edit does not fit one of the dead letters, none is changed. With retry, a single " +
			"dead letter is not edited if its retry is refused; several stay edited.",
	}, editDeadLetters)
}

type planRequest struct {
	param.DeadSelection
	param.RetryOptions
	Quick  bool   `json:"quick,omitempty" doc:"Plan at most 1,000 dead letters. If there may be more, next is set."`
	Cursor string `json:"cursor,omitempty" doc:"The next of the previous response to the same request. Plans a further part."`
}

type planResult struct {
	view.Retry
	Planned *int64 `json:"planned,omitempty" doc:"With more: the matches that the counts cover. matched is then omitted unless it is known."`
	Next    string `json:"next,omitempty" doc:"With more: the cursor that continues the plan. Each response replaces the previous one."`
	AtLeast bool   `json:"at_least,omitempty" doc:"The plan was added up from parts, so groups and keys_shared are lower bounds."`

	Unstated []tree.Finding `json:"unstated_findings,omitempty" doc:"The findings that no warning states or sums up."`
}

func planDeadLetters(ctx context.Context, c *call, in *struct{ Body planRequest }) (out planResult, err error) {
	o, err := retryOptions(in.Body.RetryOptions)
	if err != nil {
		return out, err
	}
	ctx = deadletter.ClassifyOnce(ctx)
	isCluster, err := cluster.Is(ctx, c.db) // which is planned whole, on all nodes at once
	if err != nil {
		return out, err
	}
	var sel ops.DeadSelection
	// With superseded_by, each part would read the history again.
	isWhole := isCluster || o.Strict || o.SupersededBy != ""
	inParts := !isWhole && (in.Body.Quick || in.Body.Cursor != "")
	if inParts {
		sel, err = c.resolveDead(ctx, in.Body.DeadSelection, param.Action{DryRun: true}, true)
	} else {
		sel, err = c.selectDead(ctx, in.Body.DeadSelection, param.Action{DryRun: true})
	}
	if err != nil {
		return out, err
	}
	if inParts {
		// Only a plan by ID reports the jobs that are not dead letters.
		out, err = c.planInParts(ctx, sel.Filter, o, in.Body.Cursor)
		if err != nil || !sel.ByID || out.More || *out.Matched == int64(len(in.Body.IDs)) {
			return out, err
		}
	}
	p, err := c.ops.PlanRetry(ctx, sel, bulk.Spec{Kind: dlq.BulkRetry, Options: o})
	if err != nil {
		return out, err
	}
	p.Result.Evaluation = c.evaluation
	return planResult{Retry: p.Result, Unstated: p.Result.UnstatedFindings()}, nil
}

type editRequest struct {
	param.DeadSelection
	param.Action
	storetype.MoveTarget
	param.EditValues
	StepDone   string              `json:"step_done,omitempty" doc:"Marks this interrupted step as completed."`
	StepResult json.RawMessage     `json:"step_result,omitempty" doc:"The result of that step for the handler."`
	Retry      *param.RetryOptions `json:"retry,omitempty" doc:"Retry the dead letters with these options after editing them."`
}

// edit returns the request's changes, and adds the dead letters in Each to its IDs.
func (in *editRequest) edit() (e ops.Edit, err error) {
	common := deadletter.Edit{StepDone: in.StepDone, StepResult: in.StepResult, Move: in.MoveTarget}
	e, in.IDs, err = readEdit(in.EditValues, common, in.IDs, in.Filter != nil)
	if err == nil && in.Retry != nil {
		e.Retry = &deadletter.RestoreOptions{}
		*e.Retry, err = retryOptions(*in.Retry)
	}
	return e, err
}

func editDeadLetters(ctx context.Context, c *call, in *struct{ Body editRequest }) (out view.Edit, err error) {
	edit, err := in.Body.edit()
	if err == nil {
		err = c.checkTarget(edit.Common.Move)
	}
	if err != nil {
		return out, err
	}
	sel, err := c.selectDead(ctx, in.Body.DeadSelection, in.Body.Action)
	if err != nil {
		return out, err
	}
	p, err := c.ops.PlanEdit(ctx, sel, edit)
	if err != nil {
		return out, err
	}
	err = p.Apply(ctx)
	p.Result.Evaluation = c.evaluation
	return p.Result, err
}
