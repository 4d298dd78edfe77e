package storetype

import (
	"cmp"
	"slices"
	"time"

	"github.com/coppicehq/coppice/tree"
)

// Scope says how much of a tree an operation applies to. Only live jobs are affected.
type Scope string

// The scopes of an operation.
const (
	ScopeJob    Scope = "job"    // the job
	ScopeBranch Scope = "branch" // the job and everything below it
	ScopeTree   Scope = "tree"   // the job's whole tree, even if the job itself is no longer live
)

// JobFilter selects live jobs, or live trees by their roots. All of its conditions must hold.
type JobFilter struct {
	// A job must have one of the values in each of these lists of at most 1,000. Nil matches any, and an empty non-nil list matches none.
	Queues []string     `json:"queues,omitzero"`
	Kinds  []string     `json:"kinds,omitzero"`
	States []tree.State `json:"states,omitzero"`

	Tags          []string  `json:"tags,omitempty"`          // all must be present
	RootID        tree.ID   `json:"root_id,omitempty"`       // the job's tree; zero: any
	Held          bool      `json:"held,omitempty"`          // only jobs on hold
	Stalled       bool      `json:"stalled,omitempty"`       // only finalizers that a dead child blocks, or trees that have one
	CreatedAfter  time.Time `json:"created_after,omitzero"`  // inserted at or after this time
	CreatedBefore time.Time `json:"created_before,omitzero"` // inserted before this time
	All           bool      `json:"all,omitempty"`           // confirms that a filter without conditions is meant

	Where []string `json:"where,omitempty"` // conditions such as "args.site=7" (docs/reference/selecting.md); of a tree, on its root
}

// MoveTarget is where a move takes live or dead jobs. At least one of Queue and Kind is required.
type MoveTarget struct {
	Queue string `json:"to_queue,omitempty"` // the new queue; by default, each job keeps its own
	Kind  string `json:"to_kind,omitempty"`  // the new kind; by default, each job keeps its own
	Force bool   `json:"force,omitempty"`    // accept a queue that keeps dead letters less long, or does not archive them
}

// String describes the target, as in "queue mail and kind send".
func (t MoveTarget) String() string {
	switch {
	case t.Kind == "":
		return "queue " + t.Queue
	case t.Queue == "":
		return "kind " + t.Kind
	}
	return "queue " + t.Queue + " and kind " + t.Kind
}

// Cancelled is the result of a cancellation, or of sending jobs to the dead-letter queue manually.
type Cancelled struct {
	RootID tree.ID
	Swept
	// Already is set if the job was already terminating because of a cancellation, a deadline or a dead child. The earlier
	// cause determines how it ends.
	Already bool
}

// Swept counts what a cancellation did as it cascaded through a tree.
type Swept struct {
	Cancelled    int // jobs that went to the history
	DeadLettered int // jobs that went to the dead-letter queue
	Stopping     int // running jobs that were asked to stop
	SkippedSteps int // signal steps that their timeouts skipped
	// Woken are the queues in which something became ready, ascending.
	Woken []string
	// Workers lists the workers whose jobs were asked to stop. They are notified on a best-effort basis.
	Workers []tree.WorkerID
	// Ended lists the awaited jobs that ended.
	Ended []tree.ID
}

// Add merges another result into s.
func (s *Swept) Add(more Swept) {
	s.Cancelled += more.Cancelled
	s.DeadLettered += more.DeadLettered
	s.Stopping += more.Stopping
	s.SkippedSteps += more.SkippedSteps
	s.Woken = union(s.Woken, more.Woken)
	s.Workers = union(s.Workers, more.Workers)
	s.Ended = append(s.Ended, more.Ended...)
}

// union returns the distinct values of both slices in ascending order, given that a has that order.
func union[T cmp.Ordered](a, b []T) []T {
	if len(b) == 0 {
		return a
	}
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}

// Steered is the result of an update of live jobs, such as a hold, a move or a new priority.
type Steered struct {
	RootID  tree.ID
	Changed int      // the number of jobs updated
	Woken   []string // queues in which something became ready, ascending
}

// Rescued is the result of taking running jobs from their workers.
type Rescued struct {
	Workers      int       // workers with an expired lease and no jobs left
	Retried      int       // jobs that went back to their queue
	DeadLettered int       // jobs that went to the dead-letter queue as lost
	Stopped      int       // jobs that had been asked to stop and ended as requested
	Woken        []string  // queues in which something became ready
	Closing      []tree.ID // terminating trees, which a reaper finishes
	Ended        []tree.ID // awaited jobs that ended
	Suspects     []tree.ID // started jobs that have lost three or more workers, and may be the cause
}

// Pause is a pause or a hold that is in force.
type Pause struct {
	Actor  string    `json:"actor"`          // empty if the audit log does not have it
	Since  time.Time `json:"since,omitzero"` // of several holds, the earliest; absent if unknown
	Reason string    `json:"reason"`
	Jobs   int64     `json:"jobs,omitempty"` // under a hold; a job may be under several
}
