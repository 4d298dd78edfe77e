// Package gate is where every path that runs scheduled work learns what that would do to the work that stands.
//
// A retry, a rerun, a backfill and a trigger can all send Monday's mail, and each must notice that an operator has dismissed it. So none of
// them looks for itself. Each states an [Intent]: which steps of which period it would run, reuse or skip. [Assess] reads the facts of
// those periods (facts.go), and a pure function compares the two (findings.go). The code that starts a run takes an [Assessed] value,
// so a new path cannot forget to ask.
//
// The table in stops.go says which findings stop the action. What a path refuses outright is in the table of package endstate.
package gate

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// Path is a way to start work. A bulk operation has the path of its single form.
type Path string

// The first six paths go on in the selected tree, and pass the gate with [Resume] or [Unpause]. The others insert a new one.
const (
	Retry      Path = "retry"
	Complete   Path = "complete"
	Signal     Path = "signal"
	Waive      Path = "waive"
	unpause    Path = "unpause"
	release    Path = "release" // of another run than the one that is retried
	Rerun      Path = "rerun"
	Downstream Path = "downstream"
	Backfill   Path = "backfill"
	Trigger    Path = "trigger"
	Insert     Path = "insert"
	Tick       Path = "tick"
)

func (p Path) isInPlace() bool {
	return slices.Contains([]Path{Retry, Complete, Signal, Waive, unpause, release}, p)
}

// Action is what an intent does with a step.
type Action int

// The actions.
const (
	Run         Action = iota // the step runs, or a job below it does
	Reuse                     // it stays as it is in the selected tree
	ReuseLatest               // it gets the result that stands, from another tree of the period
	Skip                      // it is left out, and the steps after it run without its result
	Expired                   // it is reused, but its result is no longer stored
	Settle                    // it ends now without running, by a signal or an operator's result
)

// Step is a child of a run's root. The name "" is the root itself.
type Step struct {
	Name   string // its key, or else its kind
	Action Action
	Inputs []string // the steps in its after and if; if there are none, those in the record or definition count

	// Resumes says that a step which runs does not start over in the new tree, but keeps its rows or children. In place, the record tells.
	Resumes bool
}

// Intent is what an action would do to one run.
type Intent struct {
	Path  Path
	Asked Request
	Turn  *Turn   // nil: the action is being asked for
	Tree  tree.ID // the run that the caller selected; for a backfill, the period's current one; 0: none

	// If Schedule is empty, these are read from the record of Tree. A period without a kind has other params than its tick.
	Schedule string
	Period   period.Period

	// These are for a trigger or an insert.
	Params    map[string]string // those that it was given
	MaybeSame bool              // see [period.Run]
	TakesTurn bool              // as in [Facts]

	// Steps need not list all. With FromDefinition the others run. Otherwise they are reused.
	Steps          []Step
	FromDefinition bool // the new tree has the steps of the schedule's definition, and not those of Tree
	Replaces       bool // the action cancels what is left of Tree, or without one the runs in progress

	// Repeat has the once-only steps that are to run although their work has happened.
	Repeat []string
	// Repeats reports whether a job of Tree runs again. It is optional, for a path that can repeat one row of a step without the others.
	Repeats func(job tree.ID) bool
	// InnerInputs has, by kind, the dependencies of the inner steps that run in rows which Tree has already. For a retry, the gate reads them.
	InnerInputs map[string][]string
}

// Turn says that a backfill or a bulk rerun has reached a period, perhaps days after it was planned. Requests that have come since do not
// count then, because each of them has had the finding pending. Nor does what the operation has outdated itself.
type Turn struct {
	Bulk      int64     // 0: it is a backfill
	PlannedAt time.Time // if not zero, the plan has covered what was outdated by then, and a repair of 10,000 steps need not read them at each turn
}

// IntentOf returns the intent to run all steps of the definition, in a run with this record.
func IntentOf(r period.Run) Intent {
	return Intent{Path: Path(r.Cause), Schedule: r.Schedule, Period: r.Period, MaybeSame: r.MaybeSame, FromDefinition: true}
}

// Assessed is a list of intents that have passed the gate.
type Assessed struct {
	intents   []Intent
	findings  [][]tree.Finding      // of each intent
	overruled [][]standing.Decision // likewise
	unchanged [][]string            // likewise: the steps that it would run, if they were not once-only
}

// Assess compares intents with the work that stands. They are judged as one action: an outdated step that one of them repeats is no
// finding for another. The number of statements does not depend on theirs, since a trigger comes alone, and none takes a lock. A tree that is no run of a schedule
// has no findings, and a caller that knows this saves a statement by leaving it out.
func Assess(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, intents ...Intent) (Assessed, error) {
	a := Accepted(intents...)
	cases, err := readCases(ctx, db, tx, a.intents)
	if err != nil {
		return Assessed{}, fmt.Errorf("read the earlier runs: %w", db.ExplainMissing(err))
	}
	for _, c := range cases {
		a.findings[c.index] = c.findings()
		a.overruled[c.index] = c.overruled
		a.unchanged[c.index] = c.unchanged()
		outdates, err := c.outdatedByTrigger(ctx, db, tx)
		if err != nil {
			return Assessed{}, fmt.Errorf("read what was built on the period: %w", err)
		}
		a.findings[c.index] = append(a.findings[c.index], outdates...)
	}
	return a, nil
}

// Accepted passes intents without a statement, because nobody is there to be told. That is so for a regular tick, for a tree outside
// schedules, and for work that its caller has assessed.
func Accepted(intents ...Intent) Assessed {
	n := len(intents)
	return Assessed{
		intents: slices.Clone(intents), findings: make([][]tree.Finding, n), overruled: make([][]standing.Decision, n),
		unchanged: make([][]string, n),
	}
}

// Start records the tree that tx has inserted for the one intent. At the commit, it becomes the current tree of its period.
func (a Assessed) Start(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, r period.Run) error {
	if len(a.intents) != 1 {
		return fmt.Errorf("tree %d of schedule %s has not passed the gate", r.Root, r.Schedule)
	}
	return period.Start(ctx, db, tx, r)
}

// Of returns the part for the intent with an index.
func (a Assessed) Of(i int) Assessed {
	return Assessed{a.intents[i : i+1], a.findings[i : i+1], a.overruled[i : i+1], a.unchanged[i : i+1]}
}

// Overruled returns the decisions behind the findings with the code decided, for the paths that refuse some kinds.
func (a Assessed) Overruled() []standing.Decision { return slices.Concat(a.overruled...) }

// Findings returns the findings of all intents, as [Merge] does.
func (a Assessed) Findings() []tree.Finding { return Merge(a.findings...) }

// maxPerCode keeps the plan of a year's backfill readable.
const maxPerCode = 20

// Merge joins lists of findings, without repetitions, and with the stops first. Beyond 20 of a code, one more finding counts the rest.
func Merge(lists ...[]tree.Finding) (merged []tree.Finding) {
	all := slices.Concat(lists...)
	isNote := func(f tree.Finding) bool { return !f.Stops && !f.Allowed }
	seen := map[string]bool{}
	counts := map[tree.FindingCode]int{}
	rest := map[tree.FindingCode]tree.Finding{} // the first that is not listed
	for _, f := range slices.Concat(pgdb.Without(all, isNote), pgdb.Without(all, func(f tree.Finding) bool { return !isNote(f) })) {
		if seen[f.Text] {
			continue
		}
		seen[f.Text] = true
		counts[f.Code]++
		if counts[f.Code] <= maxPerCode {
			merged = append(merged, f)
		} else if counts[f.Code] == maxPerCode+1 {
			rest[f.Code] = f
		}
	}
	for _, code := range slices.Sorted(maps.Keys(rest)) {
		more := counts[code] - maxPerCode
		text := fmt.Sprintf("%s with the code %s; select less to see all", human.Plural(more, "more finding"), code)
		merged = append(merged, tree.Finding{Code: code, Count: more, Text: text, Stops: rest[code].Stops, Allowed: rest[code].Allowed})
	}
	return merged
}

// Strict returns a [*tree.StrictError] if the caller is strict, and there is a finding or work is left out. leftOut names that work, as in
// "2 periods", or is empty.
func Strict(strict bool, findings []tree.Finding, leftOut string) error {
	findings = slices.DeleteFunc(slices.Clone(findings), func(f tree.Finding) bool { return f.Code.Informs() })
	if !strict || (len(findings) == 0 && leftOut == "") {
		return nil
	}
	return &tree.StrictError{Findings: findings, LeftOut: leftOut}
}

// StrictPlan is [Strict] for work that a plan already leaves out, so that the action does not start.
func StrictPlan(strict bool, findings []tree.Finding, leftOut string) error {
	if leftOut != "" {
		leftOut += "; no changes made; a dry run without strict has the details"
	}
	return Strict(strict, findings, leftOut)
}
