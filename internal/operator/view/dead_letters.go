package view

import (
	"time"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/headline"
	"github.com/coppicehq/coppice/tree"
)

// DeadLetters is a page of dead letters.
type DeadLetters struct {
	LeftOut

	Letters []DeadLetter `json:"letters"`
	Next    string       `json:"next"` // cursor of the next page; "" on the last page
}

// DeadLetter is one entry of [DeadLetters].
type DeadLetter struct {
	RunLabel
	ID          tree.ID       `json:"id"`
	Tree        tree.ID       `json:"tree"`
	Parent      tree.ID       `json:"parent,omitempty"`
	Kind        string        `json:"kind"`
	Queue       string        `json:"queue"`
	Reason      tree.Reason   `json:"reason"`
	Fingerprint string        `json:"fingerprint"`
	Error       string        `json:"error"`
	Headline    string        `json:"headline,omitempty"` // the part of the error that says what went wrong
	FailedAt    time.Time     `json:"failed_at"`
	CreatedAt   time.Time     `json:"created_at"`
	Attempt     int           `json:"attempt"`
	MaxAttempts int           `json:"max_attempts"`
	Lost        int           `json:"lost"`
	Worker      tree.WorkerID `json:"worker,omitempty"`
	Version     string        `json:"version,omitempty"` // of the application, in its last attempt
	DroppedKey  string        `json:"dropped_key,omitempty"`
	Children    Counters      `json:"children"`
	Tags        []string      `json:"tags"`
	Subject     string        `json:"subject,omitempty"`
	Origin      string        `json:"origin,omitempty"`
	Impact      tree.Impact   `json:"impact"` // on its subject: none, degraded or blocking
	Kept        bool          `json:"kept"`
	Orphan      bool          `json:"orphan"`
	PurgeAt     *time.Time    `json:"purge_at"` // when its retention ends; null: never

	Shown
}

// DeadGroups lists the largest groups of dead letters.
type DeadGroups struct {
	LeftOut

	Groups []DeadGroup `json:"groups"`
	More   bool        `json:"more"` // smaller groups were omitted
}

// DeadGroup summarizes dead letters that failed in the same way.
type DeadGroup struct {
	Queue       string      `json:"queue"`
	Kind        string      `json:"kind"`
	Reason      tree.Reason `json:"reason"`
	Fingerprint string      `json:"fingerprint"`
	Count       int64       `json:"count"`
	First       time.Time   `json:"first"`
	Last        time.Time   `json:"last"`
	Sample      tree.ID     `json:"sample"`
	Error       string      `json:"error"`              // of the sample
	Headline    string      `json:"headline,omitempty"` // the part of the error that says what went wrong
	Folded      string      `json:"folded"`
}

// NewDeadLetters returns a page of dead letters. next is the cursor of the following page, or empty.
func NewDeadLetters(entries []deadletter.DeadRow, next string) DeadLetters {
	out := DeadLetters{Letters: []DeadLetter{}, Next: next}
	for _, e := range entries {
		out.Letters = append(out.Letters, DeadLetter{
			ID: e.ID, Tree: e.RootID, Parent: e.ParentID, Kind: e.Kind, Queue: e.Queue, Reason: e.Reason, Fingerprint: e.Fingerprint,
			Error: e.Error, FailedAt: e.FailedAt, CreatedAt: e.CreatedAt, Attempt: e.Attempt, MaxAttempts: e.MaxAttempts, Lost: e.Lost,
			Worker: e.WorkerID, Version: e.Version, DroppedKey: e.DroppedKey, Children: NewCounters(e.Counters),
			Tags: append([]string{}, e.Tags...), Kept: e.Kept, Orphan: e.Orphan, PurgeAt: encodable(e.PurgeAt),
			Subject: e.Subject, Origin: e.Origin, Impact: e.Impact, Headline: headline.Of(e.Error),
		})
	}
	return out
}

// NewDeadLetter returns the view of one dead letter, with at most the given number of failed attempts.
func NewDeadLetter(l *dlq.Letter, failures int) Job {
	out := NewJob(&l.JobRow, 0, l.Errors[:min(failures, len(l.Errors))])
	out.Orphan, out.PurgeAt = l.Orphan, encodable(l.PurgeAt)
	return out
}

// NewDeadGroups returns the view of groups. more reports whether smaller groups were left out.
func NewDeadGroups(groups []dlqtype.Group, more bool) DeadGroups {
	out := DeadGroups{Groups: []DeadGroup{}, More: more}
	for _, g := range groups {
		out.Groups = append(out.Groups, DeadGroup{
			Queue: g.Queue, Kind: g.Kind, Reason: g.Reason, Fingerprint: g.Fingerprint, Count: g.Count, First: g.First, Last: g.Last,
			Sample: g.Sample, Error: g.Error, Folded: tree.FoldError(g.Error), Headline: headline.Of(g.Error),
		})
	}
	return out
}
