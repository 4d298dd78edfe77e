package api

import (
	"context"
	"errors"
	"net/http"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/internal/ops"
	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/store"
)

func (s *server) auditRoutes() {
	register(s, operation{
		ID: "listAudit", Method: http.MethodGet, Path: "/audit", Roles: readers, Nodes: allNodes,
		Summary: "List the audit log",
		Description: "Newest first. With after, oldest first: pass next as after to poll for new rows without missing any. " +
			"In a cluster, keep after at 0 and pass next_cursor as cursor.",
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
	f, err := c.ops.AuditFilter(ctx, ops.Values{
		"tree": in.Tree, "job": in.Job, "action": in.Action, "actor": in.Actor, "queue": in.Queue, "since": in.Since, "until": in.Until,
	})
	if err != nil {
		return out, c.filterProblem(err)
	}
	if len(f.OneOf.JobIDs) > store.DefaultPage {
		return out, problemBadFilter.at("query.job", "expected at most 100 jobs")
	}
	f.Limit = in.Size()
	var cursor string
	if f.Before, cursor, err = spanningCursor[int64](in.Page); err != nil {
		return out, err
	}
	var page ops.Page[store.AuditRow, int64]
	switch after := in.After.Get(); {
	case after == nil:
		page, err = c.ops.Audit(ctx, f, cursor)
	case f.Before != 0:
		err = invalidAt("query.after", errors.New("cannot be used with cursor"))
	default:
		page, err = c.ops.AuditAfter(ctx, *after, f, cursor)
	}
	out = view.NewAudit(page.Rows, page.Next)
	out.NextCursor = page.Cursor
	return out, err
}
