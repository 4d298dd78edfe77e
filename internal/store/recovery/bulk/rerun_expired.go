package bulk

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/where"
	"github.com/coppicehq/coppice/internal/util/shell"
)

// expiredRunsSQL returns the last period whose tree is no longer stored, for each schedule of the trees $1 and each in $2. It looks only
// before those trees, and also says whether the period directly precedes them. It uses the primary keys and history_id, without locks.
const expiredRunsSQL = `SELECT f.schedule, f.starts_at < 'infinity',
		NOT EXISTS (SELECT FROM {s}.periods WHERE schedule = f.schedule AND starts_at > p.starts_at AND starts_at < f.starts_at AND root_id IS NOT NULL),
		p.tick, coalesce((SELECT started_at FROM {s}.period_runs WHERE root_id = p.root_id), p.tick),
		coalesce((SELECT d ->> 'name' FROM {s}.schedules, json_array_elements(params) d WHERE name = f.schedule AND d ->> p.kind <> '' LIMIT 1), ''), p.value
	FROM (SELECT r.schedule, min(r.starts_at) AS starts_at FROM (
		SELECT r.* FROM unnest($1::bigint[]) AS u(root)
		CROSS JOIN LATERAL (SELECT schedule, starts_at FROM {s}.period_runs WHERE root_id = u.root OFFSET 0) r
		UNION ALL SELECT unnest($2::text[]), 'infinity') r GROUP BY r.schedule) f
	CROSS JOIN LATERAL (SELECT starts_at, tick, kind, value, root_id FROM {s}.periods p
		WHERE schedule = f.schedule AND starts_at < f.starts_at AND root_id IS NOT NULL
			AND (SELECT true FROM {s}.jobs WHERE id = p.root_id UNION ALL SELECT true FROM {s}.dead_jobs WHERE id = p.root_id
				UNION ALL SELECT true FROM {s}.history WHERE id = p.root_id LIMIT 1) IS NULL
		ORDER BY starts_at DESC LIMIT 1) p
	ORDER BY f.schedule`

// expiredRun is a row of expiredRunsSQL.
type expiredRun struct {
	Schedule         string
	HasSelectedRuns  bool
	PrecedesSelected bool
	where.ExpiredRun
}

// checkExpiredRuns is for a selection that reaches the end of the history. If a bug is ten days old and the history has seven, the
// conditions find seven runs. If they ask for all ten days, the rerun is incomplete. If they name no start, the other three only may be meant.
// If they ask for the first two days they find nothing, and only a condition on the schedule says whose runs are meant.
func (p *RerunPlan) checkExpiredRuns(ctx context.Context, db *pgdb.DB) error {
	if p.Spec.asked().NamesRun {
		return nil
	}
	conditions := where.Texts(p.Spec.Where).Selection()
	expired, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, pgx.RowToStructByPos[expiredRun], expiredRunsSQL,
		pgdb.Bigints(p.Selected), conditions.Schedules())
	for _, e := range expired {
		hasStart, isSelected := conditions.StartsBy(e.ExpiredRun)
		if isSelected {
			p.LeftUndone = "its range has runs that have left the history"
		} else if hasStart || !e.PrecedesSelected {
			continue
		}
		last := e.Value
		if !e.HasSelectedRuns { // the range may end earlier
			last = "LAST"
		}
		p.Warnings = append(p.Warnings, fmt.Sprintf("the runs of schedule %s up to %s have left the history, so the conditions cannot select them; "+
			"if they were wrong too, repeat them with coppice schedule backfill %s --period FIRST..%s --rerun",
			e.Schedule, e.Value, shell.Quote(e.Schedule), last))
	}
	return err
}
