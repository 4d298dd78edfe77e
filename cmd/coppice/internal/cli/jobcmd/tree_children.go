package jobcmd

import (
	"context"
	"fmt"
	"slices"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/inspect/browse"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// listChildren prints every child of a job whose ID is greater than after and that meets the conditions, a page at a time, as a
// table or as JSON lines.
func listChildren(ctx context.Context, a *app.App, st *store.Store, id, after tree.ID, conditions []string) error {
	job, err := st.Job(ctx, id)
	if err != nil {
		return app.NotFound(err, "job", id)
	}
	filter, listed := childConditions{parent: id, where: conditions}, false
	for first := true; first || after != 0; first = false {
		var rows []store.ChildRow
		rows, after, err = st.Children(ctx, job.RootID, id, after, store.MaxPage)
		if err == nil {
			rows, err = filter.apply(ctx, st, rows)
		}
		if err != nil {
			return err
		}
		switch {
		case a.Flags.JSON:
			for _, r := range rows {
				if err := a.WriteJSONLine(view.NewChild(r)); err != nil {
					return err
				}
			}
		case len(rows) > 0:
			if err := writeChildren(a, rows, !listed); err != nil {
				return err
			}
			listed = true
		case after == 0 && !listed:
			fmt.Fprintf(a.Err, "no children found for job %d\n", id)
		}
	}
	a.WarnOfUnevaluated(filter.leftOut, "job")
	s := &ops.Session{Store: st, OnWarning: a.WarnOfFilter}
	return s.ReviewWhere(ctx, append(conditions, "parent="+id.String()), ops.SearchSource(browse.Search{}), true)
}

// childConditions applies --where to the pages of a job's children.
type childConditions struct {
	parent  tree.ID
	where   []string
	leftOut view.LeftOut
}

// apply searches the IDs that a page spans, and returns the rows that match.
func (c *childConditions) apply(ctx context.Context, st *store.Store, rows []store.ChildRow) ([]store.ChildRow, error) {
	if len(c.where) == 0 || len(rows) == 0 {
		return rows, nil
	}
	onPage := []string{fmt.Sprintf("parent=%d", c.parent), fmt.Sprintf("id>=%d", rows[0].ID)}
	search := store.JobSearch{Where: slices.Concat(onPage, c.where), Before: rows[len(rows)-1].ID + 1, Limit: store.MaxPage}
	matches := map[tree.ID]bool{}
	for search.Before > rows[0].ID {
		found, err := st.SearchJobs(ctx, search)
		if err != nil {
			return nil, err
		}
		for _, job := range found.Jobs {
			matches[job.ID] = true
		}
		c.leftOut.Unevaluated += found.Unevaluated
		search.Before = found.Next
	}
	return slices.DeleteFunc(rows, func(r store.ChildRow) bool { return !matches[r.ID] }), nil
}

// writeChildren prints one page. Each page has its own column widths, and only the first has headings.
func writeChildren(a *app.App, rows []store.ChildRow, headings bool) error {
	t := term.NewTable("job>", "state", "kind~", "key~", "children>", "attempts>", "error")
	if !headings {
		t.OmitHeadings()
	}
	for _, r := range rows {
		children := "-"
		if r.Round > 0 {
			children = human.Count(TotalChildren(view.NewCounters(r.Counters)))
		}
		failure := string(r.Reason)
		if r.LastError != "" {
			if failure != "" {
				failure += ": "
			}
			failure += human.OneLine(r.Headline(), 100)
		}
		t.AddRow(
			r.ID, a.PaintState(r.State), human.OneLine(r.Kind, 40), human.OneLine(r.ChildKey, 60), children,
			fmt.Sprintf("%d/%d", r.Attempt, r.MaxAttempts), failure,
		)
	}
	return a.WriteTable(t)
}
