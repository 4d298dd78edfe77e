package deadletter

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	runparams "github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// A pipeline file without a date or time param cannot tell its steps which day they are for, so each run replaces the work of the one
// before. If Monday's run failed after it had fetched the prices, and Tuesday's completed, a retry would publish Monday's prices again.
// With such a param, each run is meant to write only its own period. Coppice cannot check that, so it is a note.

// lateRuns are the restored runs of one schedule after which another has completed.
type lateRuns struct {
	runs  []period.Run
	later int64 // one that has completed after the first
}

// addLaterRuns adds a finding for each pipeline file with such runs. A superseded run has other findings.
func (c *stateCheck) addLaterRuns(ctx context.Context, outlook *gate.Outlook, roots []int64) error {
	roots = pgdb.Without(roots, func(root int64) bool { return c.trees[root].Find(endstate.Superseded) != nil })
	if len(roots) == 0 {
		return nil
	}
	records, err := period.OfTrees(ctx, c.db, c.tx, treeIDs(roots))
	if err != nil {
		return err
	}
	names := pgdb.Column(slices.Collect(maps.Values(records)), func(r period.Run) string { return r.Schedule })
	completed, inputs, err := readCompletedRuns(ctx, c.db, c.tx, names, roots)
	if err != nil {
		return err
	}
	dated, undated := map[string]lateRuns{}, map[string]lateRuns{}
	for _, root := range slices.Sorted(maps.Keys(records)) {
		run, own := records[root], inputs[int64(root)]
		found := undated
		if own.record.value != "" {
			found = dated
		}
		later := completed[run.Schedule]
		i := slices.IndexFunc(later, func(other completedRun) bool { return isOvertaken(run, own, other, inputs[other.root]) })
		if i >= 0 && strings.HasPrefix(own.kind, runparams.RootKindPrefix) {
			late := found[run.Schedule]
			if late.runs == nil {
				late.later = later[i].root
			}
			late.runs = append(late.runs, run)
			found[run.Schedule] = late
		}
	}
	for _, name := range slices.Sorted(maps.Keys(dated)) {
		outlook.Add(dated[name].finding("that is right only if its steps write nothing but the data of their own period"))
	}
	for _, name := range slices.Sorted(maps.Keys(undated)) {
		f := undated[name].finding("the pipeline has no date or time param, so old data may replace the new; dismiss the old dead letters, or retry them by ID")
		if f = gate.Judge(gate.Retry, c.o.asked(), f, gate.Facts{WithoutDate: true}); f.Stops || f.Allowed { // otherwise the plan's differences say it
			outlook.Add(f, pgdb.Column(undated[name].runs, func(r period.Run) tree.ID { return r.Root })...)
		}
	}
	return nil
}

// isOvertaken reports whether another run has completed a later period or, without periods, the same work for a later tick.
func isOvertaken(run period.Run, own runInput, other completedRun, theirs runInput) bool {
	if own.record.value != "" {
		return run.Kind != "" && period.Named(run.Kind, theirs.record.value).Start.After(run.Start)
	}
	theirs.hasParams = theirs.hasParams || other.hasParams
	return run.Tick.Before(other.tick) && own.compare(theirs) != otherWork
}

func (l lateRuns) finding(consequence string) tree.Finding {
	first := l.runs[0]
	subject := fmt.Sprintf("tree %d", first.Root)
	if more := len(l.runs) - 1; more > 0 {
		subject += " and " + human.Plural(more, "more run")
	}
	return tree.Finding{
		Code: tree.FindingLaterRun, Count: len(l.runs),
		Steps: pgdb.Column(l.runs[:min(len(l.runs), planExamples)], func(r period.Run) tree.StepRef {
			return tree.StepRef{Schedule: r.Schedule, Period: r.Value, Tree: r.Root}
		}),
		Text: fmt.Sprintf("%s of %s would go on after a later run has completed (tree %d); %s", subject, first.Schedule, l.later, consequence),
	}
}
