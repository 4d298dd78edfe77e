package lease

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/internal/store/settle"
	"github.com/coppicehq/coppice/tree"
)

// lostColumns determine the outcome of a running job whose worker is lost.
const lostColumns = `id, claim_seq, coalesce(parent_id, 0), round, attempt >= max_attempts OR on_lost = 'dead_letter', closing IS NOT NULL,
	queue, coalesce(group_key, ''), coalesce(limit_key, ''), coalesce(effect, ''), started_at IS NULL, ahead AND lost = 0`

// rowToLostOutcome returns a function that reads lostColumns and decides the job's outcome. knownStarted means that the
// caller knows that the handlers of prefetched jobs have started.
func rowToLostOutcome(worker tree.WorkerID, knownStarted bool) pgx.RowToFunc[*settle.Outcome] {
	text := fmt.Sprintf("worker %d died: its lease ran out while it held the job", worker)
	return func(row pgx.CollectableRow) (*settle.Outcome, error) {
		o := &settle.Outcome{End: settle.Retry, Outcome: tree.OutcomeLost, Error: text}
		var noRetry, terminating, notStarted, prefetched bool
		var step string
		err := row.Scan(&o.ID, &o.Seq, &o.ParentID, &o.Round, &noRetry, &terminating,
			&o.Queue, &o.Keys.Group, &o.Keys.Limit, &step, &notStarted, &prefetched)
		if step != "" {
			o.Error += fmt.Sprintf(", in the middle of the step %q", step)
		}
		switch {
		case terminating:
			o.End = settle.Stopped
		case step != "":
			o.End, o.Reason = settle.Dead, tree.ReasonEffectInFlight
		case notStarted, prefetched && !knownStarted && !noRetry: // not started, or possibly not; the next claim records the start
			o.End, o.Outcome, o.Error = settle.Released, "", ""
		case noRetry:
			o.End, o.Reason = settle.Dead, tree.ReasonLost
		}
		return o, err
	}
}

// lockLost locks the rows that provisional outcomes need, then decides the outcome of each job that the worker still
// holds, from its row alone (jobs_pkey). It decides under the locks because a worker that was only frozen may start a
// job until then. It returns pgdb.ErrTreeChanged if a job must now end but its parent is not locked.
func lockLost(
	ctx context.Context, db *pgdb.DB, tx pgx.Tx, worker tree.WorkerID, provisional []*settle.Outcome, knownStarted bool,
) ([]*settle.Outcome, error) {
	if len(provisional) == 0 {
		return nil, nil
	}
	if _, err := tx.Exec(ctx, pgdb.TxOptions{LockWait: pgdb.BriefWait}.Settings()); err != nil {
		return nil, err
	}
	if err := settle.LockTx(ctx, db, tx, provisional); err != nil {
		return nil, err
	}
	rows, err := tx.Query(ctx, db.SQL(`SELECT `+lostColumns+` FROM {s}.jobs
		WHERE id = ANY ($1::bigint[]) AND worker_id + 0 = $2::bigint ORDER BY id`), idsOf(provisional), int64(worker))
	if err != nil {
		return nil, err
	}
	outcomes, err := pgx.CollectRows(rows, rowToLostOutcome(worker, knownStarted))
	_, locked := settle.LockOrder(provisional)
	if _, needed := settle.LockOrder(outcomes); err == nil && len(pgdb.Union(locked, needed)) > len(locked) {
		err = pgdb.ErrTreeChanged
	}
	return outcomes, err
}

// countLossSQL counts the loss of worker $2 on its locked jobs $1 (jobs_pkey), and returns the suspects among them.
const countLossSQL = `WITH counted AS (
	UPDATE {s}.jobs SET lost = lost + 1 WHERE id = ANY ($1::bigint[]) AND worker_id = $2::bigint RETURNING id, lost, started_at
) SELECT id FROM counted WHERE lost >= $3::integer AND started_at IS NOT NULL ORDER BY id`

// writeLost writes the outcomes from lockLost, as a settle of the dead worker would have.
func writeLost(ctx context.Context, db *pgdb.DB, tx pgx.Tx, worker tree.WorkerID, outcomes []*settle.Outcome) (r RescueResult, err error) {
	if len(outcomes) == 0 {
		return r, nil
	}
	rows, err := tx.Query(ctx, db.SQL(countLossSQL), idsOf(outcomes), int64(worker), int32(SuspectAfter))
	if err != nil {
		return r, err
	}
	if r.Suspects, err = pgx.CollectRows(rows, pgx.RowTo[tree.ID]); err != nil {
		return r, err
	}
	settled, err := settle.WriteTx(ctx, db, tx, worker, outcomes)
	if err != nil {
		return r, err
	}
	r.Closing, r.Ended, r.deaths = settled.Closing, settled.Ended, settled.Deaths
	// Wake every job's queue, since a limited queue now has free capacity.
	r.Woken = pgdb.Union(settled.Woken, pgdb.Column(outcomes, func(o *settle.Outcome) string { return o.Queue }))
	for _, o := range outcomes {
		switch o.End {
		case settle.Dead:
			r.DeadLettered++
		case settle.Stopped:
			r.Stopped++
		default:
			r.Retried++
		}
	}
	return r, nil
}

func idsOf(outcomes []*settle.Outcome) []int64 {
	return pgdb.Column(outcomes, func(o *settle.Outcome) int64 { return int64(o.ID) })
}
