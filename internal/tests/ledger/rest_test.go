//go:build unix

package ledger

import (
	"maps"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
)

// This file passes time and detects rest. It alone uses undocumented columns, and no property is judged by them.

// patience is how long a wait may last on a busy machine.
const patience = 90 * time.Second

func (s *scenario) await(what string, done func() bool) {
	for began := time.Now(); !done(); {
		if time.Since(began) > patience {
			s.fail(comesToRest, "waited in vain for %s: %+v\n%s", what, s.activity(), s.read(workerLog))
		}
		time.Sleep(min(3*time.Millisecond+time.Since(began)/5, 100*time.Millisecond)) // other processes give no signal
	}
}

// activity is what the worker is doing, or has yet to do.
type activity struct {
	Busy           bool   // something will change by itself, without the scheduler
	SchedulerDue   bool   // a schedule has work now
	SchedulerPolls bool   // a schedule looks every few seconds whether it can go on
	BulkOpen       bool   // a reaper does the same for a bulk operation
	State          string // changes whenever any of them achieves something
}

// awaitsTwin is true for a once-only job j that has gone back to its queue, because a program that waits for the test has the same work.
// It reads once_ms through JSON, because the schema of release 0.5.0 lacks that column.
const awaitsTwin = `(to_jsonb(j) ->> 'once_ms' IS NOT NULL AND run_at > now() + interval '100 milliseconds'
	AND EXISTS (SELECT FROM coppice.jobs o WHERE o.id = ANY ($1::bigint[]) AND o.kind = j.kind AND o.effect IS NOT NULL))`

// activitySQL takes the jobs whose programs wait for the test, and the kinds that have left their files. It scans small tables, and
// locks nothing.
const activitySQL = `SELECT
	EXISTS (SELECT FROM coppice.jobs j WHERE closing IS NOT NULL OR CASE state::text
			WHEN 'running' THEN id <> ALL (coalesce($1::bigint[], '{}'))
			WHEN 'waiting' THEN false
			ELSE NOT ` + awaitsTwin + ` AND NOT held AND split_part(kind, '/', 1) <> ALL (coalesce($2::text[], '{}'))
				AND queue NOT IN (SELECT name FROM coppice.queues WHERE paused_at IS NOT NULL) END)
		OR EXISTS (SELECT FROM coppice.need_checks WHERE due_at < now() + interval '10 seconds')
		OR EXISTS (SELECT FROM pg_stat_get_activity(NULL) WHERE backend_xid IS NOT NULL
			AND datid = (SELECT oid FROM pg_database WHERE datname = current_database())),
	EXISTS (SELECT FROM coppice.schedules WHERE due_at <= now()),
	EXISTS (SELECT FROM coppice.schedules WHERE due_at < now() + interval '10 seconds'),
	EXISTS (SELECT FROM coppice.rerun_bulks WHERE finished_at IS NULL),
	concat((SELECT string_agg(concat_ws(' ', id, kind, state, held, sealed, closing), ', ' ORDER BY id) FROM coppice.jobs),
		(SELECT string_agg(concat_ws(' ', runs_started, ticks_skipped, md5(backfill::text)), ', ' ORDER BY name) FROM coppice.schedules),
		(SELECT sum(done + refused + failed) FROM coppice.rerun_bulks))`

func (s *scenario) activity() activity {
	rows, _ := s.db.Pool.Query(s.t.Context(), activitySQL, slices.Collect(maps.Keys(s.programs)), s.droppedKinds())
	a, err := pgx.CollectOneRow(rows, pgx.RowToStructByPos[activity])
	s.check(err)
	return a
}

func (s *scenario) exec(sql string, args ...any) int {
	tag, err := s.db.Pool.Exec(s.t.Context(), sql, args...)
	s.check(err)
	return int(tag.RowsAffected())
}

// rest returns when nothing more happens unless the test acts. Schedulers and reapers poll for the end of what they wait for, so
// it gives each a turn at once, until their turns change nothing.
func (s *scenario) rest() {
	now := s.awaitWorker()
	s.await("rest", func() bool {
		before := now.State
		if now.BulkOpen {
			s.must("reaper", "run", "--no-schedules")
			now = s.awaitWorker()
		}
		if now.SchedulerPolls {
			s.runScheduler()
			if s.exec(`SELECT FROM coppice.schedule_waits`) > 0 { // a turn releases such a run only after the commit that shows its end
				s.runScheduler()
			}
			now = s.awaitWorker()
		}
		return now.State == before
	})
	s.observe()
}

func (s *scenario) awaitWorker() (a activity) {
	s.await("the worker", func() bool {
		s.readStarts()
		a = s.activity()
		return !a.Busy
	})
	return a
}

// runScheduler makes the schedules due that soon would be, and waits until each has had its turn. It locks one row at a time.
func (s *scenario) runScheduler() {
	var asked time.Time
	s.check(s.db.Pool.QueryRow(s.t.Context(), `SELECT now()`).Scan(&asked))
	for _, p := range s.pipelines {
		s.exec(`UPDATE coppice.schedules SET due_at = $2 WHERE name = $1 AND due_at < now() + interval '10 seconds'`, p.name, asked)
	}
	s.reload()
	s.await("the scheduler", func() bool { return s.exec(`SELECT FROM coppice.schedules WHERE due_at = $1`, asked) == 0 })
}

const setClockSQL = `UPDATE coppice.schedules SET due_at = now(), clock_offset_us = extract(epoch FROM $2::timestamptz - now()) * 1000000,
	cursor_at = least(cursor_at, $2) WHERE name = $1`

// startClocks takes the new schedules back to the first day. They have ended by the real clock, so no tick can come first.
func (s *scenario) startClocks() {
	for _, p := range s.pipelines {
		s.await("the schedule "+p.name, func() bool { return s.exec(setClockSQL, p.name, s.now) == 1 })
	}
}

// setClock moves the clock of one schedule forward. It runs on from there, but the next tick is always an hour or more away.
func (s *scenario) setClock(p *pipeline, to time.Time) { s.exec(setClockSQL, p.name, to) }

// expireHistory makes the trees that have ended older than the history's retention, and lets a reaper purge them.
func (s *scenario) expireHistory() {
	s.exec(`UPDATE coppice.history SET finished_at = finished_at - interval '9 days'
		WHERE root_id NOT IN (SELECT root_id FROM coppice.jobs UNION SELECT root_id FROM coppice.dead_jobs)`)
	s.must("reaper", "run", "--drain", "--no-schedules")
}
