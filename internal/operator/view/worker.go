package view

import (
	"time"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// Worker is a registered worker.
type Worker struct {
	ID            tree.WorkerID `json:"id"`
	Name          string        `json:"name"`
	Host          string        `json:"host"`
	PID           int           `json:"pid"`
	Version       string        `json:"version,omitempty"` // of the application
	Lease         store.Lease   `json:"lease"`
	Running       int64         `json:"running"`
	StartedAt     time.Time     `json:"started_at"`
	SilentSeconds float64       `json:"silent_seconds"` // since its last heartbeat
	Queues        []string      `json:"queues"`
	Kinds         []string      `json:"kinds"`     // kinds with a Work handler
	Finalizes     []string      `json:"finalizes"` // kinds with a Finalize handler
}

// NewWorker returns the view of a worker.
func NewWorker(w store.WorkerRow) Worker {
	return Worker{
		w.ID, w.Name, w.Host, w.PID, w.Version, w.Lease, w.Running, w.StartedAt, w.SilentFor.Seconds(), w.Queues, w.Kinds, w.Finalizes,
	}
}
