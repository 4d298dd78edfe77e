package schedule

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/tree"
)

// Definition says what a schedule inserts, and when.
type Definition struct {
	Name           string
	Cron           string
	Zone           string
	Job            *tree.Node
	Document       json.RawMessage
	Jitter         time.Duration
	Start, End     time.Time
	Missed         MissedPolicy
	Window         time.Duration
	Pace           float64
	Overlap        OverlapPolicy
	PauseOnFailure bool
	Paused         bool

	Params            []params.Param
	ContinueOnFailure bool
	RunOnStart        bool

	Description      string
	StepDescriptions map[string]string
}

// MissedPolicy decides what happens to missed ticks.
type MissedPolicy string

// The policies for missed ticks.
const (
	MissedSkip   MissedPolicy = "skip"
	MissedLatest MissedPolicy = "latest"
	MissedAll    MissedPolicy = "all"
)

// OverlapPolicy decides what happens to a tick while an earlier run is in progress.
type OverlapPolicy string

// The policies for overlapping runs.
const (
	OverlapSkip   OverlapPolicy = "skip"
	OverlapQueue  OverlapPolicy = "queue"
	OverlapWait   OverlapPolicy = "wait"
	OverlapCancel OverlapPolicy = "cancel"
	OverlapAllow  OverlapPolicy = "allow"
)

// Schedule is a stored schedule and its status.
type Schedule struct {
	Definition
	State        State
	Owner        string
	Kind         string
	Queues       []string
	CreatedAt    time.Time
	UpdatedAt    time.Time
	PausedAt     time.Time
	PausedBy     string
	Note         string
	Next         []time.Time
	Last         *Run
	Backfill     *Backfill
	Lag          time.Duration
	Overdue      bool
	Error        string
	ErrorAt      time.Time
	RunsStarted  int64
	TicksSkipped int64
	TicksMissed  int64

	Recent         []Period
	FailedPeriods  int64
	MissingPeriods int64
	OutdatedSteps  int64
	DefaultDates   map[string]string
}

// State says whether a schedule ticks.
type State string

// The states of a schedule.
const (
	Active  State = "active"
	Paused  State = "paused"
	Ended   State = "ended"
	Removed State = "removed"
)

// Run records what became of a tick, or of consecutive ticks that were skipped for the same reason.
type Run struct {
	ID          int64
	ScheduledAt time.Time
	Through     time.Time
	Ticks       int64
	Cause       Cause
	State       RunState
	Reason      SkipReason
	JobID       tree.ID
	StartedAt   time.Time

	Waiting bool

	findings gate.List
}

// Cause is what made a run.
type Cause string

// The causes of a run.
const (
	CauseTick     Cause = "tick"
	CauseTrigger  Cause = "trigger"
	CauseBackfill Cause = "backfill"
)

// RunState is the state of a run.
type RunState string

// The states of a run.
const (
	RunRequested RunState = "requested"
	RunQueued    RunState = "queued"
	RunSkipped   RunState = "skipped"
	RunRunning   RunState = "running"
	RunStalled   RunState = "stalled"
	RunCompleted RunState = "completed"
	RunCancelled RunState = "cancelled"
	RunDead      RunState = "dead"
	RunEnded     RunState = "ended"
)

func (s RunState) inProgress() bool { return s == RunRunning || s == RunStalled }

func (s RunState) failed() bool { return s == RunDead || s == RunStalled }

func (s RunState) waiting() bool { return s == RunRequested || s == RunQueued }

// SkipReason says why a tick did not run.
type SkipReason string

// The reasons for skipping a tick.
const (
	SkipMissed    SkipReason = "missed"
	SkipWithheld  SkipReason = "withheld"
	SkipOverlap   SkipReason = "overlap"
	SkipPaused    SkipReason = "paused"
	SkipDuplicate SkipReason = "duplicate"
	SkipParams    SkipReason = "params"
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
