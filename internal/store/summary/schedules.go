package summary

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
)

// schedulesSQL scans schedules, without locks. It selects those whose jobs are all in the queues $1, or all if that is NULL.
const schedulesSQL = `SELECT (array_agg(name ORDER BY name) FILTER (WHERE error IS NULL AND ` + jobsql.ScheduleOverdue + `))[:10],
		(array_agg(name ORDER BY name) FILTER (WHERE ` + jobsql.ScheduleFailing + `))[:10],
		(array_agg(name ORDER BY name) FILTER (WHERE paused_at IS NOT NULL))[:10]
	FROM {s}.schedules WHERE removed_at IS NULL AND ($1::text[] IS NULL OR queues <@ $1::text[])`

func (s *Status) readSchedules(ctx context.Context, db *pgdb.DB, queues []string, _ int) error {
	return db.Batch(ctx, pgdb.AdHoc(), pgdb.Step{
		SQL: db.SQL(schedulesSQL), Args: []any{queues}, Rows: pgdb.ScanRow(&s.OverdueSchedules, &s.FailingSchedules, &s.PausedSchedules),
	})
}
