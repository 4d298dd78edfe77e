// Package advice puts a command that the status would suggest through that command's planner (rule 5 in package standing).
//
// The status derives its advice from records, which cannot show all that a plan finds. Suppose that it would suggest the retry of Monday's
// mail, whose total is outdated. The plan says that a finding stops that, and that its remedy is the repair of the total. If the plan of
// that repair is clean, the status suggests it instead. If no command is left, the status names the choices, and suggests only a look.
//
// Only a command whose plan was clean is suggested. If there is too much to plan, or the plan fails, the status likewise suggests only a look,
// and names the dry run as a choice.
//
// It takes the words of a command, so that what is checked is what is printed.
package advice

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/internal/util/shell"
	"github.com/coppicehq/coppice/tree"
)

// maxPlanned is how many dead letters, steps or periods a status plans for one command.
const maxPlanned = 1_000

var errTooLarge = errors.New("there is too much to plan here")

// maxPlans bounds the commands that are tried for one problem.
const maxPlans = 6

// Checker plans commands for a reader of some queues. Nil means all.
type Checker struct {
	DB     *pgdb.DB
	Queues []string
}

// Verdict is what the status should say.
type Verdict struct {
	Command []string // the one that was checked, another that works, or nil if the operator must choose
	Choices string   // continues a sentence with why there is none, and what can be done
	Remedy  tree.Remedy
	Changed bool // Command is not the one that was checked
}

// outcome is what a plan says of a command.
type outcome struct {
	stops   []tree.Finding
	refusal string   // why it would do nothing else
	repeats []string // completed work that it would do again, although nothing is wrong with that

	instead []command // to try next
	choices []choice  // besides allowing the stops, or accepting the repeats
}

type choice struct {
	command command
	effect  string // completes "to ..."
}

// Check judges a command for a problem with some number of steps or periods. Any other than a retry, a rerun, a backfill or a trigger passes.
func (c Checker) Check(ctx context.Context, words []string, size int64) Verdict {
	var first outcome
	queue := []command{words}
	for i := 0; i < len(queue) && i < maxPlans; i++ {
		o, err := c.plan(ctx, queue[i], size)
		isClean := len(o.stops)+len(o.repeats) == 0 && o.refusal == ""
		switch {
		case i == 0 && errors.Is(err, errTooLarge):
			return Unplanned(words, err.Error())
		case i == 0 && err != nil: // the dry run shows the error, to whoever may read it
			return Unplanned(words, "its plan has failed")
		case err != nil:
			continue
		case i == 0 && isClean:
			return Verdict{Command: words}
		case isClean:
			return Verdict{Command: queue[i], Remedy: queue[i].remedy(), Changed: true}
		case i == 0:
			first = o
		case len(o.stops) == 0 && o.refusal == "":
			first.choices = append(first.choices, choice{queue[i].without("--dry-run"), "repeat " + listSome(o.repeats) + " too"})
		}
		for _, next := range append(o.instead, remediesOf(o.stops)...) {
			if !slices.ContainsFunc(queue, func(tried command) bool { return slices.Equal(tried, next) }) {
				queue = append(queue, next)
			}
		}
	}
	return Verdict{Choices: c.describe(words, first), Changed: true}
}

// CheckOnAll judges a retry by filter, which runs on every node. A command that replaces it on one node may be wrong for the others.
func CheckOnAll(ctx context.Context, nodes []Checker, retry []string) Verdict {
	if len(nodes) == 1 {
		return nodes[0].Check(ctx, retry, 0)
	}
	for _, node := range nodes {
		if node.Check(ctx, retry, 0).Changed {
			return Unplanned(retry, "the retry is not known to be safe on every node")
		}
	}
	return Verdict{Command: retry}
}

// Unplanned is the verdict on a command that has no plan, for some reason.
func Unplanned(words []string, reason string) Verdict {
	return Verdict{Choices: "; no command is suggested, because " + reason + listChoices([]choice{seePlan(words)}), Changed: true}
}

func seePlan(words command) choice { return choice{standing.AsPlan(words), "see the plan"} }

// remediesOf returns the commands that do the work which the stopped one lacks, or has no need to repeat.
func remediesOf(stops []tree.Finding) (commands []command) {
	for _, f := range stops {
		if slices.Contains([]tree.RemedyAction{tree.RemedyRetry, tree.RemedyRerun, tree.RemedyBackfill}, f.Remedy.Action) {
			commands = append(commands, f.Remedy.Command())
		}
	}
	return commands
}

// describe says why no command is suggested, and what the choices are.
func (c Checker) describe(words command, o outcome) string {
	action := words.without("--dry-run")
	reason := o.refusal
	var anyway []choice
	switch stop := (&tree.StopError{Findings: gate.Stopping(o.stops)}); {
	case len(o.stops) > 0 && c.Queues != nil: // the finding may be about other queues
		reason = "the finding " + string(o.stops[0].Code) + " stops it"
		anyway = []choice{{action.allowing(stop.Codes()), "go ahead anyway"}}
	case len(o.stops) > 0:
		reason = o.stops[0].Text
		anyway = []choice{{action.allowing(stop.Codes()), "go ahead anyway"}}
	case len(o.repeats) > 0:
		reason = "it would repeat " + listSome(o.repeats)
		anyway = []choice{{action, "accept that"}}
	}
	return "; no command does that safely, because " + reason + listChoices(slices.Concat(anyway, o.choices))
}

func listChoices(choices []choice) (text string) {
	for i, choice := range choices {
		if i == 0 {
			text += "; your choices: "
		} else {
			text += ", or "
		}
		text += `"coppice ` + strings.Join(pgdb.Column(choice.command, shell.Quote), " ") + `" to ` + choice.effect
	}
	return text
}

func listSome(names []string) string {
	const named = 5
	if len(names) > named {
		return strings.Join(names[:named], ", ") + " and more"
	}
	return strings.Join(names, ", ")
}
