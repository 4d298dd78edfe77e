package api

import (
	"context"
	"errors"
	"net/http"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

func (s *server) treeRoutes() {
	register(s, operation{
		ID: "listTrees", Method: http.MethodGet, Path: "/trees", Roles: readers, Scoped: true, Nodes: allNodes,
		Summary:     "List trees",
		Description: "Newest first. Trees that leave the caller's queues are omitted, so a page may be short although another follows.",
	}, listTrees)
	register(s, operation{
		ID: "getTree", Method: http.MethodGet, Path: "/trees/{id}", Roles: readers, Scoped: true,
		Summary:     "Get a job with its descendants",
		Description: "Returns at most 500 jobs, dead and stalled ones first, and counts the others.",
	}, getTree)
	register(s, operation{
		ID: "explainTree", Method: http.MethodGet, Path: "/trees/{id}/explain", Roles: readers,
		Summary: "Explain what a tree is waiting for",
	}, explainTree)
	s.treeResultRoutes()
	s.treeRerunRoutes()
}

type listTreesInput struct {
	param.Columns
	param.Page
	param.TreeList
	Quick bool `query:"quick" doc:"Examine a bounded number of trees, so a page may be short or empty although another follows."`
}

func (c *call) listedTrees(ctx context.Context, in param.TreeList) (out storetype.JobFilter, err error) {
	if in.Stalled.Value() && in.Finished {
		return out, invalidAt("query.finished", errors.New("cannot be used with stalled: a finished tree is never stalled"))
	}
	if in.Incomplete && (in.Stalled.Value() || in.Held.Value()) {
		return out, invalidAt("query.incomplete", errors.New("cannot be used with stalled or held: an incomplete tree has finished"))
	}
	return c.jobFilter(ctx, param.JobFilter{TreeFilter: in.TreeFilter})
}

func listTrees(ctx context.Context, c *call, in *listTreesInput) (out view.Trees, err error) {
	selected, err := c.listedTrees(ctx, in.TreeList)
	if err != nil {
		return out, err
	}
	f := ops.TreeList(selected)
	f.Finished, f.Incomplete, f.Quick, f.Limit, f.Totals = in.Finished, in.Incomplete, in.Quick, in.Size(), true
	var cursor string
	if f.After, cursor, err = spanningCursor[tree.ID](in.Page); err != nil {
		return out, err
	}
	page, err := c.ops.Trees(ctx, f, cursor)
	if err != nil {
		return out, err
	}
	var allowed []store.TreeRow
	for _, t := range page.Rows {
		if err := c.checkTrees(ctx, t.RootID); err == nil {
			allowed = append(allowed, t)
		} else if !isType[*problem](err) {
			return out, err
		}
	}
	out = view.NewTrees(allowed, page.Next)
	out.NextCursor, out.LeftOut = page.Cursor, page.LeftOut
	return out, nil
}

type getTreeInput struct {
	param.JobPath
	Depth    int  `query:"depth" default:"3" minimum:"0" doc:"The levels below the job."`
	Children int  `query:"children" default:"10" minimum:"1" doc:"The children of each parent; reduced to 1,000."`
	Summary  bool `query:"summary" doc:"Add the blocking path and, for each job, its times, subtree totals and children by kind and state."`
}

func getTree(ctx context.Context, c *call, in *getTreeInput) (*view.TreeDetail, error) {
	if err := c.checkTrees(ctx, in.ID); err != nil {
		return nil, err
	}
	t, err := view.ReadTree(ctx, c.store, in.ID, in.Depth, min(in.Children, store.MaxPage))
	if err == nil {
		err = c.ops.AddTreeNeeds(ctx, t)
	}
	if err == nil && in.Summary {
		err = t.Summarize(ctx, c.store)
	}
	return t, err
}

type explainTreeInput struct {
	param.JobPath
	Jobs int `query:"jobs" default:"20" minimum:"1" doc:"How many jobs to explain; reduced to 1,000."`
}

func explainTree(ctx context.Context, c *call, in *explainTreeInput) (view.TreeExplanation, error) {
	e, err := c.store.ExplainTree(ctx, in.ID, min(in.Jobs, store.MaxPage))
	if err != nil {
		return view.TreeExplanation{}, err
	}
	return view.NewTreeExplanation(e), nil
}
