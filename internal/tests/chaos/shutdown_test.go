//go:build unix

package chaos_test

import (
	"context"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The heartbeat that was in flight fails after the lease has expired, although the database is available.
func TestStoppingWorkerRecordsItsOutcomeAfterBeingFrozenInAHeartbeat(t *testing.T) {
	t.Parallel()
	db, client := newPostingsDB(t)
	await := func(rows string) {
		t.Helper()
		require.True(t, waitFor(time.Minute, func() bool { return queryInt(t, db.Pool, `SELECT count(*) FROM `+rows) > 0 }), rows)
	}
	lock := func(table string) (unlock func()) {
		tx, err := db.Pool.Begin(t.Context())
		require.NoError(t, err)
		unlock = func() { _ = tx.Rollback(context.Background()) }
		t.Cleanup(unlock)
		_, err = tx.Exec(t.Context(), `LOCK `+table+` IN SHARE MODE`)
		require.NoError(t, err)
		return unlock
	}
	waitingFor := func(table string) string {
		return `pg_locks l JOIN pg_database d ON d.oid = l.database
			WHERE datname = current_database() AND relation = '` + table + `'::regclass AND NOT granted`
	}
	resumeHandler := lock("postings")
	_, err := client.Insert(t.Context(), postingTree(0, 0))
	require.NoError(t, err)
	worker := spawn(t, db.URL, leaseEnv+"=10s").cmd
	await(waitingFor("postings"))
	require.NoError(t, worker.Process.Signal(syscall.SIGTERM))
	await(`coppice.workers WHERE stopping`)

	resumeHeartbeats := lock("coppice.workers")
	await(waitingFor("coppice.workers"))
	require.NoError(t, worker.Process.Signal(syscall.SIGSTOP))
	await(`coppice.workers WHERE expires_at < now()`)
	_, err = db.Pool.Exec(t.Context(), `SELECT pg_terminate_backend(pid, 60000) FROM `+waitingFor("coppice.workers"))
	require.NoError(t, err)
	require.NoError(t, worker.Process.Signal(syscall.SIGCONT))
	await(waitingFor("coppice.workers") + ` AND waitstart < now() - interval '200 ms'`) // the next heartbeat is slow
	resumeHeartbeats()
	await(`coppice.workers WHERE expires_at > now()`)

	resumeHandler()
	require.NoError(t, worker.Wait())
	requirePostedOnce(t, db, requireDrained(t, db.Pool, client.Store(), 1, time.Minute))
}
