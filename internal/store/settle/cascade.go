package settle

import (
	"slices"

	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// Swept is the result of a sweep.
type Swept struct {
	Cancelled    int // jobs that went to the history
	DeadLettered int // jobs that went to the dead-letter queue
	Stopping     int // running jobs that were asked to stop
	// Woken are the queues in which something became ready, ascending.
	Woken []string
	// Workers lists the workers whose jobs were asked to stop. They are notified on a best-effort basis.
	Workers []tree.WorkerID
	// Ended lists the awaited jobs ([notify.Await]) that ended.
	Ended []tree.ID
}

// Add merges the result of another sweep into s.
func (s *Swept) Add(more Swept) {
	s.Cancelled += more.Cancelled
	s.DeadLettered += more.DeadLettered
	s.Stopping += more.Stopping
	s.Woken = pgdb.Union(s.Woken, slices.Sorted(slices.Values(more.Woken)))
	s.Workers = pgdb.Union(s.Workers, slices.Sorted(slices.Values(more.Workers)))
	s.Ended = append(s.Ended, more.Ended...)
}

// Tally accumulates the results of a sweep's transactions and reports the total after each.
type Tally struct {
	Swept
	Progress func(Swept) // called after each commit; may be nil
	// Past holds the rows left for a later sweep: true if the row is locked, false if its parent is locked or the
	// server rejected it. If past is nil, the sweep waits for locks instead.
	Past    map[int64]bool
	Refused []error // one error for each row that the server rejected
}

// Background returns the tally for a sweep that skips locked rows. A caller's transaction may stay open for hours, and
// would otherwise block all other closings.
func Background() Tally { return Tally{Past: map[int64]bool{}} }

// Ahead returns the rows that the sweep has not skipped. Given parentOf, it also skips rows whose parent is locked.
func (t *Tally) Ahead(rows []int64, parentOf map[int64]int64) (out []int64) {
	for _, id := range rows {
		if _, past := t.Past[id]; past {
			continue
		}
		if t.Past[parentOf[id]] {
			t.Past[id] = false
			continue
		}
		out = append(out, id)
	}
	return out
}

// Add adds the result of a committed transaction.
func (t *Tally) Add(more Swept) {
	t.Swept.Add(more)
	if t.Progress != nil {
		t.Progress(t.Swept)
	}
}
