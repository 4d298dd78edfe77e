package lease

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/notify"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// RescueJob takes a running job from its worker, as [Rescue] would if the worker had died. Use it for a handler
// that never returns. The attempt counts as lost, any later outcome is discarded, and the handler's context is
// cancelled within a heartbeat. A job that was asked to stop ends as requested.
//
// Locks: as Rescue, without the worker's row. Errors: [*storetype.NotRunningError], [*storetype.NotLiveError].
func RescueJob(ctx context.Context, db *pgdb.DB, id tree.ID, by storetype.By) (out storetype.Rescued, err error) {
	if err := by.Check(); err != nil {
		return out, err
	}
	var done txRescue
	var worker tree.WorkerID
	for err = pgdb.ErrTreeChanged; errors.Is(err, pgdb.ErrTreeChanged); { // the outcome changed before the job was locked
		err = db.Transact(ctx, pgdb.TxOptions{}, func(tx pgx.Tx) (err error) {
			done, worker, err = rescueJobTx(ctx, db, tx, id, by)
			return err
		})
	}
	if err != nil {
		return storetype.Rescued{}, fmt.Errorf("rescue job %d: %w", id, err)
	}
	if done.jobs() > 0 {
		out = done.Rescued
		done.deaths.Report(db)
		notify.Directives(ctx, db, []tree.WorkerID{worker})
		for _, root := range out.Closing { // a reaper finishes whatever is left
			cascaded, _ := control.Cascade(ctx, db, root)
			addRescued(&out, storetype.Rescued{Woken: cascaded.Woken, Ended: cascaded.Ended})
		}
		return out, nil
	}
	job, err := jobsql.ReadJob(ctx, db, id)
	switch {
	case errors.Is(err, jobsql.ErrNotFound):
		return out, &storetype.NotLiveError{ID: id}
	case err != nil:
		return out, fmt.Errorf("rescue job %d: %w", id, err)
	case job.State.Live():
		return out, &storetype.NotRunningError{ID: id, State: job.State}
	}
	return out, &storetype.NotLiveError{ID: id, State: job.State}
}

// rescueJobTx rescues a job if it is running, using jobs_pkey, and returns the worker that it was taken from.
func rescueJobTx(
	ctx context.Context, db *pgdb.DB, tx pgx.Tx, id tree.ID, by storetype.By,
) (out txRescue, worker tree.WorkerID, err error) {
	if err := awaitRescueLock(ctx, db, tx, int64(id)); err != nil {
		return out, 0, err
	}
	var root int64
	err = tx.QueryRow(ctx, db.SQL(`SELECT worker_id, root_id FROM {s}.jobs WHERE id = $1::bigint AND state = 'running'`),
		int64(id)).Scan(&worker, &root)
	if errors.Is(err, pgx.ErrNoRows) {
		return out, 0, nil
	}
	if err != nil {
		return out, 0, err
	}
	rows, err := tx.Query(ctx, db.SQL(`SELECT `+lostColumns+` FROM {s}.jobs WHERE id = $1::bigint`), int64(id))
	if err != nil {
		return out, 0, err
	}
	l := &loss{worker: worker, knownStarted: true}
	var outcomes []*settle.Outcome
	jobs, err := pgx.CollectRows(rows, rowToLostJob)
	if err == nil {
		outcomes, err = lockLost(ctx, db, tx, l, l.outcomes(jobs))
	}
	if err != nil || len(outcomes) == 0 {
		return out, 0, err
	}
	o := outcomes[0]
	if o.Outcome == tree.OutcomeLost {
		o.Error = fmt.Sprintf("%s took it from worker %d", by.Actor, worker) + jobs[0].doubt()
		if by.Reason != "" {
			o.Error += ": " + by.Reason
		}
		o.Error = tree.CleanText(o.Error, tree.MaxErrorBytes)
	}
	if out, err = writeLost(ctx, db, tx, l, outcomes); err != nil {
		return out, 0, err
	}
	_, err = tx.Exec(ctx, db.SQL(`INSERT INTO {s}.audit (root_id, job_id, action, queue, actor, reason, detail)
		VALUES ($1::bigint, $2::bigint, 'rescue', $3::text, $4::text, $5::text, json_build_object('worker', $6::bigint))`),
		root, int64(id), o.Queue, by.Actor, pgdb.OrNull(by.Reason), int64(worker))
	return out, worker, err
}
