package api

import (
	"context"
	"net/http"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/idscan"
)

func (s *server) countRoutes() {
	counts := func(id, list, rows string) operation {
		return operation{
			ID: id, Method: http.MethodGet, Path: list + "/counts", Roles: readers, Scoped: true, Nodes: allNodes,
			Summary: "Count " + rows + " by a field",
			Description: "A request counts for about a second. If next is set, the response is only a part: continue with that cursor, " +
				"and add up the counts that have the same where. Those sums are lower bounds if other is above zero in any part.",
		}
	}
	register(s, counts("countSearchBy", "/jobs/search", "the matches of a search"), countSearchBy)
	register(s, counts("countJobsBy", "/jobs", "live jobs"), countJobsBy)
	register(s, counts("countTreesBy", "/trees", "trees"), countTreesBy)
	register(s, counts("countDeadLettersBy", "/dead-letters", "dead letters"), countDeadLettersBy)
}

func (c *call) countBy(ctx context.Context, source ops.Source, in param.CountBy) (view.FieldCounts, error) {
	by, err := idscan.ParseColumn(in.By, c.Queues)
	if err != nil {
		return view.FieldCounts{}, problemBadFilter.at("query.by", err.Error())
	}
	return c.ops.CountBy(ctx, ops.CountRequest{Source: source, By: by, Limit: in.Limit, Cursor: in.Cursor})
}

type countSearchInput struct {
	param.CountBy
	param.Search
}

func countSearchBy(ctx context.Context, c *call, in *countSearchInput) (out view.FieldCounts, err error) {
	search, err := c.jobSearch(ctx, in.Search)
	if err != nil {
		return out, err
	}
	return c.countBy(ctx, ops.SearchSource(search), in.CountBy)
}

type countJobsInput struct {
	param.CountBy
	param.JobFilter
}

func countJobsBy(ctx context.Context, c *call, in *countJobsInput) (out view.FieldCounts, err error) {
	f, err := c.jobFilter(ctx, in.JobFilter)
	if err != nil {
		return out, err
	}
	return c.countBy(ctx, ops.LiveSource(f), in.CountBy)
}

type countTreesInput struct {
	param.CountBy
	param.TreeList
}

func countTreesBy(ctx context.Context, c *call, in *countTreesInput) (out view.FieldCounts, err error) {
	f, err := c.listedTrees(ctx, in.TreeList)
	if err != nil {
		return out, err
	}
	return c.countBy(ctx, ops.TreeSource(f, in.Finished, in.Incomplete), in.CountBy)
}

type countDeadLettersInput struct {
	param.CountBy
	param.DeadFilter
	Dismissed bool `query:"dismissed" doc:"Count dismissed entries instead."`
}

func countDeadLettersBy(ctx context.Context, c *call, in *countDeadLettersInput) (out view.FieldCounts, err error) {
	c.ops.Dismissed = in.Dismissed
	f, err := c.deadFilter(ctx, in.DeadFilter)
	if err != nil {
		return out, err
	}
	return c.countBy(ctx, ops.DeadSource(f, in.Dismissed), in.CountBy)
}
