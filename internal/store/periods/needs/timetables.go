package needs

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/util/cron"
	"github.com/coppicehq/coppice/tree"
)

// redefinedAt is when the definition of a row of schedules last changed, by the schedule's clock, or NULL if it never has.
const redefinedAt = `nullif(updated_at, created_at) + clock_offset_us * interval '1 microsecond'`

// timetablesSQL uses schedules_pkey, without locks.
const timetablesSQL = `SELECT name, cron, zone, coalesce(params::text, '[]'), start_at, end_at, ` + redefinedAt + `, cursor_at
	FROM {s}.schedules WHERE name = ANY ($1::text[])`

// timetables holds the schedules that exist, by name.
type timetables map[string]period.Timetable

// readTimetables reads the schedules that steps belong to or need. It fails if this host lacks a zone, since another may have it.
func readTimetables(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, steps []step) (timetables, error) {
	var names []string
	for _, s := range steps {
		names = append(names, s.schedule)
		for _, need := range s.needs {
			names = append(names, need.Schedule)
		}
	}
	found := timetables{}
	err := pgdb.QueryTx(ctx, tx, db.SQL(timetablesSQL), []any{pgdb.SortedUnique(names)}, pgdb.EachRow(func(row pgdb.RowScanner) error {
		var name, expression, zone, text string
		var start, end, redefined, cursor *time.Time
		if err := row.Scan(&name, &expression, &zone, &text, &start, &end, &redefined, &cursor); err != nil {
			return err
		}
		var declared []scheduletype.Param
		parsed, err := cron.Parse(expression, zone)
		if err := errors.Join(err, json.Unmarshal([]byte(text), &declared)); err != nil {
			return fmt.Errorf("schedule %s: %w", name, err)
		}
		t := period.Timetable{Calendar: period.NewCalendar(parsed, declared), Start: orZero(start), End: orZero(end)}
		t.Past.Until = slices.MinFunc([]time.Time{orZero(redefined), orZero(cursor)}, time.Time.Compare) // later ticks are still to be recorded
		found[name] = t
		return nil
	}))
	if err != nil {
		return nil, err
	}
	return found, found.readNeededPasts(ctx, db, tx, steps)
}

// ReadTimetable returns the timetable of a schedule, with its records if its definition has changed. It takes no locks.
func ReadTimetable(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, name string) (period.Timetable, error) {
	all, err := readTimetables(ctx, db, tx, []step{{schedule: name}})
	if err == nil {
		err = all.readPast(ctx, db, tx, name)
	}
	return all[name], err
}

// ReadTimetables returns the timetables of those schedules that exist, by name, without their records. It takes no locks.
func ReadTimetables(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, names []string) (map[string]period.Timetable, error) {
	return readTimetables(ctx, db, tx, pgdb.Column(names, func(name string) step { return step{schedule: name} }))
}

// readNeededPasts reads the records of the schedules whose last change lies after a needed period. An ordinary night has none.
func (all timetables) readNeededPasts(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, steps []step) error {
	for _, s := range steps {
		for _, need := range s.needs {
			name := cmp.Or(need.Schedule, s.schedule)
			if past := all[name].Past; past.Until.IsZero() || past.Periods != nil {
				continue
			}
			if computed, _ := all.periods(&s, need, name); !all[name].ReachesPast(computed) { // the edge gets the error
				continue
			}
			if err := all.readPast(ctx, db, tx, name); err != nil {
				return err
			}
		}
	}
	return nil
}

// periods returns the periods of upstream that a need covers. An error says why the need cannot be met.
func (all timetables) periods(s *step, need tree.Need, upstream string) ([]period.Period, error) {
	for _, name := range []string{upstream, s.schedule} {
		if all[name].Calendar == nil {
			return nil, fmt.Errorf("there is no schedule %s", name)
		}
	}
	own := all[s.schedule].Calendar
	of := s.period
	if of.Kind != own.Kind() {
		var err error
		if of, err = own.Parse(s.period.Value); err != nil || s.period.Kind == period.ByTick {
			of = own.At(s.period.Tick)
		}
	}
	of.Tick = s.period.Tick
	found, err := period.Needed(need, own, of, all[upstream])
	if err == nil && len(found) == 0 && upstream != s.schedule {
		err = fmt.Errorf("schedule %s has no period that early", upstream)
	}
	return found, err
}

// beforeStart returns the periods that a need would cover too if upstream had no start. They meet the need without running, as
// need_state decides. But a team that goes live on Monday may later move the start back, and load Sunday. Monday's running total is then
// outdated, and only an edge to Sunday lets that commit find it.
func (all timetables) beforeStart(s *step, need tree.Need, upstream string) []period.Period {
	unbounded := all[upstream]
	start := unbounded.Start
	if start.IsZero() {
		return nil
	}
	unbounded.Start = time.Time{}
	with := timetables{s.schedule: all[s.schedule]}
	with[upstream] = unbounded
	periods, _ := with.periods(s, need, upstream) // if they are too many, the need does without them
	return pgdb.Without(periods, func(p period.Period) bool { return !p.Tick.Before(start) })
}

// These statements read the [period.Past] of the schedule $1, without locks.
const (
	// spansSQL uses schedules_pkey.
	spansSQL = `SELECT covered, covered_before, expired_from, expired_through, (b ->> 'from')::timestamptz, (b ->> 'to')::timestamptz
	FROM (SELECT *, CASE WHEN backfill ->> 'finished_at' IS NULL THEN backfill END AS b FROM {s}.schedules WHERE name = $1::text) s`

	// recordedSQL lists the periods of the kind $2, whether a regular tick has run or skipped each, and whether it began with a trigger
	// or an insert. It uses periods_pkey and period_runs_period.
	recordedSQL = `SELECT p.starts_at, p.position, p.value, p.tick, r.regular IS NOT FALSE, r.by_hand IS TRUE FROM {s}.periods p CROSS JOIN LATERAL (
		SELECT bool_or(cause = 'tick') AS regular, bool_or(cause IN ('trigger', 'insert') AND tick = p.tick) AS by_hand FROM {s}.period_runs r
		WHERE (r.schedule, r.starts_at, r.position, r.kind) = (p.schedule, p.starts_at, p.position, p.kind)) r
	WHERE p.schedule = $1::text AND p.kind = $2::text ORDER BY p.starts_at, p.position`
)

// readPast adds the records to a timetable, unless it has them or does not depend on them.
func (all timetables) readPast(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, name string) error {
	t := all[name]
	past := &t.Past
	if past.Periods != nil || !t.ReachesPast(nil) {
		return nil
	}
	var expiredFrom, expiredThrough, from, to *time.Time
	err := pgdb.QueryTx(ctx, tx, db.SQL(spansSQL), []any{name}, pgdb.ScanTxRow(&past.Covered, &past.Unknown, &expiredFrom, &expiredThrough, &from, &to))
	if err != nil {
		return err
	}
	past.Expired = [2]time.Time{orZero(expiredFrom), orZero(expiredThrough)}
	past.Backfilling = [2]time.Time{orZero(from), orZero(to)}
	p := period.Period{Key: period.Key{Kind: t.Kind()}}
	var regular, byHand bool
	targets := []any{&p.Start, &p.Position, &p.Value, &p.Tick, &regular, &byHand}
	err = pgdb.QueryTx(ctx, tx, db.SQL(recordedSQL), []any{name, string(t.Kind())}, pgdb.ScanEach(targets, func() {
		p.Start = p.Start.UTC()
		if byHand { // triggering a Sunday does not make it a period of a schedule for weekdays
			var exact bool
			if p.Tick, exact = t.TickOf(p.Key); !exact {
				return
			}
		}
		if regular && past.WatchedSince.IsZero() {
			past.WatchedSince = p.Tick
		}
		past.Periods = append(past.Periods, p)
	}))
	all[name] = t
	return err
}
