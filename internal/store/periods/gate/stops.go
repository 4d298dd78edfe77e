package gate

import (
	"maps"
	"slices"

	"github.com/coppicehq/coppice/tree"
)

// A finding is a stop or a note. A stop keeps the action from running its tree or period, unless the caller allows its code. A note is only
// shown. The table below is the one place that tells them apart, also for the findings that other packages make.
//
// Suppose that Monday's total is outdated, and that its mail has failed:
//
//	dlq retry --all                          leaves Monday out, retries the rest, and fails
//	dlq retry --all --allow outdated_input   sends the mail
//	dlq complete MAIL                        has a note at most, since it runs nothing itself

// Request is what the caller has said that bears on the stops of one run. A repair stores it until the run's turn.
type Request struct {
	Allow tree.Allow `json:"allow,omitempty"` // the findings that do not stop it

	NamesRun       bool `json:"names_run,omitzero"`        // or one of its jobs, or its period alone, and has not just matched it with a filter or a range
	NamesSchedule  bool `json:"names_schedule,omitzero"`   // and has not just matched it
	FillsIn        bool `json:"fills_in,omitzero"`         // it is a backfill of only the work that has not been done
	RepeatOnceOnly bool `json:"repeat_once_only,omitzero"` // it accepts that work runs again which an operator has completed
}

// Facts is what is known of one finding. Each field matters to one or two codes.
type Facts struct {
	OnlyCancelled bool // the decision is a cancellation or a give-up
	ByHand        bool // the decision is a completion
	NoResult      bool // the missing step is known to have had no result
	SameWork      bool // the other run is certainly the same work
	TakesTurn     bool // the overlap policy skips or queues the new run, or the caller has chosen to let it overlap
	LacksInput    bool // a step would run without an approval or an input that the definition has gained
	WithoutDate   bool // the run is of a pipeline file without a date or time param
	KeyIsKept     bool // the job has tree.DedupFor, and the other job completed within that time
	Reopens       bool // the tree has completed
	MarksRows     bool // the finalizer added its children in a transaction of its own
}

// stops says when a finding stops. Any other code is a note. So is a finding about a step that would only wait, which nobody judges.
var stops = map[tree.FindingCode]func(Path, Request, Facts) bool{ //nolint:gochecknoglobals // it is never modified
	tree.FindingDecided: func(_ Path, r Request, f Facts) bool {
		isMeant := (f.OnlyCancelled && r.NamesRun) || (f.ByHand && r.RepeatOnceOnly)
		return !isMeant
	},
	tree.FindingDoneElsewhere: func(p Path, r Request, f Facts) bool {
		return f.SameWork && (p == Retry || r.FillsIn)
	},
	tree.FindingOutdatedInput:     func(Path, Request, Facts) bool { return true },
	tree.FindingAbsentInput:       func(_ Path, _ Request, f Facts) bool { return !f.NoResult },
	tree.FindingPending:           func(_ Path, _ Request, f Facts) bool { return f.SameWork && !f.TakesTurn },
	tree.FindingPaused:            func(_ Path, r Request, _ Facts) bool { return !r.NamesSchedule && !r.NamesRun },
	tree.FindingChangedDefinition: func(_ Path, _ Request, f Facts) bool { return f.LacksInput },
	tree.FindingLaterRun:          func(_ Path, r Request, f Facts) bool { return f.WithoutDate && !r.NamesRun },
	tree.FindingKeysCompleted:     func(_ Path, _ Request, f Facts) bool { return f.KeyIsKept },
	tree.FindingLaterRounds:       func(_ Path, _ Request, f Facts) bool { return f.Reopens && !f.MarksRows },
	tree.FindingAbandonedChildren: func(_ Path, _ Request, f Facts) bool { return f.MarksRows },
}

// canBeStopped is false for the paths that only let work go on which was asked for earlier, and for ticks.
func (p Path) canBeStopped() bool {
	return slices.Contains([]Path{Retry, Rerun, Downstream, Backfill, Trigger, Insert}, p)
}

// Judge returns a finding with its fields Stops and Allowed set.
func Judge(path Path, r Request, f tree.Finding, facts Facts) tree.Finding {
	rule := stops[f.Code]
	isStop := rule != nil && path.canBeStopped() && rule(path, r, facts)
	f.Allowed = isStop && r.Allow.Has(f.Code)
	f.Stops = isStop && !f.Allowed
	return f
}

func (c *runCase) judge(f tree.Finding, facts Facts) tree.Finding {
	return Judge(c.Path, c.Asked, f, facts)
}

// StopCodes returns the codes that can stop, in order.
func StopCodes() []tree.FindingCode { return slices.Sorted(maps.Keys(stops)) }

// Stopping returns the findings that stop.
func Stopping(findings []tree.Finding) []tree.Finding {
	return slices.DeleteFunc(slices.Clone(findings), func(f tree.Finding) bool { return !f.Stops })
}

// Stop returns a [*tree.StopError] if any of the findings stops.
func Stop(findings []tree.Finding) error {
	if stopping := Stopping(findings); len(stopping) > 0 {
		return &tree.StopError{Findings: stopping}
	}
	return nil
}
