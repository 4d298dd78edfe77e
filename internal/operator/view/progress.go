package view

import (
	"slices"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
)

// Progress is what has become of the work of a bulk operation or a backfill. Those end when they have started their last job, which may be
// days before that has run.
type Progress struct {
	// State is the operation's own until that has started all its work. It is then running, or waiting if all that is left needs a person or
	// another run, and finally done, failed, or incomplete if a tree has completed without some of its jobs.
	// A retry is started until its outcomes are first counted.
	State string         `json:"state"`
	Parts []ProgressPart `json:"parts"` // those that are not empty; together they are all of the work
}

// ProgressPart counts the jobs of a retry, the trees of a rerun, the periods of a backfill, or else the entries of an operation.
type ProgressPart struct {
	Name  string `json:"name" enum:"completed,incomplete,done,failed,cancelled,running,waiting,restored,unknown,skipped,left_out,not_started"`
	Count int64  `json:"count"`
}

// tally is the parts of a [Progress].
type tally struct {
	completed, incomplete, done, failed, cancelled, running, waiting, restored, unknown, skipped, leftOut, notStarted int64
}

// progress returns the progress of work that has all been started.
func (t tally) progress(fallsShort bool) Progress {
	parts := []ProgressPart{
		{"completed", t.completed},
		{"incomplete", t.incomplete},
		{"done", t.done},
		{"failed", t.failed},
		{"cancelled", t.cancelled},
		{"running", t.running},
		{"waiting", t.waiting},
		{"restored", t.restored},
		{"unknown", t.unknown},
		{"skipped", t.skipped},
		{"left_out", t.leftOut},
		{"not_started", t.notStarted},
	}
	p := Progress{State: "done", Parts: slices.DeleteFunc(parts, func(p ProgressPart) bool { return p.Count <= 0 })}
	switch {
	case t.running > 0:
		p.State = "running"
	case fallsShort, t.failed+t.cancelled > 0: // what waits most likely waits for the failure
		p.State = "failed"
	case t.waiting > 0:
		p.State = "waiting"
	case t.restored > 0:
		p.State = "started"
	case t.incomplete > 0:
		p.State = "incomplete"
	}
	return p
}

// BulkProgress returns the progress of a bulk operation.
func BulkProgress(b *bulk.Bulk) Progress {
	t := tally{leftOut: b.Refused + b.Failed, notStarted: b.Left()}
	switch {
	case b.Rerun != nil:
		o := b.Rerun.Outcomes
		t.completed, t.failed, t.cancelled, t.unknown = o.Completed-o.Incomplete, o.Failed, o.Cancelled, o.Unknown
		t.incomplete = o.Incomplete
		t.running, t.waiting = o.Live-o.Waiting, o.Waiting
	case b.Kind == bulk.KindRetry:
		t.addRestored(b)
	default:
		t.done = b.Matched - t.notStarted - t.leftOut
	}
	p := t.progress(bulk.Shortfall(b) != "")
	if b.State != bulk.StateDone {
		p.State = string(b.State)
	}
	return p
}

// addRestored adds the jobs of a retry. The outcomes may be some seconds older than the count of the restored jobs.
func (t *tally) addRestored(b *bulk.Bulk) {
	t.skipped, t.restored = b.Sums.Skipped, b.Jobs
	o := b.Outcomes
	if o == nil {
		return
	}
	t.completed, t.failed, t.cancelled = o.Completed, o.Died, o.Cancelled
	t.waiting = o.Held + o.Stalled + o.Awaiting
	t.running = o.Live - t.waiting
	if t.restored -= o.Completed + o.Died + o.Cancelled + o.Live; o.Final {
		t.restored = 0
	}
}

func backfillProgress(b scheduletype.Backfill) Progress {
	t := tally{
		completed: b.Completed - b.Incomplete, incomplete: b.Incomplete, failed: b.Failed + b.Dropped - b.CancelledRuns, cancelled: b.CancelledRuns,
		running: b.Live - b.Waiting, waiting: b.Waiting,
	}
	t.notStarted = max(b.Ticks-b.Done-b.Omitted, 0)
	t.leftOut = b.Ticks - t.notStarted - b.Completed - b.Failed - b.Dropped - b.Live // at their turn, or given up since
	p := t.progress(b.Err() != nil)
	if b.FinishedAt.IsZero() || b.Cancelled {
		p.State = backfillState(b)
	}
	return p
}
