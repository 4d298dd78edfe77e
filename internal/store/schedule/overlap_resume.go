package schedule

import (
	"context"
	"slices"
	"sync"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/tree"
)

// StoppedRuns are stalled runs that their schedules have continued past. Such a run may go on when one of its dead letters is completed,
// dismissed, deleted or purged. It must then wait for its turn, as it would after a retry.
type StoppedRuns []RestoredRun

// continuingRunsSQL lists the trees of the live jobs $1 that are idle, or whose schedules continue on failure. It uses the primary keys,
// without locks.
var continuingRunsSQL = `SELECT t.root_id FROM (SELECT DISTINCT (SELECT root_id FROM {s}.jobs WHERE id = u.id)
		FROM unnest($1::bigint[]) AS u(id)) t
	CROSS JOIN LATERAL (SELECT * FROM {s}.jobs WHERE id = t.root_id OFFSET 0) r
	WHERE (EXISTS (SELECT FROM {s}.schedules WHERE name > '' AND continue_on_failure) OR EXISTS (SELECT FROM {s}.waiting_runs WHERE root_id > 0))
		AND ((SELECT idle FROM {s}.waiting_runs WHERE root_id = r.id) OR ` + control.RootContinuesOnFailure() + `)`

// LockStoppedRuns returns the stopped runs to which the parents of some dead letters belong. It locks their schedules, which must come
// before any lock on a job.
func LockStoppedRuns(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, parents []int64) (StoppedRuns, error) {
	if len(parents) == 0 {
		return nil, nil
	}
	roots, err := db.QueryIDsTx(ctx, tx, continuingRunsSQL, parents)
	if err != nil || len(roots) == 0 {
		return nil, err
	}
	runs, err := FindRestoredRuns(ctx, db, tx, roots, true)
	return slices.DeleteFunc(runs, func(r RestoredRun) bool { return r.inProgress }), err
}

// resumedSQL lists those of the runs $1 of the schedules $2 that have work again, unless they are being cancelled or already wait.
// It uses the primary keys, jobs_stalled and jobs_tree, without locks.
var resumedSQL = sync.OnceValue(func() string {
	return `SELECT u.root FROM unnest($1::bigint[], $2::text[]) AS u(root, name)
	WHERE (SELECT closing IS NULL AND NOT held FROM {s}.jobs WHERE id = u.root) AND ` + isInProgress("u.name", "u.root") + ` ORDER BY u.root`
})

// TakeTurns holds the runs that the transaction has resumed, as far as they would overlap others.
func (runs StoppedRuns) TakeTurns(ctx context.Context, db *pgdb.DB, tx pgdb.Tx) error {
	if len(runs) == 0 {
		return nil
	}
	roots, names := keys(runs)
	var resumed []tree.ID
	var root tree.ID
	err := pgdb.QueryTx(ctx, tx, db.SQL(resumedSQL()), []any{roots, names}, pgdb.ScanEach([]any{&root}, func() { resumed = append(resumed, root) }))
	if err != nil {
		return err
	}
	return RecordTurns(ctx, db, tx, Turns{}.Assign(runs, resumed))
}
