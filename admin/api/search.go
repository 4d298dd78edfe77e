package api

import (
	"context"
	"io"
	"net/http"
	"strconv"

	"github.com/danielgtaylor/huma/v2"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/inspect/browse"
	"github.com/coppicehq/coppice/internal/util/export"
	"github.com/coppicehq/coppice/tree"
)

func (s *server) searchRoutes() {
	register(s, operation{
		ID: "searchJobs", Method: http.MethodGet, Path: "/jobs/search", Roles: readers, Scoped: true, Nodes: allNodes,
		Summary: "Search live, dead and finished jobs",
		Description: "Newest first. A request examines at most 100,000 jobs or, with where, searches for about a second. " +
			"A page may therefore be short or empty although another follows. Each page counts its own unevaluated jobs. " +
			"The args of hidden queues never match.",
	}, searchJobs)
	register(s, operation{
		ID: "listJobFields", Method: http.MethodGet, Path: "/jobs/fields", Roles: readers, Scoped: true, Nodes: allNodes,
		Summary: "List the fields of conditions", Description: "Includes the keys in the args and results of a search's newest matches.",
	}, listJobFields)
	s.searchExportRoute()
	s.countRoutes()
}

// jobSearch resolves a search, and keeps it to the caller's queues.
func (c *call) jobSearch(ctx context.Context, in param.Search) (search browse.Search, err error) {
	search = browse.Search{ID: in.ID, Kinds: in.Kind, Tags: in.Tag, Args: in.Args, Text: in.Text}
	if search.States, err = input.Names("state", in.State, tree.States()); err != nil {
		return search, problemBadFilter.at("query.state", err.Error())
	}
	if search.Queues, err = c.queueFilter(in.Queue); err != nil {
		return search, err
	}
	search.Where, err = c.resolveWhere(ctx, "query.where", in.Where)
	return search, err
}

type searchJobsInput struct {
	param.Page
	param.Search
	param.Columns
}

func searchJobs(ctx context.Context, c *call, in *searchJobsInput) (out view.SearchResult, err error) {
	search, err := c.jobSearch(ctx, in.Search)
	if err != nil {
		return out, err
	}
	var cursor string
	if search.Before, cursor, err = spanningCursor[tree.ID](in.Page); err != nil {
		return out, err
	}
	search.Limit = in.Size()
	found, cursor, err := c.ops.SearchJobs(ctx, search, cursor)
	out = view.NewSearchResult(found)
	out.NextCursor, out.Where = cursor, search.Where
	return out, err
}

func listJobFields(ctx context.Context, c *call, in *struct{ param.Search }) (view.JobFields, error) {
	search, err := c.jobSearch(ctx, in.Search)
	if err != nil {
		return view.JobFields{}, err
	}
	return c.ops.JobFields(ctx, search, c.Queues)
}

// showFields completes the rows of a response, if the request has [param.Columns]. Both are pointers.
func (c *call) showFields(ctx context.Context, request, response any) error {
	in, ok := request.(interface{ Shown() []string })
	if !ok {
		return nil
	}
	columns, err := browse.ParseShown(in.Shown(), c.Queues)
	if err != nil {
		return problemBadFilter.at("query.show", err.Error())
	}
	return c.ops.ShowFields(ctx, response.(view.Listed), columns)
}

type exportJobsInput struct {
	param.Search
	Show   param.Strings `query:"show,explode" doc:"Add these fields as columns, such as args.site."`
	Format export.Format `query:"format" default:"jsonl" enum:"jsonl,csv" doc:"JSON Lines or CSV."`
}

func (s *server) searchExportRoute() {
	op := operation{
		ID: "exportJobs", Method: http.MethodGet, Path: "/jobs/search/export", Roles: readers, Scoped: true, Nodes: allNodes,
		Stream:  []string{export.JSONLines.ContentType(), export.CSV.ContentType()},
		Summary: "Export all matches of a search",
		Description: "One row for each match, with its args, result and error. Encrypted values are sent as they are stored. " +
			"A failure after the first row aborts the connection. " +
			"The trailer " + unevaluatedHeader + " counts the jobs for which the search cannot be evaluated.",
	}
	register(s, op, func(ctx context.Context, c *call, in *exportJobsInput) (func(huma.Context), error) {
		if err := s.admitExport(ctx); err != nil {
			return nil, err
		}
		columns, err := browse.ExportColumns(in.Show, c.Queues)
		if err != nil {
			return nil, problemBadFilter.at("query.show", err.Error())
		}
		limited, cancel := context.WithTimeout(ctx, s.config.Timeout)
		defer cancel()
		search, err := c.jobSearch(limited, in.Search)
		return func(huma.Context) {
			c.writer.Header().Set("Trailer", unevaluatedHeader)
			c.sendExport(ctx, op, "jobs", in.Format, func(out io.Writer) error {
				_, left, err := c.ops.ExportJobs(ctx, out, ops.JobExport{Search: search, Format: in.Format, Columns: columns})
				if err == nil {
					_, err = out.Write(nil) // renews the write deadline, which may have passed while the scan found nothing
					c.writer.Header().Set(unevaluatedHeader, strconv.FormatInt(left.Unevaluated, 10))
				}
				return err
			})
		}, err
	})
}
