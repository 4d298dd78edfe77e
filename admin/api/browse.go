package api

import (
	"context"
	"net/http"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/inspect/browse"
	"github.com/coppicehq/coppice/tree"
)

func (s *server) browseRoutes() {
	register(s, operation{
		ID: "listJobChildren", Method: http.MethodGet, Path: "/jobs/{id}/children", Roles: readers, Scoped: true,
		Summary:     "List the children of a job",
		Description: "Oldest first, from a position or a cursor. With a state, a page may be short although another follows.",
	}, listJobChildren)
	register(s, operation{
		ID: "getJobPath", Method: http.MethodGet, Path: "/jobs/{id}/path", Roles: readers, Scoped: true,
		Summary: "Get the path from the root to a job",
	}, getJobPath)
	register(s, operation{
		ID: "getNextDeadJob", Method: http.MethodGet, Path: "/jobs/{id}/next-dead", Roles: readers, Scoped: true,
		Summary: "Get the path to the next dead letter in a job's tree",
		Description: "Dead letters are ordered by parent and ID. From the root, it finds the first or the last. " +
			"The path is empty if there is none.",
	}, getNextDeadJob)
	s.searchRoutes()
}

type listJobChildrenInput struct {
	param.Columns
	param.JobPath
	param.Page
	State    string `query:"state" doc:"Only children in this state."`
	Position int64  `query:"position" minimum:"0" doc:"How many matching children to skip, instead of a cursor."`
}

func listJobChildren(ctx context.Context, c *call, in *listJobChildrenInput) (out view.ChildPage, err error) {
	f := browse.ChildFilter{Position: in.Position, Limit: in.Size()}
	if f.After, err = cursorID[tree.ID](in.Page); err != nil {
		return out, err
	}
	if in.State != "" {
		if f.State, err = input.Name("state", in.State, tree.States()); err != nil {
			return out, problemBadFilter.at("query.state", err.Error())
		}
	}
	if err := c.checkTrees(ctx, in.ID); err != nil {
		return out, err
	}
	page, err := browse.Children(ctx, c.db, in.ID, f)
	if err != nil {
		return out, err
	}
	children, err := c.store.Summaries(ctx, page.IDs)
	return view.NewChildPage(page, children), err
}

func getJobPath(ctx context.Context, c *call, in *param.JobPath) (out view.Path, err error) {
	if err := c.checkTrees(ctx, in.ID); err != nil {
		return out, err
	}
	path, err := c.store.Path(ctx, in.ID)
	return view.NewPath(path), err
}

type getNextDeadJobInput struct {
	param.JobPath
	Previous bool `query:"previous" doc:"Search backward."`
}

func getNextDeadJob(ctx context.Context, c *call, in *getNextDeadJobInput) (out view.Path, err error) {
	if err := c.checkTrees(ctx, in.ID); err != nil {
		return out, err
	}
	id, err := browse.NextDead(ctx, c.db, in.ID, in.Previous)
	if err != nil || id == 0 {
		return view.NewPath(nil), err
	}
	path, err := c.store.Path(ctx, id)
	return view.NewPath(path), err
}
