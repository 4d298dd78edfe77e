package schedule

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/store/live/skipstep"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/internal/store/periods/once"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/store/storetype"
)

func (p *backfillPlan) timeline() (timeline, error) {
	t, err := newTiming(scheduletype.Definition{Cron: p.Cron, Zone: p.Zone, Params: p.Params})
	if err != nil {
		return timeline{}, err
	}
	return timeline{t, period.NewCalendar(t.cron, p.Params)}, nil
}

// namePeriods lists the periods that the backfill has started or will start.
func (b *backfillState) namePeriods(t timeline) {
	if b.Plan.Unchecked {
		return
	}
	var all []stretch
	for _, s := range slices.Concat(b.Plan.Started, b.Plan.Remaining) {
		if !s.Withheld {
			all = t.extend(all, s)
		}
	}
	b.Periods = t.format(all)
}

// advance removes the first of the remaining periods.
func (b *backfillState) advance(t timeline) {
	next := &b.Plan.Remaining[0]
	if next.First.Tick.Before(next.Last.Tick) {
		next.First = t.after(next.First)
	} else {
		b.Plan.Remaining = b.Plan.Remaining[1:]
	}
}

// planRestOfRange returns the plan of a backfill that is stored with only a cursor.
func (s *step) planRestOfRange() *backfillPlan {
	plan := s.newPlan()
	plan.Unchecked = true
	if rest := s.timing.leading(s.backfill.Cursor, s.backfill.To, func(time.Time) bool { return true }); rest.ticks > 0 {
		plan.Remaining = []stretch{{First: s.calendar().Of(rest.first), Last: s.calendar().Of(rest.last)}}
	}
	return plan
}

// startBackfill starts the next periods of the backfill. Regular ticks and triggers have had their turn.
func (s *step) startBackfill(ctx context.Context) error {
	b := s.backfill
	if !b.active() {
		return nil
	}
	if b.Plan == nil {
		b.Plan = s.planRestOfRange()
	}
	t, err := b.Plan.timeline()
	if err != nil {
		return err
	}
	rules := &backfillRules{locked: s.locked, continueRun: s.client.Continue, state: b}
	isFinished := func() bool { return len(b.Plan.Remaining) == 0 || (b.Plan.Unchecked && b.Done >= b.Ticks) }
	omitted := b.Omitted
	for !isFinished() && s.isBackfillsTurn() {
		err := rules.checkSkip(ctx, SplitList(b.Skip))
		if b.Plan.ByPeriod && t.Kind() != s.calendar().Kind() {
			err = invalidf("its date or time param was added, removed or replaced")
		}
		if errors.Is(err, ErrInvalid) { // an error would be tried again forever, and hold up the regular ticks
			b.Warning = "the backfill ended because the schedule has changed: " + err.Error()
			return s.cancelBackfill(ctx, storetype.By{Actor: systemActor, Reason: b.Warning})
		}
		if err == nil {
			err = s.backfillNext(ctx, rules, t)
		}
		if err != nil {
			return err
		}
		if s.budget == nil { // periods that are left out take time too
			break
		}
	}
	if b.Omitted != omitted {
		s.withdrew = true
		b.namePeriods(t)
	}
	if isFinished() {
		b.finish(s.now)
	}
	return nil
}

func (s *step) isBackfillsTurn() bool {
	if s.unserved || s.nextQueued() != nil || (s.Overlap != OverlapAllow && len(s.inProgress()) > 0) {
		s.backfillBlocked = true
	}
	return !s.backfillBlocked && !s.backfillIsBehindIdleRun() && !s.backfill.PacedAt.After(s.now) && s.hasBudget()
}

func (s *locked) backfillIsBehindIdleRun() bool {
	plan := s.backfill.Plan
	return plan != nil && len(plan.Remaining) > 0 && s.isBehindIdleRun(plan.Remaining[0].First.Tick, CauseBackfill)
}

// backfillNext starts the first of the remaining periods, leaves it out, or sets backfillBlocked.
func (s *step) backfillNext(ctx context.Context, rules *backfillRules, t timeline) error {
	b := s.backfill
	next := b.Plan.Remaining[0]
	p := next.First
	if p.Kind != s.calendar().Kind() { // the tick was planned when the schedule had another param
		p = s.calendar().Of(p.Tick)
	}
	found, err := s.readBackfillPeriods(ctx, []period.Period{p})
	if err != nil {
		return err
	}
	c := found[0]
	c.overruled = next.GivenUp
	c.Named = next.Named || next.GivenUp
	c.verdict = leaveWithheld
	if !next.Withheld {
		if err := rules.decide(ctx, c); err != nil {
			return err
		}
	}
	if err := rules.assessTurn(ctx, c); err != nil {
		return err
	}
	r := newRun(c.Tick, CauseBackfill, "")
	r.period = &c.Period
	switch c.verdict {
	case runLater:
		s.backfillBlocked = true
		return nil
	case runWhole, runRest:
		err = s.startPeriod(ctx, rules, c, r)
		b.Done++
		if r.State == RunSkipped {
			b.Dropped++
		} else {
			b.Runs.add(c.Start, r.JobID)
		}
		b.PacedAt = paced(b.PacedAt, s.now, b.Pace)
		b.Plan.Started = t.extend(b.Plan.Started, stretch{First: next.First, Last: next.First})
	default:
		if c.verdict == leaveWithheld {
			s.skip(r, SkipWithheld, c.record.Root)
		}
		if !next.Withheld && !b.Plan.Unchecked {
			b.Omitted++
			if c.failure(b.Rerun) != "" {
				b.Dropped++
			}
		}
	}
	b.advance(t)
	return err
}

// startPeriod starts the run of a period, which supersedes the period's earlier trees.
func (s *step) startPeriod(ctx context.Context, rules *backfillRules, c *BackfillPeriod, r *run) error {
	if c.Continues() {
		rest, err := rules.finish(ctx, c, false)
		if err != nil {
			return err
		}
		if !rest.Possible {
			return fmt.Errorf("tree %d changed while the backfill was continuing it", c.record.Root)
		}
		if err := s.markStarted(ctx, r, rest.Tree); err != nil {
			return err
		}
	} else {
		if err := s.start(ctx, r); err != nil || r.State == RunSkipped {
			return err
		}
		if err := skipstep.Apply(ctx, s.db, s.tx, r.JobID, c.Skip, rules.operator()); err != nil {
			return err
		}
	}
	if err := once.Repeat(ctx, s.db, s.tx, r.JobID, SplitList(s.backfill.Repeat)); err != nil {
		return err
	}
	by := storetype.By{Actor: s.backfill.Actor, Reason: BackfillRerunReason(s.Name)}
	for _, old := range c.Trees {
		s.superseded = true
		if c.Continues() && old == c.record.Root { // it was superseded when it was continued
			continue
		}
		if err := endstate.Supersede(ctx, s.db, s.tx, endstate.Replacement{Old: old, New: r.JobID, Queue: s.Queues[0]}, by); err != nil {
			return err
		}
	}
	return nil
}

// BackfillRerunReason returns the reason with which the audit log records that a backfill has replaced a run.
func BackfillRerunReason(name string) string {
	return fmt.Sprintf("a backfill of schedule %s repeats the tick", name)
}
