package api

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strings"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/util/human"
)

const retentionHelp = "A retention needs its unit, as in 30d or 6min; only a number above 3650 counts as seconds. " +
	"Reapers permanently delete what has expired. A dry run counts that, and a change that deletes anything requires confirm."

func (s *server) retentionRoutes() {
	register(s, operation{
		ID: "getRetention", Method: http.MethodGet, Path: "/queues/{name}/retention", Roles: readers, Scoped: true, Nodes: allNodes,
		Summary: "Get a queue's retention",
	}, getRetention)
	register(s, operation{ // not scoped: a purge lets finalizers in other queues run
		ID: "setRetention", Method: http.MethodPost, Path: "/queues/{name}/retention", Roles: admins, Nodes: allNodes,
		Summary:     "Set a queue's retention",
		Description: "Omitted settings are unchanged. " + retentionHelp,
	}, setRetention)
}

func getRetention(ctx context.Context, c *call, in *param.QueuePath) (view.Retention, error) {
	if err := c.checkQueuePath(in.Name); err != nil {
		return view.Retention{}, err
	}
	r, err := c.ops.Retention(ctx, in.Name)
	return view.NewRetention(in.Name, r, false), err
}

type retentionRequest struct {
	param.Action
	param.Purge
	Dead      param.Retention `json:"dead,omitempty" doc:"How long to keep dead letters: a duration such as 30d, or forever."`
	DeadFloor param.Retention `json:"dead_floor,omitempty" doc:"The minimum of dead, or none."`
	History   param.Retention `json:"history,omitempty" doc:"How long to keep finished jobs: also none, default, or forever (ten years)."`
	Archive   string          `json:"archive,omitempty" enum:"required,none" doc:"Whether dead letters must be archived before a purge."`
}

func setRetention(ctx context.Context, c *call, in *queueInput[retentionRequest]) (out view.RetentionChange, err error) {
	if err := cmp.Or(c.begin(in.Body.Action), c.checkQueuePath(in.Name)); err != nil {
		return out, err
	}
	values := periodValues(map[string]param.Retention{"dead": in.Body.Dead, "dead-floor": in.Body.DeadFloor, "history": in.Body.History})
	if in.Body.Archive != "" {
		values["archive"] = []string{in.Body.Archive}
	}
	if len(values) == 0 {
		return out, invalidAt("body", errors.New("expected at least one of dead, dead_floor, history and archive"))
	}
	p, err := c.ops.PlanRetention(ctx, in.Name, values)
	if floor, ok := errors.AsType[*dlqtype.FloorError](err); ok {
		return out, problemFloor.at("body.dead", "the queue must keep dead letters for at least "+human.Retention(floor.Floor))
	} else if err != nil {
		return out, bodyProblem(err)
	}
	if p.Deletes() && !in.Body.DryRun && !in.Body.Confirm {
		return out, unconfirmed(p.Result.Deletes)
	}
	err = p.Apply(ctx)
	return p.Result, err
}

// unconfirmed refuses a change that would delete these things.
func unconfirmed(deleted []string) error {
	return problemUnconfirmed.errorf(`reapers would permanently delete %s; to accept that, set "confirm": true`, strings.Join(deleted, ", and "))
}

// periodValues returns the retentions that a request gives, as the values of the flags with the same names.
func periodValues(fields map[string]param.Retention) ops.Values {
	values := ops.Values{}
	for name, q := range fields {
		if q != "" {
			values[name] = []string{string(q)}
		}
	}
	return values
}
