package api

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strconv"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/store"
)

func (s *server) auditRoutes() {
	register(s, operation{
		ID: "listAudit", Method: http.MethodGet, Path: "/audit", Roles: readers, Nodes: allNodes,
		Summary: "List the audit log",
		Description: "Newest first. With after, oldest first: pass next as after to poll for new rows without missing any. " +
			"In a cluster, keep after at 0 and pass next_cursor as cursor.",
	}, listAudit)
	register(s, operation{
		ID: "listAuditActions", Method: http.MethodGet, Path: "/audit/actions", Roles: readers, Nodes: allNodes,
		Summary: "List the audit log with one entry for each action",
		Description: "Newest first. A page reads rows until it has more actions than the limit, but at most 20,000. " +
			"An action that continues on the next page appears on both.",
	}, listAuditActions)
}

type listAuditActionsInput struct {
	param.Page
	param.AuditFilter
}

type listAuditInput struct {
	param.Page
	param.AuditFilter
	After param.Optional[int64] `query:"after" minimum:"0" doc:"Rows after this row ID, oldest first."`
}

// auditFilter returns the filter for a page, and the cursor that continues a list across nodes.
func (c *call) auditFilter(ctx context.Context, in param.AuditFilter, page param.Page) (f store.AuditFilter, cursor string, err error) {
	f, err = c.ops.AuditFilter(ctx, ops.Values{
		"tree": in.Tree, "job": in.Job, "action": in.Action, "actor": in.Actor, "queue": in.Queue, "since": in.Since, "until": in.Until,
	})
	if err != nil {
		return f, "", c.filterProblem(err)
	}
	if len(f.OneOf.JobIDs) > store.DefaultPage {
		return f, "", problemBadFilter.at("query.job", "expected at most 100 jobs")
	}
	f.Limit = page.Size()
	f.Before, cursor, err = spanningCursor[int64](page)
	return f, cursor, err
}

func listAudit(ctx context.Context, c *call, in *listAuditInput) (out view.Audit, err error) {
	f, cursor, err := c.auditFilter(ctx, in.AuditFilter, in.Page)
	if err != nil {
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

type auditActionList struct {
	Actions []view.AuditAction `json:"actions"`
	Next    string             `json:"next" doc:"The cursor of the next page, or empty."`
}

// maxGroupedRows bounds the rows that a page of actions reads.
const maxGroupedRows = 20_000

func listAuditActions(ctx context.Context, c *call, in *listAuditActionsInput) (out auditActionList, err error) {
	f, cursor, err := c.auditFilter(ctx, in.AuditFilter, in.Page)
	if err != nil {
		return out, err
	}
	var rows []store.AuditRow
	// Grouping starts over each time, so the rows double before it is repeated.
	for enough := in.Size(); len(rows) < maxGroupedRows && len(out.Actions) <= in.Size(); enough = min(2*len(rows), maxGroupedRows) {
		for len(rows) <= enough {
			f.Limit = min(enough+1-len(rows), store.MaxPage)
			page, err := c.ops.Audit(ctx, f, cursor)
			if err != nil {
				return out, err
			}
			rows = append(rows, page.Rows...)
			if page.Next == 0 && page.Cursor == "" {
				return auditActionList{Actions: view.GroupAudit(rows, false)}, nil
			}
			cursor = page.Cursor
			if f.Before = page.Next; cursor != "" {
				f.Before = 0
			}
		}
		out.Actions = view.GroupAudit(rows, true)
	}
	out.Next = cmp.Or(cursor, strconv.FormatInt(f.Before, 10))
	return out, nil
}
