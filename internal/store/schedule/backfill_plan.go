package schedule

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/endstate"
	"github.com/coppicehq/coppice/internal/store/base/needs"
	"github.com/coppicehq/coppice/internal/store/base/period"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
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
	for _, c := range candidates {
		one := stretch{First: c.Period, Last: c.Period, GivenUp: c.isGivenUp() && list.single[c.Start]}
		v, err := r.decide(ctx, &c, one.GivenUp)
		if err != nil {
			return nil, err
		}
		b.addSelected(c, v, one.GivenUp)
		if b.Rerun && len(c.trees) > 0 {
			b.Earlier[c.Tick.UnixMicro()] = c.trees
		}
		switch v {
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

// warnOfOutdated adds to a warning if cancelled runs continue although they have outdated steps.
func (s *locked) warnOfOutdated(ctx context.Context, b *backfillState, warning string) (string, error) {
	if b.Continued == "" {
		return warning, nil
	}
	marks, err := needs.ReadMarks(ctx, s.db, s.Name)
	t := s.timeline()
	var outdated []stretch
	for _, p := range b.selected {
		if p.Continues && slices.ContainsFunc(p.Trees, func(root tree.ID) bool { return marks[root].Outdated > 0 }) {
			outdated = t.extend(outdated, stretch{First: p.Period, Last: p.Period})
		}
	}
	if outdated == nil {
		return warning, err
	}
	if warning != "" {
		warning += ". Also, "
	}
	return warning + "runs may continue from the old results of outdated steps (" + t.format(outdated) +
		"); the option downstream repeats those steps first", nil
}

// warnOfBackfill returns all warnings of a plan as one text.
func (r *backfillRules) warnOfBackfill(ctx context.Context, running []candidate) (string, error) {
	b := r.state
	otherUnit, err := r.warnOfOtherUnit(ctx, b)
	if err != nil || len(running) == 0 {
		return strings.Join(otherUnit, ""), err
	}
	older, err := r.checkOlderWorkers(ctx, b)
	if err != nil {
		return "", err
	}
	replaced, err := r.warnOfReplaced(ctx, b, running)
	if err != nil {
		return "", err
	}
	skips, err := r.warnOfSkips(ctx, b, running)
	if err != nil {
		return "", err
	}
	otherParams, err := r.warnOfOtherParams(ctx, running)
	if err != nil {
		return "", err
	}
	stalled, err := r.warnOfStalled(ctx)
	return strings.Join(slices.Concat(older, replaced, skips, otherParams, stalled, otherUnit), ". Also, "), err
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

// stalledRunSQL finds a stalled run that takes turns in the schedule $1. It uses the primary keys, without locks.
const stalledRunSQL = `SELECT job_id FROM {s}.schedule_runs r WHERE schedule = $1::text AND started_at IS NOT NULL
	AND (SELECT state FROM {s}.period_runs WHERE root_id = r.job_id) = 'stalled' LIMIT 1`

// warnOfStalled names a run that holds up the backfill until an operator acts.
func (s *locked) warnOfStalled(ctx context.Context) ([]string, error) {
	if s.ContinueOnFailure || s.Overlap == OverlapAllow {
		return nil, nil
	}
	var root tree.ID
	err := pgdb.QueryTx(ctx, s.tx, s.db.SQL(stalledRunSQL), []any{s.Name}, pgdb.ScanTxRow(&root))
	if err != nil || root == 0 {
		return nil, err
	}
	return []string{fmt.Sprintf("nothing starts while tree %d is stalled; retry its dead letters, or cancel it", root)}, nil
}

// warnOfReplaced sets CancelsJobs. It describes the stalled runs that the backfill cancels, and the work that runs again although an
// operator stopped it or it was interrupted.
func (s *locked) warnOfReplaced(ctx context.Context, b *backfillState, running []candidate) ([]string, error) {
	var replaced []tree.ID
	current := map[tree.ID]period.Period{}
	for _, c := range running {
		replaced = append(replaced, c.trees...)
		if c.record.Root != 0 {
			current[c.record.Root] = c.Period
		}
	}
	if len(replaced) == 0 {
		return nil, nil
	}
	stopped, err := endstate.FirstStopped(ctx, s.db, s.tx, slices.Collect(maps.Keys(current)), nil)
	if err != nil {
		return nil, err
	}
	if b.CancelsJobs, err = countStalledJobs(ctx, s.db, replaced); err != nil {
		return nil, err
	}
	var warnings []string
	if b.CancelsJobs > 0 {
		warnings = append(warnings, "the stalled runs of these ticks are cancelled, with "+human.Plural(b.CancelsJobs, "waiting job")+
			"; to finish them instead, retry their dead letters")
	}
	if len(stopped) > 0 {
		remedy := "to leave a tick out, narrow the range"
		if b.Missing {
			remedy = "to leave a period out, give it up"
		}
		warnings = append(warnings, fmt.Sprintf("work that an operator stopped runs again in %d of the ticks, as in that of %s: %v; %s",
			len(stopped), s.timeline().name(current[stopped[0].Tree]), stopped[0], remedy))
	}
	interrupted, err := endstate.WarnOfInterrupted(ctx, s.db, s.tx, slices.Collect(maps.Keys(current)), func(_ tree.ID, kind string) bool {
		_, step, _ := strings.Cut(kind, ":")
		return !slices.Contains(SplitList(b.Skip), step)
	})
	return append(warnings, interrupted...), err
}
