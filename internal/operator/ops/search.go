package ops

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/idscan"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/browse"
	"github.com/coppicehq/coppice/internal/util/export"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// SearchJobs is [store.Store.SearchJobs] for all nodes. It also returns the [Page.Cursor].
func (s *Session) SearchJobs(ctx context.Context, f browse.Search, cursor string) (store.SearchResult, string, error) {
	var mu sync.Mutex // protects parts
	var parts []browse.Found
	page, err := idList[browse.Search, store.JobSummary, tree.ID]{
		read: func(st *store.Store, ctx context.Context, f browse.Search) ([]store.JobSummary, tree.ID, error) {
			found, err := browse.Find(ctx, pgdb.Of(st), f)
			if err != nil {
				return nil, 0, fmt.Errorf("search jobs: %w", err)
			}
			mu.Lock()
			parts = append(parts, found)
			mu.Unlock()
			rows, err := st.Summaries(ctx, found.IDs)
			return rows, found.Next, err
		},
		limit: f.Limit, within: pgdb.SliceOf(f.ID), newestFirst: true,
		from: func(f *browse.Search) *tree.ID { return &f.Before },
		key:  func(r store.JobSummary) (tree.ID, time.Time) { return r.ID, r.CreatedAt },
	}.page(ctx, s, f, cursor)
	if err == nil && f.Before == 0 && cursor == "" {
		err = s.ReviewWhere(ctx, f.Where, SearchSource(f), true)
	}
	out := store.SearchResult{Jobs: page.Rows, Next: page.Next}
	for _, found := range parts {
		if page.Cursor != "" {
			found.Unevaluated = unevaluatedWithin(found, page.Rows)
		}
		out.Examined += found.Examined
		out.Remaining += found.Remaining
		out.Unevaluated += found.Unevaluated
	}
	return out, page.Cursor, err
}

// unevaluatedWithin returns a node's share of a merged page's count. If the page had no room for all of its matches, the node
// continues after the last that was taken, and the next page counts the older jobs.
func unevaluatedWithin(found browse.Found, page []store.JobSummary) int64 {
	last := -1
	for _, job := range page {
		last = max(last, slices.Index(found.IDs, job.ID))
	}
	switch last {
	case len(found.IDs) - 1:
		return found.Unevaluated
	case -1:
		return 0
	}
	return found.UnevaluatedAbove[last]
}

// ShowFields adds the short form of the args, and the given columns, to the rows of a list.
func (s *Session) ShowFields(ctx context.Context, list view.Listed, columns []idscan.Column) error {
	rows := list.ShownRows()
	if len(rows) == 0 {
		return nil
	}
	return s.IDsByNode(ctx, pgdb.Column(rows, func(r view.ShownRow) tree.ID { return r.ID }), func(node *Session, ids []tree.ID) error {
		found, err := browse.ReadValues(ctx, node.db(), ids, columns)
		for _, row := range rows {
			if values, ok := found[row.ID]; ok {
				*row.Shown = view.Shown(values)
			}
		}
		return err
	})
}

// JobExport describes an export of all matches of a search.
type JobExport struct {
	Search   browse.Search
	Format   export.Format
	Columns  []idscan.Column       // from [browse.ExportColumns]
	Progress func(remaining int64) // is told how many ids are left; may be nil

	// ToFile says that the output exists even if nothing is written to it. Left empty after a failure, it would look like an export
	// without matches.
	ToFile bool
}

// ExportJobs writes the matches of one node after another. It needs all nodes, because a file cannot say that it is incomplete.
// Errors: [*jobsql.HiddenError].
func (s *Session) ExportJobs(ctx context.Context, out io.Writer, r JobExport) (rows int64, left view.LeftOut, err error) {
	scans, err := s.startScans(ctx, SearchSource(r.Search), nil)
	if err == nil {
		err = s.RequireAll(ctx)
	}
	if err == nil {
		err = s.ReviewWhere(ctx, r.Search.Where, SearchSource(r.Search), true)
	}
	if err == nil {
		err = s.refuseHidden(ctx, r.Search)
	}
	if err != nil {
		return 0, left, err
	}
	file := browse.NewExport(out, r.Format, r.Columns)
	if r.ToFile {
		file.AlwaysMarkFailure()
	}
	for _, scan := range scans {
		for err == nil && !scan.Done() {
			if r.Progress != nil {
				r.Progress(remainingIDs(scans))
			}
			err = scan.node.Node.Wrap(file.Step(ctx, scan.node.db(), scan.Scan))
		}
	}
	return file.Rows, view.LeftOut{Unevaluated: file.Unevaluated}, file.Finish(err)
}

// refuseHidden fails if a search has a match in a queue whose data the session's store withholds.
func (s *Session) refuseHidden(ctx context.Context, f browse.Search) error {
	byNode, err := Each(ctx, s, func(node *Session) (jobsql.Withheld, error) { return jobsql.ReadWithheld(ctx, node.db()) })
	if err != nil {
		return err
	}
	withheld := jobsql.Withheld(slices.Compact(slices.Sorted(slices.Values(slices.Concat(byNode...)))))
	for _, queue := range withheld.Among(f.Queues) {
		f.Queues = []string{queue}
		scans, err := s.startScans(ctx, SearchSource(f), nil)
		if err != nil {
			return err
		}
		for _, scan := range scans {
			for !scan.Done() {
				if found, err := scan.Matches(ctx); err != nil || len(found.IDs) > 0 {
					return cmp.Or(scan.node.Node.Wrap(err), withheld.Refuse(queue))
				}
			}
		}
	}
	return nil
}

// JobFields lists the fields of conditions, and the paths that the newest matches of a search have. For queues, see [idscan.NewColumn].
func (s *Session) JobFields(ctx context.Context, f browse.Search, queues []string) (view.JobFields, error) {
	columns, err := browse.ParseShown([]string{"args", "result", "checkpoint", "root.args"}, queues)
	if err != nil {
		return view.JobFields{}, err
	}
	paths, err := Each(ctx, s, func(node *Session) ([]string, error) {
		q, err := browse.Query(ctx, node.db(), f)
		if err != nil {
			return nil, err
		}
		return browse.Paths(ctx, node.db(), q, columns)
	})
	return view.NewJobFields(slices.Compact(slices.Sorted(slices.Values(slices.Concat(paths...))))), err
}
