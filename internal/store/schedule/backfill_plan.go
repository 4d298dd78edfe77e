package schedule

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/period"
	"github.com/coppicehq/coppice/internal/store/live/skipstep"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// planBackfill decides which periods a backfill runs, and what it must warn of. It needs no lock, because each period is checked
// again at its turn.
func (s *locked) planBackfill(ctx context.Context, client Client, o BackfillOptions) (b *backfillState, warning string, err error) {
	t := s.timeline()
	b = &backfillState{Plan: s.newPlan(), Earlier: map[int64][]tree.ID{}, Backfill: Backfill{
		From: o.From.UTC(), To: o.To.UTC(), Pace: cmp.Or(o.Pace, s.Pace), Rerun: o.Rerun, Zone: t.cron.Location().String(),
		Param: t.Param(), Missing: o.Missing, Skip: o.Skip,
	}}
	b.Plan.ByPeriod = o.Missing || o.Periods != ""
	b.Plan.Strict = o.Strict
	list, err := t.parseList(o.Periods)
	if err := cmp.Or(err, s.checkBackfill(b, o.MaxTicks), s.checkCanBackfill()); err != nil {
		return nil, "", err
	}
	if b.To.After(s.now) {
		b.To = s.now
	}
	rules := &backfillRules{locked: s, client: client, state: b}
	if err := cmp.Or(rules.checkSkip(ctx, SplitList(b.Skip)), rules.checkBranches(ctx)); err != nil {
		return nil, "", err
	}
	periods, err := s.selectPeriods(ctx, b, list)
	if err != nil {
		return nil, "", err
	}
	candidates, err := s.readCandidates(ctx, periods)
	if err != nil {
		return nil, "", err
	}
	running, err := rules.count(ctx, candidates, list)
	if err != nil {
		return nil, "", err
	}
	if o.MaxTicks > 0 && b.Ticks > o.MaxTicks {
		return nil, "", conflictf("%d ticks would run by now, but the plan had %d; make a new plan", b.Ticks, o.MaxTicks)
	}
	if len(running) > 0 {
		b.From = cmp.Or(b.From, running[0].Tick)
		b.To = cmp.Or(b.To, latest(b.From, running[len(running)-1].Tick))
	}
	b.To = cmp.Or(b.To, s.now)
	b.From = cmp.Or(b.From, b.To)
	if b.Outdates, err = s.countOutdated(ctx, b.selected, running); err != nil {
		return nil, "", err
	}
	warning, err = rules.warnOfBackfill(ctx, running)
	return b, warning, err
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
		return invalidf("the range ends at %s, before its start at %s", s.inZone(b.To), s.inZone(b.From))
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
func (s *locked) selectPeriods(ctx context.Context, b *backfillState, list periodList) ([]period.Period, error) {
	t := s.timeline()
	found := map[period.Key]period.Period{}
	addTicks := func(from, to time.Time) error {
		for tick := t.next(from.Add(-time.Nanosecond)); !tick.IsZero() && !tick.After(to) && !tick.After(s.now); tick = t.next(tick) {
			if len(found) >= maxTicks {
				return invalidf("the range has more than %d ticks; end it before %s", maxTicks, s.inZone(tick))
			}
			if p := t.Of(tick); list.contains(p) {
				found[p.Key] = p
			}
		}
		return nil
	}
	sorted := func() []period.Period {
		return slices.SortedFunc(maps.Values(found), func(a, b period.Period) int { return compareKeys(a.Key, b.Key) })
	}
	if !b.Plan.ByPeriod {
		err := addTicks(b.From, b.To)
		return sorted(), err
	}
	records, err := s.readRecords(ctx, period.Query{Kind: t.Kind(), Missing: b.Missing}, list)
	if err != nil {
		return nil, err
	}
	for _, r := range records {
		if r.Kind == period.ByTick && !list.single[r.Start] { // or a range would have the ticks of both an old and a new expression
			continue
		}
		if !t.CanName(r.Period) {
			continue
		}
		r.Tick = s.tickFor(r.Period)
		found[r.Key] = r.Period
	}
	if !b.Missing {
		for _, r := range list.ranges {
			if err := addTicks(t.Span(r.first, r.last)); err != nil {
				return nil, err
			}
		}
		if err := checkAllFound(list, found); err != nil {
			return nil, err
		}
	}
	return slices.DeleteFunc(sorted(), func(p period.Period) bool { return p.Tick.Before(b.From) || (p.Tick.After(b.To) && !b.To.IsZero()) }), nil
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
		return invalidf("it has had no tick for the period %q; a range selects the periods within it, and a trigger with params runs any other",
			list.ranges[i].text)
	}
	return nil
}

func (s *locked) isInBounds(tick time.Time) bool {
	return !tick.Before(s.Start) && (s.End.IsZero() || !tick.After(s.End))
}

// count fills in the plan, and returns the candidates that run.
func (r *backfillRules) count(ctx context.Context, candidates []candidate, list periodList) (running []candidate, err error) {
	b := r.state
	t := r.timeline()
	decided := make([]*candidate, len(candidates))
	for i := range candidates {
		c := &candidates[i]
		decided[i] = c
		if c.verdict, err = r.decide(ctx, c, c.isGivenUp() && list.single[c.Start]); err != nil {
			return nil, err
		}
	}
	if err := r.assess(ctx, decided...); err != nil {
		return nil, err
	}
	for _, c := range candidates {
		one := stretch{First: c.Period, Last: c.Period, GivenUp: c.isGivenUp() && list.single[c.Start]}
		b.addSelected(c, c.verdict, one.GivenUp)
		if b.Rerun && len(c.trees) > 0 {
			b.Earlier[c.Tick.UnixMicro()] = c.trees
		}
		switch c.verdict {
		case runWhole, runRest, runLater:
			b.Ticks++
			b.Plan.Remaining = t.extend(b.Plan.Remaining, one)
			running = append(running, c)
		case leaveWithheld:
			b.Withheld++
			if b.Rerun {
				one.Withheld = true
				b.Plan.Remaining = t.extend(b.Plan.Remaining, one)
			}
		case leaveAlreadyRun:
			b.AlreadyRun++
		}
	}
	b.namePeriods(t)
	b.listVerdicts(t, b.selected)
	b.unfinishedTrees = listUnfinishedTrees(running)
	return running, nil
}

// describeLeftOut names the selected periods that a plan does not run, or returns "". Those that have already run do not count: without
// Rerun, nobody has asked for them.
func (b *backfillState) describeLeftOut() string {
	lists := slices.DeleteFunc([]string{b.Retryable, b.PartlyDone, b.WithheldPeriods, b.GivenUp, b.OutOfBounds}, func(list string) bool { return list == "" })
	return human.OneLine(strings.Join(lists, ","), 300)
}

// listVerdicts names the periods that continue or are left out.
func (b *Backfill) listVerdicts(t timeline, selected []BackfillPeriod) {
	byVerdict := map[verdict][]stretch{}
	var retry []string
	for _, p := range selected {
		byVerdict[p.verdict] = t.extend(byVerdict[p.verdict], stretch{First: p.Period, Last: p.Period, GivenUp: p.overruled})
		if p.verdict == leaveToRetry {
			retry = append(retry, p.retry.String())
		}
	}
	b.Continued = t.format(byVerdict[runRest])
	b.Retryable = t.format(byVerdict[leaveToRetry])
	b.PartlyDone = t.format(byVerdict[leavePartlyDone])
	b.GivenUp = t.format(byVerdict[leaveGivenUp])
	b.WithheldPeriods = t.format(byVerdict[leaveWithheld])
	b.OutOfBounds = t.format(byVerdict[leaveOutOfBounds])
	b.retryTrees = strings.Join(retry, ",")
}

// checkBranches refuses to skip a condition without its branch. Errors: [ErrInvalid].
func (r *backfillRules) checkBranches(ctx context.Context) error {
	if r.state.Skip == "" {
		return nil
	}
	definition, err := r.definition(ctx)
	if err != nil {
		return err
	}
	if err := skipstep.CheckBranch(skipstep.WithoutCondition(definition, SplitList(r.state.Skip))); err != nil {
		return invalidf("%w", err)
	}
	return nil
}
