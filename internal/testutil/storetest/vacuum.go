package storetest

import (
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"
)

// Vacuum runs VACUUM with the given arguments, once it can remove every dead row and mark every page all-visible. Tests
// that count pages need that.
func (k *Fixture) Vacuum(arguments string) {
	k.T.Helper()
	awaitVacuumable(k.T, k.DB.Pool)
	k.Exec(`VACUUM ` + arguments)
}

// awaitVacuumable waits out what holds VACUUM back on the shared server: older transactions in other tests' databases, the snapshot
// of an autovacuum worker, which has no user, in this one, and asynchronous commits that are not on disk yet.
func awaitVacuumable(t testing.TB, pool *pgxpool.Pool) {
	t.Helper()
	// PostgreSQL keeps one commit position for each 32 transaction ids, so another test's later commit could make this test's look
	// unwritten. Use up the ids of the group, and flush once they have all ended.
	var xid string
	for range 32 {
		require.NoError(t, pool.QueryRow(t.Context(), `SELECT pg_current_xact_id()::text`).Scan(&xid))
	}
	require.Eventually(t, func() bool {
		var oldest bool
		err := pool.QueryRow(t.Context(), `SELECT pg_snapshot_xmin(pg_current_snapshot()) > $1::text::xid8 AND NOT EXISTS (
			SELECT FROM pg_stat_activity WHERE datname = current_database() AND usesysid IS NULL AND backend_xmin IS NOT NULL)`,
			xid).Scan(&oldest)
		return err == nil && oldest
	}, Timeout, 20*time.Millisecond, "another test keeps a transaction open")
	_, err := pool.Exec(t.Context(), `SELECT set_config('synchronous_commit', 'on', true), pg_logical_emit_message(true, 'test', '')`)
	require.NoError(t, err)
}
