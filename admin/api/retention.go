package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"strings"
	"time"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func (s *server) retentionRoutes() {
	register(s, operation{
		ID: "getRetention", Method: http.MethodGet, Path: "/queues/{name}/retention", Roles: readers, Scoped: true,
		Summary: "Get a queue's retention",
	}, getRetention)
	register(s, operation{ // not scoped: a purge lets finalizers in other queues run
		ID: "setRetention", Method: http.MethodPost, Path: "/queues/{name}/retention", Roles: admins,
		Summary:     "Set a queue's retention",
		Description: "Omitted settings are unchanged. Reapers permanently delete what has expired; a dry run counts those dead letters.",
	}, setRetention)
}

func getRetention(ctx context.Context, c *call, in *param.QueuePath) (view.Retention, error) {
	if err := c.checkQueuePath(in.Name); err != nil {
		return view.Retention{}, err
	}
	r, err := c.store.Retention(ctx, in.Name)
	return view.NewRetention(in.Name, r, false), err
}

type retentionRequest struct {
	param.Action
	Dead      param.Quantity `json:"dead,omitempty" doc:"How long to keep dead letters: seconds, a duration such as 30d, or forever."`
	DeadFloor param.Quantity `json:"dead_floor,omitempty" doc:"The minimum of dead, or none."`
	History   param.Quantity `json:"history,omitempty" doc:"How long to keep finished jobs, or none, or default."`
}

type retentionChange struct {
	view.Retention
	DryRun    bool  `json:"dry_run"`
	Expired   int64 `json:"expired" doc:"The dead letters that these settings let reapers purge now."`
	Stalled   int64 `json:"stalled" doc:"The finalizers that wait for them, and would run without them."`
	Requiring int64 `json:"requiring" doc:"The finalizers that cannot run without them, and would be cancelled."`
}

// applyTo returns the settings that result from the request.
func (in retentionRequest) applyTo(r store.Retention) (store.Retention, error) {
	set := func(field string, q param.Quantity, to **time.Duration, words map[string]*time.Duration) error {
		if value, ok := words[strings.ToLower(string(q))]; ok {
			*to = value
			return nil
		}
		if q == "" {
			return nil
		}
		d, err := q.Duration()
		if err == nil && (d < store.MinDeadRetention || d > tree.MaxDuration) {
			err = fmt.Errorf("expected 1s to %s", human.Duration(tree.MaxDuration))
		}
		*to = &d
		return invalidAt("body."+field, err)
	}
	err := cmp.Or(
		set("dead", in.Dead, &r.Dead, map[string]*time.Duration{"forever": nil}),
		set("dead_floor", in.DeadFloor, &r.DeadFloor, map[string]*time.Duration{"none": nil}),
		set("history", in.History, &r.History, map[string]*time.Duration{"default": nil, "none": new(time.Duration)}))
	switch {
	case err != nil:
	case in.Dead+in.DeadFloor+in.History == "":
		err = invalidAt("body", errors.New("expected at least one of dead, dead_floor and history"))
	case in.Dead != "" && r.Dead != nil && r.DeadFloor != nil && *r.Dead < *r.DeadFloor:
		err = problemFloor.errorf("the queue must keep dead letters for at least %s", human.Duration(*r.DeadFloor))
	}
	return r, err
}

func setRetention(ctx context.Context, c *call, in *queueInput[retentionRequest]) (out retentionChange, err error) {
	by, err := c.by(in.Body.Reason)
	if err := cmp.Or(err, c.checkQueuePath(in.Name)); err != nil {
		return out, err
	}
	before, err := c.store.Retention(ctx, in.Name)
	if err != nil {
		return out, err
	}
	r, err := in.Body.applyTo(before)
	if err != nil {
		return out, err
	}
	out = retentionChange{Retention: view.NewRetention(in.Name, r, !reflect.DeepEqual(before, r)), DryRun: in.Body.DryRun}
	floor := *cmp.Or(r.DeadFloor, new(time.Duration))
	if r.Dead != nil {
		now, err := c.store.Now(ctx)
		if err != nil {
			return out, err
		}
		plan, err := c.letters.PlanDelete(ctx, dlq.Filter{Queue: in.Name, FailedBefore: now.Add(-max(*r.Dead, floor)), Kept: new(false)})
		if err != nil {
			return out, err
		}
		out.Expired, out.Stalled, out.Requiring = plan.Matched, plan.Finalizers, plan.Cancelled
	}
	if in.Body.DryRun {
		return out, nil
	}
	if in.Body.DeadFloor != "" { // first, because it may be what permits the retention
		_, err = c.letters.SetFloor(ctx, by, in.Name, floor)
	}
	switch {
	case err != nil, in.Body.Dead == "":
	case r.Dead == nil:
		_, err = c.letters.KeepForEver(ctx, by, in.Name)
	default:
		_, err = c.letters.SetRetention(ctx, by, in.Name, *r.Dead)
	}
	if err == nil && in.Body.History != "" {
		_, err = c.store.SetHistoryRetention(ctx, in.Name, r.History, by)
	}
	return out, err
}
