package lease

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/control"
	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/notify"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// NotRunningError is returned when a job to be rescued is live but not running.
type NotRunningError struct {
	ID    tree.ID
	State tree.State
}

func (e *NotRunningError) Error() string {
	return fmt.Sprintf("coppice: job %d is not running: it is %s", e.ID, e.State)
}

// RescueJob takes a running job from its worker, as [Rescue] would if the worker had died. Use it for a handler
// that never returns. The attempt counts as lost, any later outcome is discarded, and the handler's context is
// cancelled within a heartbeat. A job that was asked to stop ends as requested.
//
// Locks: as Rescue, without the worker's row. Errors: [*NotRunningError], [*control.NotLiveError].
func RescueJob(ctx context.Context, db *pgdb.DB, id tree.ID, by jobsql.By) (RescueResult, error) {
	var out RescueResult
	if err := by.Check(); err != nil {
		return out, err
	}
	var worker, root int64
	take := func(tx pgx.Tx) error {
		out, worker = RescueResult{}, 0
		err := tx.QueryRow(ctx, db.SQL(`SELECT worker_id, root_id FROM {s}.jobs WHERE id = $1::bigint AND state = 'running'`), int64(id)).Scan(&worker, &root)
		if errors.Is(err, pgx.ErrNoRows) {
			return nil
		}
		if err != nil {
			return err
		}
		rows, err := tx.Query(ctx, db.SQL(`SELECT `+lostColumns+` FROM {s}.jobs WHERE id = $1::bigint`), int64(id))
		if err != nil {
			return err
		}
		held, err := pgx.CollectRows(rows, lost(tree.WorkerID(worker), true)) // determines whether to lock the parent
		if err != nil || len(held) == 0 {
			return err
		}
		endings, err := lostBy(ctx, db, tx, tree.WorkerID(worker), held, true)
		if err != nil || len(endings) == 0 {
			return err
		}
		if e := endings[0]; e.Outcome == tree.OutcomeLost {
			e.Error = fmt.Sprintf("%s took it from worker %d", by.Actor, worker)
			if by.Reason != "" {
				e.Error += ": " + by.Reason
			}
			e.Error = tree.CleanText(e.Error, tree.MaxErrorBytes)
		}
		if err := settleLost(ctx, db, tx, tree.WorkerID(worker), endings, &out); err != nil {
			return err
		}
		_, err = tx.Exec(ctx, db.SQL(`INSERT INTO {s}.audit (root_id, job_id, action, queue, actor, reason, detail)
			VALUES ($1::bigint, $2::bigint, 'rescue', $3::text, $4::text, $5::text, json_build_object('worker', $6::bigint))`),
			root, int64(id), endings[0].Queue, by.Actor, pgdb.OrNull(by.Reason), worker)
		return err
	}
	err := pgdb.ErrTreeChanged
	for errors.Is(err, pgdb.ErrTreeChanged) { // the outcome changed before the job was locked
		err = db.Transact(ctx, pgdb.TxOptions{}, take)
	}
	if err != nil {
		return RescueResult{}, fmt.Errorf("rescue job %d: %w", id, err)
	}
	if out.Retried+out.DeadLettered+out.Stopped > 0 {
		notify.Directives(ctx, db, []tree.WorkerID{tree.WorkerID(worker)})
		for _, root := range out.Closing { // a reaper finishes whatever is left
			swept, _ := control.Cascade(ctx, db, root)
			out.Woken, out.Ended = pgdb.Union(out.Woken, swept.Woken), append(out.Ended, swept.Ended...)
		}
		return out, nil
	}
	job, err := jobsql.ReadJob(ctx, db, id)
	switch {
	case errors.Is(err, jobsql.ErrNotFound):
		return out, &control.NotLiveError{ID: id}
	case err != nil:
		return out, fmt.Errorf("rescue job %d: %w", id, err)
	case job.State.Live():
		return out, &NotRunningError{ID: id, State: job.State}
	}
	return out, &control.NotLiveError{ID: id, State: job.State}
}
