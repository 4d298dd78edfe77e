package schedule

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/needs"
	"github.com/coppicehq/coppice/internal/store/periods/period"
)

// A calendar puts the periods of several schedules on one axis of days. A need of the same day joins a date to the hours of that date
// in their own zone, so each period is placed by the clock of its schedule, and not by the reader's.

// These bound a calendar. Many schedules share the periods equally, and each gets its newest.
const (
	maxCalendarSchedules = 2_000
	maxCalendarPeriods   = 100_000
	minPeriodsEach       = 400
)

// minLateness keeps the runs of a frequent schedule from being late as soon as two overlap.
const minLateness = time.Hour

// longPeriod is the distance between periods from which each covers the days until the next, as a weekly or monthly one does. With less,
// the gap is more likely a night or a weekend on which there is nothing to do.
const longPeriod = 7 * 24 * time.Hour

// CalendarOptions selects schedules and days.
type CalendarOptions struct {
	Names  []string  // nil: all that have not been removed
	Queues []string  // only schedules whose jobs are all in these queues; nil: any
	Last   time.Time // the midnight in UTC of the last day; zero: today
	Days   int       // up to and including the last
}

// Calendar is the periods of some days.
type Calendar struct {
	First, Last time.Time // as in the options
	Rows        []CalendarRow
	More        bool // further schedules are left out
}

// CalendarRow is the periods of one schedule, oldest first.
type CalendarRow struct {
	Name    string
	Kind    period.Kind
	Paused  bool
	Periods []PlacedPeriod
	More    bool // older periods of these days are left out
}

// PlacedPeriod is a period with its place on the axis. The times are those of the schedule's clock, as if that were in UTC.
type PlacedPeriod struct {
	scheduletype.Period

	Start, End time.Time
	Unfinished time.Duration // since its tick, if the run of that tick is still in progress
	Late       bool          // it is, although the next tick is due
}

// calendarSQL scans schedules_pkey, without locks.
const calendarSQL = `SELECT ` + rowColumns + ` FROM {s}.schedules WHERE name > '' AND coalesce(name = ANY ($1::text[]), removed_at IS NULL)
	AND ($2::text[] IS NULL OR queues <@ $2::text[]) ORDER BY name LIMIT $3::integer`

// ReadCalendar returns a calendar, in the order of the names. It takes no locks.
func ReadCalendar(ctx context.Context, db *pgdb.DB, o CalendarOptions) (Calendar, error) {
	out, err := readCalendar(ctx, db, o)
	if err != nil {
		return Calendar{}, fmt.Errorf("read the periods of schedules: %w", db.ExplainMissing(err))
	}
	return out, nil
}

func readCalendar(ctx context.Context, db *pgdb.DB, o CalendarOptions) (out Calendar, err error) {
	names := slices.DeleteFunc(slices.Clone(o.Names), func(name string) bool { return !validName().MatchString(name) })
	all, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, func(from pgx.CollectableRow) (*locked, error) {
		r, err := scanRow(from)
		return &locked{row: r, db: db, tx: db.Autocommit()}, err
	}, calendarSQL, names, o.Queues, int32(maxCalendarSchedules+1))
	if err != nil {
		return out, err
	}
	out.More = len(all) > maxCalendarSchedules
	all = all[:min(len(all), maxCalendarSchedules)]
	for _, s := range all {
		s.timing, _ = newTiming(s.Definition) // only another host may know the zone
	}
	if out.Last = o.Last; o.Last.IsZero() {
		if out.Last, err = latestToday(ctx, db, all); err != nil {
			return out, err
		}
	}
	out.First = out.Last.AddDate(0, 0, 1-o.Days)

	names = pgdb.Column(all, func(s *locked) string { return s.Name })
	each := max(maxCalendarPeriods/max(len(all), 1), minPeriodsEach)
	// A day more on both sides covers every zone.
	records, err := period.ListEach(ctx, db, names, out.First.AddDate(0, 0, -1), out.Last.AddDate(0, 0, 2), each)
	if err != nil {
		return out, err
	}
	// A long period may have begun before them.
	earlier, err := period.ListEach(ctx, db, names, out.First.AddDate(-1, 0, -1), out.First.AddDate(0, 0, -1), 1)
	if err != nil {
		return out, err
	}
	for _, s := range all {
		row, err := s.calendarRow(ctx, append(earlier[s.Name], records[s.Name]...), out.First, out.Last.AddDate(0, 0, 1))
		if err != nil {
			return out, err
		}
		row.More = len(records[s.Name]) == each
		out.Rows = append(out.Rows, row)
	}
	return out, markCalendar(ctx, db, names, out.Rows)
}

// latestToday returns the date of the schedule whose clock is furthest ahead, or else the database's date in UTC.
func latestToday(ctx context.Context, db *pgdb.DB, all []*locked) (time.Time, error) {
	clocks := pgdb.Column(all, func(s *locked) time.Time { return s.wallClock(s.now) })
	if len(all) == 0 {
		var err error
		if clocks, err = pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, pgx.RowTo[time.Time], `SELECT now()`); err != nil {
			return time.Time{}, err
		}
	}
	return slices.MaxFunc(clocks, time.Time.Compare).UTC().Truncate(24 * time.Hour), nil
}

func (s *locked) zone() *time.Location {
	if s.timing == nil {
		return time.UTC
	}
	return s.timing.cron.Location()
}

// wallClock returns the time in UTC that reads as an instant does in the schedule's zone.
func (s *locked) wallClock(at time.Time) time.Time {
	_, offset := at.In(s.zone()).Zone()
	return at.UTC().Add(time.Duration(offset) * time.Second)
}

// calendarRow places the records, which are oldest first, that have a part between two midnights.
func (s *locked) calendarRow(ctx context.Context, records []period.Record, from, until time.Time) (CalendarRow, error) {
	row := CalendarRow{Name: s.Name, Kind: period.KindOf(s.Params), Paused: s.paused()}
	var calendar *period.Calendar
	if s.timing != nil {
		calendar = s.calendar()
		overdue, err := s.overdueRecords(ctx)
		if err != nil {
			return row, err
		}
		records = withOverdue(records, overdue)
	}
	placed := pgdb.Column(records, func(r period.Record) PlacedPeriod { return s.place(r, calendar) })
	for i, p := range placed {
		if i+1 < len(placed) && p.End.After(endOfDay(p.Start)) { // after a change of the cron, a record may follow sooner than a tick would
			p.End = slices.MinFunc([]time.Time{p.End, placed[i+1].Start.Truncate(24 * time.Hour)}, time.Time.Compare)
			p.End = slices.MaxFunc([]time.Time{p.End, endOfDay(p.Start)}, time.Time.Compare)
		}
		if p.End.After(from) && p.Start.Before(until) {
			row.Periods = append(row.Periods, p)
		}
	}
	return row, nil
}

func endOfDay(at time.Time) time.Time { return at.Truncate(24*time.Hour).AddDate(0, 0, 1) }

// place gives a date its whole day. Any other period lasts until the next one begins, but no longer than its day. A long period has all
// days before that of the next one.
func (s *locked) place(r period.Record, calendar *period.Calendar) PlacedPeriod {
	onAxis := func(start time.Time) time.Time {
		if r.Kind == period.ByDate {
			return start
		}
		return s.wallClock(start)
	}
	p := PlacedPeriod{Period: newPeriod(r, s.zone()), Start: onAxis(r.Start)}
	p.End = endOfDay(p.Start)
	var next time.Time
	following := r.Start.Add(time.Hour)
	if calendar != nil {
		next = s.timing.cron.Next(r.Tick)
		following = cmp.Or(s.followingPeriod(r, calendar), following)
	}
	switch {
	case onAxis(following).Sub(p.Start) >= longPeriod:
		p.End = onAxis(following).Truncate(24 * time.Hour)
	case r.Kind != period.ByDate:
		p.End = p.Start.Add(min(following.Sub(r.Start), p.End.Sub(p.Start)))
	}
	if r.State.Live() && r.Cause == string(CauseTick) {
		p.Unfinished = max(s.now.Sub(r.Tick), 0)
		p.Late = p.Unfinished >= minLateness && !next.IsZero() && !next.After(s.now)
	}
	return p
}

// followingPeriod returns the start of the period after r, or zero if r is not that of a tick. A trigger can name any day, and its record
// may have the time of the trigger as its tick. Neither makes it last until the schedule's next run.
func (s *locked) followingPeriod(r period.Record, calendar *period.Calendar) time.Time {
	tick := r.Tick
	if r.Cause != "" && r.Cause != string(CauseTick) {
		isOwnTick := calendar.At(tick).Start.Equal(r.Start) && s.timing.cron.Next(tick.Add(-time.Nanosecond)).Equal(tick)
		if !isOwnTick {
			tick, isOwnTick = calendar.TickOf(r.Key)
		}
		if !isOwnTick {
			return time.Time{}
		}
	}
	if next := s.timing.cron.Next(tick); !next.IsZero() && calendar.At(next).Start.After(r.Start) {
		return calendar.At(next).Start
	}
	return time.Time{}
}

// markCalendar says which periods wait for needs, are outdated or have waivers.
func markCalendar(ctx context.Context, db *pgdb.DB, names []string, rows []CalendarRow) error {
	marks, err := needs.ReadMarks(ctx, db, names...)
	if err != nil {
		return err
	}
	lists := pgdb.Column(rows, func(row CalendarRow) []scheduletype.Period {
		return pgdb.Column(row.Periods, func(p PlacedPeriod) scheduletype.Period { return p.Period })
	})
	err = markPeriods(ctx, db, marks, lists...)
	for i, periods := range lists {
		for j, p := range periods {
			rows[i].Periods[j].Period = p
		}
	}
	return err
}
