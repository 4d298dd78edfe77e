package view

import (
	"time"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// Bulk is the settings and progress of a bulk operation.
type Bulk struct {
	ID      dlqtype.BulkID            `json:"id"`
	Kind    dlqtype.BulkKind          `json:"kind"`
	State   dlqtype.BulkState         `json:"state"`
	Why     string                    `json:"why,omitempty"` // why it stopped or is waiting
	Actor   string                    `json:"actor"`
	Reason  string                    `json:"reason,omitempty"`
	Filter  *deadletter.DeadFilter    `json:"filter"` // null: selected by ID, or on live jobs
	Options deadletter.RestoreOptions `json:"options"`
	Pace    float64                   `json:"pace"` // jobs per second; 0: no limit
	Canary  *Canary                   `json:"canary"`
	Stop    *BulkStop                 `json:"stop"`

	StartedAt   time.Time  `json:"started_at"`
	FinishedAt  *time.Time `json:"finished_at"`
	SteppedAt   *time.Time `json:"stepped_at"`
	TookSeconds float64    `json:"took_seconds"`

	Matched   int64                               `json:"matched"`   // entries at the start: processed plus left
	Processed int64                               `json:"processed"` // entries that need no more work; use this for progress
	Done      int64                               `json:"done"`      // entries that were reached in order, without those restored along with another
	Left      int64                               `json:"left"`
	Entries   int64                               `json:"entries"`
	Trees     int64                               `json:"trees"`
	Jobs      int64                               `json:"jobs"`
	Resumed   int64                               `json:"resumed"`
	Refused   int64                               `json:"refused"`
	Failed    int64                               `json:"failed"`
	Died      int64                               `json:"died"`
	Sums      dlqtype.BulkSums                    `json:"sums"` // mostly of retries
	RefusedBy map[deadletter.RefusedBecause]int64 `json:"refused_by"`
	Refusals  []deadletter.Refusal                `json:"refusals"` // the first few
	Failures  []dlqtype.BulkFailure               `json:"failures"` // the first few

	Outcomes *bulk.Outcomes `json:"outcomes"` // of a retry, as last counted; null: none
	Live     *LiveBulk      `json:"live"`     // null: the operation is on dead letters, or is a rerun

	Shortfall string `json:"shortfall,omitempty"` // the selected work that it has left undone so far; if set, it has failed

	Progress Progress `json:"progress"`

	Rerun *dlqtype.RerunBulk `json:"rerun,omitempty"` // the selection and options of a bulk rerun
}

// LiveBulk is the settings of a bulk operation on live jobs or trees.
type LiveBulk struct {
	Scope    store.Scope          `json:"scope"`
	Priority *int                 `json:"priority"`      // null unless the kind is priority
	Move     storetype.MoveTarget `json:"move,omitzero"` // the target of a move
	Filter   *storetype.JobFilter `json:"filter"`        // null: selected by ID
}

// JobBulk is the result of an action on many live jobs or trees, or its plan in a dry run.
type JobBulk struct {
	Evaluation

	Action  dlqtype.BulkKind `json:"action"`
	Scope   store.Scope      `json:"scope"`
	DryRun  bool             `json:"dry_run"`
	Matched int64            `json:"matched"`  // jobs or trees, before the action
	Parents int64            `json:"parents"`  // those with live children
	Reached Reach            `json:"reached"`  // the matching jobs, or the live jobs of the matching branches or trees
	NotLive []tree.ID        `json:"not_live"` // named jobs or trees that have ended or do not exist
	Bulk    *Bulk            `json:"bulk"`     // null: a dry run, or nothing matched

	Childless int64 `json:"childless,omitempty"` // matching roots that are left out because they have no children yet; a kind selects them

	ChildlessKinds []control.ChildlessKind `json:"childless_kinds,omitempty"` // the same by kind, most frequent first

	Above control.FinalizersAbove `json:"finalizers,omitzero"` // for a cancellation of jobs or branches: those that lose a child

	FailureJobs     *tree.FailurePreview `json:"failure_jobs,omitempty"`      // those that it starts
	FailureJobsLeft *tree.FailurePreview `json:"failure_jobs_left,omitempty"` // those that a move leaves in other queues

	Pipelines int64      `json:"pipelines,omitempty"` // moved runs of Go pipelines, whose stages do not follow if they are running or name a queue
	Runs      []NamedRun `json:"runs,omitempty"`      // the first runs of pipeline files to which the matches belong

	NotLiveErrors []string `json:"-"` // what became of each in NotLive

	Lifts    []storetype.Pause `json:"lifts,omitempty"`    // the holds that a release lifts, by actor and reason, oldest first
	Findings []tree.Finding    `json:"findings,omitempty"` // the steps that a release lets run on outdated work
}

// SetBulk records the operation that was started.
func (j *JobBulk) SetBulk(b bulk.Bulk) { j.Bulk = new(NewBulk(b)) }

// NewJobBulk returns the plan of an action on many jobs or trees.
func NewJobBulk(spec bulk.JobBulkSpec, n control.SelectionCounts, dryRun bool) JobBulk {
	out := JobBulk{
		Action: spec.Kind, Scope: spec.Scope, DryRun: dryRun, Matched: n.Matched, Parents: n.Parents, NotLive: []tree.ID{},
		Reached: Reach{int(n.Jobs), int(n.Ready), int(n.Scheduled), int(n.Running), int(n.Waiting), int(n.Held)}, Above: n.Above,
		Childless: n.Childless, ChildlessKinds: n.ChildlessKinds, Lifts: n.Lifts, Findings: n.Findings,
		FailureJobs: n.FailureJobs, FailureJobsLeft: n.FailureJobsLeft,
	}
	out.Unevaluated = n.Unevaluated
	out.Pipelines = n.Pipelines
	for _, root := range n.Runs {
		out.Runs = append(out.Runs, NamedRun{Tree: root})
	}
	for _, e := range n.NotLive {
		out.NotLive, out.NotLiveErrors = append(out.NotLive, e.ID), append(out.NotLiveErrors, e.Error())
	}
	return out
}

// Canary is the trial that a bulk retry runs on a few trees before it restores the rest.
type Canary struct {
	Trees         int       `json:"trees"`
	Share         float64   `json:"share"`
	WithinSeconds float64   `json:"within_seconds"`
	Restored      []tree.ID `json:"restored"` // roots
	Passed        bool      `json:"passed"`
}

// BulkStop is the failure threshold at which a bulk retry stops itself.
type BulkStop struct {
	Share float64 `json:"share"`
	After int     `json:"after"`
}

// BulkChange is the result of pausing, resuming or cancelling a bulk operation.
type BulkChange struct {
	Changed bool `json:"changed"` // false: it was already in that state, or has ended
	Bulk    Bulk `json:"bulk"`

	Lifts []storetype.Pause `json:"lifts,omitempty"` // the pauses that a resume lifts, oldest first

	Spared int64 `json:"spared,omitempty"` // of a cancellation: the expired dead letters that reapers then purge
}

// NewBulk returns the view of a bulk operation.
func NewBulk(b bulk.Bulk) Bulk {
	out := Bulk{
		ID: b.ID, Kind: b.Kind, State: b.State, Why: b.Why, Actor: b.By.Actor, Reason: b.By.Reason,
		Filter: b.Filter, Options: b.Options, Pace: b.Pace,
		StartedAt: b.StartedAt, FinishedAt: orNil(b.FinishedAt), SteppedAt: orNil(b.SteppedAt), TookSeconds: b.Took.Seconds(),
		Matched: b.Matched, Processed: b.Matched - b.Left(), Done: b.Done, Left: b.Left(),
		Entries: b.Entries, Trees: b.Trees, Jobs: b.Jobs, Resumed: b.Resumed,
		Refused: b.Refused, Failed: b.Failed, Died: b.Died, Sums: b.Sums, RefusedBy: b.RefusedBy,
		Refusals: orEmpty(b.Refusals), Failures: orEmpty(b.Failures), Outcomes: b.Outcomes, Rerun: b.Rerun, Shortfall: bulk.Shortfall(&b),
		Progress: BulkProgress(&b),
	}
	if l := b.Live; l != nil {
		out.Live = &LiveBulk{Scope: l.Scope, Filter: l.Filter}
		out.Live.Move = l.To
		if b.Kind == store.BulkPriority {
			out.Live.Priority = &l.Priority
		}
	}
	if c := b.Canary; c != nil {
		out.Canary = &Canary{c.Trees, c.Share, c.Within.Seconds(), orEmpty(b.CanaryTrees), b.CanaryPassed}
	}
	if c := b.Stop; c != nil {
		out.Stop = &BulkStop{c.Share, c.After}
	}
	return out
}
