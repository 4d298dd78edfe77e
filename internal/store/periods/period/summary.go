package period

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/util/cron"
)

// Summary describes the periods of a schedule.
type Summary struct {
	Schedule string
	Recent   []Record // oldest first
	Failed   int      // stalled or dead, and not given up
	Missing  int
	// Overdue counts the periods of a date or time param whose ticks no scheduler has handled, up to 1,000. They have no
	// records yet, and are not among the missing ones.
	Overdue                      int
	OldestMissing, NewestMissing string
}

// unhandledSQL describes the ticks of schedule s that wait for a scheduler, as an [unhandled]. A trigger or an insert may have run
// their periods meanwhile.
const unhandledSQL = `CASE WHEN ` + jobsql.ScheduleOverdue + ` AND paused_at IS NULL AND params IS NOT NULL THEN json_build_object(
	'cron', cron, 'zone', zone, 'params', params, 'first', greatest(cursor_at + interval '1 microsecond', start_at),
	'last', least(now() + clock_offset_us * interval '1 microsecond' - interval '1 minute', end_at),
	'recorded', ARRAY(SELECT json_build_object('start', p.starts_at, 'position', p.position) FROM (
		SELECT * FROM {s}.periods p WHERE p.schedule = s.name ORDER BY ` + newestFirst + ` LIMIT 31) p
		WHERE p.expected AND NOT ` + onlyPaused + ` AND p.starts_at > '1980-01-01Z' AND p.tick > s.cursor_at - interval '1 day'))::text END`

// summariesSQL returns a row for each of the $2 latest periods of the schedules $1, and at least one for each schedule. It uses the
// primary keys and periods_attention, without locks.
const summariesSQL = `SELECT s.name, ` + recordColumns + `, s.failed, s.missing, s.oldest, s.newest, s.unhandled
	FROM (SELECT s.name, a.*, coalesce(` + unhandledSQL + `, '') AS unhandled FROM {s}.schedules s CROSS JOIN LATERAL (
			SELECT count(*) FILTER (WHERE state IN ('stalled', 'dead') AND given_up_at IS NULL AND (missing OR reason IS NULL)) AS failed,
				count(*) FILTER (WHERE missing) AS missing, coalesce(min(value) FILTER (WHERE missing), '') AS oldest,
				coalesce(max(value) FILTER (WHERE missing), '') AS newest
			FROM {s}.periods WHERE schedule = s.name AND (missing OR state IN ('stalled', 'dead'))) a
		WHERE s.name > '' AND ($1::text[] IS NULL OR s.name = ANY ($1::text[])) ORDER BY s.name OFFSET 0) s
	LEFT JOIN LATERAL (SELECT * FROM {s}.periods p WHERE p.schedule = s.name ORDER BY ` + newestFirst + ` LIMIT $2::integer) p ON true
	` + joinRun + `ORDER BY s.name`

// ReadSummaries returns a step that summarizes the named schedules, or all if names is nil, in the order of their names.
func ReadSummaries(db *pgdb.DB, names []string, recent int, into *[]Summary) pgdb.Step {
	return pgdb.Step{SQL: db.SQL(summariesSQL), Args: []any{names, int32(recent)}, Rows: func(rows pgx.Rows) error {
		var all []Summary
		var r Record
		var s Summary
		var waiting string
		_, err := pgx.ForEachRow(rows, append(r.targets(), &s.Failed, &s.Missing, &s.OldestMissing, &s.NewestMissing, &waiting), func() error {
			if s.Schedule != r.Schedule {
				s.Schedule = r.Schedule
				all = append(all, s.withOverdue(waiting, recent))
			}
			if last := &all[len(all)-1]; r.Kind != "" {
				last.Recent = append(last.Recent, r)
			}
			return nil
		})
		for i, s := range all {
			slices.SortFunc(s.Recent, func(a, b Record) int { return cmp.Or(a.Start.Compare(b.Start), a.Position-b.Position) })
			all[i].Recent = s.Recent[max(0, len(s.Recent)-recent):]
		}
		*into = all
		return err
	}}
}

// Summaries runs [ReadSummaries].
func Summaries(ctx context.Context, db *pgdb.DB, names []string, recent int) (all []Summary, err error) {
	if err := db.Batch(ctx, pgdb.TxOptions{}, ReadSummaries(db, names, recent, &all)); err != nil {
		return nil, fmt.Errorf("summarize the periods of schedules: %w", db.ExplainMissing(err))
	}
	return all, nil
}

// maxOverdue bounds the ticks that a summary computes for one schedule.
const maxOverdue = 1_000

// unhandled is a range of ticks that wait for a scheduler.
type unhandled struct {
	Cron, Zone  string
	Params      []scheduletype.Param
	First, Last time.Time
	Recorded    []Key
}

// withOverdue adds the ticks that unhandledSQL describes. If this host cannot compute them, the schedule still shows as overdue.
func (s Summary) withOverdue(text string, recent int) Summary {
	var u unhandled
	if text == "" || json.Unmarshal([]byte(text), &u) != nil || KindOf(u.Params) == ByTick {
		return s
	}
	parsed, err := cron.Parse(u.Cron, u.Zone)
	if err != nil {
		return s
	}
	periods := slices.DeleteFunc(NewCalendar(parsed, u.Params).Latest(u.First, u.Last, maxOverdue), func(p Period) bool {
		return slices.ContainsFunc(u.Recorded, func(k Key) bool { return k.Start.Equal(p.Start) && k.Position == p.Position })
	})
	s.Overdue = len(periods)
	for _, p := range periods[max(0, len(periods)-recent):] {
		s.Recent = slices.DeleteFunc(s.Recent, func(r Record) bool { return r.OnlyPaused() && r.Key == p.Key })
		s.Recent = append(s.Recent, Record{Schedule: s.Schedule, Period: p, State: Overdue, Cause: "tick"})
	}
	return s
}
