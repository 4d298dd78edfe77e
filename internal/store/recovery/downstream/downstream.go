// Package downstream repeats steps of scheduled runs together with all that was built on them (docs/internals/reruns.md, Downstream).
// Package bulk runs its plans.
//
//   - read.go: runs, steps and needs, from the record
//   - run.go: one run, as the planner of package rerun sees it
//   - refusals.go: the runs that are left out
//   - sources.go: the steps that the operator has selected
//   - plan.go: the search through needs
//   - new_needs.go: the steps that ran before they had their needs
//   - advice.go: the check of a repair that the status suggests
//   - skips.go: the option of that name
//   - repeat.go: the new tree of one run
package downstream

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/recovery/rerun"
	"github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/tree"
)

// Request says where a plan starts.
type Request struct {
	rerun.Options // Skip and Repeat have PIPELINE:STEP, or steps of the selected runs

	Asked  gate.Request // of the selected runs
	Queues []string     // a run with a job in any other queue is treated as absent; nil: all

	Trees    []tree.ID // to rerun
	Examined []tree.ID // of these and of what was built on them, only the outdated steps are repeated

	Schedule string                     // of a backfill
	Periods  []*schedule.BackfillPeriod // that it selects
}

// Plan lists the runs that get a new tree.
type Plan struct {
	Runs     []Run // those of one schedule are adjacent, and in the order of their periods
	LeftOut  []LeftOut
	Warnings []string
	Findings rerun.Findings

	StaysOutdated []tree.StepRef // the once-only steps that it does not repeat, although their inputs have changed or will

	PassedOver string // a run whose selected steps do not run, although it is not refused; "": none
}

// Steps counts the steps that run.
func (p *Plan) Steps() (n int64) {
	for _, r := range p.Runs {
		n += int64(len(r.Steps))
	}
	return n
}

// Digest identifies what the plan does: the runs that it replaces, and the steps that run or are skipped in each. Warnings and the
// numbers of live jobs are no part of it, because they change while the operator reads the plan.
func (p *Plan) Digest() string {
	lines := pgdb.Column(p.Runs, func(r Run) string {
		names := pgdb.Column(r.Steps, func(s Step) string { return s.Name })
		return fmt.Sprintf("%q %q %d %d %d %q %q", r.Schedule, r.Name, r.Period.Position, r.Tree, r.From, names, slices.Concat(r.Skipped, r.Repeat))
	})
	slices.Sort(lines)
	return fmt.Sprintf("%.12x", sha256.Sum256([]byte(strings.Join(lines, "\n"))))
}

// PeriodsOf returns the periods of a schedule that get a new tree.
func (p *Plan) PeriodsOf(name string) map[period.Key]bool {
	keys := map[period.Key]bool{}
	for _, r := range p.Runs {
		if r.Schedule == name {
			keys[r.Period.Key] = true
		}
	}
	return keys
}

// scope is how much of a run the operator has selected.
type scope string

const (
	someSteps scope = ""
	wholeTree scope = "tree"
	newRun    scope = "new"  // a backfill runs the current definition
	restOfRun scope = "rest" // a backfill continues a cancelled run
)

// Run is the part of a plan for one period. An operation stores it as JSON until its turn.
type Run struct {
	Schedule string        `json:"schedule"`
	Period   period.Period `json:"period"`
	Name     string        `json:"name"`          // of the period
	Tree     tree.ID       `json:"tree,omitzero"` // the current one; 0: none
	Steps    []Step        `json:"steps"`
	Skipped  []string      `json:"skipped,omitempty"`
	Repeat   []string      `json:"repeat,omitempty"` // once-only steps that run although their work has happened

	Scope     scope     `json:"scope,omitzero"`
	From      tree.ID   `json:"from,omitzero"`       // a selected job below a step
	Starts    []string  `json:"starts,omitempty"`    // the steps from which the others follow
	Upstreams []string  `json:"upstreams,omitempty"` // the schedules with repeated steps that the skipped steps need
	Earlier   []tree.ID `json:"earlier,omitempty"`   // further trees of the period that a backfill supersedes
	Stopped   bool      `json:"stopped,omitzero"`    // it runs although it was cancelled or given up
	NewStep   bool      `json:"new_step,omitzero"`   // it starts from a step that only the definition has
	Holds     bool      `json:"holds,omitzero"`      // the operation holds jobs of the tree; see control.AwaitsRepair

	Asked     gate.Request `json:"asked,omitzero"`
	PlannedAt time.Time    `json:"planned_at,omitzero"`

	replaces    bool // the new tree takes the place of Tree
	skippedJobs []int64

	FromDefinition       bool `json:"-"`
	CancelledJobs        int  `json:"-"`
	CancelledDeadLetters int  `json:"-"`
}

// NeedlessSteps returns the completed steps that the run repeats although nothing that they were built on has changed: those whose results
// are lost, and those that the definition has put after a new step. With startsOver, a backfill repeats the whole period.
func (r Run) NeedlessSteps(startsOver bool) (names []string) {
	for _, s := range r.Steps {
		if s.wasFresh && (s.Why == rerun.WhyInput || r.NewStep || (startsOver && r.Scope == newRun && !s.followsChange)) {
			names = append(names, s.Name)
		}
	}
	return names
}

// Step is a step that runs. A run without steps has one with an empty name.
type Step struct {
	Name string    `json:"name"`
	Why  rerun.Why `json:"why"`

	wasFresh      bool // it has completed, and is not outdated itself
	followsChange bool // an outdated or new step comes before it
}

// LeftOut is a run with steps that should be repeated, but cannot be.
type LeftOut struct {
	Schedule string
	Period   string
	Tree     tree.ID
	Because  deadletter.RefusedBecause
	Detail   string
}
