package view

import (
	"cmp"
	"time"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// Queue is the job counts and settings of a queue.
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
	DeadSeconds        *float64   `json:"dead_retention_seconds"`    // null: forever
	Hidden             bool       `json:"hidden"`                    // args, results and errors are not shown
	Fair               bool       `json:"fair"`                      // its slots are divided among shares

	KeepLogs store.LogPolicy `json:"keep_logs" enum:"failed,all,none"` // the attempts whose logs it keeps
	Archive  string          `json:"archive" enum:"required,none"`     // whether dead letters must be archived before a purge

	Run string `json:"run,omitempty"` // for the queue of a local run, the name and params of that run

	Circuits []Circuit `json:"circuits"` // open and half-open circuits
}

// Circuit is a circuit breaker that is not closed.
type Circuit struct {
	Name      string                 `json:"name"`
	State     storetype.CircuitState `json:"state"`
	InSeconds float64                `json:"in_seconds"` // until trial jobs are allowed
	Workers   int                    `json:"workers"`    // workers on which it is not closed
	Error     string                 `json:"error"`
}

// QueuePause is the result of pausing or resuming a queue.
type QueuePause struct {
	Queue   string `json:"queue"`
	Paused  bool   `json:"paused"`
	Changed bool   `json:"changed"` // false: it already had this setting
	Ready   int64  `json:"ready"`   // before the change
	Running int64  `json:"running"`

	Lifts    []storetype.Pause `json:"lifts,omitempty"`    // the pauses that a resume lifts, oldest first
	Findings []tree.Finding    `json:"findings,omitempty"` // the steps that a resume lets run on outdated work
}

// QueueHide is the result of turning the redaction of a queue on or off.
type QueueHide struct {
	Queue   string `json:"queue"`
	Hidden  bool   `json:"hidden"`
	Changed bool   `json:"changed"` // false: it already had this setting
}

// Retention is the retention settings of a queue.
type Retention struct {
	Queue          string   `json:"queue"`
	DeadSeconds    *float64 `json:"dead_retention_seconds"`       // null: forever
	FloorSeconds   *float64 `json:"dead_floor_seconds"`           // null: none
	HistorySeconds float64  `json:"history_retention_seconds"`    // 0: nothing is kept
	HistoryDefault bool     `json:"history_default"`              // the queue has no setting of its own
	Archive        string   `json:"archive" enum:"required,none"` // whether dead letters must be archived before a purge
	Changed        bool     `json:"changed"`
}

// RetentionChange is the result of changing a queue's retention, or its plan in a dry run.
type RetentionChange struct {
	Retention
	Expiry
	History *Loss    `json:"expired_history,omitempty"` // the finished jobs that a shorter history no longer keeps
	Deletes []string `json:"deletes,omitempty"`         // what the change lets reapers delete, in words
	DryRun  bool     `json:"dry_run"`
}

// NewQueue returns the view of a queue.
func NewQueue(q store.QueueRow) Queue {
	out := Queue{
		Name: q.Name, Ready: q.Ready, Due: q.Due, Scheduled: q.Scheduled, Running: q.Running, Waiting: q.Waiting,
		Held: q.Held, Dead: q.Dead, OldestReadySeconds: q.OldestReady.Seconds(), PausedAt: q.PausedAt,
		PausedBy: q.PausedBy, MaxRunning: q.MaxRunning, HistorySeconds: HistoryRetention(q.HistoryRetention).Seconds(), Hidden: q.Hidden,
		DeadSeconds: orNullSeconds(q.DeadRetention), KeepLogs: cmp.Or(q.KeepLogs, store.LogsFailed), Archive: archiveSetting(q.Archive),
		Fair: q.Fair,
	}
	out.Circuits = make([]Circuit, len(q.Circuits))
	for i, c := range q.Circuits {
		out.Circuits[i] = Circuit{c.Name, c.State, c.In.Seconds(), c.Workers, c.Error}
	}
	return out
}

// NewRetention returns the view of a queue's retention settings. changed reports whether the request altered them.
func NewRetention(queue string, r storetype.Retention, changed bool) Retention {
	return Retention{
		Queue: queue, DeadSeconds: orNullSeconds(r.Dead), FloorSeconds: orNullSeconds(r.DeadFloor), Archive: archiveSetting(r.Archive),
		HistorySeconds: HistoryRetention(r.History).Seconds(), HistoryDefault: r.History == nil, Changed: changed,
	}
}

func archiveSetting(required bool) string {
	if required {
		return "required"
	}
	return "none"
}

// HistoryRetention returns how long a queue keeps finished jobs: its setting, or the default if set is nil.
func HistoryRetention(set *time.Duration) time.Duration {
	if set == nil {
		return tree.DefaultHistoryRetention
	}
	return *set
}
