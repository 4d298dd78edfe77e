package view

import (
	"time"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/tree"
)

// DeadCauses lists the largest causes of dead letters.
type DeadCauses struct {
	Causes []DeadCause `json:"causes"`
	Total  int64       `json:"total"` // dead letters that match the filter
	Other  int64       `json:"other"` // those in none of the listed causes
	More   bool        `json:"more"`  // smaller causes were omitted
}

// DeadCause summarizes the dead letters whose errors have the same cause.
type DeadCause struct {
	ID        string        `json:"id"`       // for the filter "cause"
	Template  string        `json:"template"` // the error, with # for the parts that vary
	Status    string        `json:"status,omitempty"`
	Count     int64         `json:"count"`
	Estimated bool          `json:"estimated"` // count was extrapolated from a sample
	Trees     int64         `json:"trees"`
	MoreTrees bool          `json:"more_trees"` // trees is a lower bound
	Queues    []string      `json:"queues"`     // most frequent first, like kinds and reasons
	Kinds     []string      `json:"kinds"`
	Reasons   []tree.Reason `json:"reasons"`
	First     time.Time     `json:"first"`
	Last      time.Time     `json:"last"`
	Sample    tree.ID       `json:"sample"`
	Error     string        `json:"error"` // of the sample
}

// NewDeadCauses returns the view of a list of causes.
func NewDeadCauses(list *dlq.Causes) DeadCauses {
	return DeadCauses{Causes: List(list.Causes, NewDeadCause), Total: list.Total, Other: list.Other, More: list.More}
}

// NewDeadCause returns the view of a cause.
func NewDeadCause(c dlq.Cause) DeadCause {
	return DeadCause{
		ID: c.ID, Template: c.Template, Status: c.Status, Count: c.Count, Estimated: c.Estimated, Trees: c.Trees, MoreTrees: c.MoreTrees,
		Queues: c.Queues, Kinds: c.Kinds, Reasons: c.Reasons, First: c.First, Last: c.Last, Sample: c.Sample, Error: c.Error,
	}
}
