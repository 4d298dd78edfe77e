package schedule

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/util/cron"
)

// A period can run before it has all its data, as when someone triggers a day that is not over. Its tick then runs it again. If that
// tick is lost, the period must become missing although it has a run.

// isTooEarly reports whether a run at some time would still work on a period before k.
func (s *locked) isTooEarly(at time.Time, k period.Key) bool {
	return s.calendar().At(at).Start.Before(k.Start)
}

// lostTicks returns the skipped ticks of this transaction, unless a new definition gives their periods later ones. A pause loses no
// tick, because it may be meant to prevent the second run.
func (s *locked) lostTicks() map[period.Key]period.Record {
	lost := map[period.Key]period.Record{}
	for _, r := range slices.Concat(s.added.notStarted, s.added.dropped) {
		isLost := r.State == period.Skipped && !r.OnlyPaused() && scheduletype.SkipReason(r.Reason) != SkipDuplicate
		if isLost && !s.isTooEarly(r.Tick, r.Key) && !s.startedNow(r.Key) {
			lost[r.Key] = r
		}
	}
	return lost
}

// discountEarlyRuns makes the periods of lost ticks missing if their current runs came too early.
func (s *locked) discountEarlyRuns(ctx context.Context) error {
	if s.timing == nil || s.calendar().Kind() == period.ByTick {
		return nil
	}
	lost := s.lostTicks()
	if len(lost) == 0 {
		return nil
	}
	keys := slices.SortedFunc(maps.Keys(lost), compareKeys)
	runs, err := s.readRuns(ctx, s.calendar().Kind(), keys[0].Start, keys[len(keys)-1].Start)
	if err != nil {
		return err
	}
	for _, k := range keys {
		if err := s.discountIfEarly(ctx, lost[k], runs[k]); err != nil {
			return err
		}
	}
	return nil
}

// workBeganSQL returns when the tree $1 began the earliest work that a retry would not repeat, or NULL if it has none. It uses the
// primary keys, history_id and the indexes of trees, without locks.
const workBeganSQL = `SELECT least(
	(SELECT min(started_at) FROM {s}.period_steps WHERE root_id = $1::bigint AND state = 'completed'),
	(SELECT min(started_at) FROM {s}.history WHERE root_id = $1::bigint AND parent_id IS NOT NULL AND state = 'completed'),
	(SELECT min(started_at) FROM {s}.history WHERE id = $1::bigint AND state = 'completed'),
	(SELECT min(started_at) FILTER (WHERE state IN ('running', 'waiting')) FROM (
		SELECT state, started_at FROM {s}.jobs WHERE id = $1::bigint
		UNION ALL SELECT state, started_at FROM {s}.jobs WHERE root_id = $1::bigint AND parent_id IS NOT NULL) j))`

// discountIfEarly does that for one period. An early run that has done no work stays current, because it can still do all of it.
// So does one that an operator has decided about, because a backfill must see that decision.
func (s *locked) discountIfEarly(ctx context.Context, lost period.Record, runs []period.Run) error {
	i := slices.IndexFunc(runs, func(r period.Run) bool { return r.Root == r.Current })
	if i < 0 || !s.isTooEarly(runs[i].Tick, lost.Key) {
		return nil
	}
	r := runs[i]
	var began time.Time
	if err := pgdb.QueryTx(ctx, s.tx, s.db.SQL(workBeganSQL), []any{int64(r.Root)}, pgdb.ScanTxRow(utc(&began))); err != nil {
		return err
	}
	didWork := !began.IsZero() || r.State == period.Completed
	if began.IsZero() {
		began = r.StartedAt
	}
	if early, err := s.wasEarlyInEveryZone(ctx, r, began); err != nil || !early {
		return err
	}
	if didWork && !slices.ContainsFunc(runs, func(other period.Run) bool { return other.Withheld }) {
		if err := period.ReplaceRun(ctx, s.db, s.tx, s.Name, lost, r.Root); err != nil {
			return err
		}
	}
	return period.ExpectAgain(ctx, s.db, s.tx, s.Name, []period.Key{lost.Key})
}

// maxZoneShift is the most by which two zones differ.
const maxZoneShift = 26 * time.Hour

// earlierZonesSQL lists the expressions and zones that the schedule $1 lost between $2 and $3. It uses audit_at, without locks.
const earlierZonesSQL = `SELECT DISTINCT coalesce(detail -> 'before' ->> 'cron', ''), coalesce(detail -> 'before' ->> 'zone', '') FROM {s}.audit
	WHERE at BETWEEN $2::timestamptz AND $3::timestamptz AND CASE WHEN action = 'schedule_update' THEN detail ->> 'schedule' = $1::text END`

// wasEarlyInEveryZone reports whether a run began too early, also for the zones that the schedule had around that time or since.
// A day that was over in the old zone remains the same period in the new one.
func (s *locked) wasEarlyInEveryZone(ctx context.Context, r period.Run, began time.Time) (bool, error) {
	at := latest(r.Tick, began)
	early := s.isTooEarly(at, r.Key)
	if !early || s.isTooEarly(at.Add(maxZoneShift), r.Key) {
		return early, nil
	}
	var expression, zone string
	args := []any{s.Name, latest(s.CreatedAt, began.Add(-maxZoneShift)), s.UpdatedAt}
	err := pgdb.QueryTx(ctx, s.tx, s.db.SQL(earlierZonesSQL), args, pgdb.ScanEach([]any{&expression, &zone}, func() {
		if parsed, err := cron.Parse(expression, zone); err == nil {
			early = early && period.NewCalendar(parsed, s.Params).At(at).Start.Before(r.Start)
		}
	}))
	return early, err
}
