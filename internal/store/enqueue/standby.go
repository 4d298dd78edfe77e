package enqueue

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/coppicehq/coppice/internal/store/pgdb"
)

// replication is what the latest search for the holders of dedup keys found out about the server.
type replication struct{ synchronous atomic.Bool }

// awaitStandbySQL writes to the WAL and to no table, so that its commit waits for the standby. It takes no locks.
const awaitStandbySQL = `DO $$BEGIN PERFORM pg_logical_emit_message(true, 'coppice', ''::text);
	EXCEPTION WHEN insufficient_privilege THEN NULL; END$$`

// confirmHolders returns an insert's error. If the insert found a key held, it first waits until the synchronous standby,
// if any, has the holder. An insert that gave up waiting for the standby is visible without that, and the caller who repeats
// it takes the duplicate for an acknowledgment.
func confirmHolders(ctx context.Context, db *pgdb.DB, out []Inserted, err error) error {
	held := slices.ContainsFunc(out, func(r Inserted) bool { return r.Duplicate })
	if err != nil {
		_, held = errors.AsType[*DuplicateError](err)
	}
	if held && pgdb.StateOf[replication](db).synchronous.Load() {
		if err := db.Batch(ctx, pgdb.TxOptions{}, pgdb.Step{SQL: awaitStandbySQL}); err != nil {
			return err
		}
	}
	return err
}
