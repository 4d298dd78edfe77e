package api

import (
	"context"
	"errors"
	"net/http"
	"sync"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/reaper"
)

func (s *server) reaperRoutes() {
	register(s, operation{
		ID: "runReaper", Method: http.MethodPost, Path: "/reaper/run", Nodes: allNodes, Roles: admins,
		Summary: "Run all reaper passes once",
		Description: "Rescues jobs, enforces deadlines, advances bulk operations, and permanently deletes expired dead letters and " +
			"finished jobs. It deletes errors, audit rows and idle queues only if their retention has been set.",
	}, runReaper)
	register(s, operation{
		ID: "getStorage", Method: http.MethodGet, Path: "/reaper/storage", Nodes: allNodes, Roles: readers,
		Summary:     "Show what takes the space",
		Description: "For each kind of data: its size, what bounds it, what is overdue, and what is held back and why.",
	}, getStorage)
	register(s, operation{
		ID: "getReaperRetention", Method: http.MethodGet, Path: "/reaper/retention", Nodes: allNodes, Roles: readers,
		Summary: "Get the retentions that all reapers share",
	}, getReaperRetention)
	register(s, operation{
		ID: "setReaperRetention", Method: http.MethodPost, Path: "/reaper/retention", Nodes: allNodes, Roles: admins,
		Summary:     "Set the retentions that all reapers share",
		Description: "Each is a duration or forever. Omitted settings are unchanged. " + retentionHelp,
	}, setReaperRetention)
}

func getStorage(ctx context.Context, c *call, _ *struct{}) (view.Storage, error) {
	return c.ops.Storage(ctx)
}

func getReaperRetention(ctx context.Context, c *call, _ *struct{}) (view.ReaperRetentions, error) {
	p, _, err := c.ops.PlanReaperRetention(ctx, nil)
	if err != nil {
		return view.ReaperRetentions{}, err
	}
	return view.ReaperRetentions{Retentions: p.Result}, nil
}

type reaperRetentionRequest struct {
	param.Action
	param.Purge
	Audit       param.Retention `json:"keep_audit,omitempty" doc:"Audit rows and ended bulk operations."`
	Errors      param.Retention `json:"keep_errors,omitempty" doc:"Errors of removed jobs."`
	Idle        param.Retention `json:"keep_idle,omitempty" doc:"Unused queues."`
	Dismissed   param.Retention `json:"keep_dismissed,omitempty" doc:"Dismissed jobs."`
	Tokens      param.Retention `json:"keep_tokens,omitempty" doc:"Revoked and expired tokens."`
	LocalRuns   param.Retention `json:"keep_local_runs,omitempty" doc:"Failed and interrupted local runs."`
	HeldHistory param.Retention `json:"keep_held_history,omitempty" doc:"History that the dead letters of a completed tree hold back."`
	Periods     param.Retention `json:"keep_periods,omitempty" doc:"The records of the periods of schedules."`
}

func setReaperRetention(ctx context.Context, c *call, in *struct{ Body reaperRetentionRequest }) (out view.ReaperRetentions, err error) {
	b := in.Body
	if err := c.begin(b.Action); err != nil {
		return out, err
	}
	periods, err := ops.ParseReaperRetention(periodValues(map[string]param.Retention{
		"keep-audit": b.Audit, "keep-errors": b.Errors, "keep-idle": b.Idle, "keep-dismissed": b.Dismissed,
		"keep-tokens": b.Tokens, "keep-local-runs": b.LocalRuns, "keep-held-history": b.HeldHistory, "keep-periods": b.Periods,
	}))
	if err != nil {
		return out, bodyProblem(err)
	}
	if len(periods) == 0 {
		return out, invalidAt("body", errors.New("expected at least one retention, such as keep_audit"))
	}
	p, shortened, err := c.ops.PlanReaperRetention(ctx, periods)
	if err != nil {
		return out, err
	}
	if ops.DeletesRecords(p.Result) && !b.DryRun && !b.Confirm {
		return out, unconfirmed(shortened)
	}
	err = p.Apply(ctx)
	return view.ReaperRetentions{Retentions: p.Result, Shortened: shortened, DryRun: b.DryRun}, err
}

type runReaperRequest struct {
	DryRun bool `json:"dry_run,omitempty" doc:"Only count the expired dead letters."`
	Drain  bool `json:"drain,omitempty" doc:"Repeat until no work is due, instead of purging at most 1,000 dead letters per queue."`
}

func runReaper(ctx context.Context, c *call, in *struct{ Body runReaperRequest }) (view.ReaperRun, error) {
	expired, err := c.ops.DueDead(ctx)
	out := view.NewReaperRun(expired, in.Body.DryRun)
	if err != nil || out.DryRun {
		return out, err
	}
	var passes []reaper.Pass
	var mu sync.Mutex // OnPass may outlive a request that times out
	r, err := reaper.New(c.store, reaper.Config{
		NoDefaultRetention: true, Archiver: c.server.config.Archiver, Logger: c.server.config.Logger.With("actor", c.Actor),
		OnPass: func(p reaper.Pass) {
			mu.Lock()
			defer mu.Unlock()
			passes = append(passes, p)
		},
	})
	switch {
	case err != nil:
	case in.Body.Drain:
		err = r.Drain(ctx, reaper.DrainOptions{})
	default:
		err = r.Pass(ctx)
	}
	if down := c.ops.Incomplete(); down != nil && pgdb.IsConnectionError(err) {
		err = down // which names the nodes
	}
	mu.Lock()
	defer mu.Unlock()
	out.Passes = append(out.Passes, view.List(passes, view.NewPass)...)
	if err == nil && !in.Body.Drain {
		out.Warnings, err = c.ops.WarnOfPurges(ctx, passes)
	}
	return out, err
}
