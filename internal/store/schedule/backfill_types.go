package schedule

import (
	"strings"
	"time"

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

// PeriodOptions selects periods.
type PeriodOptions struct {
	Periods string // a list of periods; "": any
	Missing bool   // the missing periods
	After   string // from the previous page
	Limit   int    // zero: the default page size
}

// GiveUpOptions selects the periods to give up. It needs Periods or Missing.
type GiveUpOptions struct {
	// Periods is a list, as in [PeriodOptions]. Those that are not missing are left as they are.
	Periods string
	// Missing selects all missing periods, unless Periods is set.
	Missing bool
	// MaxPeriods refuses to give up more than a dry run has counted. Zero means no limit.
	MaxPeriods int64
	// DryRun only counts, and needs no reason.
	DryRun bool
}

// GiveUpResult says which periods are given up.
type GiveUpResult struct {
	// Count is their number.
	Count int64
	// Periods lists them, as in [PeriodOptions].
	Periods string
	// FailedRuns are the roots of their dead and stalled runs, whose dead letters stay.
	FailedRuns []tree.ID
	// Pending lists the missing periods that are left out, because they are running or their ticks will still start.
	Pending string
}
