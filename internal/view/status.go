package view

import (
	"time"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/tree"
)

// Status is the summary of what needs an operator's attention. dlq.Status defines its counts.
type Status struct {
	At             time.Time `json:"at"` // by the database's clock
	NeedsAttention bool      `json:"needs_attention"`

	DeadLetters     int64       `json:"dead_letters"`
	DeathsPerMinute StatusCount `json:"deaths_per_minute"` // dead letters from the last minute
	Causes          []DeadCause `json:"causes"`            // largest first
	MoreCauses      bool        `json:"more_causes"`       // smaller ones were omitted
	DiedAgain       []string    `json:"died_again"`        // the ids of the causes whose sample died after a retry

	StalledTrees    StatusCount `json:"stalled_trees"`
	StalledSeconds  float64     `json:"stalled_seconds"` // the longest wait among them
	Orphans         StatusCount `json:"orphans"`
	OrphanTrees     StatusCount `json:"orphan_trees"`
	HeldTrees       StatusCount `json:"held_trees"`
	IncompleteTrees StatusCount `json:"incomplete_trees"` // completed without some children, in the last 24 hours
	IncompleteRoots []tree.ID   `json:"incomplete_roots"` // the newest ten of those
	WaitingSignals  StatusCount `json:"waiting_signals"`  // steps that wait for a signal

	PausedQueues []string      `json:"paused_queues"`
	Workers      StatusWorkers `json:"workers"`
	Bulks        []Bulk        `json:"bulks"` // unfinished, or stopped in the last 24 hours

	OverdueSchedules []string `json:"overdue_schedules"` // the first ten that no scheduler is running
	FailingSchedules []string `json:"failing_schedules"` // the first ten whose last tick failed
	PausedSchedules  []string `json:"paused_schedules"`  // the first ten
}

// StatusCount is a count that examines a limited number of rows.
type StatusCount struct {
	N       int64 `json:"count"`
	AtLeast bool  `json:"at_least"` // the true number may be higher
}

// StatusWorkers counts workers by the state of their leases.
type StatusWorkers struct {
	Live     int `json:"live"`
	Stopping int `json:"stopping"`
	Expired  int `json:"expired"`
}

// NewStatus returns the view of a status.
func NewStatus(s *dlq.Status) Status {
	return Status{
		At: s.At, NeedsAttention: s.NeedsAttention(),
		DeadLetters: s.DeadLetters, DeathsPerMinute: StatusCount(s.DeathsPerMinute),
		Causes: List(s.Causes, NewDeadCause), MoreCauses: s.MoreCauses, DiedAgain: orEmpty(s.DiedAgain),
		StalledTrees: StatusCount(s.StalledTrees), StalledSeconds: s.StalledFor.Seconds(),
		Orphans: StatusCount(s.Orphans), OrphanTrees: StatusCount(s.OrphanTrees), HeldTrees: StatusCount(s.HeldTrees),
		IncompleteTrees: StatusCount(s.IncompleteTrees), IncompleteRoots: orEmpty(s.IncompleteRoots), WaitingSignals: StatusCount(s.WaitingSignals),
		PausedQueues: orEmpty(s.PausedQueues), Workers: StatusWorkers(s.Workers), Bulks: List(s.Bulks, NewBulk),
		OverdueSchedules: orEmpty(s.OverdueSchedules), FailingSchedules: orEmpty(s.FailingSchedules),
		PausedSchedules: orEmpty(s.PausedSchedules),
	}
}
