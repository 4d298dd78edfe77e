package view

import (
	"time"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// Explanation says why a job is not running, as "job explain" and "tree explain" print it.
type Explanation struct {
	Job     tree.ID    `json:"job"`
	Tree    tree.ID    `json:"tree"`
	Kind    string     `json:"kind"`
	Queue   string     `json:"queue"`
	State   tree.State `json:"state"`
	Reasons []Obstacle `json:"reasons"` // the one that decides comes first
}

// Obstacle is one reason of an [Explanation], with the data that goes with it.
type Obstacle struct {
	Because   store.Because `json:"because"`
	Text      string        `json:"text"`
	Since     *time.Time    `json:"since,omitempty"`
	InSeconds float64       `json:"in_seconds,omitempty"`
	Count     int           `json:"count,omitempty"`
	Most      int           `json:"most,omitempty"`
	Key       string        `json:"key,omitempty"`
	Actor     string        `json:"actor,omitempty"`
	Why       string        `json:"why,omitempty"`
	Worker    tree.WorkerID `json:"worker,omitempty"`
	Jobs      []RelatedJob  `json:"jobs,omitempty"`     // at most 10
	Indirect  bool          `json:"indirect,omitempty"` // the dead letters are below its live children
	Cause     tree.ID       `json:"cause,omitempty"`    // the dead letter that why is about
}

// RelatedJob is a job that an [Obstacle] refers to, such as a child that is waited for.
type RelatedJob struct {
	ID    tree.ID    `json:"id"`
	Kind  string     `json:"kind"`
	State tree.State `json:"state"`
}

// TreeExplanation says why a tree has not finished, as "tree explain" prints it.
type TreeExplanation struct {
	Tree    tree.ID       `json:"tree"`
	Jobs    []Explanation `json:"jobs"`    // the root, what it waits for, and so on
	Reasons []ReasonGroup `json:"reasons"` // why live jobs do not run, by the number of jobs
	Running int           `json:"running"` // live jobs that do, of those that were looked at
	Looked  int           `json:"looked_at"`
	AtLeast bool          `json:"at_least"` // there are jobs that were not looked at: counts may be higher
}

// ReasonGroup counts the jobs of a tree that one reason keeps from running.
type ReasonGroup struct {
	Because   store.Because `json:"because"`
	Text      string        `json:"text"`
	Key       string        `json:"key,omitempty"`
	Keys      int           `json:"keys"` // how many keys are taken together
	Count     int           `json:"count"`
	AtLeast   bool          `json:"at_least"`
	InSeconds float64       `json:"in_seconds,omitempty"`
	First     tree.ID       `json:"first,omitempty"`
	Jobs      []tree.ID     `json:"jobs"` // at most 3
}
