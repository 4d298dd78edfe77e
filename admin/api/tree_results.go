package api

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/store/inspect/browse"
	"github.com/coppicehq/coppice/internal/util/export"
)

// maxExports bounds the memory of concurrent exports, each of which holds a page of rows.
const maxExports = 16

func (s *server) treeResultRoutes() {
	op := operation{
		ID: "listResults", Method: http.MethodGet, Path: "/trees/{id}/results", Roles: readers, Scoped: true,
		Stream:  []string{export.JSONLines.ContentType(), export.CSV.ContentType()},
		Summary: "Export the results of a job's children",
		Description: "One row for each live, dead or finished child, oldest first: id, key, kind, state, args, result and error. " +
			"Encrypted values are sent as they are stored. A failure after the first row aborts the connection.",
	}
	register(s, op, func(ctx context.Context, c *call, in *listResultsInput) (func(huma.Context), error) {
		if err := s.admitExport(ctx); err != nil {
			return nil, err
		}
		results, err := openResults(ctx, c, in)
		return func(huma.Context) { sendResults(ctx, c, op, in, results) }, err
	})
}

type listResultsInput struct {
	param.JobPath
	Format  export.Format `query:"format" default:"jsonl" enum:"jsonl,csv" doc:"JSON Lines or CSV."`
	Partial bool          `query:"partial" doc:"Export even if some children are no longer stored. The header Coppice-Missing-Children counts them."`
}

func openResults(ctx context.Context, c *call, in *listResultsInput) (ops.Results, error) {
	ctx, cancel := context.WithTimeout(ctx, c.server.config.Timeout)
	defer cancel()
	results, err := c.ops.OpenResults(ctx, in.ID)
	if err != nil {
		return results, err
	}
	outside := problemScope.errorf("the job, or one of its children, is in a queue that these credentials do not cover")
	if c.checkQueues(results.Queues...) != nil {
		return results, outside
	}
	if err := results.Incomplete(); err != nil && !in.Partial {
		return results, problemIncomplete.errorf("%v; set partial=true to export the others", err)
	}
	if c.limited() {
		results.Restrict = func(child *browse.ChildResult) error {
			if !c.allows(child.Queue) { // an edit has moved it
				return outside
			}
			child.Error = c.withoutForeignError(child.Error)
			return nil
		}
	}
	return results, nil
}

func sendResults(ctx context.Context, c *call, op operation, in *listResultsInput, results ops.Results) {
	header, name := c.writer.Header(), fmt.Sprintf("results-%d", in.ID)
	if results.Missing() > 0 {
		header.Set("Coppice-Missing-Children", strconv.FormatInt(results.Missing(), 10))
		name += "-partial"
	}
	c.sendExport(ctx, op, name, in.Format, func(out io.Writer) error { return results.Write(ctx, out, in.Format) })
}

// admitExport counts an export until its request ends, and refuses one too many.
func (s *server) admitExport(ctx context.Context) error {
	context.AfterFunc(ctx, func() { s.exports.Add(-1) })
	if s.exports.Add(1) > maxExports {
		return problemTooMany.errorf("the server is already sending %d exports", maxExports)
	}
	return nil
}

// sendExport responds with a file. A failure after its first bytes aborts the connection.
func (c *call) sendExport(ctx context.Context, op operation, name string, format export.Format, write func(io.Writer) error) {
	header := c.writer.Header()
	header.Set("Content-Type", format.ContentType())
	header.Set("Content-Disposition", fmt.Sprintf(`attachment; filename="%s.%s"`, name, format))
	out := &download{call: c}
	if err := write(out); err != nil {
		p := c.server.problemFor(ctx, op, err)
		if out.started {
			panic(http.ErrAbortHandler)
		}
		header.Del("Content-Disposition")
		p.write(c.writer)
	}
}

// download is a response that may take any time, as long as the client keeps reading.
type download struct {
	call    *call
	started bool
}

func (d *download) Write(data []byte) (int, error) {
	d.started = true
	control := http.NewResponseController(d.call.writer)
	_ = control.SetWriteDeadline(time.Now().Add(d.call.server.config.Timeout)) // not every ResponseWriter has deadlines
	n, err := d.call.writer.Write(data)
	_ = control.Flush() // the next write repeats an error
	return n, err
}
