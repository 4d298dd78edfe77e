package bulk

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/where"
	"github.com/coppicehq/coppice/internal/util/shell"
)

// expiredRunsSQL takes, for each schedule, the last period that ran before those of the trees $1, and lists it if its tree is no longer
// stored. It uses the primary keys and history_id, without locks.
const expiredRunsSQL = `SELECT f.schedule, p.tick, coalesce((SELECT started_at FROM {s}.period_runs WHERE root_id = p.root_id), p.tick),
		coalesce((SELECT d ->> 'name' FROM {s}.schedules, json_array_elements(params) d WHERE name = f.schedule AND d ->> p.kind <> '' LIMIT 1), ''), p.value
	FROM (SELECT r.schedule, min(r.starts_at) AS starts_at FROM unnest($1::bigint[]) AS u(root)
		CROSS JOIN LATERAL (SELECT schedule, starts_at FROM {s}.period_runs WHERE root_id = u.root OFFSET 0) r GROUP BY r.schedule) f
	CROSS JOIN LATERAL (SELECT tick, kind, value, root_id FROM {s}.periods WHERE schedule = f.schedule AND starts_at < f.starts_at AND root_id IS NOT NULL
		ORDER BY starts_at DESC LIMIT 1) p
	WHERE (SELECT true FROM {s}.jobs WHERE id = p.root_id UNION ALL SELECT true FROM {s}.dead_jobs WHERE id = p.root_id
		UNION ALL SELECT true FROM {s}.history WHERE id = p.root_id LIMIT 1) IS NULL ORDER BY f.schedule`

// checkExpiredRuns is for a selection that reaches the end of the history. If a bug is ten days old and the history has seven, the
// conditions find seven runs. If they ask for all ten days, the rerun is incomplete. If they name no start, the other three only may be meant.
func (p *RerunPlan) checkExpiredRuns(ctx context.Context, db *pgdb.DB) error {
	if p.Spec.asked().NamesRun {
		return nil
	}
	type expiredRun struct {
		Schedule string
		where.ExpiredRun
	}
	expired, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, pgx.RowToStructByPos[expiredRun], expiredRunsSQL, pgdb.Bigints(p.Selected))
	for _, e := range expired {
		hasStart, isSelected := where.Texts(p.Spec.Where).Selection().StartsBy(e.ExpiredRun)
		if isSelected {
			p.leftUndone = "its range has runs that have left the history"
		} else if hasStart {
			continue
		}
		p.Warnings = append(p.Warnings, fmt.Sprintf("the runs of schedule %s up to %s have left the history, so the conditions cannot select them; "+
			"if they were wrong too, repeat them with coppice schedule backfill %s --period FIRST..%[2]s --rerun",
			e.Schedule, e.Value, shell.Quote(e.Schedule)))
	}
	return err
}
