package once

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
)

// Work is on record under the names of its step, its schedule and its period, and an edit of a file can change any of them. Suppose that "pay"
// ran on Monday, is renamed to "transfer", and Monday is backfilled. Nothing is on record for "transfer". It may also be a really new step, and
// "pay" may be gone for a reason of its own, so the job asks. If Monday's run had both steps, or the backfill has, they are different work.

// otherNamesSQL finds the last job that has done or begun work which the step $1 of the schedule $2 may be under another name. The period is $3,
// and its runs start at $4 or name the value $5. The step is in the tree $6, or else in the definition. The candidates are:
//
//  1. A step that is once-only or has rows, and that this run lacks, in a run of the period that lacks this step.
//  2. This step, in a tick of the period whose params gave it another value, as before a date param became a time, or a required one was added.
//  3. This step and period in another schedule, which was last declared before this one was created, or at least a minute ago.
//  4. This step, for a date between this period and $7, which the expression has before it. If payday moves from the 25th to the 28th on
//     January 26, the 28th has a new date and the same salaries. That is no move if $7 ran first, as when a daily schedule drops its weekends.
//
// It uses period_runs_period and the primary keys, without locks.
const otherNamesSQL = `WITH RECURSIVE runs AS MATERIALIZED (
		SELECT root_id, value FROM {s}.period_runs WHERE schedule = $2::text AND starts_at = $4::timestamptz
		UNION SELECT root_id, NULL FROM {s}.period_runs WHERE schedule = $2::text AND starts_at IS NULL AND named_value = $5::text
	), gone AS (
		SELECT DISTINCT s.name FROM runs r CROSS JOIN LATERAL (SELECT name FROM {s}.period_steps
			WHERE root_id = r.root_id AND (once OR children > 0) AND NOT lacking OFFSET 0) s
		WHERE r.root_id <> $6::bigint AND NOT EXISTS (SELECT FROM {s}.period_steps WHERE root_id = r.root_id AND name = $1::text AND NOT lacking)
			AND s.name NOT IN (SELECT name FROM {s}.period_steps WHERE root_id = $6::bigint AND NOT lacking
				UNION ALL SELECT coalesce(step ->> 'key', step ->> 'kind') FROM {s}.schedules, json_array_elements(job -> 'children') AS step
				WHERE $6::bigint = 0 AND name = $2::text)
	), others (schedule) AS (
		SELECT min(schedule) FROM {s}.once_work WHERE name = $1::text AND schedule > ''
		UNION ALL SELECT (SELECT min(schedule) FROM {s}.once_work WHERE name = $1::text AND schedule > o.schedule) FROM others o WHERE o.schedule IS NOT NULL
	), candidates (name, schedule, period, before) AS (
		SELECT name, $2::text, $3::text, 'infinity'::timestamptz FROM gone
		UNION SELECT $1::text, $2::text, value, 'infinity' FROM runs WHERE value <> $3::text
		UNION SELECT $1::text, $2::text, value, 'infinity' FROM {s}.period_runs r
		WHERE schedule = $2::text AND starts_at > $7::timestamptz AND starts_at < $4::timestamptz AND cause IN ('tick', 'backfill')
			AND NOT EXISTS (SELECT FROM {s}.period_runs WHERE schedule = $2::text AND starts_at = $7::timestamptz AND root_id + 0 < r.root_id)
		UNION SELECT $1::text, o.schedule, $3::text, own.created_at
		FROM others o JOIN {s}.schedules own ON own.name = $2::text LEFT JOIN {s}.schedules old ON old.name = o.schedule
		WHERE o.schedule <> $2::text AND (old.name IS NULL OR old.removed_at IS NOT NULL
			OR old.owner IS NOT NULL AND old.seen_at < greatest(own.created_at, own.seen_at - interval '1 minute'))
	) SELECT c.name, c.schedule, c.period, w.* FROM candidates c CROSS JOIN LATERAL (
		SELECT coalesce(begun_by, done_by), greatest(interrupted_at, begun_at, done_at) AS at FROM {s}.once_work w
		WHERE (w.name, w.schedule, w.period) = (c.name, c.schedule, c.period) AND num_nonnulls(done_in, begun_by) > 0
			AND coalesce(begun_at, done_at) < c.before AND (c.schedule = $2::text OR NOT starts_with(run, '` + standing.LocalRun + `'))
		ORDER BY 2 DESC LIMIT 1) w
	ORDER BY w.at DESC LIMIT 1`

// localNamesSQL is the first of those cases for the local run $4, which has no record of its period. It uses once_work_local and the indexes of
// trees, without locks.
var localNamesSQL = sync.OnceValue(func() string {
	return `WITH RECURSIVE names (name) AS (
		SELECT min(name) FROM {s}.once_work WHERE ` + ofLocalPeriod + `
		UNION ALL SELECT (SELECT min(name) FROM {s}.once_work WHERE ` + ofLocalPeriod + ` AND name > n.name) FROM names n WHERE n.name IS NOT NULL
	) SELECT n.name, $2::text, $3::text, w.job, w.at FROM (SELECT name FROM names WHERE name IS NOT NULL AND NOT ` + hasStep("$4::bigint", "name") + ` OFFSET 0) n
	CROSS JOIN LATERAL (SELECT coalesce(begun_by, done_by) AS job, greatest(interrupted_at, begun_at, done_at) AS at, done_in FROM {s}.once_work
		WHERE ` + ofLocalPeriod + ` AND name = n.name AND num_nonnulls(done_in, begun_by) > 0 ORDER BY 2 DESC LIMIT 1) w
	WHERE NOT ` + hasStep("w.done_in", "$1::text") + ` ORDER BY w.at DESC LIMIT 1`
})

const ofLocalPeriod = `(schedule, period) = ($2::text, $3::text) AND starts_with(run, '` + standing.LocalRun + `')`

// hasStep is true if a stored tree has a step.
func hasStep(root, name string) string {
	where := ` WHERE root_id = ` + root + ` AND parent_id = ` + root + ` AND child_key = ` + name
	return `(SELECT true FROM {s}.jobs` + where + ` UNION ALL SELECT true FROM {s}.dead_jobs` + where + `
		UNION ALL SELECT true FROM {s}.history` + where + ` LIMIT 1) IS TRUE`
}

// readOtherNames tells the steps and rows of runs with a period about such work. The rows of a step share one statement.
func readOtherNames(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, jobs []*job) error {
	type stepOfRun struct {
		run  *run
		name string
	}
	read := map[stepOfRun][]event{}
	for _, j := range pgdb.Without(jobs, func(j *job) bool { return j.run == nil || j.run.Schedule == "" && !j.run.isLocalPeriod() }) {
		r, key := j.run, stepOfRun{j.run, j.step}
		if _, known := read[key]; !known {
			read[key] = nil
			var other work
			e := event{kind: renamed}
			query, args := otherNamesSQL, []any{j.step, r.Schedule, r.identity.Period, r.Start, r.Value, int64(r.tree), r.previousDate()}
			if r.isLocalPeriod() {
				query, args = localNamesSQL(), []any{j.step, r.identity.Schedule, r.identity.Period, int64(r.tree)}
			}
			err := pgdb.QueryTx(ctx, tx, db.SQL(query), args,
				pgdb.ScanEach([]any{&other.name, &other.Schedule, &other.Period, (*int64)(&e.job), &e.at}, func() {
					e.name = other.String()
					read[key] = []event{e}
				}))
			if err != nil {
				return err
			}
		}
		j.events = append(j.events, read[key]...)
	}
	return nil
}

// previousDate returns the start of the period before the run's, by the current expression. It is nil unless the periods are dates.
func (r *run) previousDate() *time.Time {
	if r.Kind != period.ByDate || r.schedule.Cron == nil {
		return nil
	}
	const longestGap = 8 // years, between two leap days
	calendar := period.NewCalendar(r.schedule.Cron, r.schedule.Params)
	from, _ := calendar.Span(r.Start, r.Start)
	if earlier := calendar.Latest(from.AddDate(-longestGap, 0, 0), from.Add(-time.Second), 1); len(earlier) > 0 {
		return &earlier[0].Start
	}
	return nil
}

// isLocalPeriod reports whether it is a local run with a date or time param.
func (r *run) isLocalPeriod() bool {
	return r.identity.Schedule != "" && strings.HasPrefix(r.identity.Run, standing.LocalRun)
}

// String names the work of a step.
func (w work) String() string {
	if strings.HasPrefix(w.Schedule, standing.LocalRun) { // the file has no name
		return fmt.Sprintf("%s for %s", w.name, w.Period)
	}
	if w.name == "" {
		return fmt.Sprintf("%s for %s", w.Schedule, w.Period)
	}
	return fmt.Sprintf("%s:%s for %s", w.Schedule, w.name, w.Period)
}

// keptKeysSQL finds the jobs that have done their work and still keep the dedup keys $1. It uses kept_keys_pkey, without locks.
const keptKeysSQL = `SELECT u.n, k.job_id, k.worked_at FROM unnest($1::text[]) WITH ORDINALITY AS u(key, n) CROSS JOIN LATERAL (
	SELECT job_id, worked_at FROM {s}.kept_keys WHERE dedup_key = u.key AND expires_at > clock_timestamp() AND worked_at IS NOT NULL OFFSET 0) k`

// queueKeptKeys tells the jobs with keys who keeps those. That matters if it was not once-only itself: a child is inserted although its key
// is kept, and a retry has dropped its key.
func queueKeptKeys(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, jobs []*job) error {
	keyed := pgdb.Without(jobs, func(j *job) bool { return j.key == nil })
	if len(keyed) == 0 {
		return nil
	}
	var n int
	e := event{kind: keyKept}
	return pgdb.Queue(ctx, tx, db.SQL(keptKeysSQL), []any{pgdb.Column(keyed, func(j *job) string { return *j.key })},
		pgdb.ScanEach([]any{&n, (*int64)(&e.job), &e.at}, func() { keyed[n-1].events = append(keyed[n-1].events, e) }))
}
