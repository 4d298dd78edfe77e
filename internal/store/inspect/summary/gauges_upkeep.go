package summary

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/store/schedule"
)

// Pass describes the reaper passes of one name.
type Pass struct {
	Name     string
	Lag      time.Duration // since the last one that succeeded; if none did, since the first on record
	Failures int64         // since the last one that succeeded
}

// Upkeep holds the gauges of reapers and workers.
type Upkeep struct {
	Passes                  []Pass // a name that never ran is missing
	Live, Stopping, Expired int64  // workers, by the state of their leases
	Served                  []Served
}

// Served is a kind that a registered worker takes from a queue.
type Served struct{ Queue, Kind string }

// passesSQL reads the newest entries of passes_name for each name. A reaper keeps a thousand.
var passesSQL = `SELECT n.name, ` + age("coalesce(ok.ended_at, p.first)") + `, p.failures
FROM unnest(ARRAY['rescue', 'upkeep', 'purge', 'history']) n (name)
LEFT JOIN LATERAL (
	SELECT id, ended_at FROM {s}.passes WHERE name = n.name COLLATE "C" AND ended_at IS NOT NULL AND error IS NULL ORDER BY id DESC LIMIT 1
) ok ON true
CROSS JOIN LATERAL (
	SELECT min(started_at) AS first, count(error) AS failures FROM {s}.passes WHERE name = n.name COLLATE "C" AND id > coalesce(ok.id, 0)
) p WHERE ok.id IS NOT NULL OR p.first IS NOT NULL`

// workerGaugesSQL scans workers, which has one row per process.
const workerGaugesSQL = `SELECT ` + workerCounts + ` FROM {s}.workers`

// servedSQL scans workers too. Its limit is the most kinds that metrics can name.
const servedSQL = `SELECT DISTINCT queue, kind FROM (SELECT DISTINCT queues, kinds || finalizes AS kinds FROM {s}.workers) w,
	unnest(queues) queue, unnest(kinds) kind ORDER BY queue, kind LIMIT 10000`

// Upkeep returns the gauges of reapers and workers.
func (r Gauges) Upkeep(ctx context.Context) (Upkeep, error) {
	var u Upkeep
	err := r.read(ctx, pgdb.TxOptions{}, list(r, &u.Served, servedSQL),
		list(r, &u.Passes, passesSQL), pgdb.Step{SQL: r.DB.SQL(workerGaugesSQL), Rows: pgdb.ScanRow(&u.Live, &u.Stopping, &u.Expired)})
	return u, err
}

// Schedule holds the gauges and totals of a schedule.
type Schedule struct {
	Name                     string
	Lag                      time.Duration // for which it has had work for a scheduler, or a missed tick to run
	Failing                  bool          // the latest try to do that work failed
	Started, Skipped, Missed int64         // since it was created; Skipped does not include Missed
	MissingPeriods           int64         `db:"-"` // including those whose ticks are overdue
}

// scheduleGaugesSQL reads the first entries of schedules_pkey, and the schedules that have waited longest (schedules_due).
var scheduleGaugesSQL = `SELECT name, ` + age("due_at") + `, error IS NOT NULL, runs_started, ticks_skipped - ticks_missed, ticks_missed FROM (
	(` + scheduleColumns + ` ORDER BY name LIMIT $1::integer)
	UNION (` + scheduleColumns + ` WHERE due_at <= now() ORDER BY due_at LIMIT $1::integer)) s
WHERE removed_at IS NULL ORDER BY name`

const scheduleColumns = `SELECT name, due_at, error, runs_started, ticks_skipped, ticks_missed, removed_at FROM {s}.schedules`

// Schedules returns the schedules that have not been removed, by name.
func (r Gauges) Schedules(ctx context.Context) ([]Schedule, error) {
	var schedules []Schedule
	var backlogs []schedule.Backlog
	var periods []period.Summary
	err := r.read(ctx, pgdb.TxOptions{}, list(r, &schedules, scheduleGaugesSQL, int32(r.Limit)), schedule.ReadBacklogs(r.DB, r.Limit, &backlogs))
	if err == nil && len(schedules) > 0 {
		names := pgdb.Column(schedules, func(s Schedule) string { return s.Name })
		err = r.read(ctx, pgdb.TxOptions{}, period.ReadSummaries(r.DB, names, 0, &periods))
	}
	byName := func(s Schedule, name string) int { return cmp.Compare(s.Name, name) }
	for _, b := range backlogs {
		if i, ok := slices.BinarySearchFunc(schedules, b.Name, byName); ok {
			schedules[i].Lag = max(schedules[i].Lag, b.Lag)
		}
	}
	for _, p := range periods {
		if i, ok := slices.BinarySearchFunc(schedules, p.Schedule, byName); ok {
			schedules[i].MissingPeriods = int64(p.Missing + p.Overdue)
		}
	}
	return schedules, err
}
