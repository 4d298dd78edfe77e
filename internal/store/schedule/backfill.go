package schedule

import (
	"cmp"
	"context"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/util/human"
)

// backfillState is schedules.backfill. Its methods accept nil, which means that there never was one.
type backfillState struct {
	Backfill
	Cursor  time.Time   `json:"cursor"`            // every tick of the range up to this time has been handled
	PacedAt time.Time   `json:"paced_at"`          // the next does not start before
	Earlier earlierRuns `json:"earlier,omitempty"` // with Rerun, the trees of the remaining ticks
}

func (b *backfillState) open() bool { return b != nil && b.FinishedAt.IsZero() }

func (b *backfillState) active() bool { return b.open() && !b.Paused }

func (b *backfillState) setPaused(paused bool) {
	if b.open() {
		b.Paused = paused
	}
}

// StartBackfill counts the ticks of a range and, unless it is a dry run or there are none, leaves them to schedulers.
func StartBackfill(ctx context.Context, db *pgdb.DB, name string, o BackfillOptions, by jobsql.By) (b Backfill, err error) {
	earlier, withheld, err := findEarlierRuns(ctx, db, name, o)
	if err != nil {
		return b, wrap(db, "backfill", name, err)
	}
	warning, err := earlier.warnOfStopped(ctx, db, withheld)
	if err != nil {
		return b, wrap(db, "backfill", name, err)
	}
	stalled, err := earlier.countStalledJobs(ctx, db)
	if err != nil {
		return b, wrap(db, "backfill", name, err)
	}
	err = modify(ctx, db, "backfill", name, func(s *locked) (err error) {
		if b, err = s.countBackfill(o, withheld, stalled); err != nil {
			return err
		}
		if b.Actor = by.Actor; o.DryRun {
			return pgdb.ErrRollback
		}
		if err := by.Check(); err != nil {
			return err
		}
		if b.StartedAt = s.now; b.Ticks == 0 {
			b.FinishedAt = s.now
			return pgdb.ErrRollback
		}
		s.backfill = &backfillState{Backfill: b, Cursor: b.From.Add(-time.Nanosecond), PacedAt: s.now, Earlier: earlier}
		return s.audit(ctx, by, "schedule_backfill", "from", b.From, "to", b.To, "ticks", b.Ticks, "pace", b.Pace, "rerun", b.Rerun)
	})
	if err != nil {
		return Backfill{}, err
	}
	b.Warning = warning
	if b.CancelsJobs > 0 {
		b.Warning = "the stalled runs of these ticks are cancelled, with " + human.Plural(b.CancelsJobs, "waiting job") +
			"; to finish them instead, retry their dead letters"
		if warning != "" {
			b.Warning += ". Also, " + warning
		}
	}
	return b, nil
}

func (s *locked) countBackfill(o BackfillOptions, withheld map[int64]bool, stalled map[int64]int64) (Backfill, error) {
	b := Backfill{From: o.From.UTC(), To: o.To.UTC(), Pace: cmp.Or(o.Pace, s.Pace), Rerun: o.Rerun}
	switch err := cmp.Or(checkPace(b.Pace), checkTime("start", b.From), checkTime("end", b.To), s.timingErr); {
	case err != nil:
		return b, err
	case s.timing.cron.IsManual():
		return b, invalidf("it has no ticks; trigger it instead")
	case b.From.IsZero() || b.To.IsZero():
		return b, invalidf("the range needs a start and an end")
	case b.To.Before(b.From):
		return b, invalidf("the range ends at %s, before its start at %s", b.To.Format(time.RFC3339), b.From.Format(time.RFC3339))
	case b.From.After(s.now):
		return b, invalidf("the range starts in the future, at %s", b.From.Format(time.RFC3339))
	case s.removed():
		return b, s.errRemoved()
	case s.backfill.open():
		return b, conflictf("a backfill is in progress, with %d of %d ticks done; wait for it or cancel it",
			s.backfill.Done, s.backfill.Ticks)
	case b.To.After(s.now):
		b.To = s.now
	}
	for tick := s.timing.next(b.From.Add(-time.Nanosecond)); !tick.IsZero() && !tick.After(b.To); tick = s.timing.next(tick) {
		switch {
		case b.Ticks+b.AlreadyRun+b.Withheld == maxTicks:
			return b, invalidf("the range has more than %d ticks; end it before %s", maxTicks, tick.Format(time.RFC3339))
		case !b.Rerun && s.covered.contains(tick):
			b.AlreadyRun++
		case withheld[tick.UnixMicro()]:
			b.Withheld++
		default:
			b.Ticks++
			b.CancelsJobs += stalled[tick.UnixMicro()]
		}
	}
	return b, nil
}

// CancelBackfill ends the backfill in progress.
func CancelBackfill(ctx context.Context, db *pgdb.DB, name string, by jobsql.By) (b Backfill, err error) {
	if err := by.Check(); err != nil {
		return b, err
	}
	err = modify(ctx, db, "cancel the backfill of", name, func(s *locked) error {
		if !s.backfill.open() {
			return conflictf("no backfill is in progress")
		}
		s.backfill.FinishedAt, s.backfill.Cancelled, s.backfill.Paused = s.now, true, false
		b, s.backfill.Earlier = s.backfill.Backfill, nil
		return s.audit(ctx, by, "schedule_backfill_cancel", "ticks", b.Ticks, "done", b.Done)
	})
	return b, err
}

// startBackfill starts the next ticks of the backfill. Regular ticks and triggers have had their turn.
func (s *step) startBackfill(ctx context.Context) error {
	for b := s.backfill; b.active(); {
		tick := s.timing.next(b.Cursor)
		switch {
		case tick.IsZero() || tick.After(b.To):
			b.FinishedAt, b.Earlier = s.now, nil
		case !b.Rerun && s.covered.contains(tick):
			b.Cursor = tick
		case s.find(RunQueued) != nil || s.Overlap != OverlapAllow && len(s.inProgress()) > 0:
			s.backfillBlocked = true
			return nil
		case b.PacedAt.After(s.now) || !s.hasBudget():
			return nil
		default:
			if err := s.backfillTick(ctx, tick); err != nil || s.backfillBlocked {
				return err
			}
		}
	}
	return nil
}
