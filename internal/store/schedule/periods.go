package schedule

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/needs"
	"github.com/coppicehq/coppice/internal/store/periods/period"
)

// snapshot reads a schedule without its lock and its runs, for work that only reads and may take long. It uses schedules_pkey.
func snapshot(ctx context.Context, db *pgdb.DB, name string) (*locked, error) {
	if !validName().MatchString(name) {
		return nil, ErrNotFound
	}
	rows, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, func(from pgx.CollectableRow) (*row, error) { return scanRow(from) },
		`SELECT `+rowColumns+` FROM {s}.schedules WHERE name = $1::text`, name)
	if err != nil {
		return nil, err
	}
	if len(rows) == 0 {
		return nil, ErrNotFound
	}
	s := &locked{row: rows[0], db: db, tx: db.Autocommit()}
	s.timing, err = newTiming(s.Definition)
	return s, err
}

// Periods returns a page of a schedule's periods, newest first, and the After of the next page.
func Periods(ctx context.Context, db *pgdb.DB, name string, o PeriodOptions) (page []scheduletype.Period, next string, err error) {
	s, err := snapshot(ctx, db, name)
	if err == nil {
		page, next, err = s.listPeriods(ctx, o)
	}
	return page, next, wrap(db, "list the periods of", name, err)
}

func (s *locked) listPeriods(ctx context.Context, o PeriodOptions) (page []scheduletype.Period, next string, err error) {
	t := s.timeline()
	list, err := t.parseList(o.Periods)
	if err != nil {
		return nil, "", err
	}
	limit := jobsql.PageSize(o.Limit)
	query := period.Query{Missing: o.Missing, Newest: true}
	if list.ranges == nil { // otherwise the list may reject some of the rows
		query.Limit = limit + 1
	}
	if query.Before, err = parseCursor(o.After); err != nil {
		return nil, "", err
	}
	records, err := s.readRecords(ctx, query, list)
	if err != nil {
		return nil, "", err
	}
	slices.Reverse(records)
	if len(records) > limit {
		records = records[:limit]
		last := records[limit-1]
		next = fmt.Sprintf("%d_%d_%s", last.Start.UnixMicro(), last.Position, last.Kind)
	}
	page = pgdb.Column(records, func(r period.Record) scheduletype.Period { return newPeriod(r, t.cron.Location()) })
	marks, err := needs.ReadMarks(ctx, s.db, s.Name)
	if err != nil {
		return nil, "", err
	}
	return page, next, markPeriods(ctx, s.db, marks, page)
}

// ParsePeriods parses the items of a list of a schedule's periods, and returns a test for the start of a period.
func ParsePeriods(ctx context.Context, db *pgdb.DB, name string, items []string) (contains func(start time.Time) bool, err error) {
	var list periodList
	s, err := snapshot(ctx, db, name)
	if err == nil {
		list, err = s.timeline().parseList(cmp.Or(strings.Join(items, ","), " ")) // an empty item must not select all
	}
	return func(start time.Time) bool {
		_, found := list.index(start)
		return found
	}, wrap(db, "read the periods of", name, err)
}

func parseCursor(text string) (*period.Key, error) {
	if text == "" {
		return nil, nil
	}
	var micros int64
	var position int32
	var kind period.Kind
	_, err := fmt.Sscanf(strings.ReplaceAll(text, "_", " "), "%d %d %s", &micros, &position, &kind)
	start := time.UnixMicro(micros).UTC()
	if err != nil || start.Year() < 0 || start.Year() > 9999 || !slices.Contains([]period.Kind{period.ByTick, period.ByDate, period.ByTime}, kind) {
		return nil, invalidf("invalid cursor: expected the one that came with the previous page")
	}
	return &period.Key{Kind: kind, Start: start, Position: int(position)}, nil
}

// readRecords returns the records that both a query and a list select, oldest first, with those that [locked.overdueRecords] adds.
func (s *locked) readRecords(ctx context.Context, query period.Query, list periodList) ([]period.Record, error) {
	query.Schedule = s.Name
	query.From, query.To = list.bounds()
	if list.ranges != nil {
		query.Kind = s.calendar().Kind()
	}
	records, err := period.List(ctx, s.db, s.tx, query)
	if err != nil {
		return nil, err
	}
	overdue, err := s.overdueRecords(ctx)
	return slices.DeleteFunc(withOverdue(records, overdue), func(r period.Record) bool {
		return !list.contains(r.Period) || (query.Before != nil && compareKeys(r.Key, *query.Before) >= 0)
	}), err
}

// withOverdue joins stored records with those of [locked.overdueRecords], oldest first.
func withOverdue(records, overdue []period.Record) []period.Record {
	isOverdue := pgdb.SetOf(pgdb.Column(overdue, func(r period.Record) period.Key { return r.Key }))
	records = append(slices.DeleteFunc(records, func(r period.Record) bool { return isOverdue[r.Key] }), overdue...)
	slices.SortFunc(records, func(a, b period.Record) int { return compareKeys(a.Key, b.Key) })
	return records
}

// lacksScheduler reports whether ticks with a date or time param have waited too long for a scheduler.
func (s *locked) lacksScheduler() bool {
	return !s.paused() && !s.dueAt.IsZero() && s.clock.Sub(s.dueAt) > grace && s.calendar().Kind() != period.ByTick
}

// overdueRecords returns the periods that are missing, but have no records, because no scheduler has run since their ticks.
func (s *locked) overdueRecords(ctx context.Context) ([]period.Record, error) {
	if !s.lacksScheduler() {
		return nil, nil
	}
	t := s.timeline()
	var overdue []period.Record
	for tick := t.next(s.cursor); t.isDue(tick, s.now.Add(-grace)) && len(overdue) < maxTicks; tick = t.next(tick) {
		overdue = append(overdue, period.Record{Period: t.Of(tick), State: period.Skipped, Reason: string(SkipMissed), Missing: true})
	}
	if len(overdue) == 0 {
		return nil, nil
	}
	stored, err := period.List(ctx, s.db, s.tx, period.Query{Schedule: s.Name, Kind: t.Kind(), From: overdue[0].Start})
	known := map[period.Key]bool{}
	for _, r := range stored {
		known[r.Key] = !r.OnlyPaused()
	}
	return slices.DeleteFunc(overdue, func(r period.Record) bool { return known[r.Key] }), err
}

// checkCanBeMissing refuses a schedule whose periods are its ticks.
func (s *locked) checkCanBeMissing() error {
	if s.calendar().Kind() == period.ByTick {
		return invalidf("it has no date or time param, so its periods never count as missing; backfill a range to run its skipped ticks")
	}
	return nil
}
