package api

import (
	"cmp"
	"context"
	"net/http"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func (s *server) impactRoutes() {
	register(s, operation{
		ID: "getSubject", Method: http.MethodGet, Path: "/subjects/{subject}", Roles: readers, Nodes: allNodes,
		Summary: "Get the worst impact of a subject's live and dead jobs", Description: "A subject without jobs has the impact none.",
	}, getSubject)
	register(s, operation{
		ID: "listOrigins", Method: http.MethodGet, Path: "/origins", Roles: readers, Nodes: allNodes,
		Summary: "List the impacts of origins", Description: "Jobs of an origin that is not listed are degraded.",
	}, listOrigins)
	register(s, operation{
		ID: "setOrigin", Method: http.MethodPost, Path: "/origins/{origin}", Roles: operators, Nodes: allNodes,
		Summary: "Set the impact of an origin",
	}, setOrigin)
	register(s, operation{
		ID: "deleteOrigin", Method: http.MethodPost, Path: "/origins/{origin}/delete", Roles: operators, Nodes: allNodes,
		Summary: "Remove the impact of an origin", Description: "Its jobs become degraded.",
	}, deleteOrigin)
}

type subjectInput struct {
	Subject string `path:"subject" doc:"The subject, percent-encoded."`
}

func getSubject(ctx context.Context, c *call, in *subjectInput) (view.SubjectImpact, error) {
	if err := invalidAt("path.subject", validate.Key(in.Subject)); err != nil {
		return view.SubjectImpact{}, err
	}
	found, err := c.ops.Subject(ctx, in.Subject)
	return view.NewSubjectImpact(in.Subject, found), err
}

func listOrigins(ctx context.Context, c *call, _ *struct{}) (view.Origins, error) {
	impacts, err := c.ops.Impacts(ctx)
	return view.NewOrigins(impacts), err
}

type originInput[Body any] struct {
	Origin string `path:"origin" doc:"The origin, percent-encoded."`
	Body   Body
}

type originRequest struct {
	param.Action
	Impact string `json:"impact" enum:"none,degraded,blocking"`
}

func setOrigin(ctx context.Context, c *call, in *originInput[originRequest]) (out view.OriginChange, err error) {
	by, err := c.by(in.Body.Reason)
	impact, badImpact := input.Name("impact", in.Body.Impact, tree.Impacts())
	if err := cmp.Or(err, invalidAt("path.origin", validate.Kind(in.Origin)), invalidAt("body.impact", badImpact)); err != nil {
		return out, err
	}
	before, err := c.ops.Impacts(ctx)
	out = view.OriginChange{Origin: in.Origin, Impact: impact, Changed: before[in.Origin] != impact}
	if err != nil || in.Body.DryRun {
		return out, err
	}
	return out, c.ops.SetImpact(ctx, in.Origin, impact, by)
}

func deleteOrigin(ctx context.Context, c *call, in *originInput[param.Action]) (out view.OriginChange, err error) {
	by, err := c.by(in.Body.Reason)
	if err := cmp.Or(err, invalidAt("path.origin", validate.Kind(in.Origin))); err != nil {
		return out, err
	}
	out = view.OriginChange{Origin: in.Origin, Impact: tree.ImpactDegraded}
	if in.Body.DryRun {
		before, err := c.ops.Impacts(ctx)
		out.Changed = before[in.Origin] != ""
		return out, err
	}
	out.Changed, err = c.ops.Set(ctx, func(st *store.Store) (bool, error) { return st.DeleteImpact(ctx, in.Origin, by) })
	return out, err
}
