package view

import (
	"maps"
	"slices"
	"time"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
)

// Stats is a time series of statistics.
type Stats struct {
	StepSeconds float64      `json:"step_seconds"`
	Points      []StatsPoint `json:"points"` // one for every step, oldest first; the last is in progress
	Queues      []QueueStats `json:"queues"` // if requested, the busiest queues, by name
}

// QueueStats is the time series of one queue.
type QueueStats struct {
	Queue  string       `json:"queue"`
	Points []StatsPoint `json:"points"`
}

// StatsPoint is the statistics of one step.
type StatsPoint struct {
	At              time.Time `json:"at"`
	Completed       int64     `json:"completed"`
	Failed          int64     `json:"failed"` // attempts, including those counted in Dead
	Dead            int64     `json:"dead"`
	Claimed         int64     `json:"claimed"`
	MeanWaitSeconds *float64  `json:"mean_wait_seconds"` // null without claims, like MaxWaitSeconds
	MaxWaitSeconds  *float64  `json:"max_wait_seconds"`

	// These are null if no reaper took a sample.
	Ready              *int64   `json:"ready"`
	Scheduled          *int64   `json:"scheduled"`
	Running            *int64   `json:"running"`
	OldestReadySeconds *float64 `json:"oldest_ready_seconds"`
	AtLeast            bool     `json:"at_least,omitempty"` // they are lower bounds
}

// NewStats returns the view of statistics.
func NewStats(s store.Stats) Stats {
	return Stats{s.Step.Seconds(), List(s.Points, newStatsPoint), List(slices.Sorted(maps.Keys(s.Queues)), func(queue string) QueueStats {
		return QueueStats{queue, List(s.Queues[queue], newStatsPoint)}
	})}
}

func newStatsPoint(p storetype.StatsPoint) StatsPoint {
	out := StatsPoint{At: p.At, Completed: p.Completed, Failed: p.Failed, Dead: p.Dead, Claimed: p.Claimed, AtLeast: p.Capped}
	if p.Claimed > 0 {
		out.MeanWaitSeconds, out.MaxWaitSeconds = new(p.MeanWait.Seconds()), new(p.MaxWait.Seconds())
	}
	if p.Sampled {
		out.Ready, out.Scheduled, out.Running, out.OldestReadySeconds = &p.Ready, &p.Scheduled, &p.Running, new(p.OldestReady.Seconds())
	}
	return out
}
