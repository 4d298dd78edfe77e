package bulk

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/endstate"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// RerunOutcomes counts what has become of the trees that a bulk rerun inserted.
type RerunOutcomes struct {
	Completed int64 `json:"completed"`
	Failed    int64 `json:"failed"` // the root died, or the tree is stalled
	Cancelled int64 `json:"cancelled"`
	Live      int64 `json:"live"`    // in progress, or waiting for its turn
	Unknown   int64 `json:"unknown"` // not recorded, as for trees that were inserted before the schema had outcomes
}

func (o *RerunOutcomes) add(more RerunOutcomes) {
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
	b.Rerun.Outcomes, err = pgdb.QueryOne(ctx, db, pgdb.TxOptions{}, pgx.RowToStructByPos[RerunOutcomes], rerunOutcomesSQL, int64(b.ID), b.Trees)
	if err != nil {
		return fmt.Errorf("count the outcomes of bulk operation %d: %w", b.ID, err)
	}
	return nil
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
