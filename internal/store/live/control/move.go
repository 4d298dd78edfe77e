package control

import (
	"context"
	"errors"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/onfailure"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// Move gives the jobs that are not running another queue or kind. Locks and errors: as Hold, and [ErrMoveRefused].
func Move(ctx context.Context, db *pgdb.DB, id tree.ID, scope storetype.Scope, to storetype.MoveTarget, by storetype.By) (storetype.Steered, error) {
	if err := errors.Join(checkScope(scope), CheckTarget(scope, to)); err != nil {
		return storetype.Steered{}, err
	}
	err := db.Read(ctx, func(tx pgx.Tx) error {
		s, err := Select(ctx, db, tx, scope, storetype.JobFilter{}, []tree.ID{id})
		if err != nil {
			return err
		}
		_, err = s.CheckMove(ctx, db, tx, to)
		return err
	})
	if err != nil {
		return storetype.Steered{}, err
	}
	return apply(ctx, db, id, scope, by, moveUpdate(to))
}

// CheckTarget validates a move without using the database.
func CheckTarget(scope storetype.Scope, to storetype.MoveTarget) error {
	if to.Kind != "" && scope != storetype.ScopeJob {
		return errors.New("coppice: a whole tree or branch cannot get one kind; select its jobs by their kind")
	}
	return CheckMoveTarget(to)
}

func moveUpdate(to storetype.MoveTarget) update {
	return update{action: ActionMove, where: `state <> 'running'`, to: &to}
}

// CheckMove tries a move on every job that the selection reaches, and names the failure jobs that it leaves behind.
// It takes no locks. Errors: [ErrMoveRefused].
func (s Selection) CheckMove(ctx context.Context, db *pgdb.DB, tx pgx.Tx, to storetype.MoveTarget) (left *tree.FailurePreview, err error) {
	others := `SELECT id FROM below`
	if s.scope == storetype.ScopeTree {
		others = `SELECT id FROM {s}.jobs WHERE parent_id IS NOT NULL AND root_id IN (SELECT id FROM matched)`
	}
	var ids []int64
	if err := s.Scan(ctx, db, tx, ` SELECT ARRAY(SELECT id FROM matched UNION ALL `+others+`)`, nil, &ids); err != nil {
		return nil, err
	}
	err = pgdb.ReadWithFixedPlan(ctx, pgdb.PgxTx(tx), func(tx pgdb.Tx) (err error) {
		for chunk := range slices.Chunk(ids, jobsql.UpdateChunk) {
			if err := (MoveRequest{To: to, Table: "jobs", IDs: chunk}).Check(ctx, db, tx); err != nil {
				return err
			}
		}
		left, err = onfailure.LeftBehind(ctx, db, tx, ids, to.Queue)
		return err
	})
	return left, err
}

// move locks one batch by ascending id, and moves it.
func (u *updater) move(ctx context.Context, ids []int64) error {
	var moved []int64
	var wake []string
	err := u.db.Transact(ctx, pgdb.TxOptions{LockWait: pgdb.InteractiveWait}, func(tx pgx.Tx) (err error) {
		if err = pgdb.RunSteps(ctx, tx, settle.LockSteps(u.db, ids, nil)); err == nil {
			moved, wake, err = MoveRequest{To: *u.to, Table: "jobs", IDs: ids}.Apply(ctx, u.db, pgdb.PgxTx(tx), u.by, 0)
		}
		return err
	})
	if err == nil {
		u.result.Changed, u.result.Woken = u.result.Changed+len(moved), pgdb.Union(u.result.Woken, wake)
	}
	return err
}

// move is [batchTry.write] for a move. entryOf has the entry of each job.
func (t *batchTry) move(ctx context.Context, entryOf map[int64]int, changed []bool) error {
	ids := pgdb.SortedKeys(entryOf)
	if err := t.run(ctx, settle.LockSteps(t.db, ids, nil)...); err != nil {
		return err
	}
	moved, wake, err := MoveRequest{To: t.To, Table: "jobs", IDs: ids}.Apply(ctx, t.db, pgdb.PgxTx(t.tx), t.By, t.Bulk)
	for _, id := range moved {
		changed[entryOf[id]] = true
	}
	t.result.Jobs += len(moved)
	t.result.swept.Add(storetype.Swept{Woken: wake})
	return err
}
