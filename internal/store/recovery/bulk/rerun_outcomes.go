package bulk

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/internal/util/backoff"
)

func addRerunOutcomes(o *dlqtype.RerunOutcomes, more dlqtype.RerunOutcomes) {
	o.Completed += more.Completed
	o.Failed += more.Failed
	o.Cancelled += more.Cancelled
	o.Live += more.Live
	o.Unknown += more.Unknown
}

// rerunOutcomesSQL counts the first $2 new trees of operation $1, since more may have been added after its row was read. It uses
// rerun_outcomes_bulk and the indexes of [endstate.OutcomeOf], without locks.
var rerunOutcomesSQL = `SELECT count(*) FILTER (WHERE outcome = 'completed'), count(*) FILTER (WHERE outcome IN ('dead', 'stalled')),
		count(*) FILTER (WHERE outcome = 'cancelled'), count(*) FILTER (WHERE outcome = 'live'), $2::bigint - count(nullif(outcome, 'unknown'))
	FROM (SELECT ` + endstate.OutcomeOf("t.root_id") + ` AS outcome FROM {s}.rerun_outcomes t WHERE bulk_id = $1::bigint ORDER BY root_id LIMIT $2::bigint) o`

// countRerunOutcomes sets the outcomes of a bulk rerun. Steps do not call it, because it reads a row for each tree.
func (b *Bulk) countRerunOutcomes(ctx context.Context, db *pgdb.DB) (err error) {
	if b.Rerun == nil {
		return nil
	}
	b.Rerun.Outcomes, err = pgdb.QueryOne(ctx, db, pgdb.TxOptions{}, pgx.RowToStructByPos[dlqtype.RerunOutcomes], rerunOutcomesSQL, int64(b.ID), b.Trees)
	if err != nil {
		return fmt.Errorf("count the outcomes of bulk operation %d: %w", b.ID, err)
	}
	return nil
}

// waitForTrees reads a bulk rerun that is done until none of its new trees is live. It returns any other operation as it is.
func waitForTrees(ctx context.Context, db *pgdb.DB, b *Bulk, progress func(Bulk)) (_ *Bulk, err error) {
	for try := 0; b.Rerun != nil && b.State == StateDone && b.Rerun.Outcomes.Live > 0; try++ {
		if err := backoff.Sleep(ctx, backoff.Delay(pollInterval/20, pollInterval, try)); err != nil {
			return nil, err
		}
		if b, err = Get(ctx, db, b.ID); err != nil {
			return nil, err
		}
		if progress != nil {
			progress(*b)
		}
	}
	return b, nil
}

// ScheduleProgress counts the runs of one schedule in a bulk rerun.
type ScheduleProgress struct {
	Schedule  string `json:"schedule"`
	Planned   int64  `json:"planned"` // a repair has yet to insert their trees
	Live      int64  `json:"live"`
	Completed int64  `json:"completed"`
	Failed    int64  `json:"failed"`
	Cancelled int64  `json:"cancelled"`
}

// progressSQL uses rerun_outcomes_bulk, need_repeats_bulk and the primary keys, without locks.
const progressSQL = `SELECT schedule, count(*) FILTER (WHERE state = 'planned'), count(*) FILTER (WHERE state = 'running'),
		count(*) FILTER (WHERE state = 'completed'), count(*) FILTER (WHERE state IN ('dead', 'stalled')), count(*) FILTER (WHERE state = 'cancelled')
	FROM (SELECT r.schedule, r.state FROM {s}.rerun_outcomes t
			CROSS JOIN LATERAL (SELECT * FROM {s}.period_runs WHERE root_id = t.root_id OFFSET 0) r WHERE t.bulk_id = $1::bigint
		UNION ALL SELECT schedule, 'planned' FROM {s}.need_repeats WHERE bulk_id = $1::bigint GROUP BY schedule, starts_at, position, kind) u
	WHERE $2::text[] IS NULL OR (SELECT queues <@ $2::text[] FROM {s}.schedules WHERE name = u.schedule) GROUP BY schedule ORDER BY schedule`

// ProgressBySchedule counts the scheduled runs of a bulk rerun, on the node that has the schedules. It leaves out the schedules with jobs
// outside the queues, unless those are nil.
func ProgressBySchedule(ctx context.Context, db *pgdb.DB, id ID, queues []string) ([]ScheduleProgress, error) {
	found, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, pgx.RowToStructByPos[ScheduleProgress], progressSQL, int64(id), queues)
	if err != nil {
		return nil, fmt.Errorf("count the runs of bulk operation %d: %w", id, err)
	}
	return found, nil
}

// sumWithOutcomes is sum, after counting the outcomes of each part of a bulk rerun.
func (rows nodeRows) sumWithOutcomes(ctx context.Context) (*Bulk, error) {
	for _, r := range rows.found() {
		if err := r.row.countRerunOutcomes(ctx, r.node.DB); err != nil {
			return nil, r.node.Wrap(err)
		}
	}
	return rows.sum(), nil
}
