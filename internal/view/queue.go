package view

import (
	"time"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// Queue is the job counts and settings of a queue, as "queue list" prints them.
type Queue struct {
	Name               string     `json:"name"`
	Ready              int64      `json:"ready"`
	Due                int64      `json:"due"`
	Scheduled          int64      `json:"scheduled"`
	Running            int64      `json:"running"`
	Waiting            int64      `json:"waiting"`
	Held               int64      `json:"held"`
	Dead               int64      `json:"dead"`
	OldestReadySeconds float64    `json:"oldest_ready_seconds"`
	PausedAt           *time.Time `json:"paused_at"`
	PausedBy           string     `json:"paused_by,omitempty"`
	MaxRunning         int        `json:"max_running"`               // 0: no limit
	HistorySeconds     float64    `json:"history_retention_seconds"` // 0: nothing is kept
	DeadSeconds        *float64   `json:"dead_retention_seconds"`    // null: for ever
	Hidden             bool       `json:"hidden"`                    // args, results and errors are not shown

	Circuits []Circuit `json:"circuits"` // that are not closed
}

// Circuit is a circuit breaker that is not closed.
type Circuit struct {
	Name      string             `json:"name"`
	State     store.CircuitState `json:"state"`
	InSeconds float64            `json:"in_seconds"` // until jobs may try
	Workers   int                `json:"workers"`    // where it is not closed
	Error     string             `json:"error"`
}

// QueuePause is the result of "queue pause" and "queue resume".
type QueuePause struct {
	Queue   string `json:"queue"`
	Paused  bool   `json:"paused"`
	Changed bool   `json:"changed"` // false: it was so already
	Ready   int64  `json:"ready"`   // when it was asked
	Running int64  `json:"running"`
}

// QueueHide is the result of "queue hide" and "queue unhide".
type QueueHide struct {
	Queue   string `json:"queue"`
	Hidden  bool   `json:"hidden"`
	Changed bool   `json:"changed"` // false: it was so already
}

// Retention is the retention settings of a queue, as "queue retention" prints them.
type Retention struct {
	Queue          string   `json:"queue"`
	DeadSeconds    *float64 `json:"dead_retention_seconds"`    // null: for ever
	FloorSeconds   *float64 `json:"dead_floor_seconds"`        // null: none
	HistorySeconds float64  `json:"history_retention_seconds"` // 0: nothing is kept
	HistoryDefault bool     `json:"history_default"`           // nobody has set it
	Changed        bool     `json:"changed"`
}

// NewQueue returns the view of a queue.
func NewQueue(q store.QueueRow) Queue {
	out := Queue{
		Name: q.Name, Ready: q.Ready, Due: q.Due, Scheduled: q.Scheduled, Running: q.Running, Waiting: q.Waiting,
		Held: q.Held, Dead: q.Dead, OldestReadySeconds: q.OldestReady.Seconds(), PausedAt: q.PausedAt,
		PausedBy: q.PausedBy, MaxRunning: q.MaxRunning, HistorySeconds: HistoryRetention(q.HistoryRetention).Seconds(), Hidden: q.Hidden,
	}
	out.Circuits = make([]Circuit, len(q.Circuits))
	for i, c := range q.Circuits {
		out.Circuits[i] = Circuit{c.Name, c.State, c.In.Seconds(), c.Workers, c.Error}
	}
	if q.DeadRetention != nil {
		seconds := q.DeadRetention.Seconds()
		out.DeadSeconds = &seconds
	}
	return out
}

// NewRetention returns the view of a queue's retention settings. changed reports whether the request altered them.
func NewRetention(queue string, r store.Retention, changed bool) Retention {
	return Retention{
		Queue: queue, DeadSeconds: orNullSeconds(r.Dead), FloorSeconds: orNullSeconds(r.DeadFloor),
		HistorySeconds: HistoryRetention(r.History).Seconds(), HistoryDefault: r.History == nil, Changed: changed,
	}
}

// HistoryRetention returns how long a queue keeps finished jobs: its setting, or the default if set is nil.
func HistoryRetention(set *time.Duration) time.Duration {
	if set == nil {
		return tree.DefaultHistoryRetention
	}
	return *set
}
