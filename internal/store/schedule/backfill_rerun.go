package schedule

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/endstate"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// earlierRuns lists trees by their tick, in microseconds since 1970.
type earlierRuns map[int64][]tree.ID

// earlierRunsSQL lists the runs of schedule $1 that it remembers, or that have dead letters, an operator's decision or an undo job.
// It also finds a run through its failure job, which the new run must supersede even if the old one has left no history.
// The same holds for a remembered run that keeps dedup keys (kept_keys_tree).
// Failure jobs and detached orphans have a tick too, but are no runs. It scans dead_jobs, dismissed_jobs, failures and the audit log
// since the first tick ($2), and uses the primary keys, history_id and audit_tree. It takes no locks.
const earlierRunsSQL = `SELECT c.root, coalesce(r.meta ->> '` + reserved.ScheduledAt + `', '') FROM (
		SELECT job_id FROM {s}.schedule_runs WHERE schedule = $1::text AND started_at IS NOT NULL
		UNION SELECT root_id FROM {s}.dead_jobs WHERE parent_id IS NOT NULL OR ` + jobsql.MayHaveSchedule + `
		UNION SELECT root_id FROM {s}.dismissed_jobs
		UNION SELECT root_id FROM {s}.audit WHERE at >= $2::timestamptz AND action = 'complete'
		UNION SELECT root_id FROM {s}.failures WHERE undoes) c(root)
	CROSS JOIN LATERAL (SELECT meta, queue FROM {s}.dead_jobs WHERE id = c.root UNION ALL SELECT meta, queue FROM {s}.jobs WHERE id = c.root
		UNION ALL SELECT meta, queue FROM {s}.history WHERE id = c.root LIMIT 1) r
	WHERE CASE WHEN ` + jobsql.RootMayHaveSchedule + ` THEN r.meta ->> '` + reserved.Schedule + `' = $1::text END
		AND r.queue IN (SELECT unnest(queues) FROM {s}.schedules WHERE name = $1::text) AND ` + jobsql.RootIsNoFailureJob + `
		AND (SELECT true FROM {s}.audit a WHERE a.root_id = c.root AND a.job_id = c.root AND a.action = 'detach' LIMIT 1) IS NULL
	UNION SELECT f.root_id, coalesce(r.meta ->> '` + reserved.ScheduledAt + `', '') FROM {s}.failures f
	CROSS JOIN LATERAL (SELECT meta, queue FROM {s}.dead_jobs WHERE id = f.job_id UNION ALL SELECT meta, queue FROM {s}.jobs WHERE id = f.job_id
		UNION ALL SELECT meta, queue FROM {s}.history WHERE id = f.job_id LIMIT 1) r
	WHERE NOT f.undoes AND CASE WHEN ` + jobsql.RootMayHaveSchedule + ` THEN r.meta ->> '` + reserved.Schedule + `' = $1::text END
		AND r.queue IN (SELECT unnest(queues) FROM {s}.schedules WHERE name = $1::text)
	UNION SELECT r.job_id, to_json(r.scheduled_at) #>> '{}' FROM {s}.schedule_runs r
	WHERE r.schedule = $1::text AND r.started_at IS NOT NULL AND (SELECT true FROM {s}.kept_keys WHERE root_id = r.job_id LIMIT 1)
		AND (SELECT true FROM {s}.dead_jobs WHERE id = r.job_id UNION ALL SELECT true FROM {s}.jobs WHERE id = r.job_id
			UNION ALL SELECT true FROM {s}.history WHERE id = r.job_id LIMIT 1) IS NULL`

// findEarlierRuns returns the trees that a backfill with the option Rerun would repeat, and the ticks that it must leave out. It
// may take long, so it runs once for a backfill, and without the schedule's lock.
func findEarlierRuns(ctx context.Context, db *pgdb.DB, name string, o BackfillOptions) (runs earlierRuns, withheld map[int64]bool, err error) {
	if !o.Rerun {
		return nil, nil, nil
	}
	runs, withheld = earlierRuns{}, map[int64]bool{}
	var root tree.ID
	var text string
	err = pgdb.QueryTx(ctx, db.Autocommit(), db.SQL(earlierRunsSQL), []any{name, o.From}, pgdb.ScanEach([]any{&root, &text}, func() {
		if tick, err := time.Parse(time.RFC3339Nano, text); err == nil && !tick.Before(o.From) && !tick.After(o.To) {
			runs[tick.UnixMicro()] = pgdb.Union(runs[tick.UnixMicro()], []tree.ID{root})
		}
	}))
	if err != nil {
		return nil, nil, err
	}
	for tick, roots := range runs {
		verdict, _, err := mayRepeat(ctx, db, db.Autocommit(), roots)
		if err != nil {
			return nil, nil, err
		}
		withheld[tick] = verdict == endstate.No
	}
	return runs, withheld, nil
}

// warnOfStopped describes the ticks that run again although an operator stopped their latest run, or returns "".
func (runs earlierRuns) warnOfStopped(ctx context.Context, db *pgdb.DB, withheld map[int64]bool) (string, error) {
	ticks := map[tree.ID]int64{}
	for tick, roots := range runs {
		if !withheld[tick] {
			ticks[slices.Max(roots)] = tick
		}
	}
	stopped, err := endstate.FirstStopped(ctx, db, db.Autocommit(), slices.Collect(maps.Keys(ticks)), nil)
	if err != nil || len(stopped) == 0 {
		return "", err
	}
	return fmt.Sprintf("work that an operator stopped runs again in %d of the ticks, as in that of %s: %v; to leave a tick out, narrow the range",
		len(stopped), time.UnixMicro(ticks[stopped[0].Tree]).UTC().Format(time.RFC3339), stopped[0]), nil
}

// liveSagaSQL uses jobs_pkey, without locks.
const liveSagaSQL = `SELECT (SELECT ` + jobsql.HasUndoJob + ` FROM {s}.jobs WHERE id = $1::bigint) IS TRUE`

// mayRepeat asks the table of end states about the latest of a tick's trees, which it also returns. It answers yes, wait or no.
func mayRepeat(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, roots []tree.ID) (verdict endstate.Verdict, last tree.ID, err error) {
	if len(roots) == 0 {
		return endstate.Yes, 0, nil
	}
	last = slices.Max(roots)
	state, err := endstate.OfTree(ctx, db, tx, last)
	if err != nil {
		return "", 0, err
	}
	if f := state.Find(endstate.Superseded); f != nil && f.Tree > last {
		return mayRepeat(ctx, db, tx, []tree.ID{f.Tree})
	}
	if f := state.Obstacle(endstate.Backfill, false); f != nil {
		verdict = endstate.Decide(f.State, endstate.Backfill)
		job, err := endstate.OfJob(ctx, db, tx, f.Job)
		if job == endstate.Dead || job == endstate.Kept { // only an operator ends this wait, which would hold up all later ticks
			verdict = endstate.No
		}
		return verdict, last, err
	}
	ended, err := endstate.InTree(ctx, db, tx, last)
	if err != nil {
		return "", 0, err
	}
	for job := range ended {
		if !endstate.Decide(job, endstate.Backfill).Allows() {
			return endstate.No, last, nil
		}
	}
	var liveSaga bool
	if err := pgdb.QueryTx(ctx, tx, db.SQL(liveSagaSQL), []any{int64(last)}, pgdb.ScanTxRow(&liveSaga)); err != nil || liveSaga {
		return endstate.Decide(endstate.RelatedRunLive, endstate.Backfill), last, err
	}
	return endstate.Yes, last, nil
}

// backfillTick starts or skips one tick of the backfill, or sets backfillBlocked. A new tree supersedes the tick's earlier ones.
func (s *step) backfillTick(ctx context.Context, tick time.Time) error {
	b, r := s.backfill, newRun(tick, CauseBackfill, "")
	earlier := b.Earlier[tick.UnixMicro()]
	switch verdict, last, err := mayRepeat(ctx, s.db, s.tx, earlier); {
	case err != nil:
		return err
	case verdict == endstate.Wait:
		s.backfillBlocked = true
		return nil
	case verdict == endstate.No:
		s.skip(r, SkipWithheld, last)
	default:
		if err := s.start(ctx, r); err != nil {
			return err
		}
		b.Done, b.PacedAt = b.Done+1, paced(b.PacedAt, s.now, b.Pace)
	}
	b.Cursor = tick
	delete(b.Earlier, tick.UnixMicro())
	if r.State == RunSkipped {
		return nil
	}
	by := jobsql.By{Actor: b.Actor, Reason: fmt.Sprintf("a backfill of schedule %s repeats the tick", s.Name)}
	for _, old := range earlier {
		s.superseded = true
		if err := endstate.Supersede(ctx, s.db, s.tx, endstate.Replacement{Old: old, New: r.JobID, Queue: s.Queues[0]}, by); err != nil {
			return err
		}
	}
	return nil
}
