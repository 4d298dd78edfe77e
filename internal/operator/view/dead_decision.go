package view

import (
	"time"

	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/recovery/decision"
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

	Affected deadletter.Affected `json:"affected,omitzero"` // in a plan
	Final    bool                `json:"final,omitempty"`   // likewise: a tree acts on it at once, after which no undismiss is possible there

	RefusalSummary

	Blocks *tree.Blocks `json:"blocks,omitempty"` // steps that wait for them through needs
}

// NewDecision returns the view of a decision.
func NewDecision(d decision.Result, dryRun bool) Decision {
	return Decision{
		DryRun: dryRun, Matched: d.Matched, Changed: d.Changed, Finalizers: d.Finalizers, Cancelled: d.Cancelled,
		DeadParents: d.DeadParents, Orphans: d.Orphans, RefusalSummary: summarizeRefusals(d.Refused),
		Undecided: d.Undecided, LeftUndecided: d.LeftUndecided, Affected: d.Affected, Final: d.Final,
		Expired: d.Expired, FailureJobs: d.FailureJobs, Outlook: Outlook{gate.Merge(d.Outlook.Findings), d.Outlook.Releases},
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
func NewDismissedLetters(list []decision.Dismissed, next string) DismissedLetters {
	return DismissedLetters{Next: next, Letters: List(list, func(d decision.Dismissed) DismissedLetter {
		return DismissedLetter{NewDeadLetters([]deadletter.DeadRow{d.Entry}, "").Letters[0], Dismissal{d.At, d.By.Actor, d.By.Reason}}
	})}
}
