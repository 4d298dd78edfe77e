package view

import "github.com/coppicehq/coppice/tree"

// SentSignals is the result of answering many steps, or its plan in a dry run.
type SentSignals struct {
	Evaluation
	Outlook

	DryRun    bool `json:"dry_run"`
	Matched   int  `json:"matched"`   // waiting steps
	Delivered int  `json:"delivered"` // those that were completed or rejected
	Skipped   int  `json:"skipped"`   // those that had stopped waiting when they were reached

	Failing int64 `json:"failing,omitempty"` // other jobs that a rejection makes dead letters

	FailureJobs *tree.FailurePreview `json:"failure_jobs,omitempty"` // those that a rejection starts
}
