package schedule

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/skipstep"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/internal/store/periods/needs"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/tree"
)

// Selection is the plan of a backfill, with each period that it has selected.
type Selection struct {
	backfillRules
	Periods []*BackfillPeriod // also those that are left out, since what was built on them may be outdated

	takesAllMissing bool
	otherUnit       []period.Record // the missing periods that the definition cannot run
	warning         string          // it is not stored with the backfill
}

// SelectBackfill plans a backfill for a caller that runs it, and that repeats outdated steps first. It takes no locks.
func SelectBackfill(ctx context.Context, db *pgdb.DB, name string, o BackfillOptions, continueRun ContinueFunc) (*Selection, error) {
	return planBackfill(ctx, db, name, o, backfillRules{continueRun: continueRun, downstream: true})
}

// PlanBackfill plans a plain backfill. It takes no locks.
func PlanBackfill(ctx context.Context, db *pgdb.DB, name string, o BackfillOptions, continueRun ContinueFunc) (*Selection, error) {
	return planBackfill(ctx, db, name, o, backfillRules{continueRun: continueRun})
}

// planBackfill decides which periods a backfill runs, and what it must warn of. It needs no lock, because each period is checked
// again at its turn.
func planBackfill(ctx context.Context, db *pgdb.DB, name string, o BackfillOptions, rules backfillRules) (s *Selection, err error) {
	s = &Selection{backfillRules: rules}
	if s.locked, err = snapshot(ctx, db, name); err == nil {
		err = s.plan(ctx, o)
	}
	return s, wrap(db, "backfill", name, err)
}

func (s *Selection) plan(ctx context.Context, o BackfillOptions) error {
	t := s.timeline()
	b := &backfillState{Plan: s.newPlan(), Backfill: scheduletype.Backfill{
		From: o.From.UTC(), To: o.To.UTC(), Pace: cmp.Or(o.Pace, s.Pace), Rerun: o.Rerun, Zone: t.cron.Location().String(),
		Param: t.Param(), Missing: o.Missing, Skip: o.Skip, Repeat: o.Repeat,
	}}
	s.state = b
	s.takesAllMissing = o.Missing && o.Periods == "" && o.From.IsZero()
	b.Plan.ByPeriod = o.Missing || o.Periods != ""
	b.Plan.Strict = o.Strict
	b.Plan.Allow = AllowOf(o.Allow)
	if err := b.Plan.Allow.Check(); err != nil {
		return invalidf("%w", err)
	}
	list, err := t.parseList(o.Periods)
	if err := cmp.Or(err, s.checkBackfill(b, o.MaxTicks), s.checkCanBackfill(), s.checkSkip(ctx, SplitList(b.Skip))); err != nil {
		return err
	}
	if err := s.checkRepeat(ctx, SplitList(b.Repeat)); err != nil {
		return err
	}
	if b.Skip != "" { // a condition cannot be skipped without its branch
		if err := skipstep.CheckBranch(skipstep.WithoutCondition(s.parsed, SplitList(b.Skip))); err != nil {
			return invalidf("%w", err)
		}
	}
	if b.To.After(s.now) {
		b.To = s.now
	}
	periods, err := s.selectPeriods(ctx, b, list)
	if err != nil {
		return err
	}
	if s.Periods, err = s.readBackfillPeriods(ctx, periods); err != nil {
		return err
	}
	for _, c := range s.Periods {
		c.Named = list.single[c.Start]
		c.overruled = c.isGivenUp() && c.Named
		if err := s.decide(ctx, c); err != nil {
			return err
		}
	}
	if err := s.assess(ctx, nil, s.Periods...); err != nil {
		return err
	}
	b.Preview.Findings = s.findings()
	running := s.count()
	if o.MaxTicks > 0 && b.Ticks > o.MaxTicks {
		return conflictf("%d ticks would run by now, but the plan had %d; make a new plan", b.Ticks, o.MaxTicks)
	}
	return s.warn(ctx, running)
}

func (s *locked) checkBackfill(b *backfillState, limit int64) error {
	switch err := cmp.Or(checkPace(b.Pace), checkTime("start", b.From), checkTime("end", b.To)); {
	case err != nil:
		return err
	case limit < 0:
		return invalidf("the maximum number of ticks is negative")
	case s.timing.cron.IsManual() && !b.Plan.ByPeriod:
		return invalidf("it has no ticks; trigger it instead")
	case (b.From.IsZero() || b.To.IsZero()) && !b.Plan.ByPeriod:
		return invalidf("the range needs a start and an end")
	case b.To.Before(b.From) && !b.To.IsZero():
		return validate.About("to", invalidf("the range ends at %s, before its start at %s", s.inZone(b.To), s.inZone(b.From)))
	case b.From.After(s.now):
		return invalidf("the range starts in the future, at %s", s.inZone(b.From))
	case b.Missing:
		return s.checkCanBeMissing()
	}
	return nil
}

func (s *locked) inZone(at time.Time) string {
	return at.In(s.timing.cron.Location()).Format(time.RFC3339)
}

// selectPeriods returns the periods that a backfill's options select, oldest first, each with the tick that its run would have.
//
// A period without a param is named by its tick. If the nights ran at 01:00 and the expression now says 02:00, a backfill must repeat
// those of 01:00: a run of 02:00 would be a second period of that night, and would outdate nothing that was built on the first.
func (s *locked) selectPeriods(ctx context.Context, b *backfillState, list periodList) (_ []period.Period, err error) {
	t := s.timeline()
	var past period.Timetable
	if t.Kind() == period.ByTick {
		if past, err = needs.ReadTimetable(ctx, s.db, s.tx, s.Name); err != nil {
			return nil, err
		}
	}
	var records []period.Record
	if b.Plan.ByPeriod || past.Past.Periods != nil {
		if records, err = s.readRecords(ctx, period.Query{Kind: t.Kind(), Missing: b.Missing}, list); err != nil {
			return nil, err
		}
	}
	found := map[period.Key]period.Period{}
	for _, r := range records {
		isSelected := r.Kind != period.ByTick || list.single[r.Start] || past.IsFormerTick(r)
		if isSelected && t.CanName(r.Period) {
			r.Tick = s.tickFor(r.Period)
			found[r.Key] = r.Period
		}
	}
	for _, r := range b.tickRanges(t, list) {
		for tick := t.next(r.first.Add(-time.Nanosecond)); !tick.IsZero() && !tick.After(r.last) && !tick.After(s.now); tick = t.next(tick) {
			if len(found) >= maxTicks {
				return nil, invalidf("the range has more than %d ticks; end it before %s", maxTicks, s.inZone(tick))
			}
			if p := t.Of(tick); list.single[p.Start] || (list.contains(p) && !past.YieldsToFormerTick(p)) {
				found[p.Key] = p
			}
		}
	}
	if list.ranges != nil && !b.Missing {
		err = checkAllFound(list, found)
	}
	sorted := slices.SortedFunc(maps.Values(found), func(a, b period.Period) int { return compareKeys(a.Key, b.Key) })
	return slices.DeleteFunc(sorted, func(p period.Period) bool { return p.Tick.Before(b.From) || (p.Tick.After(b.To) && !b.To.IsZero()) }), err
}

// tickRanges returns the times in which a backfill takes the ticks of the current expression.
func (b *backfillState) tickRanges(t timeline, list periodList) []periodRange {
	switch {
	case b.Missing:
		return nil
	case !b.Plan.ByPeriod:
		return []periodRange{{first: b.From, last: b.To}}
	}
	return pgdb.Column(list.ranges, func(r periodRange) periodRange {
		r.first, r.last = t.Span(r.first, r.last)
		return r
	})
}

// tickFor returns the tick with which a recorded period runs. Other params count from the tick, so it prefers the one that the current
// definition gives to the period.
func (s *locked) tickFor(p period.Period) time.Time {
	t := s.timeline()
	if t.fitsTick(p) && t.isTick(p.Tick) {
		return p.Tick
	}
	if tick, exact := t.TickOf(p.Key); (exact || !t.fitsTick(p)) && !tick.After(s.now) && s.isInBounds(tick) {
		return tick
	}
	return p.Tick
}

// checkAllFound refuses a list with an item that selects nothing, which is probably a mistake.
func checkAllFound(list periodList, found map[period.Key]period.Period) error {
	used := make([]bool, len(list.ranges))
	for key := range found {
		i, _ := list.index(key.Start)
		used[i] = true
	}
	if i := slices.Index(used, false); i >= 0 {
		return validate.About("periods", invalidf("it has had no tick for the period %q; a range selects the periods within it, and a trigger with params runs any other",
			list.ranges[i].text))
	}
	return nil
}

func (s *locked) isInBounds(tick time.Time) bool {
	return !tick.Before(s.Start) && (s.End.IsZero() || !tick.After(s.End))
}

// count fills in the stored plan, and returns the periods that run.
func (s *Selection) count() (running []*BackfillPeriod) {
	b := s.state
	t := s.timeline()
	for _, c := range s.Periods {
		if c.Runs() || (b.Rerun && c.verdict == leaveWithheld) {
			b.Plan.Remaining = t.extend(b.Plan.Remaining, c.stretch())
		}
		switch c.verdict {
		case runWhole, runRest, runLater:
			b.Ticks++
			running = append(running, c)
		case leaveWithheld:
			b.Withheld++
		case leaveAlreadyRun:
			b.AlreadyRun++
		}
	}
	if len(running) > 0 {
		b.From = cmp.Or(b.From, running[0].Tick)
		b.To = cmp.Or(b.To, latest(b.From, running[len(running)-1].Tick))
	}
	b.To = cmp.Or(b.To, s.now)
	b.From = cmp.Or(b.From, b.To)
	b.namePeriods(t)
	return running
}

func (c *BackfillPeriod) stretch() stretch {
	overrules := c.Named && len(c.assessed.Overruled()) > 0
	return stretch{First: c.Period, Last: c.Period, Named: overrules, GivenUp: c.overruled, Withheld: c.verdict == leaveWithheld}
}

// list names the periods that have one of the verdicts.
func (s *Selection) list(verdicts ...verdict) string {
	var all []stretch
	for _, c := range s.Periods {
		if slices.Contains(verdicts, c.verdict) {
			all = s.timeline().extend(all, c.stretch())
		}
	}
	return s.timeline().format(all)
}

// NameOf returns a period as an operator names it.
func (s *Selection) NameOf(c *BackfillPeriod) string { return s.timeline().name(c.Period) }

// Names names each of the periods that meet a condition, without ranges.
func (s *Selection) Names(match func(*BackfillPeriod) bool) []string {
	return slices.Compact(pgdb.Column(pgdb.Without(s.Periods, func(c *BackfillPeriod) bool { return !match(c) }), s.NameOf))
}

// CompletedSteps names the steps whose work stands in the periods that meet a condition, and that a new run would do again.
func (s *Selection) CompletedSteps(match func(*BackfillPeriod) bool) (names []string) {
	for _, c := range s.Periods {
		if match(c) && c.states.Find(endstate.Undone) == nil {
			names = append(names, c.stepsThat(func(step period.Step) bool {
				return step.State == period.Completed && !step.Once && !slices.Contains(c.Skip, step.Name)
			})...)
		}
	}
	return pgdb.SortedUnique(names)
}

// LeftOut names the selected periods that do not run, or returns "". Those that have already run do not count: without Rerun, nobody
// has asked for them.
func (s *Selection) LeftOut() string {
	list := s.list(leaveToRetry, leavePartlyDone, leaveWithheld, leaveGivenUp, leaveOutOfBounds, leaveStopped)
	if list == "" && s.takesAllMissing && len(s.otherUnit) > 0 {
		return human.Plural(len(s.otherUnit), "missing period") + " in another unit"
	}
	return human.OneLine(list, 300)
}

// RunsToRetry returns the runs whose periods are left out because a retry would finish them.
func (s *Selection) RunsToRetry() []tree.ID {
	failed := pgdb.Without(s.Periods, func(c *BackfillPeriod) bool { return c.verdict != leaveToRetry })
	return pgdb.Column(failed, func(c *BackfillPeriod) tree.ID { return c.old.retry })
}

// RunsLeftOut returns the runs that stay unfinished because they cannot be continued, and those that are withheld.
func (s *Selection) RunsLeftOut() (partlyDone, withheld []tree.ID) {
	for _, c := range s.Periods {
		switch c.verdict {
		case leavePartlyDone:
			partlyDone = append(partlyDone, c.record.Root)
		case leaveWithheld:
			withheld = append(withheld, c.record.Root)
		}
	}
	return partlyDone, withheld
}

// Plan returns the backfill with the fields that only a plan has.
func (s *Selection) Plan() scheduletype.Backfill {
	b := s.state.Backfill
	b.Warning = s.warning
	b.Preview.Shortfall = s.Shortfall((*BackfillPeriod).Runs)
	b.Continued = s.list(runRest)
	b.Retryable = s.list(leaveToRetry)
	b.PartlyDone = s.list(leavePartlyDone)
	b.GivenUp = s.list(leaveGivenUp)
	b.WithheldPeriods = s.list(leaveWithheld)
	b.OutOfBounds = s.list(leaveOutOfBounds)
	b.Stopped = s.list(leaveStopped)
	for _, c := range s.Periods {
		if c.verdict == leaveToRetry {
			b.Preview.RetryTrees = append(b.Preview.RetryTrees, c.old.retry)
		} else if c.Runs() && c.record.State != period.Completed {
			b.Preview.UnfinishedTrees = append(b.Preview.UnfinishedTrees, c.Trees...)
		}
	}
	return b
}
