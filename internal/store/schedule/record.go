package schedule

import (
	"context"
	"slices"
	"time"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
)

// unrecorded says which periods may have run although they have no record.
type unrecorded struct {
	coveredBefore               coverage  // the ticks that ran before periods had records, or while the periods were of another kind
	expiredFrom, expiredThrough time.Time // the first and the last start among the expired records
}

// newRecords is what a transaction adds to the records of a schedule.
type newRecords struct {
	calendar   *period.Calendar
	calendarOf *timing
	notStarted []period.Record // written when the row is saved
	dequeued   []period.Record // the same, for period.SkipQueued
	dropped    []period.Record // the skipped ticks among dequeued, with their periods
	started    []period.Key
	ticked     []period.Key // those of started that a regular tick began, unless they are named by it
}

// calendar returns the calendar of the current definition. s.timing must not be nil.
func (s *locked) calendar() *period.Calendar {
	if s.added.calendarOf != s.timing {
		s.added.calendar = period.NewCalendar(s.timing.cron, s.timing.def.Params)
		s.added.calendarOf = s.timing
	}
	return s.added.calendar
}

// startedNow reports whether this transaction has started a run of a period. Its record shows that only after the commit.
func (s *locked) startedNow(k period.Key) bool { return slices.Contains(s.added.started, k) }

// ranUnrecorded reports whether a period without a record may have run. If it errs, it errs by saying yes. Periods that are named
// by their ticks have other names under another expression, so only covered can tell.
func (s *locked) ranUnrecorded(p period.Period) bool {
	switch {
	case p.Kind == period.ByTick:
		return s.covered.contains(p.Tick)
	case s.coveredBefore.contains(p.Tick), !p.Start.Before(s.expiredFrom) && !p.Start.After(s.expiredThrough):
		return true
	}
	// An earlier expression may have run the period at a later time of the day.
	next := s.coveredBefore.boundsUpTo(p.Tick.UnixMicro())
	if next == len(s.coveredBefore) {
		return false
	}
	ran := time.UnixMicro(s.coveredBefore[next])
	return !s.timeline().isTick(ran) && s.calendar().At(ran).Start.Equal(p.Start)
}

// noteNotStarted records that the ticks of r are skipped or queued. A trigger or a backfill that does not start changes no period.
func (s *locked) noteNotStarted(r *run, state period.State, reason scheduletype.SkipReason) {
	if r.Cause != CauseTick || s.timing == nil {
		return
	}
	if r.State == RunQueued {
		if reason == SkipPaused { // it was due before the pause began
			reason = SkipMissed
		}
		s.added.dequeued = append(s.added.dequeued, period.Record{Period: period.Period{Tick: r.ScheduledAt}, Reason: string(reason)})
		s.added.dropped = append(s.added.dropped, period.Record{Period: s.calendar().Of(r.ScheduledAt), State: state, Reason: string(reason)})
		return
	}
	for _, p := range s.calendar().Latest(r.ScheduledAt, r.Through, period.MaxRecords) {
		why := reason
		if why == SkipPaused && s.timing.isDue(p.Tick, s.PausedAt) { // it was due before the pause began
			why = SkipMissed
		}
		s.notePeriod(p, state, why)
	}
}

func (s *locked) notePeriod(p period.Period, state period.State, reason scheduletype.SkipReason) {
	if !s.coveredBefore.contains(p.Tick) { // otherwise a backfill was faster
		s.added.notStarted = append(s.added.notStarted, period.Record{Period: p, State: state, Reason: string(reason)})
	}
}

// notePassedOver records the periods that fall between two definitions. If the time moves from 04:00 to 03:00 at 03:30, the day's
// old tick never comes, and its new one has passed.
func (s *locked) notePassedOver(old *timing) {
	if old == nil || s.timing == nil || s.calendar().Kind() == period.ByTick || s.calendar().Kind() != period.KindOf(old.def.Params) {
		return
	}
	oldNext := old.next(s.cursor)
	if oldNext.IsZero() {
		return
	}
	reason := SkipMissed
	if s.paused() {
		reason = SkipPaused
	}
	before := period.NewCalendar(old.cron, old.def.Params)
	start := before.At(oldNext).Start
	from, _ := s.calendar().Span(start, start)
	upcoming := s.calendar().At(s.timing.cron.Next(s.cursor)).Start
	for _, p := range s.calendar().Latest(latest(from, s.Start), s.cursor, period.MaxRecords) {
		if p.Position > 0 || !p.Start.Before(upcoming) || !s.isInBounds(p.Tick) {
			continue
		}
		if tick, exact := before.TickOf(p.Key); exact && !tick.Before(oldNext) {
			s.added.notStarted = append(s.added.notStarted, period.Record{Period: p, State: period.Skipped, Reason: string(reason)})
		}
	}
}

// saveRecords queues the writes to the periods of the ticks that were handled.
func (s *locked) saveRecords(ctx context.Context) error {
	if err := period.NotStarted(ctx, s.db, s.tx, s.Name, period.KindOf(s.Params), s.added.notStarted); err != nil {
		return err
	}
	for _, r := range s.added.dequeued {
		if err := period.SkipQueued(ctx, s.db, s.tx, s.Name, r); err != nil {
			return err
		}
	}
	if err := s.discountEarlyRuns(ctx); err != nil {
		return err
	}
	return period.ExpectAgain(ctx, s.db, s.tx, s.Name, s.added.ticked)
}

// recordStart records the tree of a run, before the run leaves the state in which it waited.
func (s *locked) recordStart(ctx context.Context, r *run) error {
	p, err := s.recordOf(ctx, r)
	if err != nil {
		return err
	}
	p.Root = r.JobID
	p.Tick = r.ScheduledAt
	if r.State == RunQueued && r.Cause == CauseTick { // if the definition has changed, the tick was queued for another period
		s.added.dequeued = append(s.added.dequeued, period.Record{Period: p.Period, Reason: string(SkipMissed)})
	}
	s.added.started = append(s.added.started, p.Key)
	if r.Cause == CauseTick && p.Kind != period.ByTick {
		s.added.ticked = append(s.added.ticked, p.Key)
	}
	// A trigger or a backfill was assessed when it was asked for, perhaps by another process.
	return gate.Accepted(gate.IntentOf(p)).Start(ctx, s.db, s.tx, p)
}

// matchEncryptedRuns records the periods of runs whose params only a program with the keys can compare.
func (s *locked) matchEncryptedRuns(ctx context.Context) error {
	if !s.db.Cipher().Encrypts() || s.calendar().Kind() == period.ByTick {
		return nil
	}
	madeUp, err := standing.Schedule{Name: s.Name, Cron: s.timing.cron, Params: s.Params}.MatchEncryptedRuns(ctx, s.db, s.tx)
	s.added.started = append(s.added.started, madeUp...)
	return err
}

// periodOf returns the period of a run, which is zero if it has none.
func (s *locked) periodOf(ctx context.Context, r *run) (period.Period, error) {
	record, err := s.recordOf(ctx, r)
	return record.Period, err
}

// recordOf returns the record that a run gets when it starts, without its root.
func (s *locked) recordOf(ctx context.Context, r *run) (period.Run, error) {
	record := period.Run{Schedule: s.Name, Cause: string(r.Cause)}
	switch {
	case r.period != nil:
		record.Period = *r.period
	case s.timing == nil: // only a schedule without params starts runs then
		record.Period = period.NewCalendar(nil, nil).Of(r.ScheduledAt)
	case r.Cause != CauseTrigger:
		record.Period = s.calendar().Of(r.ScheduledAt)
		if r.State == RunQueued && !s.timeline().isTick(record.Tick) { // a tick of an earlier expression
			record.Position = max(record.Position-1, 0)
		}
	default:
		given, _, err := s.givenTo(r)
		if err != nil {
			return record, err
		}
		definition := standing.Schedule{Name: s.Name, Cron: s.timing.cron, Params: s.Params, Now: r.ScheduledAt}
		return definition.Match(ctx, s.db, s.tx, standing.Triggered, given)
	}
	return record, nil
}
