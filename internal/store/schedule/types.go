package schedule

import (
	"errors"
	"fmt"
	"time"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
)

// The policies for missed ticks.
const (
	MissedSkip   scheduletype.MissedPolicy = "skip"
	MissedLatest scheduletype.MissedPolicy = "latest"
	MissedAll    scheduletype.MissedPolicy = "all"
)

// The policies for overlapping runs.
const (
	OverlapSkip   scheduletype.OverlapPolicy = "skip"
	OverlapQueue  scheduletype.OverlapPolicy = "queue"
	OverlapWait   scheduletype.OverlapPolicy = "wait"
	OverlapCancel scheduletype.OverlapPolicy = "cancel"
	OverlapAllow  scheduletype.OverlapPolicy = "allow"
)

// The states of a schedule.
const (
	Active  scheduletype.State = "active"
	Paused  scheduletype.State = "paused"
	Ended   scheduletype.State = "ended"
	Removed scheduletype.State = "removed"
)

// The causes of a run.
const (
	CauseTick     scheduletype.Cause = "tick"
	CauseTrigger  scheduletype.Cause = "trigger"
	CauseBackfill scheduletype.Cause = "backfill"
)

// The states of a run.
const (
	RunRequested scheduletype.RunState = "requested"
	RunQueued    scheduletype.RunState = "queued"
	RunSkipped   scheduletype.RunState = "skipped"
	RunRunning   scheduletype.RunState = "running"
	RunStalled   scheduletype.RunState = "stalled"
	RunCompleted scheduletype.RunState = "completed"
	RunCancelled scheduletype.RunState = "cancelled"
	RunDead      scheduletype.RunState = "dead"
	RunEnded     scheduletype.RunState = "ended"
)

func isLiveRun(s scheduletype.RunState) bool { return s == RunRunning || s == RunStalled }

func hasFailed(s scheduletype.RunState) bool { return s == RunDead || s == RunStalled }

func waitsToStart(s scheduletype.RunState) bool { return s == RunRequested || s == RunQueued }

// The reasons for skipping a tick.
const (
	SkipMissed    scheduletype.SkipReason = "missed"
	SkipWithheld  scheduletype.SkipReason = "withheld"
	SkipOverlap   scheduletype.SkipReason = "overlap"
	SkipPaused    scheduletype.SkipReason = "paused"
	SkipDuplicate scheduletype.SkipReason = "duplicate"
	SkipParams    scheduletype.SkipReason = "params"
)

// ListOptions selects schedules.
type ListOptions struct {
	After   string   // only names that sort after this one
	Limit   int      // zero: the default page size
	Queues  []string // only schedules whose jobs are all in these queues; nil: any
	Search  string   // words that all occur in the name, the kind or a queue
	Missing bool     // only schedules with missing periods
}

// Summary describes all schedules that are not removed.
type Summary struct {
	Schedules    int
	Paused       int
	Overdue      int
	Failing      int
	OverdueNames []string
	FailingNames []string
	Lag          time.Duration
	RunsStarted  int64
	TicksSkipped int64
	TicksMissed  int64
}

// Errors that callers act on.
var (
	ErrNotFound = errors.New("no such schedule")
	ErrExists   = errors.New("a schedule with this name already exists")
	ErrInvalid  = errors.New("invalid schedule")
	ErrConflict = errors.New("the schedule's state does not allow this")
)

// classifiedError matches one of the errors above without repeating its text.
type classifiedError struct {
	error
	class error
}

func (e classifiedError) Unwrap() []error { return []error{e.error, e.class} }

// Classify makes err match one of the errors above.
func Classify(err, class error) error { return classifiedError{err, class} }

func invalidf(format string, args ...any) error {
	return classifiedError{fmt.Errorf(format, args...), ErrInvalid}
}

func conflictf(format string, args ...any) error {
	return classifiedError{fmt.Errorf(format, args...), ErrConflict}
}
