package rerun

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// NewShape is a tree that takes the place of another in the same queue.
type NewShape struct {
	Old       tree.ID    // 0: there is none
	Plan      *tree.Plan // the root's children may have the metadata of [Reuse]
	Continues bool       // the new tree carries on the old one's work, instead of starting over
	// Record is called last in the transaction that inserts the new tree.
	Record func(tx pgdb.Tx, root tree.ID) error
}

// Reshaped is the result of [Reshape].
type Reshaped struct {
	Reused   int   // jobs that were copied
	Evidence int64 // dead letters of the old tree that stay
}

// Reshape ends the old tree as [Abandon] does, and inserts the new one. No worker may be running the old tree.
//
// That takes several transactions. If it is interrupted before the insert, a second call finds the same results in the cancelled tree.
// Locks: as [control.Cancel], [enqueue.InsertTx], [endstate.Supersede] and [deadletter.DeleteReplaced].
func Reshape(ctx context.Context, db *pgdb.DB, s NewShape, by storetype.By) (out Reshaped, err error) {
	queue := s.Plan.Specs[0].Queue
	if !s.Continues {
		out.Evidence, err = Abandon(ctx, db, s.Old, queue, by)
	} else if err = renew(ctx, db, s.Old, queue); err == nil {
		err = cancel(ctx, db, s.Old, by)
	}
	if err != nil {
		return out, err
	}
	err = db.Transact(ctx, pgdb.TxOptions{Retry: pgdb.RetryLockTimeouts}, func(tx pgx.Tx) (err error) {
		out.Reused, err = s.insert(ctx, db, pgdb.PgxTx(tx), s.Continues || out.Evidence > 0, by)
		return err
	})
	if err == nil && s.Continues { // only now, because a reused step may have tolerated some, and gets copies of them
		out.Evidence, err = deadletter.DeleteReplaced(ctx, db, s.Old, queue, by)
	}
	return out, err
}

func (s NewShape) insert(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, supersedes bool, by storetype.By) (reused int, err error) {
	rows, err := enqueue.InsertTx(ctx, db, tx, s.Plan)
	if err != nil {
		return 0, err
	}
	root := rows[0].ID
	if reusesAny(s.Plan) {
		if reused, err = substitute(ctx, db, tx, root, root); err != nil {
			return 0, err
		}
	}
	if supersedes {
		replacement := endstate.Replacement{Old: s.Old, New: root, Queue: s.Plan.Specs[0].Queue, Reused: reused}
		for i := range s.Plan.Specs {
			if s.Plan.Specs[i].Meta[reserved.ReusedFrom] == "" {
				replacement.Repeated++
			}
		}
		if err := endstate.Supersede(ctx, db, tx, replacement, by); err != nil {
			return 0, err
		}
	}
	return reused, s.Record(tx, root)
}

// Abandon cancels a tree that will not continue, deletes its dead letters, and returns how many of those stay as evidence. Its
// completed jobs stay in the history. root may be zero.
func Abandon(ctx context.Context, db *pgdb.DB, root tree.ID, queue string, by storetype.By) (evidence int64, err error) {
	if root == 0 {
		return 0, nil
	}
	if err := cancel(ctx, db, root, by); err != nil {
		return 0, err
	}
	return deadletter.DeleteReplaced(ctx, db, root, queue, by)
}

// cancel cancels a tree, unless it has ended.
func cancel(ctx context.Context, db *pgdb.DB, root tree.ID, by storetype.By) error {
	_, err := control.Cancel(ctx, db, root, storetype.ScopeTree, by, nil)
	if errors.As(err, new(*storetype.NotLiveError)) || errors.Is(err, jobsql.ErrNotFound) {
		return nil
	}
	return err
}
