package runs

import (
	"cmp"
	"context"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

const (
	maxTimelineSteps = 20_000 // that a timeline reads from each table
	maxSpans         = 500    // that it returns
)

// Span is a step on a timeline.
type Span struct {
	Step
	ReadyAt *time.Time // when its last dependency ended, or else when it was inserted; nil: it is blocked
	OnPath  bool       // it is on the longest path

	waitedFor *Span // the dependency that ended last
}

// Timeline says when the steps of a run waited and ran.
type Timeline struct {
	Spans []*Span
	// The longest path is the chain of dependencies that has determined the run's length. It leads back from the step that was
	// active last, each time to the dependency that ended last.
	PathSteps                int
	PathRunning, PathWaiting time.Duration
}

// Until returns when a step ended, or now if it is running. It is nil for a step that waits.
func (s Step) Until(now time.Time) *time.Time {
	if s.State == "running" {
		return &now
	}
	return s.EndedAt
}

// ReadTimeline returns the timeline of a job's children. Of many, it prefers failed ones and those on the longest path.
func ReadTimeline(ctx context.Context, db *pgdb.DB, parent *storetype.JobRow, now time.Time) (t Timeline, err error) {
	steps, err := readSteps(ctx, db, []tree.ID{parent.RootID}, []tree.ID{parent.ID}, maxTimelineSteps, true)
	if err != nil {
		return t, err
	}
	byKey := make(map[string]*Span, len(steps))
	for _, s := range steps {
		byKey[s.Key] = &Span{Step: s}
		t.Spans = append(t.Spans, byKey[s.Key])
	}
	var last *Span
	var lastAt *time.Time
	for _, s := range t.Spans {
		s.findReady(byKey)
		at := cmp.Or(s.Until(now), s.StartedAt, s.ReadyAt)
		neverRan := s.StartedAt == nil && s.State == "cancelled"
		if at != nil && !neverRan && !isLater(lastAt, at) {
			last, lastAt = s, at
		}
	}
	for s := last; s != nil && !s.OnPath; s = s.waitedFor {
		s.OnPath = true
		t.PathSteps++
		if end := cmp.Or(s.Until(now), s.StartedAt); end != nil && s.ReadyAt != nil {
			start := cmp.Or(s.StartedAt, end)
			t.PathWaiting += max(start.Sub(*s.ReadyAt), 0)
			t.PathRunning += max(end.Sub(*start), 0)
		}
	}
	t.Spans = keepNotable(t.Spans, maxSpans, func(s *Span) bool { return s.OnPath || s.failed() })
	return t, nil
}

// findReady sets ReadyAt and waitedFor.
func (s *Span) findReady(byKey map[string]*Span) {
	if s.State == "blocked" {
		return
	}
	s.ReadyAt = s.CreatedAt
	for _, key := range s.After {
		switch before := byKey[key]; {
		case before == nil || before.CreatedAt == nil: // it has left the history
		case before.EndedAt == nil:
			s.ReadyAt, s.waitedFor = nil, nil
			return
		case isLater(before.EndedAt, s.ReadyAt):
			s.ReadyAt, s.waitedFor = before.EndedAt, before
		}
	}
}
