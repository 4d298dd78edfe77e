package schedule

import (
	"strconv"
	"strings"
	"time"

	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/tree"
)

// BackfillOptions describes a backfill.
type BackfillOptions struct {
	From, To time.Time // inclusive
	Pace     float64   // ticks per second; zero: the schedule's
	Rerun    bool      // include ticks that have already run
	DryRun   bool      // only count

	Periods  string // a list of periods; "": any
	Missing  bool   // only missing periods
	Skip     string // the keys of steps, with commas
	Repeat   string // the same, for once-only steps that run although their work has happened
	Allow    string // the same, for the codes of a tree.Allow
	MaxTicks int64  // refuse to run more; zero: no limit
	Strict   bool   // refuse if there is a finding, or a period is left out

	RepeatOnceOnly bool // accept that the effects of earlier runs run again
}

// Backfill is the plan and the progress of a backfill. It is stored as JSON.
type Backfill struct {
	From       time.Time `json:"from"`
	To         time.Time `json:"to"`
	Pace       float64   `json:"pace"`
	Rerun      bool      `json:"rerun"`
	Ticks      int64     `json:"ticks"`
	AlreadyRun int64     `json:"already_run"`
	Withheld   int64     `json:"withheld,omitempty"`
	Done       int64     `json:"done"`
	Actor      string    `json:"actor"`
	StartedAt  time.Time `json:"started_at"`
	FinishedAt time.Time `json:"finished_at,omitzero"`
	Cancelled  bool      `json:"cancelled"`
	Paused     bool      `json:"paused"`
	Warning    string    `json:"warning,omitempty"`

	CancelsJobs int64 `json:"-"`
	Outdates    int64 `json:"-"`

	Zone    string `json:"zone,omitempty"`
	Param   string `json:"param,omitempty"`
	Periods string `json:"periods,omitempty"`
	Missing bool   `json:"missing,omitempty"`
	Skip    string `json:"skip,omitempty"`
	Repeat  string `json:"repeat,omitempty"`
	Omitted int64  `json:"omitted,omitempty"`
	Dropped int64  `json:"dropped,omitempty"`

	// These count its runs when the schedule is read.
	Completed int64 `json:"-"`
	Live      int64 `json:"-"`
	Failed    int64 `json:"-"`

	// These lists of periods are only part of a plan.
	Continued       string `json:"-"`
	Retryable       string `json:"-"`
	PartlyDone      string `json:"-"`
	GivenUp         string `json:"-"`
	WithheldPeriods string `json:"-"`
	OutOfBounds     string `json:"-"`

	planShortfall   string // only a plan has it, because a retry or another backfill may soon do that work
	retryTrees      string // the runs of Retryable, with commas
	unfinishedTrees string // see UnfinishedTrees; text keeps the struct comparable

	findings, beyondWarning gate.List
}

// Findings returns what the backfill would do to earlier work that its caller may not expect. Only a plan has them.
func (b Backfill) Findings() []tree.Finding { return b.findings.Findings() }

// FindingsBeyondWarning returns the findings of a plan that its Warning does not sum up.
func FindingsBeyondWarning(b Backfill) []tree.Finding { return b.beyondWarning.Findings() }

// UnfinishedTrees returns the earlier trees of the uncompleted periods that a plan runs. The backfill continues or supersedes them.
func UnfinishedTrees(b Backfill) (roots []tree.ID) {
	for _, text := range SplitList(b.unfinishedTrees) {
		root, _ := strconv.ParseInt(text, 10, 64) // Selection.Plan wrote it
		roots = append(roots, tree.ID(root))
	}
	return roots
}

// RetryTrees returns the ids of the runs that a plan leaves to a retry.
func RetryTrees(b Backfill) []string { return SplitList(b.retryTrees) }

// SplitList returns the items of a list of periods or steps.
func SplitList(list string) []string {
	if list == "" {
		return nil
	}
	items := strings.Split(list, ",")
	for i, item := range items {
		items[i] = strings.TrimSpace(item)
	}
	return items
}

// Period is the record of a period.
type Period struct {
	Value     string
	Position  int
	Tick      time.Time
	State     RunState
	Reason    SkipReason
	JobID     tree.ID
	Missing   bool
	Partial   bool
	GivenUpAt time.Time
	GivenUpBy string
	Note      string

	Waiting          bool
	Outdated         int
	PossiblyOutdated int
	Waived           int
}

// PeriodOptions selects periods.
type PeriodOptions struct {
	Periods string // a list of periods; "": any
	Missing bool   // the missing periods
	After   string // from the previous page
	Limit   int    // zero: the default page size
}

// GiveUpOptions selects the periods to give up.
type GiveUpOptions struct {
	Periods    string // a list of periods; "": any
	Missing    bool   // the missing periods
	MaxPeriods int64  // refuse to give up more; zero: no limit
	DryRun     bool   // only count
}

// GiveUpResult says which periods are given up.
type GiveUpResult struct {
	Count      int64
	Periods    string
	FailedRuns []tree.ID
	Pending    string
}
