package schedule

import (
	"context"
	"strings"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/store/storetype"
)

// GiveUp records that missing periods need not be made up. It changes no job. Locks: the schedule, then the periods.
func GiveUp(ctx context.Context, db *pgdb.DB, name string, o GiveUpOptions, by storetype.By) (out GiveUpResult, err error) {
	err = modify(ctx, db, "give up periods of", name, func(s *locked) error {
		if err := s.checkGiveUp(o, by); err != nil {
			return err
		}
		records, pending, err := s.findToGiveUp(ctx, o.Periods)
		if err != nil {
			return err
		}
		if o.MaxPeriods > 0 && int64(len(records)) > o.MaxPeriods {
			return conflictf("%d periods are missing by now, but the plan had %d; make a new plan", len(records), o.MaxPeriods)
		}
		keys := pgdb.Column(records, func(r period.Record) period.Key { return r.Key })
		if !o.DryRun {
			if keys, err = period.GiveUp(ctx, db, s.tx, name, keys, by); err != nil {
				return err
			}
		}
		out = s.describeGivenUp(records, keys)
		out.Pending = pending
		if o.DryRun || out.Count == 0 {
			return pgdb.ErrRollback
		}
		return s.audit(ctx, by, "schedule_give_up", "periods", out.Periods, "count", out.Count)
	})
	if err != nil {
		return GiveUpResult{}, err
	}
	return out, nil
}

func (s *locked) checkGiveUp(o GiveUpOptions, by storetype.By) error {
	switch {
	case s.timing == nil:
		return s.timingErr
	case o.Periods == "" && !o.Missing:
		return invalidf("name the periods, or select all missing ones")
	case o.MaxPeriods < 0:
		return invalidf("the maximum number of periods is negative")
	case o.DryRun:
	case strings.TrimSpace(by.Reason) == "":
		return invalidf("giving up needs a reason")
	case by.Check() != nil:
		return by.Check()
	}
	return s.checkCanBeMissing()
}

// findToGiveUp returns the missing periods of a list, and apart from them the list of those that are running or about to.
func (s *locked) findToGiveUp(ctx context.Context, text string) (records []period.Record, pending string, err error) {
	t := s.timeline()
	if s.lacksScheduler() { // a decision needs a record, so drop the ticks that a scheduler would drop
		s.skipLeading(SkipMissed, func(tick time.Time) bool { return t.isDropped(tick, s.now) })
		if err := s.saveRecords(ctx); err != nil {
			return nil, "", err
		}
		s.added.notStarted = nil
	}
	missing, err := s.readMissing(ctx, text)
	var others []stretch
	for _, r := range missing {
		if r.State.Live() || (r.Root == 0 && r.Tick.After(s.cursor)) {
			others = t.extend(others, stretch{First: r.Period, Last: r.Period})
		} else {
			records = append(records, r)
		}
	}
	return records, t.format(others), err
}

// describeGivenUp describes the records with the given keys. A concurrent retry may have taken the others.
func (s *locked) describeGivenUp(records []period.Record, keys []period.Key) GiveUpResult {
	out := GiveUpResult{Count: int64(len(keys))}
	isGivenUp := pgdb.SetOf(keys)
	t := s.timeline()
	var all []stretch
	for _, r := range records {
		if !isGivenUp[r.Key] {
			continue
		}
		all = t.extend(all, stretch{First: r.Period, Last: r.Period})
		if r.State.Failed() {
			out.FailedRuns = append(out.FailedRuns, r.Root)
		}
	}
	out.Periods = t.format(all)
	return out
}
