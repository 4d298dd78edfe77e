package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func (s *server) jobEditRoutes() {
	register(s, operation{
		ID: "editJobs", Method: http.MethodPost, Path: "/jobs/edit", Nodes: allNodes, Roles: operators, Scoped: true, HasArgs: true,
		Summary: "Edit live jobs that are not running",
		Description: "Responds with a diff. If the edit does not fit one of the jobs, none is changed. A running job is an error if it is " +
			"named, and is counted and left out if it matches a filter.",
	}, editJobs)
}

type jobEditRequest struct {
	param.Action
	param.Confirmed
	param.EditValues
	IDs    []tree.ID        `json:"ids,omitempty" minItems:"1" maxItems:"10000" minimum:"1" doc:"The jobs."`
	Filter *param.JobFilter `json:"filter,omitempty" doc:"The live jobs that match every field. An alternative to ids."`
}

func editJobs(ctx context.Context, c *call, in *struct{ Body jobEditRequest }) (out view.Edit, err error) {
	body := in.Body
	edit, ids, err := readEdit(body.EditValues, deadletter.Edit{}, body.IDs, body.Filter != nil)
	if err := cmp.Or(err, c.begin(body.Action)); err != nil {
		return out, err
	}
	sel := ops.JobSelection{Matches: body.Filter != nil}
	sel.IDs, sel.Filter, err = c.selectJobs(ctx, store.ScopeJob,
		param.JobsAction{LiveAction: param.LiveAction{Confirmed: body.Confirmed, IDs: ids}, Filter: body.Filter})
	if err != nil {
		return out, err
	}
	p, err := c.ops.PlanJobEdit(ctx, sel, edit)
	if err != nil {
		return out, err
	}
	err = p.Apply(ctx)
	if !c.limited() { // otherwise selectJobs has counted them
		c.evaluation.LeftOut = p.Result.LeftOut
	}
	p.Result.Evaluation = c.evaluation
	return p.Result, err
}

// readEdit adds a request's values to an edit. It returns the request's IDs, which "each" may supply.
func readEdit(in param.EditValues, common deadletter.Edit, ids []tree.ID, hasFilter bool) (e ops.Edit, _ []tree.ID, _ error) {
	if in.Each != nil && (ids != nil || hasFilter || in.Patch != nil) {
		return e, nil, invalidAt("body.each", errors.New("cannot be used with ids, filter or patch"))
	}
	common.Args, common.Patch, common.Tags, common.Priority, common.MaxAttempts = in.Args, in.Patch, in.Tags, in.Priority, in.MaxAttempts
	common.IfArgs = in.IfArgs
	e.Own, e.Common = map[tree.ID]deadletter.Edit{}, common
	for _, field := range in.Fields {
		e.Common.Fields = append(e.Common.Fields, deadletter.FieldEdit{Path: field.Path, Value: field.Value})
	}
	for _, entry := range in.Each {
		if _, repeated := e.Own[entry.ID]; repeated {
			return e, nil, invalidAt("body.each", fmt.Errorf("job %d is listed more than once", entry.ID))
		}
		own := e.Common
		own.Patch = entry.Patch
		e.Own[entry.ID], ids = own, append(ids, entry.ID)
	}
	return e, ids, nil
}
