package schedule

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// warn sets the warning of a plan, and the counts and findings that go with it.
func (s *Selection) warn(ctx context.Context, running []*BackfillPeriod) error {
	otherUnit, err := s.warnOfOtherUnit(ctx)
	if err != nil || len(running) == 0 {
		s.warning = strings.Join(otherUnit, "")
		return err
	}
	repeated := map[tree.ID][]string{}
	for _, c := range running {
		if c.record.Root != 0 && !c.Continues() {
			repeated[c.record.Root] = c.stepsThat(func(step period.Step) bool { return !slices.Contains(c.Skip, step.Name) })
			repeated[c.record.Root] = c.assessed.Changing(c.record.Root, repeated[c.record.Root])
		}
	}
	if s.state.Outdates, err = standing.Outdates(ctx, s.db, s.tx, repeated); err != nil {
		return err
	}
	stalled, err := s.warnOfStalled(ctx, running)
	s.warning = strings.Join(slices.Concat(stalled, s.sumUpFindings(running), s.warnOfSkips(running), otherUnit), ". Also, ")
	return err
}

// sumUpFindings sets the findings of the plan, and returns the sentences that its warning has for some kinds of them.
func (r *backfillRules) sumUpFindings(running []*BackfillPeriod) []string {
	b := r.state
	t := r.timeline()
	var all, interrupted, beyond []tree.Finding
	var stopped, otherParams, outdated []string
	for _, c := range running {
		stops := pgdb.Without(c.assessed.Overruled(), func(d standing.Decision) bool { return d.Withholds() || d.Kind == standing.GiveUp })
		if len(stops) > 0 {
			stopped = append(stopped, t.name(c.Period)+": "+stops[0].String())
		}
		for _, f := range c.assessed.Findings() {
			all = append(all, f)
			switch {
			case len(stops) > 0 && strings.HasSuffix(f.Text, stops[0].String()):
			case f.Code == tree.FindingInterrupted:
				interrupted = append(interrupted, f)
			case c.isAboutOtherParams(f):
				otherParams = append(otherParams, fmt.Sprintf("%s in tree %d", c.Value, f.Steps[0].Tree))
			case f.Code == tree.FindingOutdatedInput && c.Continues() && !r.downstream:
				outdated = append(outdated, t.name(c.Period))
			default:
				beyond = append(beyond, f)
			}
		}
	}
	b.Preview.Findings, b.Preview.BeyondWarning = gate.Merge(all), gate.Merge(beyond)
	var warnings []string
	if len(stopped) > 0 {
		remedy := "to leave a tick out, narrow the range"
		if b.Missing {
			remedy = "to leave a period out, give it up"
		}
		warnings = append(warnings, fmt.Sprintf("work that an operator stopped runs again in %d of the ticks, as in that of %s; %s", len(stopped), stopped[0], remedy))
	}
	return slices.Concat(warnings, pgdb.Column(gate.Merge(interrupted), func(f tree.Finding) string { return f.Text }),
		warnOfAny("this may repeat the work of "+human.Plural(len(pgdb.SetOf(otherParams)), "run")+
			" with other params (%s); skip the steps that must not run twice, or leave such a period out", otherParams),
		warnOfAny("runs may continue from the old results of outdated steps (%s); the option downstream repeats those steps first", outdated))
}

// isAboutOtherParams reports whether a finding names a run that only may be the period's work.
func (c *BackfillPeriod) isAboutOtherParams(f tree.Finding) bool {
	namesRun := f.Code == tree.FindingDoneElsewhere || f.Code == tree.FindingPending
	return namesRun && slices.ContainsFunc(f.Steps, func(s tree.StepRef) bool { return s.Tree != 0 && !c.hasRun(s.Tree) })
}

// warnOfAny returns a warning that lists some items, if there are any.
func warnOfAny(format string, items []string) []string {
	if len(items) == 0 {
		return nil
	}
	return []string{fmt.Sprintf(format, human.OneLine(strings.Join(pgdb.SortedUnique(items), ", "), 300))}
}

// warnOfSkips names the steps that the periods' latest runs skipped, unless the backfill names them too, and the unfinished
// steps that it skips.
func (r *backfillRules) warnOfSkips(running []*BackfillPeriod) []string {
	var ended, kept, unfinished []string
	named := pgdb.SetOf(SplitList(r.state.Skip))
	for _, c := range running {
		for _, step := range c.skipped() {
			if !slices.Contains(c.Skip, step) {
				ended = append(ended, step)
			} else if !named[step] {
				kept = append(kept, step)
			}
		}
		for _, s := range c.steps {
			if named[s.Name] && slices.Contains([]period.State{period.Pending, period.Stalled, period.Dead, period.Cancelled}, s.State) {
				unfinished = append(unfinished, s.Name+" of "+r.timeline().name(c.Period))
			}
		}
	}
	return slices.Concat(
		warnOfAny("steps that a period's latest run skipped run this time, unless they are skipped again: %s", ended),
		warnOfAny("steps that an unfinished run skipped stay skipped in its period: %s", kept),
		warnOfAny("steps to skip did not complete in a period's latest run, so their work stays undone: %s", unfinished))
}

// stalledRunSQL finds a stalled run that takes turns in the schedule $1. It uses the primary keys, without locks.
const stalledRunSQL = `SELECT job_id FROM {s}.schedule_runs r WHERE schedule = $1::text AND started_at IS NOT NULL
	AND (SELECT state FROM {s}.period_runs WHERE root_id = r.job_id) = 'stalled' LIMIT 1`

// warnOfStalled sets CancelsJobs. It describes the stalled runs that the backfill cancels, or that hold it up until an operator acts.
func (r *backfillRules) warnOfStalled(ctx context.Context, running []*BackfillPeriod) (warnings []string, err error) {
	b := r.state
	replaced := slices.Concat(pgdb.Column(running, func(c *BackfillPeriod) []tree.ID { return c.Trees })...)
	b.CancelsJobs, err = countStalledJobs(ctx, r.db, replaced)
	if b.CancelsJobs > 0 {
		warnings = append(warnings, "the stalled runs of these ticks are cancelled, with "+human.Plural(b.CancelsJobs, "waiting job")+
			"; to finish them instead, retry their dead letters")
	}
	if err != nil || r.ContinueOnFailure || r.Overlap == OverlapAllow {
		return warnings, err
	}
	var root tree.ID
	err = pgdb.QueryTx(ctx, r.tx, r.db.SQL(stalledRunSQL), []any{r.Name}, pgdb.ScanTxRow(&root))
	if root != 0 {
		warnings = append(warnings, fmt.Sprintf("nothing starts while tree %d is stalled; retry its dead letters, or cancel it", root))
	}
	return warnings, err
}
