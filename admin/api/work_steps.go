package api

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/tree"
)

// workStepRoutes registers the once-only effects of remote workers.
func (s *server) workStepRoutes() {
	register(s, operation{
		ID: "beginStep", Method: http.MethodPost, Path: "/workers/{worker}/jobs/{id}/steps/begin", Roles: workers, Scoped: true,
		Payloads: true, Summary: "Begin a once-only effect",
		Description: "Until the effect has ended, every end of the attempt except complete and skip makes the job a dead letter.",
	}, beginStep)
	register(s, operation{
		ID: "endStep", Method: http.MethodPost, Path: "/workers/{worker}/jobs/{id}/steps/end", Roles: workers, Scoped: true,
		OwnValidation: true, Summary: "End a once-only effect", Description: "An effect that is not in flight stays as it is.",
	}, endStep)
}

type stepInput[Request any] struct {
	param.WorkerPath
	param.JobPath
	Body Request
}

type beginStepRequest struct {
	Claim int64  `json:"claim"`
	Name  string `json:"name" doc:"Identifies the step within the job."`
}

func beginStep(ctx context.Context, c *call, in *stepInput[beginStepRequest]) (view.StepStart, error) {
	if err := validate.Step(in.Body.Name); err != nil {
		return view.StepStart{}, invalidAt("body.name", err)
	}
	w, err := c.holder(ctx, in.WorkerPath)
	if err != nil {
		return view.StepStart{}, err
	}
	start, err := c.work().BeginStep(ctx, w, jobsql.Fence{ID: in.ID, Seq: in.Body.Claim}, in.Body.Name)
	return start, explainUndecrypted(in.ID, err)
}

type endStepRequest struct {
	Claim  *int64          `json:"claim" nullable:"false"`
	Name   string          `json:"name"`
	Done   *bool           `json:"done" nullable:"false" doc:"False if the step certainly had no effect, and may run again."`
	Result json.RawMessage `json:"result,omitempty" doc:"Any JSON of at most 64 KiB, which later attempts receive."`
}

func endStep(ctx context.Context, c *call, in *stepInput[rawBody[endStepRequest]]) (done, error) {
	var body endStepRequest
	err := invalidAt("body", decodeStrictly(in.Body.data, &body))
	result := valueOrNil(body.Result)
	switch {
	case err != nil:
	case body.Claim == nil || body.Done == nil:
		err = invalidAt("body", errors.New("claim and done are required"))
	case result != nil && !*body.Done:
		err = invalidAt("body.result", errors.New("only a step that is done has one"))
	default:
		err = cmp.Or(invalidAt("body.name", validate.Step(body.Name)),
			invalidAt("body.result", validate.JSON(result, tree.MaxCheckpointBytes)))
	}
	if err != nil {
		return done{}, err
	}
	w, err := c.holder(ctx, in.WorkerPath)
	if err != nil {
		return done{}, err
	}
	return done{}, c.work().EndStep(ctx, w, jobsql.Fence{ID: in.ID, Seq: *body.Claim}, body.Name, *body.Done, result)
}
