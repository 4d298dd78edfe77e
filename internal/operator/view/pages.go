package view

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
)

// Pages says how far a paged job has got.
type Pages struct {
	Read   int             `json:"read"`             // including those without items
	Items  int             `json:"items"`            // the children of these pages
	More   bool            `json:"more"`             // another page follows, so the total is not known
	Cursor json.RawMessage `json:"cursor,omitempty"` // of the next page; lists of jobs leave it out
}

func newPages(paged, more bool, round int, c storetype.Counters) *Pages {
	if !paged {
		return nil
	}
	return &Pages{Read: round, Items: c.Pending + c.Completed + c.Dead + c.Cancelled + c.Removed, More: more}
}

// PagesOf returns the pages of a job with their cursor, or nil if it is not a paged job that has read one.
func PagesOf(j *store.JobRow) *Pages {
	pages := newPages(j.Paged, j.MorePages, j.Round, j.Counters)
	if pages == nil || !pages.More {
		return pages
	}
	var at jobsql.PagePosition
	if json.Unmarshal(j.Checkpoint, &at) != nil { // it is encrypted or hidden, which the value itself says
		at.Cursor = j.Checkpoint
	}
	pages.Cursor = at.Cursor
	return pages
}

// maxCursors is how many cursors a tree's view has. Each takes a query.
const maxCursors = 20

// addPages says whether the tree will grow, and adds the cursors of its topmost paged jobs.
func (t *TreeDetail) addPages(ctx context.Context, st *store.Store) (err error) {
	if t.MorePages, err = jobsql.ReadMorePages(ctx, pgdb.Of(st), t.Tree); err != nil {
		return err
	}
	left := maxCursors
	for todo := []*Branch{&t.Job}; len(todo) > 0 && left > 0; todo = todo[1:] {
		b := todo[0]
		todo = append(todo, pgdb.Pointers(b.Children)...)
		if b.Pages == nil || !b.Pages.More {
			continue
		}
		left--
		job, err := st.Job(ctx, b.ID)
		switch {
		case errors.Is(err, store.ErrNotFound): // it has ended since, without a history
		case err != nil:
			return err
		case job.Round == b.Pages.Read: // otherwise the cursor is that of a later page
			b.Pages.Cursor = PagesOf(job).Cursor
		}
	}
	return nil
}
