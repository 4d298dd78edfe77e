package schedule

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// warn sets the warning of a plan, and the counts that go with it.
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
	s.warning = strings.Join(slices.Concat(stalled, s.warnOfSkips(running), otherUnit), ". Also, ")
	return err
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
