package tree

import (
	"errors"
	"maps"
	"slices"
	"strconv"

	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/reserved"
)

// FailureReason says how a tree has failed.
type FailureReason string

// The reasons for which a tree's failure job is inserted.
const (
	// FailureDead means that the root became a dead letter.
	FailureDead FailureReason = "dead"
	// FailureStalled means that a dead job blocks a finalizer of the tree.
	FailureStalled FailureReason = "stalled"
	// FailureCancelled means that the root ended as cancelled, which includes a missed deadline.
	FailureCancelled FailureReason = "cancelled"
)

// The limits of a failure job with its descendants, which are stored with the root. It may fan out further.
const (
	MaxFailureJobs  = 100
	MaxFailureBytes = 16 << 10 // of their args and metadata
)

// OnFailure inserts job as a separate tree when that of this root fails for one of the given reasons; by default, for any.
// That happens in the transaction of the failure, and once until the tree is retried. [FailureOf] tells the job what failed.
// It cannot have dedup keys or a failure job of its own, and insert hooks do not see it. A key among its kind's defaults is ignored.
func OnFailure(job *Node, when ...FailureReason) Option { return onFailure(job, when, false) }

// UndoOnFailure is [OnFailure] for a job that undoes the tree's work. It starts only when no job of the tree is live. So if it
// applies to stalls, [Wait] acts like [Fail] throughout the tree. Afterwards, a retry needs dlq.Options.AllowUndone.
func UndoOnFailure(job *Node, when ...FailureReason) Option { return onFailure(job, when, true) }

func onFailure(job *Node, when []FailureReason, undoes bool) Option {
	when = slices.Compact(slices.Sorted(slices.Values(when)))
	if len(when) == 0 {
		when = failureReasons()
	}
	return func(s *Spec) { s.failure = &FailureJob{When: when, Undoes: undoes, node: job} }
}

func failureReasons() []FailureReason {
	return []FailureReason{FailureCancelled, FailureDead, FailureStalled}
}

// FailureJob is the validated setting of [OnFailure] or [UndoOnFailure].
type FailureJob struct {
	Plan   *Plan           // the job and its descendants
	When   []FailureReason // sorted, and not empty
	Undoes bool            // it was set by UndoOnFailure

	node *Node
}

// FailureJob returns the job's failure job, or nil if it has none. Do not modify it.
func (s *Spec) FailureJob() *FailureJob { return s.failure }

// Failure is what a failure job was inserted for.
type Failure struct {
	Tree   ID            `json:"tree"`   // the root of the failed tree
	Reason FailureReason `json:"reason"` // how it failed
	Job    ID            `json:"job"`    // the dead letter with which the failure began, or else the root
}

// FailurePreview names the failure jobs that an operation concerns. Plans have a pointer to one, which is nil if there are none.
type FailurePreview struct {
	Jobs  int              `json:"jobs"`  // failure jobs, without their descendants
	Undos int              `json:"undos"` // those that undo their tree's work
	First []PlannedFailure `json:"first"` // up to 100
}

// PlannedFailure is one job of a [FailurePreview].
type PlannedFailure struct {
	Tree   ID     `json:"tree"`          // the root that it belongs to
	Job    ID     `json:"job,omitempty"` // its id, if it has already been inserted
	Kind   string `json:"kind"`          // the job's kind
	Queue  string `json:"queue"`         // the job's queue
	Undoes bool   `json:"undoes"`        // it undoes the tree's work
}

// FailureOf reads the metadata of a failure job, or of a descendant that was inserted with it. For other jobs it returns nil.
func FailureOf(meta map[string]string) *Failure {
	reason := meta[reserved.FailureReason]
	if reason == "" {
		return nil
	}
	root, rootErr := strconv.ParseInt(meta[reserved.FailedTree], 10, 64)
	job, jobErr := strconv.ParseInt(meta[reserved.FailedJob], 10, 64)
	if rootErr != nil || jobErr != nil {
		return nil
	}
	return &Failure{Tree: ID(root), Reason: FailureReason(reason), Job: ID(job)}
}

// checkOnFailure plans the failure job. It drops one that comes with metadata copied from another job, which nothing has checked.
func (s *Spec) checkOnFailure() error {
	for _, key := range [...]string{reserved.OnFailureChecked, reserved.OnFailure, reserved.OnFailureWhen, reserved.OnFailureUndoes} {
		if value, copied := s.Meta[key]; copied && (key != reserved.OnFailureChecked || value == reserved.OnFailure) {
			s.Meta = maps.Clone(s.Meta)
			delete(s.Meta, key)
		}
	}
	f := s.failure
	switch {
	case f == nil || f.Plan != nil:
		return nil
	case s.child:
		return fieldErrorf("on failure", "applies to a whole tree, and this node is a child; set it on the root")
	case s.isFailureJob:
		return fieldErrorf("on failure", "a failure job cannot have one of its own")
	case f.node == nil:
		return fieldErrorf("on failure", "the job is nil; make it with tree.New")
	}
	for _, reason := range f.When {
		if !slices.Contains(failureReasons(), reason) {
			return fieldErrorf("on failure when", "%q is no way for a tree to fail; there are %q, %q and %q",
				clip.String(string(reason), 40), FailureDead, FailureStalled, FailureCancelled)
		}
	}
	plan, err := NewPlan(f.node.With(func(root *Spec) { root.isFailureJob = true }))
	if invalid, ok := errors.AsType[*InvalidError](err); ok {
		if invalid.Field == "args" { // under this name, the text is withheld if payloads are encrypted
			return fieldErrorf("args", "%s (in the failure job, at %s)", invalid.Problem, invalid.Path)
		}
		return fieldErrorf("on failure", "%s: %s: %s", invalid.Path, invalid.Field, invalid.Problem)
	}
	if err != nil {
		return err
	}
	f.Plan = plan
	return checkFailurePlan(plan)
}

// dropDefaultKey removes the dedup key of a failure job or its descendant, if it is still the one from the kind's defaults. Such a job
// cannot have a key, and no option removes one.
func (s *Spec) dropDefaultKey(key string, source *dedupSource) {
	if !s.isFailureJob && !s.belowFailureJob {
		return
	}
	if (key != "" || source != nil) && s.DedupKey == key && s.dedupSource == source {
		s.DedupKey = ""
		s.dedupSource = nil
		s.hasDedup = false
		s.DedupFor = 0
		s.OnceFor = 0
		s.OnDuplicate = Ignore
	}
}

// checkFailurePlan ensures that a root can hold the plan, and that nothing can prevent its insert.
func checkFailurePlan(plan *Plan) error {
	size := 0
	for i := range plan.Specs {
		s := &plan.Specs[i]
		if s.DedupKey != "" {
			return fieldErrorf("on failure", "a failure job cannot have dedup keys, which could prevent its insert")
		}
		size += len(s.Args)
		for key, value := range s.Meta {
			size += len(key) + len(value)
		}
	}
	if len(plan.Specs) > MaxFailureJobs || size > MaxFailureBytes {
		return fieldErrorf("on failure", "has %d jobs with %d bytes of args and metadata, and the limits are %d and %d; let it fan out",
			len(plan.Specs), size, MaxFailureJobs, MaxFailureBytes)
	}
	return nil
}
