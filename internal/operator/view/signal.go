package view

import (
	"encoding/json"
	"time"

	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// WaitingSignal is a step that waits for a signal.
type WaitingSignal struct {
	Job       tree.ID    `json:"job"`
	Tree      tree.ID    `json:"tree"`
	TreeKind  string     `json:"tree_kind"` // the kind of its root, if that is live
	Name      string     `json:"name"`
	Prompt    string     `json:"prompt"`
	Queue     string     `json:"queue"`
	Since     time.Time  `json:"since"`
	TimeoutAt *time.Time `json:"timeout_at,omitempty"` // absent if it has no timeout, or is held
	Held      bool       `json:"held"`
}

// NewWaitingSignal returns the view of a waiting step.
func NewWaitingSignal(s storetype.WaitingSignal) WaitingSignal {
	return WaitingSignal{s.ID, s.RootID, s.RootKind, s.Name, s.Prompt, s.Queue, s.Since, s.TimeoutAt, s.Held}
}

// SentSignal is the result of sending a signal.
type SentSignal struct {
	Outlook

	Status   storetype.SignalStatus `json:"status" enum:"delivered,kept,repeated"`
	Name     string                 `json:"name"`
	Rejected bool                   `json:"rejected"`
	Job      tree.ID                `json:"job"` // the step, or the job that keeps the signal until the step exists
	Tree     tree.ID                `json:"tree"`
	Actor    string                 `json:"actor"`            // of a repeated signal, its first sender
	SentAt   time.Time              `json:"sent_at,omitzero"` // likewise; absent if a dry run would send it
	DryRun   bool                   `json:"dry_run"`

	Corrected bool `json:"corrected,omitempty"` // it replaced a payload that the step's parent had failed on

	Failing int64 `json:"failing,omitempty"` // in a dry run, the other jobs that a rejection would make dead letters

	FailureJobs *tree.FailurePreview `json:"failure_jobs,omitempty"` // in a dry run, the one that a rejection would start
}

// NewSentSignal returns the view of a signal's receipt.
func NewSentSignal(r storetype.SignalReceipt, rejected, dryRun bool) SentSignal {
	return SentSignal{Outlook{r.Findings, r.Releases}, r.Status, r.Name, rejected, r.JobID, r.RootID, r.Actor, r.SentAt, dryRun, r.Corrected, 0, nil}
}

// SignalOf returns the name and prompt of a job that is a step for a signal. They are empty if its queue is hidden.
func SignalOf(j *store.JobRow) (name, prompt string) {
	var meta map[string]string
	_ = json.Unmarshal(j.Meta, &meta)
	return meta[reserved.Signal], meta[reserved.Prompt]
}
