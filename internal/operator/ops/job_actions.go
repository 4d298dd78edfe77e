package ops

import (
	"context"
	"fmt"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/onfailure"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// JobAction is a change to live jobs. The front ends give it a command and a route for jobs, and unless JobOnly is set, for trees.
type JobAction struct {
	Name        string // of its commands and routes, and with "_" for "-" in the audit log
	OperationID string // in the API, with %s for "Job", "Trees" and so on
	Summary     string // with %s for "a job", "many trees" and so on
	Description string // in the API
	Help        string // on the command line
	Done        string // as in "12 jobs held"

	Bulk          dlqtype.BulkKind // the operation for many jobs; "": it takes one ID
	Destructive   bool             // it cannot be undone. Unless it is JobOnly, it refuses a job without its live children
	JobOnly       bool             // it has no scope
	TakesPriority bool

	apply       applyFunc
	failureJobs failureJobsFunc // nil: it cannot make a tree fail
	failing     failingFunc     // nil: it makes no dead letters
}

// applyFunc applies an action to the job in the plan's result, and records the outcome there.
type applyFunc func(ctx context.Context, s *Session, r JobChange, p *Plan[view.JobAction]) error

// JobActions returns every action on live jobs.
func JobActions() []JobAction {
	return []JobAction{
		{
			Name: "cancel", OperationID: "cancel%s", Summary: "Cancel %s", Done: "cancelled",
			Bulk: store.BulkCancel, Destructive: true, apply: terminate(control.Cancel), failureJobs: afterCancel,
			Description: "Running jobs are asked to stop. This cannot be undone. Reapers finish a cancellation that times out.",
			Help: `Jobs that are not running are cancelled immediately and move to the history. Running jobs are asked
to stop, and are cancelled when their handler returns, unless they complete. Dead letters are not
affected. This cannot be undone: use "dead-letter" for jobs that you may want to retry.

Progress is shown for 10,000 jobs or more. If the command is interrupted, workers or a reaper finish
what it started.`,
		},
		{
			Name: "dead-letter", OperationID: "deadLetter%s", Summary: "Move %s to the dead-letter queue", Done: "in the dead-letter queue",
			Destructive: true, apply: terminate(control.DeadLetter), failureJobs: afterDeath, failing: onfailure.FailingWithDeath,
			Description: "The request's reason becomes the error of the jobs.",
			Help: `Jobs that are not running move immediately, with the reason by_hand and --why as their error.
Running jobs are asked to stop, and move when their handler returns, unless they complete.
"coppice dlq retry" restores them.

A finalizer above sees a dead child. If its policy is tree.Fail, it fails along with its other
descendants.`,
		},
		{
			Name: "hold", OperationID: "hold%s", Summary: "Hold %s", Done: "held",
			Bulk: store.BulkHold, apply: update((*store.Store).Hold),
			Description: "Held jobs do not start until they are released. Running jobs continue.",
			Help: `Held jobs do not start until they are released. Running jobs continue, and are held if they return
to the queue.`,
		},
		{
			Name: "release", OperationID: "release%s", Summary: "Release the holds on %s", Done: "released",
			Bulk: store.BulkRelease, apply: update((*store.Store).Release),
			Help: `Released jobs can start again, immediately if they are ready.`,
		},
		{
			Name: "run-now", OperationID: "run%sNow", Summary: "Run %s now instead of at the scheduled time", Done: "due now",
			Bulk: store.BulkRunNow, apply: update((*store.Store).RunNow),
			Description: "Holds, pauses and limits still apply.",
			Help: `Scheduled jobs become ready without using an attempt, including jobs that are backing off after a
failure. Holds, pauses and limits still apply.`,
		},
		{
			Name: "rescue", OperationID: "rescue%s", Summary: "Rescue %s from a stuck worker", Done: "rescued",
			JobOnly: true, Destructive: true, apply: rescue, failureJobs: afterRescue, failing: failingWithRescue,
			Description: "The job is treated as if its worker had died.",
			Help: `Use this when a handler never returns. The job is treated as if its worker had died: it runs again
if it has attempts left, and otherwise becomes a dead letter with the reason lost. A pending
cancellation takes effect. The old handler may still be running, and keeps its slot until it returns
or its process exits; its outcome is ignored.`,
		},
		{
			Name: "seal", OperationID: "seal%s", Summary: "Seal %s so that no more children can be added", Done: "sealed",
			JobOnly: true, Destructive: true, apply: seal, failureJobs: onfailure.AfterSeal, failing: onfailure.FailingWithSeal,
			Help: `Use this for an open job whose producer is gone. The job runs once its existing children have
settled. If its policy is tree.Fail and too many children are dead, it fails with its descendants. A
job that is never sealed becomes a dead letter at its seal deadline.`,
		},
		{
			Name: "priority", OperationID: "set%sPriority", Summary: "Set the priority of %s", Done: "reprioritized",
			Bulk: store.BulkPriority, TakesPriority: true, apply: setPriority,
			Help: fmt.Sprintf("Lower values run first. The range is %d to %d and the default is 0.\nPut \"--\" before a negative value.",
				tree.MinPriority, tree.MaxPriority),
		},
		{
			Name: "move", OperationID: "move%s", Summary: "Move %s to another queue", Done: "moved",
			Bulk: store.BulkMove, apply: moveJobs,
			Description: "A job without its descendants can also get another kind. Running jobs stay. Only an admin may set force.",
			Help: `Running jobs stay where they are. The others keep their ID, tree, due time, hold, keys and limits.
"coppice job move" can also change their kind. For dead letters, see "coppice dlq move".

If a root and its failure job have the same queue, both move. The command names the failure jobs
that stay behind.`,
		},
	}
}

func update(call func(*store.Store, context.Context, tree.ID, store.Scope, store.By) (storetype.Steered, error)) applyFunc {
	return func(ctx context.Context, s *Session, r JobChange, p *Plan[view.JobAction]) error {
		got, err := call(s.Store, ctx, p.Result.Job, r.Scope, s.By)
		p.Result.Changed = got.Changed
		s.Wake(ctx, got.Woken, nil)
		return err
	}
}

func setPriority(ctx context.Context, s *Session, r JobChange, p *Plan[view.JobAction]) error {
	got, err := s.Store.SetPriority(ctx, p.Result.Job, r.Scope, r.Priority, s.By)
	p.Result.Changed = got.Changed
	s.Wake(ctx, got.Woken, nil)
	return err
}

func moveJobs(ctx context.Context, s *Session, r JobChange, p *Plan[view.JobAction]) error {
	got, err := s.Store.Move(ctx, p.Result.Job, r.Scope, r.To, s.By)
	p.Result.Changed = got.Changed
	s.Wake(ctx, got.Woken, nil)
	return err
}

func terminate(
	call func(context.Context, *pgdb.DB, tree.ID, store.Scope, store.By, func(storetype.Swept)) (storetype.Cancelled, error),
) applyFunc {
	return func(ctx context.Context, s *Session, r JobChange, p *Plan[view.JobAction]) error {
		got, err := call(ctx, s.db(), p.Result.Job, r.Scope, s.By, func(done storetype.Swept) { p.Progress(done.Cancelled + done.DeadLettered) })
		p.Result.Changed, p.Result.Stopping, p.Result.Already = got.Cancelled+got.DeadLettered, got.Stopping, got.Already
		s.Wake(ctx, got.Woken, got.Ended)
		return err
	}
}

func rescue(ctx context.Context, s *Session, _ JobChange, p *Plan[view.JobAction]) error {
	got, err := s.Store.RescueJob(ctx, p.Result.Job, s.By)
	p.Result.Changed = got.Retried + got.DeadLettered + got.Stopped
	s.Wake(ctx, got.Woken, got.Ended)
	return err
}

func seal(ctx context.Context, s *Session, _ JobChange, p *Plan[view.JobAction]) error {
	got, err := s.Store.SealJob(ctx, p.Result.Job, s.By)
	p.Result.Stopping, p.Result.GivesUp = got.Stopping, got.GivesUp
	if got.Changed {
		p.Result.Changed = 1
	}
	s.Wake(ctx, got.Woken, got.Ended)
	return err
}
