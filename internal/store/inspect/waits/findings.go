package waits

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/internal/util/shell"
	"github.com/coppicehq/coppice/tree"
)

// Finding is one cause, in all its periods, with the steps that it blocks or has outdated.
type Finding struct {
	tree.StepRef    // in its first period
	standing.Advice // the next command

	Queue   string // of one of the steps
	Because string
	Never   bool
	Failed  bool // the cause is no operator's choice, and will not pass
	Steps   tree.Blocks
	Periods []string  // all those of the cause
	Trees   []tree.ID // its runs, if a retry finishes them

	Origin   string         // the schedule of those periods
	Affected []tree.StepRef // what Steps counts

	Fact        string      // what has happened, and what follows from it
	Options     string      // continues that sentence with the choices, and may quote commands
	Alternative tree.Remedy // the other action among those, if there is one
}

// Remedies returns the actions that resolve it, the advised one first.
func (f *Finding) Remedies() []tree.Remedy { return remedies(f.Remedy, f.Alternative) }

// Waiting counts the steps that wait for their own needs.
type Waiting struct {
	All     int64
	Blocked int64 // those that a finding counts too
}

// isReported is true of the causes that wait for an operator. Absent workers and schedulers do too, but a status reports them anyway.
func (n *node) isReported() bool { return n.cause.AtLeast(standing.BecauseSignal) || n.cause.PilesUp }

// Blockers returns the causes that wait for an operator, and counts the steps that wait for their needs.
func (r Reader) Blockers(ctx context.Context) (found []Finding, waiting Waiting, err error) {
	g, err := r.readGraph(ctx, nil, true)
	if err != nil {
		return nil, waiting, err
	}
	groups := map[[3]string][]*node{}
	for _, n := range g.nodes {
		if n.job != nil && n.job.Waits {
			waiting.All++
			if n.first.isReported() {
				waiting.Blocked++
			}
		}
		if n.isReported() {
			key := [3]string{n.Schedule, n.Step, n.cause.Fact}
			groups[key] = append(groups[key], n)
		}
	}
	for _, group := range groups {
		if steps := g.waitingFor(group...); steps != nil {
			f := r.newFinding(ctx, group, count(steps, g.partial))
			f.Origin, f.Affected = f.Schedule, steps
			found = append(found, f)
		}
	}
	return found, waiting, nil
}

// listPeriods returns the items of a command's list of periods. Those that were given up run only if each is named.
func (r Reader) listPeriods(ctx context.Context, n *node, periods []string) []string {
	if len(periods) > 2 && n.cause.Because != standing.BecauseGivenUp && n.cause.Because != standing.BecauseDead {
		if ranges, err := schedule.AsRanges(ctx, r.DB, n.Schedule, periods); err == nil { // the schedule may be gone
			periods = ranges
		}
	}
	return periods[:min(len(periods), standing.MaxArguments)]
}

func (r Reader) newFinding(ctx context.Context, group []*node, blocks tree.Blocks) Finding {
	slices.SortStableFunc(group, func(a, b *node) int { return strings.Compare(a.Period, b.Period) })
	periods := slices.Compact(pgdb.Column(group, func(n *node) string { return n.Period }))
	n := group[0]
	named := r.listPeriods(ctx, n, periods)
	f := Finding{
		StepRef: n.causeRef(), Because: n.cause.Because, Never: n.cause.Never(), Failed: n.cause.AtLeast(standing.BecauseMissing), Steps: blocks,
		Fact: fmt.Sprintf("%s %s; this blocks %s", inPeriods(n.StepRef, periods), n.cause.Fact, blocks.Text), Advice: n.cause.Advice, Periods: periods,
	}
	if n.job != nil {
		f.Queue = n.job.queue
	} else if len(n.neededBy) > 0 {
		f.Queue = n.neededBy[0].job.queue
	}
	f.coverGroup(group, named)
	f.addWaiver(n, named)
	if meanwhile, replaced := f.DuringBackfill(f.Schedule, slices.Contains(blocks.Names, f.Schedule)); replaced && n.hasBackfill {
		f.Options += "; the backfill in progress must end before " + quote(f.Command()...)
		f.Advice = meanwhile
	}
	return f
}

// coverGroup extends the advice on the first node of a group to the others.
func (f *Finding) coverGroup(group []*node, periods []string) {
	first := group[0]
	switch {
	case f.Remedy.Action == tree.RemedyBackfill:
		if f.Remedy.Schedule == first.Schedule && f.Remedy.Periods[0] == first.Period { // a repair starts further upstream
			f.Remedy.Periods = periods
		}
	case f.Remedy.Action == tree.RemedyRetry && first.job != nil: // otherwise it names the undo job, which the whole group shares
		retried := group[:min(len(group), standing.MaxArguments)]
		f.Remedy.Jobs = pgdb.Column(retried, func(n *node) tree.ID { return n.causeRef().Job })
		f.Trees = pgdb.Column(retried, func(n *node) tree.ID { return n.Tree })
	}
}

// addWaiver offers to go on without the needed work, if that does not come by itself or by a retry.
func (f *Finding) addWaiver(n *node, periods []string) {
	f.Alternative = n.waiver(periods...)
	switch {
	case n.cause.AdvisesWaiver():
		if command := f.Command(); standing.IsAction(command) {
			f.Options = "; see " + quote(command...) + ", or waive the need"
		}
		f.Advice, f.Alternative = standing.Advice{Remedy: f.Alternative}, f.Remedy
	case f.Because == standing.BecauseOutdated:
		f.Options = "; repeat it, or go on with the old data: " + quote(f.Alternative.Command()...)
	case f.Never:
		f.Options = "; run it, or go on without it: " + quote(f.Alternative.Command()...)
	case n.cause.PilesUp:
		f.Failed = true
		f.Alternative = tree.Remedy{Action: tree.RemedyWaive, Schedule: n.Schedule, Periods: periods}
		f.Fact += `; to need its last run instead, add "latest: true" to the need`
		f.Options = ", and let the waiting steps go on with " + quote(f.Alternative.Command()...)
	}
}

// quote names a choice within a sentence. Nobody plans those, so one that runs work is given as its dry run.
func quote(command ...string) string {
	return `"coppice ` + strings.Join(pgdb.Column(standing.AsPlan(command), shell.Quote), " ") + `"`
}

// inPeriods names a step in some ascending periods.
func inPeriods(ref tree.StepRef, periods []string) string {
	ref.Period = strings.Join(periods, " and ")
	if n := len(periods); n > 2 {
		ref.Period = fmt.Sprintf("%s from %s to %s", human.Plural(n, "period"), periods[0], periods[n-1])
	}
	return ref.String()
}
