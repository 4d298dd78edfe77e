package schedule

import (
	"context"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// periodOrder returns the sort key of the turn of a tree, which is a run or its undo job. A run without a period goes by its tick,
// and one without a record comes first. It uses the primary keys.
func periodOrder(root string) string {
	return `(SELECT ROW(coalesce(p.starts_at, p.tick), p.position) FROM {s}.period_runs p
		WHERE p.root_id = coalesce((SELECT f.root_id FROM {s}.failure_jobs f WHERE f.job_id = ` + root + ` AND f.undoes), ` + root + `))
		NULLS FIRST, ` + root
}

// Turn is a run of a schedule that allows no overlap.
type Turn struct {
	Root     int64
	Schedule string
}

// turnsSQL uses the primary keys, without locks.
var turnsSQL = `SELECT u.root, r.schedule FROM unnest($1::bigint[]) AS u(root)
	CROSS JOIN LATERAL (SELECT schedule FROM {s}.period_runs r
		WHERE root_id = u.root AND (SELECT on_overlap <> 'allow' FROM {s}.schedules WHERE name = r.schedule) OFFSET 0) r
	WHERE EXISTS (SELECT FROM {s}.schedules WHERE name > '' AND on_overlap <> 'allow') ORDER BY ` + periodOrder("u.root")

// ByPeriod returns the runs that take turns among some distinct trees, in the order of their periods.
func ByPeriod(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, roots []int64) (turns []Turn, err error) {
	if len(roots) == 0 {
		return nil, nil
	}
	var t Turn
	err = pgdb.QueryTx(ctx, tx, db.SQL(turnsSQL), []any{roots}, pgdb.ScanEach([]any{&t.Root, &t.Schedule}, func() { turns = append(turns, t) }))
	return turns, err
}

// SortByPeriod returns distinct trees with the runs of each schedule in the order of their periods. Those runs swap places only
// with each other.
func SortByPeriod(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, roots []int64) ([]int64, error) {
	if len(roots) < 2 {
		return roots, nil
	}
	turns, err := ByPeriod(ctx, db, tx, roots)
	if err != nil || len(turns) == 0 {
		return roots, err
	}
	scheduleOf := map[int64]string{}
	runs := map[string][]int64{}
	for _, t := range turns {
		scheduleOf[t.Root] = t.Schedule
		runs[t.Schedule] = append(runs[t.Schedule], t.Root)
	}
	sorted := slices.Clone(roots)
	for i, root := range roots {
		if name, ok := scheduleOf[root]; ok {
			sorted[i] = runs[name][0]
			runs[name] = runs[name][1:]
		}
	}
	return sorted, nil
}

// earlierFailedSQL uses period_runs_pkey, period_runs_period and dead_jobs_tree, without locks.
const earlierFailedSQL = `SELECT r.root_id FROM (
		SELECT p.schedule, max(coalesce(p.starts_at, p.tick)) AS last FROM unnest($1::bigint[]) AS u(root)
		CROSS JOIN LATERAL (SELECT * FROM {s}.period_runs WHERE root_id = u.root OFFSET 0) p GROUP BY p.schedule) s
	CROSS JOIN LATERAL (SELECT root_id FROM {s}.period_runs WHERE schedule = s.schedule AND coalesce(starts_at, tick) <= s.last
		AND (state <> 'completed' OR partial) OFFSET 0) r
	WHERE (SELECT true FROM {s}.dead_jobs d WHERE d.root_id = r.root_id LIMIT 1)`

// FailedUpTo lists the runs with dead letters whose periods are no later than that of a given run of their schedule.
func FailedUpTo(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, runs []Turn) ([]int64, error) {
	return db.QueryIDsTx(ctx, tx, earlierFailedSQL, pgdb.Column(runs, func(t Turn) int64 { return t.Root }))
}
