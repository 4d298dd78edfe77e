package view

import (
	"time"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// Explanation says why a job is not running.
type Explanation struct {
	Job     tree.ID    `json:"job"`
	Tree    tree.ID    `json:"tree"`
	Kind    string     `json:"kind"`
	Queue   string     `json:"queue"`
	State   tree.State `json:"state"`
	Reasons []Obstacle `json:"reasons"` // the deciding reason first

	After   []string `json:"after,omitempty"`   // the keys of its dependencies
	Blocked bool     `json:"blocked,omitempty"` // it waits for its or an ancestor's dependencies, or did when it ended

	Needs *tree.StepNeeds `json:"needs,omitempty"` // if it has needs, waits behind one, or is needed by a waiting step

	StalledKey *StalledKeyWarning `json:"stalled_key,omitempty"` // its own or, for a root, the topmost in its tree
}

// Obstacle is one reason of an [Explanation], with the data that goes with it.
type Obstacle struct {
	Because   store.Because `json:"because"`
	Text      string        `json:"text"`
	Since     *time.Time    `json:"since,omitempty"`
	InSeconds float64       `json:"in_seconds,omitempty"`
	Count     int           `json:"count,omitempty"`
	Max       int           `json:"most,omitempty"`
	Key       string        `json:"key,omitempty"`
	Actor     string        `json:"actor,omitempty"`
	Why       string        `json:"why,omitempty"`
	Worker    tree.WorkerID `json:"worker,omitempty"`
	Jobs      []RelatedJob  `json:"jobs,omitempty"`     // at most 10
	Indirect  bool          `json:"indirect,omitempty"` // the dead letters are below its live children
	Cause     tree.ID       `json:"cause,omitempty"`    // the dead letter that Why describes
}

// RelatedJob is a job that an [Obstacle] refers to, such as a child that is waited for.
type RelatedJob struct {
	ID    tree.ID    `json:"id"`
	Kind  string     `json:"kind"`
	State tree.State `json:"state"`
}

// TreeExplanation says why a tree has not finished.
type TreeExplanation struct {
	Tree     tree.ID       `json:"tree"`
	Jobs     []Explanation `json:"jobs"`    // the root, what it waits for, and so on
	Reasons  []ReasonGroup `json:"reasons"` // why live jobs are not running, largest group first
	Running  int           `json:"running"` // among the examined jobs
	Examined int           `json:"looked_at"`
	AtLeast  bool          `json:"at_least"` // not all jobs were examined, so counts are lower bounds
}

// ReasonGroup counts the jobs of a tree that one reason keeps from running.
type ReasonGroup struct {
	Because   store.Because `json:"because"`
	Text      string        `json:"text"`
	Key       string        `json:"key,omitempty"`
	Keys      int           `json:"keys"` // number of keys in the group
	Count     int           `json:"count"`
	AtLeast   bool          `json:"at_least"`
	InSeconds float64       `json:"in_seconds,omitempty"`
	First     tree.ID       `json:"first,omitempty"`
	Jobs      []tree.ID     `json:"jobs"` // at most 3
}

// NewExplanation returns the view of a job's explanation, with a sentence for each reason.
func NewExplanation(e *store.Explanation) Explanation {
	out := Explanation{Job: e.ID, Tree: e.RootID, Kind: e.Kind, Queue: e.Queue, State: e.State, After: e.After, Blocked: e.Blocked}
	out.Needs = e.Needs
	if k := e.StalledKey; k != nil {
		out.StalledKey = &StalledKeyWarning{*k, describeStalledKey(*k)}
	}
	for _, o := range e.Reasons {
		r := Obstacle{
			Because: o.Because, Text: describeObstacle(o), Since: o.Since, InSeconds: o.In.Seconds(), Count: o.Count, Max: o.Most,
			Key: o.Key, Actor: o.Actor, Why: o.Why, Worker: o.Worker, Indirect: o.Indirect, Cause: o.Cause,
		}
		for _, j := range o.Jobs {
			r.Jobs = append(r.Jobs, RelatedJob(j))
		}
		out.Reasons = append(out.Reasons, r)
	}
	return out
}

// NewTreeExplanation returns the view of a tree's explanation, with a sentence for each reason.
func NewTreeExplanation(e *store.TreeExplanation) TreeExplanation {
	return TreeExplanation{
		Tree: e.RootID, Running: e.Running, Examined: e.Looked, AtLeast: e.More,
		Jobs: List(e.Jobs, NewExplanation), Reasons: List(e.Crowds, newReasonGroup),
	}
}

func newReasonGroup(c store.Crowd) ReasonGroup {
	return ReasonGroup{
		Because: c.Because, Text: describeReasonGroup(c), Key: c.Key, Keys: c.Keys, Count: c.Count,
		AtLeast: c.AtLeast, InSeconds: c.In.Seconds(), First: c.First, Jobs: c.Jobs,
	}
}
