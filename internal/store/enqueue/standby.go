package enqueue

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/pgdb"
)

// An insert that gave up waiting for the synchronous standby is visible, though a failover may lose it, and the caller who
// repeats it takes the duplicate for an acknowledgment. So a transaction that finds a key's holder writes to the WAL, which
// makes its commit wait. A later transaction would not do: it may run on a new primary that lacks the holder.

// replication is what searches for the holders of dedup keys have found out about the servers.
type replication struct{ synchronous atomic.Bool }

// hasStandby reports whether some search for holders has found synchronous replication.
func hasStandby(db *pgdb.DB) bool { return pgdb.StateOf[replication](db).synchronous.Load() }

// awaitStandbySQL writes to the WAL and to no table, if the role may. The commit then waits for the standby, even after a
// rollback to a savepoint. It takes no locks. The function has a fourth parameter since PostgreSQL 17.
const awaitStandbySQL = `DO $$BEGIN
	IF has_function_privilege(coalesce(to_regprocedure('pg_logical_emit_message(boolean, text, text, boolean)'),
		to_regprocedure('pg_logical_emit_message(boolean, text, text)')), 'EXECUTE')
	THEN PERFORM pg_logical_emit_message(true, 'coppice', ''::text); END IF; END$$`

// awaitStandby makes the commit of tx wait until the standby has the holders that tx has found.
func awaitStandby(ctx context.Context, db *pgdb.DB, tx pgdb.Tx) error {
	if !hasStandby(db) {
		return nil
	}
	return db.ExecTx(ctx, tx, awaitStandbySQL)
}

// findConfirmedHolders is findHolders in a transaction of its own, which returns once the standby has the holders.
func findConfirmedHolders(ctx context.Context, db *pgdb.DB, keys []string) (map[string]holder, error) {
	found, confirms := make(map[string]holder, len(keys)), hasStandby(db)
	read := readHolders(db, found)
	steps := []pgdb.Step{{SQL: db.SQL(holdersSQL), Args: []any{keys}, Rows: func(rows pgx.Rows) error { return read(rows) }}}
	if confirms {
		steps = append(steps, pgdb.Step{SQL: awaitStandbySQL})
	}
	if err := db.Batch(ctx, pgdb.TxOptions{Retry: pgdb.NoRetry}, steps...); err != nil {
		return nil, err
	}
	if !confirms && hasStandby(db) {
		return findConfirmedHolders(ctx, db, keys)
	}
	return found, nil
}

// transactKeyed is transact for an insert with dedup keys. If held keys make f fail, it waits until the standby has their
// holders, which a rollback alone would not.
func transactKeyed(ctx context.Context, db *pgdb.DB, f func(pgdb.Tx) error) error {
	var refusal error
	err := transact(ctx, db, func(tx pgdb.Tx) error {
		refusal = nil
		err := f(tx)
		if !hasStandby(db) || !errors.As(err, new(*DuplicateError)) && !errors.As(err, new(*skipError)) {
			return err
		}
		refusal = err
		if err := db.ExecTx(ctx, tx, `ROLLBACK AND CHAIN`); err != nil { // a pooler keeps the same server
			return err
		}
		return awaitStandby(ctx, db, tx)
	})
	return cmp.Or(err, refusal)
}
