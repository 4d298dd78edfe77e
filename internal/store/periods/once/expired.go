package once

import (
	"context"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
)

// The record of once-only work expires with its period. A backfill with --rerun can still name such a period, and its payment would look
// new. But a schedule remembers the range of the periods that it has forgotten, so a job in that range asks.

// isForgottenSQL reports whether the period $2 of the schedule $1 is in that range. A period that has outlasted its neighbors, as for a dead
// letter, still has the run of its tick. It uses schedules_pkey and period_runs_period, without locks.
const isForgottenSQL = `SELECT (SELECT $2::timestamptz BETWEEN expired_from AND expired_through FROM {s}.schedules WHERE name = $1::text) IS TRUE
	AND NOT EXISTS (SELECT FROM {s}.period_runs WHERE schedule = $1::text AND starts_at = $2::timestamptz AND cause = 'tick')`

// readForgotten tells the jobs whose periods may have lost their records. The jobs of a run share one statement.
func readForgotten(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, jobs []*job) error {
	read := map[*run]bool{}
	for _, j := range pgdb.Without(jobs, func(j *job) bool { return j.run == nil || j.run.Schedule == "" || j.run.Kind == period.ByTick }) {
		isForgotten, known := read[j.run]
		if !known {
			if err := pgdb.QueryTx(ctx, tx, db.SQL(isForgottenSQL), []any{j.run.Schedule, j.run.Start}, pgdb.ScanTxRow(&isForgotten)); err != nil {
				return err
			}
			read[j.run] = isForgotten
		}
		if isForgotten {
			j.events = append(j.events, event{kind: forgotten, at: time.Unix(1, 0)}) // any decision is later
		}
	}
	return nil
}
