package bulk

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/util/backoff"
)

func addRerunOutcomes(o *dlqtype.RerunOutcomes, more dlqtype.RerunOutcomes) {
	o.Completed += more.Completed
	o.Failed += more.Failed
	o.Cancelled += more.Cancelled
	o.Live += more.Live
	o.Unknown += more.Unknown
	o.Waiting += more.Waiting
	o.Incomplete += more.Incomplete
}

// rerunOutcomesSQL counts the first $2 new trees of operation $1, since more may have been added after its row was read. It uses
// rerun_outcomes_bulk and the indexes of [endstate.OutcomeOf], without locks.
var rerunOutcomesSQL = `SELECT count(*) FILTER (WHERE outcome = 'completed'), count(*) FILTER (WHERE outcome IN ('dead', 'stalled')),
		count(*) FILTER (WHERE outcome = 'cancelled'), count(*) FILTER (WHERE outcome = 'live'), $2::bigint - count(nullif(outcome, 'unknown')),
		count(*) FILTER (WHERE CASE WHEN outcome = 'live' THEN ` + schedule.IsIdle("o.root_id") + ` END),
		count(*) FILTER (WHERE CASE WHEN outcome = 'completed' THEN coalesce((SELECT partial FROM {s}.period_runs WHERE root_id = o.root_id),
			(SELECT dead + removed + cancelled > 0 FROM {s}.history WHERE id = o.root_id LIMIT 1)) END)
	FROM (SELECT root_id, ` + endstate.OutcomeOf("t.root_id") + ` AS outcome FROM {s}.rerun_outcomes t
		WHERE bulk_id = $1::bigint ORDER BY root_id LIMIT $2::bigint) o`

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

// sumWithOutcomes is sum, after counting the outcomes of each part of a bulk rerun.
func (rows nodeRows) sumWithOutcomes(ctx context.Context) (*Bulk, error) {
	for _, r := range rows.found() {
		if err := r.row.countRerunOutcomes(ctx, r.node.DB); err != nil {
			return nil, r.node.Wrap(err)
		}
	}
	return rows.sum(), nil
}
