package api

import (
	"cmp"
	"context"
	"errors"
	"net/http"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
)

func (s *server) limitRoutes() {
	register(s, operation{
		ID: "listLimits", Method: http.MethodGet, Path: "/limits", Roles: readers, Nodes: allNodes,
		Summary: "List the concurrency and rate limits of keys",
	}, listLimits)
	register(s, operation{
		ID: "setLimit", Method: http.MethodPost, Path: "/limits/{key}", Roles: operators, Nodes: allNodes,
		Summary:     "Set the limit of a key",
		Description: "Replaces the whole limit, which applies across all workers and queues, and per node in a cluster.",
	}, setLimit)
	register(s, operation{
		ID: "deleteLimit", Method: http.MethodPost, Path: "/limits/{key}/delete", Roles: operators, Nodes: allNodes,
		Summary: "Remove the limit of a key",
	}, deleteLimit)
}

type limitList struct {
	Limits []view.Limit `json:"limits"`
	Next   string       `json:"next" doc:"The cursor of the next page, or empty."`
}

func listLimits(ctx context.Context, c *call, in *param.Page) (limitList, error) {
	rows, err := c.ops.Limits(ctx, in.Cursor, in.Size())
	return limitList{view.List(rows, view.NewLimit), nextCursor(rows, *in, func(l storetype.LimitRow) string { return l.Key })}, err
}

type limitInput[Body any] struct {
	Key  string `path:"key" doc:"The limit key, percent-encoded."`
	Body Body
}

type limitRequest struct {
	param.Action
	MaxRunning int            `json:"max_running,omitempty" minimum:"0" maximum:"1000000" doc:"The maximum number of running jobs."`
	Rate       param.Quantity `json:"rate,omitempty" doc:"The maximum starts per second, or a rate such as 30/min."`
	Burst      float64        `json:"burst,omitempty" doc:"The maximum starts at once; by default, one second's worth."`
}

type limitChange struct {
	view.Limit
	Replaces *view.Limit `json:"replaces,omitempty" doc:"The settings that the key had before, if any."`
}

func setLimit(ctx context.Context, c *call, in *limitInput[limitRequest]) (out limitChange, err error) {
	by, err := c.by(in.Body.Reason)
	if err := cmp.Or(err, invalidAt("path.key", validate.Key(in.Key))); err != nil {
		return out, err
	}
	l := claim.Limit{MaxRunning: in.Body.MaxRunning, Burst: in.Body.Burst}
	if l.Rate, err = input.Rate(cmp.Or(string(in.Body.Rate), "0")); err != nil {
		return out, invalidAt("body.rate", err)
	}
	if l.Burst != 0 && l.Rate == 0 {
		return out, invalidAt("body.burst", errors.New("requires rate"))
	}
	if err := checkLimit(l); err != nil {
		return out, err
	}
	out.Limit = view.NewLimitSettings(in.Key, l.WithDefaults())
	switch old, err := c.ops.LimitOf(ctx, in.Key); {
	case err != nil:
		return out, err
	case old != claim.Limit{}:
		out.Replaces = new(view.NewLimitSettings(in.Key, old))
	}
	if out.Running, out.Parked, err = c.ops.LimitUse(ctx, in.Key); err != nil || in.Body.DryRun {
		return out, err
	}
	return out, c.ops.SetLimit(ctx, in.Key, l, by)
}

// checkLimit checks the rate and then the burst alone, so that an error names its field.
func checkLimit(l claim.Limit) error {
	return cmp.Or(invalidAt("body.rate", claim.Limit{MaxRunning: 1, Rate: l.Rate}.Check()),
		invalidAt("body.burst", claim.Limit{MaxRunning: 1, Burst: l.Burst}.Check()), invalid(l.Check()))
}

func deleteLimit(ctx context.Context, c *call, in *limitInput[param.Action]) (out view.LimitRemoval, err error) {
	by, err := c.by(in.Body.Reason)
	if err := cmp.Or(err, invalidAt("path.key", validate.Key(in.Key))); err != nil {
		return out, err
	}
	if in.Body.DryRun {
		l, err := c.ops.LimitOf(ctx, in.Key)
		return view.LimitRemoval{Key: in.Key, Changed: l != claim.Limit{}}, err
	}
	changed, err := c.ops.Set(ctx, func(st *store.Store) (bool, error) { return st.DeleteLimit(ctx, in.Key, by) })
	return view.LimitRemoval{Key: in.Key, Changed: changed}, err
}
