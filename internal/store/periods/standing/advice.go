package standing

import (
	"slices"
	"strings"

	"github.com/coppicehq/coppice/tree"
)

// Rule 5: one problem gets one next command, and that command must change something.
//
// A schedule has three kinds of problem. For each, a pure function turns the facts into the command:
//
//   - A period is missing: [MissingPeriods.Advice] in advice_missing.go.
//   - A step waits for work that does not come by itself: the [Cause] of the wait, in advice_waits.go.
//   - A step is outdated: [Outdated.Problems] in advice_outdated.go.
//
// The last two may advise a repair. It would leave out a run that was cancelled or undone, or that an operator has decided about, so
// both ask [Obstacles.Detour] below what to do with such a run.
//
// Whether a repair or a backfill would really do the work is for its planner to say, and the planners import this package. So package
// waits asks them, and passes the answers in as facts: check in outdated_advice.go for a repair, and check_backfill.go for a backfill.
// Whatever command results, package advice then plans it whole, and replaces it if it would be stopped or would repeat completed work.
//
// Packages waits and summary read the facts, and put the problems into words. The status also has problems that are not about the work
// of periods, such as absent workers or undecided dead letters. Package summary gives those their commands.

// MaxArguments is how many jobs or periods a suggested command names.
const MaxArguments = 31

// Advice is the next thing to do. The command line prints it, and the console opens the dialog of its remedy.
type Advice struct {
	Remedy tree.Remedy
	Args   []string // they follow the remedy's command; without a remedy, they are the whole command
}

// Command returns the arguments of the coppice command.
func (a Advice) Command() []string { return slices.Concat(a.Remedy.Command(), a.Args) }

// IsAction reports whether a command runs work, and so has a planner.
func IsAction(words []string) bool {
	name := strings.Join(words[:min(len(words), 2)], " ")
	return slices.Contains([]string{"dlq retry", "tree rerun", "schedule backfill", "schedule trigger"}, name) && !slices.Contains(words, "--cancel")
}

// AsPlan returns the dry run of a command that runs work, and any other as it is. A command that nobody has planned may be stopped, so
// people are shown only this form of it.
func AsPlan(words []string) []string {
	if !IsAction(words) || slices.Contains(words, "--dry-run") {
		return words
	}
	return append(slices.Clip(words), "--dry-run")
}

// Obstacles is what the record shows of the reasons for which a repair that starts upstream would leave a run out.
type Obstacles struct {
	Cancelled, Undone, UndoFailed, HasDismissed, OperatorCompleted bool

	DeadUndo       tree.ID // a dead letter in the tree of its undo job; 0: none
	DismissedSteps []string
}

// Detour says how to repair a run that has obstacles.
type Detour struct {
	Reason  string   // "": it has none
	Instead Advice   // what to do, if that is not a repair which selects the run itself
	skip    []string // of such a repair
	flags   []string // likewise
}

// Detour suggests only a dry run where the repair would overrule an operator, or repeat work that may not have been undone.
func (o Obstacles) Detour(root tree.ID, hasPeriod bool) Detour {
	switch {
	case o.DeadUndo != 0:
		retry := tree.Remedy{Action: tree.RemedyRetry, Jobs: []tree.ID{o.DeadUndo}}
		return Detour{Reason: "the undo job " + o.DeadUndo.String() + " has failed", Instead: Advice{Remedy: retry}}
	case o.UndoFailed:
		return Detour{
			Reason:  "the undo of tree " + root.String() + " did not complete",
			Instead: Advice{tree.Remedy{Action: tree.RemedyRerun, Tree: root}, []string{"--allow-undone", "--downstream", "--dry-run"}},
		}
	case o.Undone && (o.HasDismissed || o.OperatorCompleted): // a backfill withholds the run, and its plan says what else to do
		return Detour{Reason: "their work was undone, and an operator has dismissed or completed a job there", flags: []string{"--dry-run"}}
	case o.Undone && !hasPeriod:
		return Detour{Reason: "their work was undone", Instead: Advice{Remedy: tree.Remedy{Action: tree.RemedyRerun, Tree: root, Downstream: true}}}
	case o.Undone:
		return Detour{Reason: "their work was undone"}
	case o.Cancelled && o.HasDismissed:
		return Detour{Reason: "an operator has dismissed a job there", skip: o.DismissedSteps, flags: []string{"--dry-run"}}
	case o.OperatorCompleted:
		return Detour{Reason: "an operator has completed a job there, which may run again", flags: []string{"--repeat-once-only", "--dry-run"}}
	case o.Cancelled:
		return Detour{Reason: "their cancelled work would continue"}
	}
	return Detour{}
}

// Adapt returns the advice for a run whose plain repair, which selects the run itself, is given.
func (d Detour) Adapt(repair tree.Remedy) Advice {
	if d.Instead.Remedy.Action != "" {
		return d.Instead
	}
	repair.Skip = slices.Concat(repair.Skip, d.skip)
	return Advice{repair, d.flags}
}
