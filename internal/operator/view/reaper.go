package view

import (
	"time"

	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store/storetype"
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
func NewPass(p storetype.Pass) Pass {
	return Pass{p.Name, p.StartedAt, orNullSeconds(p.Took), p.Rows, p.Queues, p.Host, p.PID, p.Error}
}

// ReaperRun is the result of running every maintenance pass, or its plan in a dry run.
type ReaperRun struct {
	DryRun  bool   `json:"dry_run"`
	Expired int64  `json:"expired"` // dead letters that were past their retention before the run
	Passes  []Pass `json:"passes"`

	Warnings []string `json:"warnings,omitempty"` // for people: the queues whose purge is behind, and needs a drain

	FailureJobs *tree.FailurePreview `json:"failure_jobs,omitempty"` // in a dry run, those that the purge would start
}

// NewReaperRun returns the plan of a run.
func NewReaperRun(expired int64, dryRun bool) ReaperRun {
	return ReaperRun{DryRun: dryRun, Expired: expired, Passes: []Pass{}}
}

// ReaperRetention is how long reapers keep records that belong to no queue's retention.
type ReaperRetention struct {
	Name    string   `json:"name"`              // audit, errors, idle, dismissed, tokens, local_runs, held_history or periods
	Seconds *float64 `json:"retention_seconds"` // with the reapers that are running; null: forever
	Default bool     `json:"default"`           // nobody has set it
}

// ReaperRetentionDetail is a retention with its explanation.
type ReaperRetentionDetail struct {
	ReaperRetention

	Description string `json:"description"`       // the records that it applies to
	Note        string `json:"note,omitempty"`    // why the default is not applied, or may not be
	Expired     *Loss  `json:"expired,omitempty"` // the records that a change no longer keeps
}

// NewReaperRetention returns the view of a retention.
func NewReaperRetention(r retention.Description, p retention.Period) ReaperRetentionDetail {
	out := ReaperRetentionDetail{ReaperRetention: ReaperRetention{Name: string(r.Name), Default: !p.Stored}, Description: r.What, Note: p.Note}
	if keep := p.Effective(); keep > 0 {
		out.Seconds = new(keep.Seconds())
	}
	return out
}

// Period returns the retention in words.
func (r ReaperRetention) Period() string {
	if r.Seconds == nil {
		return "forever"
	}
	return human.Retention(time.Duration(*r.Seconds * float64(time.Second)))
}

// ReaperRetentions holds the retentions that all reapers share.
type ReaperRetentions struct {
	Retentions []ReaperRetentionDetail `json:"retentions"`
	Shortened  []string                `json:"shortened,omitempty"` // the records that a change deletes sooner, in words
	DryRun     bool                    `json:"dry_run,omitempty"`
}
