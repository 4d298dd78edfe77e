package view

import (
	"time"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// Pass is one run of a maintenance pass.
type Pass struct {
	Pass      string    `json:"pass"`
	StartedAt time.Time `json:"started_at"`
	Seconds   *float64  `json:"seconds"` // null: still running, or its process died
	Rows      int64     `json:"rows"`
	Queues    []string  `json:"queues"`
	Host      string    `json:"host"`
	PID       int       `json:"pid"`
	Error     string    `json:"error,omitempty"`
}

// NewPass returns the view of a maintenance pass.
func NewPass(p store.Pass) Pass {
	return Pass{p.Name, p.StartedAt, orNullSeconds(p.Took), p.Rows, p.Queues, p.Host, p.PID, p.Error}
}

// ReaperRun is the result of running every maintenance pass, or its plan in a dry run.
type ReaperRun struct {
	DryRun  bool   `json:"dry_run"`
	Expired int64  `json:"expired"` // dead letters that were past their retention before the run
	Passes  []Pass `json:"passes"`

	FailureJobs *tree.FailurePreview `json:"failure_jobs,omitempty"` // in a dry run, those that the purge would start
}

// NewReaperRun returns the plan of a run.
func NewReaperRun(expired int64, dryRun bool) ReaperRun {
	return ReaperRun{DryRun: dryRun, Expired: expired, Passes: []Pass{}}
}

// ReaperRetention is how long reapers keep the audit log, errors or unused queues.
type ReaperRetention struct {
	Name    string   `json:"name"`              // audit, errors or idle
	Seconds *float64 `json:"retention_seconds"` // null: forever
	Default bool     `json:"default"`           // nobody has set it
}
