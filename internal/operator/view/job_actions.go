package view

import (
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// JobAction is the result of an action on live jobs, such as a cancellation or a hold, or its plan in a dry run.
type JobAction struct {
	Action   string      `json:"action"`
	Job      tree.ID     `json:"job"`
	Tree     tree.ID     `json:"tree"`
	Scope    store.Scope `json:"scope"`
	Reached  Reach       `json:"reached"` // before the action
	DryRun   bool        `json:"dry_run"`
	Changed  int         `json:"changed"`  // jobs that the action changed or ended
	Stopping int         `json:"stopping"` // running jobs that were asked to stop
	Already  bool        `json:"already"`  // the jobs were already terminating, and the earlier cause decides their outcome
	GivesUp  bool        `json:"gives_up"` // the sealed job fails, because too many of its children are dead

	Above control.FinalizersAbove `json:"finalizers,omitzero"` // for a cancellation of a job or branch: those that lose a child

	Failing int64 `json:"failing,omitempty"` // other jobs that become dead letters, because a finalizer above them fails

	FailureJobs     *tree.FailurePreview `json:"failure_jobs,omitempty"`      // those that it starts
	FailureJobsLeft *tree.FailurePreview `json:"failure_jobs_left,omitempty"` // those that a move leaves in other queues

	Pipelines int64 `json:"pipelines,omitempty"` // moved runs of Go pipelines, whose stages do not follow if they are running or name a queue

	Lifts    []storetype.Pause `json:"lifts,omitempty"`    // the holds that a release lifts, by actor and reason, oldest first
	Findings []tree.Finding    `json:"findings,omitempty"` // the steps that a release lets run on outdated work

	Blocks *tree.Blocks `json:"blocks,omitempty"` // for a cancellation: steps that wait for the jobs through needs

	RevertsTo tree.ID      `json:"reverts_to,omitempty"` // for the cancellation of a repeat that has not started: the tree that its period goes back to
	Unblocks  *tree.Blocks `json:"unblocks,omitempty"`   // steps that wait for the repeat, and will use the work of that tree instead
}

// Reach counts the live jobs that an action selects, by state.
type Reach struct {
	Jobs      int `json:"jobs"`
	Ready     int `json:"ready"`
	Scheduled int `json:"scheduled"`
	Running   int `json:"running"`
	Waiting   int `json:"waiting"`
	Held      int `json:"held"`
}

// NewJobAction returns the plan of an action.
func NewJobAction(action string, id tree.ID, scope store.Scope, r store.Reach, dryRun bool) JobAction {
	return JobAction{
		Action: action, Job: id, Tree: r.RootID, Scope: scope, DryRun: dryRun,
		Reached: Reach{r.Jobs, r.Ready, r.Scheduled, r.Running, r.Waiting, r.Held},
	}
}
