package api

import (
	"context"
	"errors"
	"net/http"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/store"
)

func (s *server) auditRoutes() {
	register(s, operation{
		ID: "listAudit", Method: http.MethodGet, Path: "/audit", Roles: readers,
		Summary:     "List the audit log",
		Description: "Newest first. With after, oldest first: pass next as after to poll for new rows without missing any.",
	}, listAudit)
}

type listAuditInput struct {
	param.Page
	Tree   param.Numbers         `query:"tree,explode" doc:"On a tree that contains one of these jobs."`
	Job    param.Numbers         `query:"job,explode" doc:"On one of these jobs, its ancestors or its tree."`
	Action param.Strings         `query:"action,explode" doc:"One of these actions, such as restore."`
	Actor  param.Strings         `query:"actor,explode" doc:"By one of these actors."`
	Queue  param.Strings         `query:"queue,explode" doc:"On one of these queues or its jobs."`
	Since  param.Strings         `query:"since,explode" doc:"At or after this time, or within an age such as 2h."`
	Until  param.Strings         `query:"until,explode" doc:"Before this time or age."`
	After  param.Optional[int64] `query:"after" minimum:"0" doc:"Rows after this row ID, oldest first."`
}

func listAudit(ctx context.Context, c *call, in *listAuditInput) (out view.Audit, err error) {
	lists := store.AuditLists{Actors: in.Actor, Queues: in.Queue}
	f := store.AuditFilter{Limit: in.Size(), OneOf: &lists}
	if f.Before, err = cursorID[int64](in.Page); err != nil {
		return out, err
	}
	if lists.Actions, err = input.Actions(in.Action); err != nil {
		return out, problemBadFilter.at("query.action", err.Error())
	}
	if lists.JobIDs, err = input.JobIDs(in.Job, input.IDs); err != nil {
		return out, problemBadFilter.at("query.job", err.Error())
	}
	if lists.RootIDs, err = input.JobIDs(in.Tree, input.IDs); err != nil {
		return out, problemBadFilter.at("query.tree", err.Error())
	}
	if len(lists.JobIDs) > store.DefaultPage {
		return out, problemBadFilter.at("query.job", "expected at most 100 jobs")
	}
	if lists.RootIDs, err = c.rootsOf(ctx, lists.RootIDs); err != nil {
		return out, err
	}
	if in.Since != nil || in.Until != nil {
		now, err := c.store.Now(ctx)
		if err != nil {
			return out, err
		}
		f.Since, f.Until, err = input.TimeRange(in.Since, in.Until, now)
		if field, ok := errors.AsType[*input.FieldError](err); ok {
			return out, problemBadFilter.at("query."+field.Field, field.Err.Error())
		}
	}
	var rows []store.AuditRow
	var next int64
	switch after := in.After.Get(); {
	case after == nil:
		rows, next, err = c.store.Audit(ctx, f)
	case f.Before != 0:
		err = invalidAt("query.after", errors.New("cannot be used with cursor"))
	default:
		rows, next, err = c.store.AuditAfter(ctx, *after, f)
	}
	return view.NewAudit(rows, next), err
}
