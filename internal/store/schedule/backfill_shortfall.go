package schedule

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// failure returns a short reason if leaving the period out fails a backfill, or else "".
//
// A period that someone has dismissed or given up is no failure, or a nightly "backfill --missing" would fail forever. Nor is a tick from
// before the schedule's start, in a range that merely reaches too far. But whoever asks for the rerun of one period expects it to run.
func (c *BackfillPeriod) failure(rerun bool) string {
	mustRun := c.Named && rerun
	switch {
	case c.verdict == leaveAlreadyRun:
		return ""
	case c.verdict == leaveToRetry:
		return "retryable"
	case c.verdict == leavePartlyDone:
		return "partly_done"
	case c.verdict == leaveStopped:
		return string(c.stops()[0].Code)
	case c.verdict == leaveForFinding:
		return "strict"
	case c.verdict == leaveWithheld && c.old.halfUndone:
		return "incomplete undo"
	case c.verdict == leaveWithheld && mustRun:
		return "decided by an operator"
	case c.verdict == leaveOutOfBounds && (c.Named || c.record.Missing):
		return "out_of_bounds"
	case c.verdict == leaveGivenUp && mustRun:
		return "given_up"
	case mustRun:
		return "refused"
	}
	return ""
}

// Shortfall says in counts why the plan fails, or returns "". runs reports whether a period gets a new tree.
func (s *Selection) Shortfall(runs func(*BackfillPeriod) bool) string {
	leftOut := pgdb.Without(s.Periods, runs)
	var codes []string
	for _, c := range leftOut {
		if code := c.failure(s.state.Rerun); code != "" {
			codes = append(codes, code)
		}
	}
	if s.takesAllMissing {
		codes = append(codes, slices.Repeat([]string{"other_unit"}, len(s.otherUnit))...)
	}
	switch {
	case len(codes) > 0:
		return "it left out " + human.Plural(len(codes), "period") + " (" + strings.Join(pgdb.SortedUnique(codes), ", ") + ")"
	case s.state.repeatsAll() && len(leftOut) > 0 && len(leftOut) == len(s.Periods):
		return "it repeats none of the selected periods"
	}
	return ""
}

// startedRuns bounds the runs that a backfill has started, so that they can be counted without a list.
type startedRuns struct {
	FirstStart time.Time `json:"first_start"` // of their periods
	LastStart  time.Time `json:"last_start"`
	MinRoot    tree.ID   `json:"min_root"`
	MaxRoot    tree.ID   `json:"max_root"`
}

// add takes the runs in the order of their periods.
func (r *startedRuns) add(start time.Time, root tree.ID) {
	if r.MinRoot == 0 {
		r.FirstStart, r.MinRoot = start, root
	}
	r.LastStart, r.MinRoot, r.MaxRoot = start, min(r.MinRoot, root), max(r.MaxRoot, root)
}

// backfillOutcomesSQL counts the runs that the latest backfill of each schedule $1 has started. A later run of the same period can make up
// for one, and a period that was given up counts nowhere. It uses the primary keys and period_runs_period, without locks.
func backfillOutcomesSQL() string {
	return `SELECT u.name, count(*) FILTER (WHERE outcome = 'completed'), count(*) FILTER (WHERE outcome = 'live'),
		count(*) FILTER (WHERE outcome = 'failed'), count(*) FILTER (WHERE outcome = 'live' AND idle),
		count(*) FILTER (WHERE outcome = 'completed' AND partial), count(*) FILTER (WHERE outcome = 'failed' AND cancelled)
	FROM unnest($1::text[]) AS u(name)
	CROSS JOIN LATERAL (SELECT backfill -> 'runs' AS runs FROM {s}.schedules WHERE name = u.name OFFSET 0) b
	CROSS JOIN LATERAL (
		SELECT CASE WHEN bool_or(r.state = 'completed') THEN 'completed' WHEN bool_or(r.state = 'running') THEN 'live'
			WHEN (SELECT given_up_at IS NULL FROM {s}.periods p
				WHERE (p.schedule, p.starts_at, p.position, p.kind) = (u.name, r.starts_at, r.position, r.kind)) THEN 'failed' END AS outcome,
			bool_and(CASE WHEN r.state = 'running' THEN ` + IsIdle("r.root_id") + ` END) AS idle,
			bool_and(r.partial) FILTER (WHERE r.state = 'completed') AS partial, bool_and(r.state = 'cancelled') AS cancelled
		FROM {s}.period_runs r
		WHERE r.schedule = u.name AND r.starts_at BETWEEN (b.runs ->> 'first_start')::timestamptz AND (b.runs ->> 'last_start')::timestamptz
			AND r.root_id + 0 >= (b.runs ->> 'min_root')::bigint
		GROUP BY r.starts_at, r.position, r.kind
		HAVING bool_or(r.cause = 'backfill' AND r.root_id <= (b.runs ->> 'max_root')::bigint)) o
	GROUP BY u.name`
}

// addBackfillOutcomes counts what has become of the runs of the schedules' backfills.
func addBackfillOutcomes(ctx context.Context, db *pgdb.DB, schedules []scheduletype.Schedule) error {
	backfills := map[string]*scheduletype.Backfill{}
	var names []string
	for _, s := range schedules {
		if s.Backfill != nil && s.Backfill.Done > 0 {
			backfills[s.Name] = s.Backfill
			names = append(names, s.Name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	var name string
	var completed, live, failed, waiting, incomplete, cancelled int64
	return pgdb.QueryTx(ctx, db.Autocommit(), db.SQL(backfillOutcomesSQL()), []any{names},
		pgdb.ScanEach([]any{&name, &completed, &live, &failed, &waiting, &incomplete, &cancelled}, func() {
			b := backfills[name]
			b.Completed, b.Live, b.Failed, b.Waiting, b.Incomplete, b.CancelledRuns = completed, live, failed, waiting, incomplete, cancelled
		}))
}
