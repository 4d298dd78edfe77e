package ops

import (
	"context"
	"io"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/browse"
	"github.com/coppicehq/coppice/internal/util/export"
	"github.com/coppicehq/coppice/tree"
)

// Results is an export of a job's children. A front end refuses one that is incomplete, unless its user accepts that.
type Results struct {
	*browse.Results
	Restrict func(*browse.ChildResult) error // may change or refuse each child; nil: none

	withheld jobsql.Withheld
}

// OpenResults counts the children of a job. Errors: store.ErrNotFound.
func (s *Session) OpenResults(ctx context.Context, id tree.ID) (Results, error) {
	results, err := browse.OpenResults(ctx, s.db(), id)
	if err != nil {
		return Results{}, err
	}
	withheld, err := jobsql.ReadWithheld(ctx, s.db())
	return Results{Results: results, withheld: withheld}, err
}

// Write writes a row for each child. After an error, the output is empty or ends with a line that does not parse.
// Errors: [*jobsql.HiddenError].
func (r Results) Write(ctx context.Context, out io.Writer, format export.Format) error {
	if err := r.withheld.Refuse(r.Queues...); err != nil {
		return err
	}
	w := export.NewWriter(out, format, "id", "key", "kind", "state", "args", "result", "error")
	for c, err := range r.All(ctx) {
		if err == nil && r.Restrict != nil {
			err = r.Restrict(&c)
		}
		if c.Skipped {
			c.State = "skipped"
		}
		if err == nil {
			err = w.Write(c.ID, pgdb.OrNull(c.Key), c.Kind, c.State, c.Args, c.Result, pgdb.OrNull(c.Error))
		}
		if err != nil {
			return w.Finish(err)
		}
	}
	return w.Finish(nil)
}
