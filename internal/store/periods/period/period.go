// Package period has the one record that a schedule keeps of each of its periods. docs/internals/schedules.md describes the protocol.
//
// calendar.go maps ticks to periods, read.go and summary.go read the records, and write.go has what schedulers and operators add.
// needed.go and past.go find the periods that a need covers, and purge.go applies the retention.
// Triggers follow the trees, and define which periods are missing (migrations/schema/21_periods.sql).
package period

import (
	"time"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/tree"
)

// MaxRecords is how many periods a schedule keeps, however long the retention is. That is more than 400 days of hours.
const MaxRecords = 10_000

// Kind says what names the periods of a schedule.
type Kind string

// The kinds of periods. Those that are named by their ticks are never missing.
const (
	ByTick Kind = "tick"
	ByDate Kind = "date" // also a time that is cut to whole days, so that it is the same period in every zone
	ByTime Kind = "time"
)

// KindOf returns the kind of the periods of a schedule with these params.
func KindOf(declared []scheduletype.Param) Kind {
	switch p, ok := params.Period(declared); {
	case !ok:
		return ByTick
	case params.CountsDays(p):
		return ByDate
	}
	return ByTime
}

// Key identifies a period of a schedule, whatever its expression and zone are.
type Key struct {
	Kind     Kind
	Start    time.Time // in UTC; of a date, its midnight in UTC
	Position int       // of its tick among those that share the value, from 0
}

// Period is the work of one tick.
type Period struct {
	Key
	Value string // as the param has it, or the tick in RFC 3339
	Tick  time.Time
}

// State is the state of a period, a run or a step.
type State string

// The states.
const (
	Queued    State = "queued"
	Skipped   State = "skipped"
	Running   State = "running"
	Stalled   State = "stalled"
	Dead      State = "dead"
	Cancelled State = "cancelled"
	Completed State = "completed"
	Ended     State = "ended"     // the outcome is unknown
	Overdue   State = "overdue"   // no scheduler has handled the tick; only in a [Summary]
	Pending   State = "pending"   // only of a step: it is live
	Dismissed State = "dismissed" // only of a step
)

// Live reports whether the period can complete without an operator.
func (s State) Live() bool { return s == Queued || s == Running }

// Failed reports whether a dead letter has stopped the work.
func (s State) Failed() bool { return s == Stalled || s == Dead }

// Record is what is known of a period.
type Record struct {
	Schedule string
	Period
	State              State
	Reason             string  // why it was skipped, or "deleted" if its dead root is gone
	Root               tree.ID // its current tree; 0: none has started
	Cause              string
	StartedAt, EndedAt time.Time
	Missing            bool
	Partial, Withheld  bool // see Run

	GivenUpAt             time.Time
	GivenUpBy, GivenUpWhy string
}

// Run is a tree of a schedule. If its params are not those of a period, its Period has only a tick.
type Run struct {
	Root     tree.ID
	Schedule string
	Period
	Cause              string
	RerunOf            tree.ID
	Current            tree.ID // the current tree of its period
	State              State
	StartedAt, EndedAt time.Time
	Partial            bool // it completed without some of its jobs
	Withheld           bool // an operator dismissed or completed one of its jobs, or its undo job did not complete
	OtherChildren      bool // it died or was cancelled with children that are not among its steps, and may have done work

	// These are for a trigger or an insert. Package standing decides them.
	MaybeSame  bool // it only may be the work of the period that it names, so it neither supersedes nor is superseded
	Uncompared bool // the program that records it lacks the keys to compare its params
}

// Step is one of the children that the root of a run was inserted with.
type Step struct {
	Root, Job                tree.ID
	Name                     string // its key, or else its kind
	State                    State
	ByOperator               bool // an operator completed or skipped it
	Reused                   bool // the times are those of the job that did the work
	Once                     bool // it was once-only when its run started
	StartedAt, EndedAt       time.Time
	Children, FailedChildren int

	after string // its inputs, as JSON
}
