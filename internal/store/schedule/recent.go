package schedule

import (
	"context"
	"time"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/util/cron"
)

// recentPeriods is how many past periods a schedule shows.
const recentPeriods = 14

// addRecent gives schedules their last periods, and counts their failed and missing ones. It needs one statement for all.
func addRecent(ctx context.Context, db *pgdb.DB, schedules []scheduletype.Schedule) error {
	byName := make(map[string]*scheduletype.Schedule, len(schedules))
	for i := range schedules {
		byName[schedules[i].Name] = &schedules[i]
	}
	summaries, err := period.Summaries(ctx, db, pgdb.Column(schedules, func(s scheduletype.Schedule) string { return s.Name }), recentPeriods)
	for _, summary := range summaries {
		s := byName[summary.Schedule]
		zone := time.UTC
		if parsed, err := cron.Parse(s.Cron, s.Zone); err == nil { // only another host may know the zone
			zone = parsed.Location()
		}
		s.FailedPeriods = int64(summary.Failed)
		s.MissingPeriods = int64(summary.Missing + summary.Overdue)
		for _, r := range summary.Recent {
			s.Recent = append(s.Recent, newPeriod(OverdueAsMissed(r), zone))
		}
	}
	return err
}

// OverdueAsMissed describes a period whose tick no scheduler has handled as missed. It returns other records as they are.
func OverdueAsMissed(r period.Record) period.Record {
	if r.State == period.Overdue {
		r.State = period.Skipped
		r.Reason = string(SkipMissed)
		r.Missing = true
	}
	return r
}

func newPeriod(r period.Record, zone *time.Location) scheduletype.Period {
	if r.Kind == period.ByTick {
		r.Value = r.Start.In(zone).Format(time.RFC3339Nano)
	}
	return scheduletype.Period{
		Value: r.Value, Position: r.Position, Tick: r.Tick.In(zone), State: scheduletype.RunState(r.State), Reason: scheduletype.SkipReason(r.Reason), JobID: r.Root,
		Missing: r.Missing, Partial: r.Partial, GivenUpAt: r.GivenUpAt, GivenUpBy: r.GivenUpBy, Note: r.GivenUpWhy,
	}
}

// defaultDates returns the values of the date and time params of a run that is triggered at a time, or nil if there are none.
func (t *timing) defaultDates(at time.Time) (values map[string]string) {
	for _, p := range t.def.Params {
		if !p.FromClock() {
			continue
		}
		if values == nil {
			values = map[string]string{}
		}
		if value, err := params.DefaultAt(p, at.In(t.cron.Location())); err == nil {
			values[p.Name] = value
		}
	}
	return values
}
