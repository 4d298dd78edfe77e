package api

import (
	"context"
	"io"
	"net/http"
	"strconv"

	"github.com/danielgtaylor/huma/v2"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/internal/store/recovery/archive"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/export"
)

type exportDeadLettersInput struct {
	param.DeadFilter
	Format    export.Format `query:"format" default:"jsonl" enum:"jsonl,csv" doc:"JSON Lines or CSV."`
	Dismissed bool          `query:"dismissed" doc:"Export dismissed entries instead."`
}

func (s *server) deadExportRoutes() {
	op := operation{
		ID: "exportDeadLetters", Method: http.MethodGet, Path: "/dead-letters/export", Roles: readers, Scoped: true, Nodes: allNodes,
		Stream:  []string{export.JSONLines.ContentType(), export.CSV.ContentType()},
		Summary: "Export dead letters",
		Description: "One row for each match, oldest first, with its args, attempts and logs. " +
			"Encrypted values are sent as they are stored. A failure after the first row aborts the connection. " +
			"The header " + unevaluatedHeader + " counts the dead letters for which where cannot be evaluated, if there are any.",
	}
	register(s, op, func(ctx context.Context, c *call, in *exportDeadLettersInput) (func(huma.Context), error) {
		if err := s.admitExport(ctx); err != nil {
			return nil, err
		}
		limited, cancel := context.WithTimeout(ctx, s.config.Timeout)
		defer cancel()
		c.ops.Dismissed = in.Dismissed
		filter, err := c.deadFilter(limited, in.DeadFilter)
		if err == nil {
			err = c.reportUnevaluated(limited, filter)
		}
		if err == nil {
			err = c.ops.RequireAll(limited)
		}
		o := archive.Options{Format: in.Format, Dismissed: in.Dismissed}
		if c.limited() {
			o.Include, o.Conceal, o.ConcealMeta = c.allows, c.withoutForeignError, c.withoutForeignJob
		}
		return func(huma.Context) {
			c.sendExport(ctx, op, "dead-letters", in.Format, func(out io.Writer) error {
				_, err := c.ops.Export(ctx, out, filter, o)
				return err
			})
		}, err
	})
}

const unevaluatedHeader = "Coppice-Unevaluated"

// reportUnevaluated counts the unevaluated dead letters in a header, for a response whose body has no place for that.
func (c *call) reportUnevaluated(ctx context.Context, f deadletter.DeadFilter) error {
	leftOut, err := c.ops.UnevaluatedDead(ctx, f, false)
	if leftOut.Unevaluated > 0 {
		c.writer.Header().Set(unevaluatedHeader, strconv.FormatInt(leftOut.Unevaluated, 10))
	}
	return err
}
