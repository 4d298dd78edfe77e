package view

import (
	"time"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/tree"
)

// Decision is the result of dismissing, undismissing or completing dead letters, or its plan in a dry run.
type Decision struct {
	Evaluation
	Outlook

	DryRun      bool `json:"dry_run"`
	Matched     int  `json:"matched"`
	Changed     int  `json:"changed"`           // matches that are not refused
	Finalizers  int  `json:"finalizers"`        // live finalizers that go on without them or with their results, or that regain them
	Cancelled   int  `json:"cancelled"`         // jobs that are cancelled because they require a dismissed one
	DeadParents int  `json:"dead_parents"`      // parents that go on only after a retry
	Orphans     int  `json:"orphans"`           // dead letters whose parents are dismissed without them
	Expired     int  `json:"expired,omitempty"` // undismissed entries past their retention, which the next purge removes

	Undecided     int `json:"undecided,omitempty"`      // completed entries whose once-only work was in doubt
	LeftUndecided int `json:"left_undecided,omitempty"` // refused entries whose once-only work stays in doubt; if any, the completion has failed

	FailureJobs *tree.FailurePreview `json:"failure_jobs,omitempty"` // those that it starts

	RefusalSummary

	Blocks *tree.Blocks `json:"blocks,omitempty"` // steps that wait for them through needs
}

// NewDecision returns the view of a decision.
func NewDecision(d *dlq.Decided, dryRun bool) Decision {
	return Decision{
		DryRun: dryRun, Matched: d.Matched, Changed: d.Changed, Finalizers: d.Finalizers, Cancelled: d.Cancelled,
		DeadParents: d.DeadParents, Orphans: d.Orphans, RefusalSummary: summarizeRefusals(d.Refused),
		Undecided: d.Undecided, LeftUndecided: d.LeftUndecided,
		Expired: d.Expired, FailureJobs: d.FailureJobs, Outlook: Outlook{d.Findings(), d.Releases()},
	}
}

// DismissedLetters is a page of dismissed dead letters.
type DismissedLetters struct {
	LeftOut

	Letters []DismissedLetter `json:"letters"`
	Next    string            `json:"next,omitempty"` // the cursor of the next page
}

// DismissedLetter is a dead letter as it was when it was dismissed.
type DismissedLetter struct {
	DeadLetter
	Dismissal Dismissal `json:"dismissal"`
}

// Dismissal says when, by whom and why a dead letter was dismissed.
type Dismissal struct {
	At     time.Time `json:"at"`
	Actor  string    `json:"actor"`
	Reason string    `json:"reason"`
}

// NewDismissedLetters returns the view of a page.
func NewDismissedLetters(list []dlq.Dismissal, next string) DismissedLetters {
	return DismissedLetters{Next: next, Letters: List(list, func(d dlq.Dismissal) DismissedLetter {
		return DismissedLetter{NewDeadLetters([]dlq.Entry{d.Entry}, "").Letters[0], Dismissal{d.At, d.By.Actor, d.By.Reason}}
	})}
}
