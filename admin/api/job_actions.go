package api

import (
	"context"
	"fmt"
	"net/http"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// singleAction is a change to one live job, branch or tree.
type singleAction struct {
	name        string // in the path and the answer
	id, summary string // with %s for the target
	description string
	terminates  bool // it is refused for a job alone that has live children
	apply       applyFunc
}

// applyFunc applies an action to the job and scope in out, and records the result there.
type applyFunc func(ctx context.Context, c *call, by store.By, out *view.JobAction) error

func updateWith(update func(*store.Store, context.Context, tree.ID, store.Scope, store.By) (store.Steered, error)) applyFunc {
	return func(ctx context.Context, c *call, by store.By, out *view.JobAction) error {
		got, err := update(c.store, ctx, out.Job, out.Scope, by)
		out.SetUpdated(got)
		c.wake(ctx, got.Woken, nil)
		return err
	}
}

func terminateWith(
	terminate func(*store.Store, context.Context, tree.ID, store.Scope, store.By, func(store.Swept)) (store.Cancelled, error),
) applyFunc {
	return func(ctx context.Context, c *call, by store.By, out *view.JobAction) error {
		got, err := terminate(c.store, ctx, out.Job, out.Scope, by, nil)
		out.SetCancelled(got)
		c.wake(ctx, got.Woken, got.Ended)
		return err
	}
}

func rescueJob(ctx context.Context, c *call, by store.By, out *view.JobAction) error {
	got, err := c.store.RescueJob(ctx, out.Job, by)
	out.SetRescued(got)
	c.wake(ctx, got.Woken, got.Ended)
	return err
}

func sealJob(ctx context.Context, c *call, by store.By, out *view.JobAction) error {
	got, err := c.store.SealJob(ctx, out.Job, by)
	out.SetSealed(got)
	c.wake(ctx, got.Woken, got.Ended)
	return err
}

type jobActionRequest struct {
	param.Action
	Below bool `json:"below,omitempty" doc:"Include the job's descendants."`
}

type treePriorityRequest struct {
	param.Action
	Priority int `json:"priority" minimum:"-32768" maximum:"32767" doc:"Lower values run first."`
}

type jobPriorityRequest struct {
	param.Action
	Below    bool `json:"below,omitempty" doc:"Include the job's descendants."`
	Priority int  `json:"priority" minimum:"-32768" maximum:"32767" doc:"Lower values run first."`
}

type jobActionInput[Body any] struct {
	param.JobPath
	Body Body
}

func (s *server) jobActionRoutes() {
	for _, a := range []singleAction{
		{
			name: "cancel", id: "cancel%s", summary: "Cancel a %s", terminates: true,
			apply:       terminateWith((*store.Store).CancelWithProgress),
			description: "Running jobs are asked to stop. This cannot be undone. Reapers finish a cancellation that times out.",
		},
		{
			name: "dead-letter", id: "deadLetter%s", summary: "Move a %s to the dead-letter queue", terminates: true,
			apply: terminateWith((*store.Store).DeadLetter), description: "The request's reason becomes the error of the jobs.",
		},
		{
			name: "hold", id: "hold%s", summary: "Hold a %s", apply: updateWith((*store.Store).Hold),
			description: "Held jobs do not start until they are released. Running jobs continue.",
		},
		{name: "release", id: "release%s", summary: "Release a held %s", apply: updateWith((*store.Store).Release)},
		{
			name: "run-now", id: "run%sNow", summary: "Run a scheduled %s now", apply: updateWith((*store.Store).RunNow),
			description: "Holds, pauses and limits still apply.",
		},
	} {
		register(s, a.onJob(), func(ctx context.Context, c *call, in *jobActionInput[jobActionRequest]) (view.JobAction, error) {
			return a.run(ctx, c, in.ID, jobScope(in.Body.Below), in.Body.Action)
		})
		register(s, a.onTree(), func(ctx context.Context, c *call, in *jobActionInput[param.Action]) (view.JobAction, error) {
			return a.run(ctx, c, in.ID, store.ScopeTree, in.Body)
		})
	}
	for _, a := range []singleAction{
		{
			name: "rescue", id: "rescue%s", summary: "Rescue a %s from a stuck worker", apply: rescueJob,
			description: "The job is treated as if its worker had died.",
		},
		{name: "seal", id: "seal%s", summary: "Seal an open %s", apply: sealJob, description: "No more children can be added to it."},
	} {
		register(s, a.onJob(), func(ctx context.Context, c *call, in *jobActionInput[param.Action]) (view.JobAction, error) {
			return a.run(ctx, c, in.ID, store.ScopeJob, in.Body)
		})
	}
	priority := setPriority(0)
	register(s, priority.onJob(), func(ctx context.Context, c *call, in *jobActionInput[jobPriorityRequest]) (view.JobAction, error) {
		return setPriority(in.Body.Priority).run(ctx, c, in.ID, jobScope(in.Body.Below), in.Body.Action)
	})
	register(s, priority.onTree(), func(ctx context.Context, c *call, in *jobActionInput[treePriorityRequest]) (view.JobAction, error) {
		return setPriority(in.Body.Priority).run(ctx, c, in.ID, store.ScopeTree, in.Body.Action)
	})
}

func setPriority(priority int) singleAction {
	return singleAction{
		name: "priority", id: "set%sPriority", summary: "Set the priority of a %s",
		apply: updateWith(func(st *store.Store, ctx context.Context, id tree.ID, scope store.Scope, by store.By) (store.Steered, error) {
			return st.SetPriority(ctx, id, scope, priority, by)
		}),
	}
}

func jobScope(below bool) store.Scope {
	if below {
		return store.ScopeBranch
	}
	return store.ScopeJob
}

func (a singleAction) onJob() operation { return a.operation("Job", "job") }

func (a singleAction) onTree() operation { return a.operation("Tree", "tree") }

func (a singleAction) operation(title, noun string) operation {
	return operation{
		ID: fmt.Sprintf(a.id, title), Method: http.MethodPost, Path: "/" + noun + "s/{id}/" + a.name, Roles: operators, Scoped: true,
		Summary: fmt.Sprintf(a.summary, noun), Description: a.description,
	}
}

// run counts the selected jobs, and applies the action unless this is a dry run.
func (a singleAction) run(ctx context.Context, c *call, id tree.ID, scope store.Scope, in param.Action) (out view.JobAction, err error) {
	by, err := c.by(in.Reason)
	if err != nil {
		return out, err
	}
	if err := c.checkTrees(ctx, id); err != nil {
		return out, err
	}
	reach, err := c.store.Reach(ctx, id, scope)
	if err != nil {
		return out, err
	}
	if a.terminates && scope == store.ScopeJob && reach.Waiting > 0 { // so that a dry run fails too
		job, err := c.store.Job(ctx, id)
		if err != nil {
			return out, err
		}
		if job.Pending > 0 {
			return out, problemHasChildren.errorf(`job %d has live children; set "below": true to include its descendants`, id)
		}
	}
	out = view.NewJobAction(a.name, id, scope, reach, in.DryRun)
	if a.name == string(store.BulkCancel) && scope != store.ScopeTree {
		counts, err := c.store.CountJobBulk(ctx, store.JobBulkSpec{Kind: store.BulkCancel, Scope: scope, IDs: []tree.ID{id}})
		if err != nil {
			return out, err
		}
		out.Above = counts.Above
	}
	if !in.DryRun {
		err = a.apply(ctx, c, by, &out)
	}
	return out, partly(err, out.Changed, "job", "changed")
}
