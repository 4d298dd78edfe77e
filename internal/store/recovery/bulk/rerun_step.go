package bulk

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/recovery/rerun"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// stepRerun reruns the next tree, and removes it from the entries in the same transaction. The row must be saved afterward.
//
// A step takes only one tree, because a second would lock its schedule and dead letters out of order. A locked tree is not
// deferred, because the runs of a schedule must be repeated in their order.
func stepRerun(ctx context.Context, db *pgdb.DB, tx pgx.Tx, b *bulkRow, out *StepResult, after *afterStep) error {
	var list entryList
	switch err := tx.QueryRow(ctx, db.SQL(firstListSQL), int64(b.ID)).Scan(&list.number, &list.ids, nil); {
	case errors.Is(err, pgx.ErrNoRows):
		b.State, b.Why = StateDone, ""
		return nil
	case err != nil:
		return err
	}
	root := tree.ID(list.ids[0])
	var result rerun.Result
	err := pgdb.WithSavepoint(ctx, pgdb.PgxTx(tx), func(tx pgdb.Tx) (err error) {
		rules := rerun.Selected{Options: b.Rerun.RerunOptions, NewestRun: b.carried.NewestRun, Bulk: int64(b.ID)}
		rules.Asked = askedBy(b.Rerun.Where, rules.Options)
		result, err = rules.Run(ctx, db, tx, root, b.By)
		return err
	})
	switch refusal, refused := rerun.AsRefusal(root, err); {
	case err == nil:
		b.Entries, b.Trees, b.Jobs, b.tokens = b.Entries+1, b.Trees+1, b.Jobs+int64(result.Repeated), b.tokens-1
		after.restored.Woken = result.Queues
		if b.State == StateCanary {
			b.setCanary(append(b.canary, int64(result.Tree)))
		}
	case pgdb.IsLockTimeout(err), refusal.Because == deadletter.RefusedBusy:
		b.Why = fmt.Sprintf("waiting for tree %d or its schedule, which is locked by %v", root, storetype.Locker{})
		b.idle, out.Locked, out.Wait = true, true, b.lockedWait()
		return nil
	case refused:
		b.refuse([]deadletter.Refusal{refusal})
	case pgdb.IsItemError(err):
		b.fail([]tree.ID{root}, err)
	default:
		return err
	}
	b.Done, b.Why, out.Taken = b.Done+1, "", 1
	switch {
	case b.Left() == 0 && (b.State != StateCanary || b.inCurrentCanary() == 0):
		b.State = StateDone
	case b.State == StateCanary && (b.inCurrentCanary() >= b.Canary.Trees || b.Left() == 0):
		if err := awaitCanary(ctx, db, tx, b, out, b.Left() == 0); err != nil {
			return err
		}
	default:
		out.Wait = b.paceWait(1)
	}
	return saveEntries(ctx, db, tx, b, list, 1, control.BatchResult{})
}

// rerunCanarySQL is canarySQL for the new trees $1 of a bulk rerun. A tree fails if a job that runs in it dies or is cancelled, even
// if that job has been retried or removed since. It passes when its root ends without that. Trees that passed ($2) or failed ($3)
// earlier are not read again. It uses jobs_pkey, dead_jobs_tree, audit_tree, history_id and history_tree, without locks.
const rerunCanarySQL = `SELECT coalesce(array_agg(root ORDER BY root) FILTER (WHERE outcome = 'passed'), '{}'),
		coalesce(array_agg(root ORDER BY root) FILTER (WHERE outcome = 'failed'), '{}'), coalesce(min(root) FILTER (WHERE outcome = 'live'), 0)
	FROM (SELECT root, CASE
		WHEN root = ANY ($2::bigint[]) THEN 'passed'
		WHEN root = ANY ($3::bigint[]) OR (SELECT true FROM {s}.dead_jobs WHERE root_id = root LIMIT 1)
			OR (SELECT true FROM {s}.audit WHERE root_id = root
				AND action IN ('restore', 'detach', 'delete', 'purge', 'dismiss', 'complete', 'cancel', 'discard', 'deadline') LIMIT 1) THEN 'failed'
		WHEN (SELECT true FROM {s}.jobs WHERE id = root) THEN 'live'
		WHEN (SELECT state = 'cancelled' FROM {s}.history WHERE id = root LIMIT 1)
			OR (SELECT true FROM {s}.history j WHERE root_id = root AND parent_id IS NOT NULL AND state = 'cancelled'
				AND ` + jobsql.ReusedFrom + ` IS NULL LIMIT 1) THEN 'failed'
		ELSE 'passed' END AS outcome FROM unnest($1::bigint[]) AS u(root) OFFSET 0) t`

// rerunHoldSQL finds the first of the trees $1 whose root is held. It uses jobs_pkey, without locks.
const rerunHoldSQL = `SELECT id FROM unnest($1::bigint[]) AS u(id) WHERE (SELECT held FROM {s}.jobs j WHERE j.id = u.id) LIMIT 1`

// describeRerunHold is describeCanaryHold for a bulk rerun.
func describeRerunHold(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, b *bulkRow) (string, error) {
	held, err := db.QueryIDsTx(ctx, tx, rerunHoldSQL, pgdb.Bigints(b.CanaryTrees))
	if err != nil || len(held) == 0 {
		return "", err
	}
	return fmt.Sprintf("tree %d is held, by an operator or until another run of its schedule ends", held[0]), nil
}
