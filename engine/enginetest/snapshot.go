package enginetest

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/needs"
	"github.com/coppicehq/coppice/tree"
)

// snapshot describes the live jobs of the trees that a run covers, at one moment.
type snapshot struct {
	now     time.Time
	live    int
	roots   []tree.ID // of the live jobs
	queues  []string  // of the live jobs
	due     []string  // the queues that may have a job to claim, that of the first job first
	exclude []tree.ID // the jobs of other trees that a claim could return

	job       time.Time // when the next job is due or gets a rate token; zero: never
	timer     time.Time // when the next deadline or schedule is due, in any tree; zero: never
	schedules bool      // there are some
	needsDue  bool      // a releaser has work
	overdue   bool      // some job is past a deadline, or its tree is terminating
}

// snapshotSQL scans jobs and limits, which are small in a test, without locks. $1 lists the trees, or is empty for all.
const snapshotSQL = `WITH live AS (
	SELECT *, cardinality($1::bigint[]) = 0 OR root_id = ANY ($1::bigint[]) AS covered,
		queue IN (SELECT name FROM {s}.queues WHERE paused_at IS NOT NULL) AS paused
	FROM {s}.jobs
), deadlines AS (
	SELECT unnest(ARRAY[deadline_at, CASE WHEN ` + jobsql.Open + ` THEN seal_by END]) AS at FROM live WHERE closing IS NULL
)
SELECT now(), (SELECT count(*) FROM live WHERE covered),
	ARRAY(SELECT DISTINCT root_id FROM live WHERE covered ORDER BY 1),
	ARRAY(SELECT DISTINCT queue FROM live WHERE covered ORDER BY 1),
	ARRAY(SELECT queue FROM live WHERE covered AND NOT held AND (state = 'ready' OR state = 'scheduled' AND run_at <= now())
		GROUP BY queue ORDER BY min(priority), min(run_at), min(id)),
	ARRAY(SELECT id FROM live WHERE NOT covered AND state IN ('ready', 'scheduled')),
	least((SELECT min(run_at) FROM live WHERE covered AND NOT held AND NOT paused AND state = 'scheduled' AND run_at > now()
			AND isfinite(run_at)),
		(SELECT min(refilled_at + (1 - tokens) / rate * interval '1 second' + interval '1 millisecond') FROM {s}.limits
			WHERE rate > 0 AND refilled_at + (1 - tokens) / rate * interval '1 second' + interval '1 millisecond' > now() AND key IN (
				SELECT limit_key FROM live WHERE covered AND NOT held AND NOT paused AND state = 'ready'))),
	(SELECT min(at) FROM deadlines WHERE at > now() AND isfinite(at)),
	EXISTS (SELECT FROM deadlines WHERE at <= now()) OR EXISTS (SELECT FROM live WHERE closing IS NOT NULL),
	EXISTS (SELECT FROM {s}.schedules) OR ` + needs.DueAt + ` IS NOT NULL, (` + needs.DueAt + ` <= now()) IS TRUE`

func (e *Env) snapshot(ctx context.Context, roots []int64) (s snapshot, err error) {
	var job, timer *time.Time
	err = e.db.Batch(ctx, pgdb.AdHoc(), pgdb.Step{
		SQL: e.db.SQL(snapshotSQL), Args: []any{roots},
		Rows: pgdb.ScanRow(&s.now, &s.live, &s.roots, &s.queues, &s.due, &s.exclude, &job, &timer, &s.overdue, &s.schedules, &s.needsDue),
	})
	if err != nil {
		return s, fmt.Errorf("read the live jobs: %w", err)
	}
	s.job, s.timer = value(job), value(timer)
	return s, nil
}

// untilNext returns the time from the snapshot to the next job or timer.
func (s *snapshot) untilNext() time.Duration {
	if next := earliest(s.job, s.timer); !next.IsZero() {
		return max(next.Sub(s.now), 0)
	}
	return math.MaxInt64
}

// earliest returns the earlier of two times, where zero means never.
func earliest(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// value returns what p points to, or the zero value.
func value[T any](p *T) (v T) {
	if p != nil {
		v = *p
	}
	return v
}
