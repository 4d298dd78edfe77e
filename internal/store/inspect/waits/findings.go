package waits

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/standing"
	"github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/internal/util/shell"
	"github.com/coppicehq/coppice/tree"
)

// Finding is one cause, in all its periods, with the steps that it blocks or has outdated.
type Finding struct {
	tree.StepRef        // in its first period
	Queue        string // of one of the steps
	Because      string
	Never        bool
	Failed       bool // the cause is no operator's choice, and will not pass
	Steps        tree.Blocks
	Text         string
	Command      []string
}

// Blockers returns the causes that wait for an operator, and counts the steps that wait for their needs. It leaves out absent workers
// and schedulers, which a status reports anyway.
func (r Reader) Blockers(ctx context.Context) (found []Finding, waiting int64, err error) {
	g, err := r.readGraph(ctx, nil, true)
	if err != nil {
		return nil, 0, err
	}
	groups := map[[3]string][]*node{}
	for _, n := range g.nodes {
		if n.job != nil && n.job.waits {
			waiting++
		}
		if n.cause.atLeast(becauseSignal) || n.cause.pilesUp {
			key := [3]string{n.Schedule, n.Step, n.cause.fact}
			groups[key] = append(groups[key], n)
		}
	}
	for _, group := range groups {
		if blocks := g.blocks(group...); blocks != nil {
			found = append(found, r.newFinding(ctx, group, *blocks))
		}
	}
	return found, waiting, nil
}

// listPeriods returns the items of a command's list of periods. Those that were given up run only if each is named.
func (r Reader) listPeriods(ctx context.Context, n *node, periods []string) []string {
	if len(periods) > 2 && n.cause.because != becauseGivenUp && n.cause.because != becauseDead {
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
		StepRef: n.causeRef(), Because: n.cause.because, Never: n.cause.never(), Failed: n.cause.atLeast(becauseMissing), Steps: blocks,
		Text: fmt.Sprintf("%s %s; this blocks %s", inPeriods(n.StepRef, periods), n.cause.fact, blocks.Text), Command: slices.Clone(n.cause.command),
	}
	if n.job != nil {
		f.Queue = n.job.queue
	} else if len(n.neededBy) > 0 {
		f.Queue = n.neededBy[0].job.queue
	}
	var verb string
	if f.Command != nil {
		verb = f.Command[1]
	}
	switch verb {
	case "backfill":
		if f.Command[2] == n.Schedule && f.Command[4] == n.Period { // a repair starts further upstream
			f.Command[4] = strings.Join(named, ",")
		}
	case "retry":
		if n.job == nil { // the command names the undo job, which the whole group shares
			break
		}
		for _, other := range group[1:min(len(group), standing.MaxArguments)] {
			f.Command = append(f.Command, other.causeRef().Job.String())
		}
	}
	if f.Because == becauseOutdated { // a waiver would spread the old data, so the repair comes first
		f.Text += "; repeat it, or go on with the old data: " + quote(n.waiveCommand(named...)...)
	} else if n.cause.canRun {
		f.Text += "; run it, or go on without it: " + quote(n.waiveCommand(named...)...)
	} else if f.Never {
		if slices.Contains([]string{"backfill", "retry", "rerun", "trigger"}, verb) {
			f.Text += "; run " + quote(f.Command...) + ", or waive the need"
		}
		f.Command = n.waiveCommand(named...)
	}
	if n.cause.pilesUp {
		f.Failed = true
		f.Text += `; to need its last run instead, add "latest: true" to the need, and let the waiting steps go on with ` +
			quote("schedule", "waive", n.Schedule, "--period", strings.Join(named, ","), "--why", "REASON")
	}
	if n.hasBackfill {
		f.awaitBackfill()
	}
	return f
}

// awaitBackfill replaces the advice to start a backfill, since a schedule has only one at a time. If the cause blocks the schedule's
// own runs, the one in progress may never end.
func (f *Finding) awaitBackfill() {
	backfill := []string{"schedule", "backfill", f.Schedule}
	if len(f.Command) < len(backfill) || !slices.Equal(f.Command[:len(backfill)], backfill) {
		return
	}
	f.Text += "; the backfill in progress must end before " + quote(f.Command...)
	f.Command = []string{"schedule", "show", f.Schedule}
	if slices.Contains(f.Steps.Names, f.Schedule) {
		f.Command = append(backfill, "--cancel")
	}
}

func quote(command ...string) string {
	return `"coppice ` + strings.Join(pgdb.Column(command, shell.Quote), " ") + `"`
}

// inPeriods names a step in some ascending periods.
func inPeriods(ref tree.StepRef, periods []string) string {
	ref.Period = strings.Join(periods, " and ")
	if n := len(periods); n > 2 {
		ref.Period = fmt.Sprintf("%s from %s to %s", human.Plural(n, "period"), periods[0], periods[n-1])
	}
	return ref.String()
}
