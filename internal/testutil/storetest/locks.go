package storetest

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
)

// Lock runs a statement, which must affect a row, in a transaction that holds its locks until commit is called.
func (k *Fixture) Lock(sql string, args ...any) (commit func()) {
	k.T.Helper()
	tx, err := k.DB.Pool.Begin(k.T.Context())
	require.NoError(k.T, err)
	k.T.Cleanup(func() { _ = tx.Rollback(context.Background()) })
	tag, err := tx.Exec(k.T.Context(), sql, args...)
	require.NoError(k.T, err)
	require.Positive(k.T, tag.RowsAffected())
	return func() {
		k.T.Helper()
		require.NoError(k.T, tx.Commit(k.T.Context()))
	}
}

// AdvisoryLock holds the store's advisory lock of the given name until done is called.
func (k *Fixture) AdvisoryLock(what string) (done func()) {
	k.T.Helper()
	return k.Lock(`SELECT pg_advisory_xact_lock(hashtextextended($1, 7305))`, what)
}

// HoldSnapshot keeps deleted rows and their index entries from being vacuumed until the test ends.
func (k *Fixture) HoldSnapshot() {
	k.T.Helper()
	old, err := k.DB.Pool.BeginTx(k.T.Context(), pgx.TxOptions{BeginQuery: `BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1`})
	require.NoError(k.T, err)
	k.T.Cleanup(func() { require.NoError(k.T, old.Rollback(context.Background())) })
}

// WaitBlocked waits until at least n statements on the test's database are waiting for a lock.
func (k *Fixture) WaitBlocked(n int) {
	k.T.Helper()
	require.Eventually(k.T, func() bool {
		return k.QueryInt(`SELECT count(*) FROM pg_stat_activity
			WHERE datname = current_database() AND wait_event_type = 'Lock'`) >= n
	}, Timeout, 2*time.Millisecond, "%d statements that wait for a lock", n)
}

// KillBlocked ends the sessions on the test's database that wait for a lock, and returns once they have released their own.
// It does not go by wait events, because a waiting session has none while it handles a signal.
func (k *Fixture) KillBlocked() {
	k.T.Helper()
	k.Exec(`SELECT pg_terminate_backend(pid, 60000) FROM unnest(ARRAY(
		SELECT pid FROM pg_stat_activity WHERE datname = current_database() AND pg_blocking_pids(pid) <> '{}')) AS pid`)
}

// IsBlocked reports whether the named session is waiting for a lock of the given kind, or of any kind if kind is empty.
func (k *Fixture) IsBlocked(name, kind string) bool {
	return k.QueryInt(`SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND application_name = $1
		AND wait_event_type = 'Lock' AND ($2 = '' OR wait_event = $2)`, name, kind) > 0
}

// WaitDoneOr waits until done delivers an operation's result or reached returns true, and reports whether the operation ended.
func (k *Fixture) WaitDoneOr(done <-chan error, reached func() bool) (ended bool, err error) {
	k.T.Helper()
	deadline := time.After(Timeout)
	for {
		select {
		case err = <-done:
			return true, err
		case <-deadline:
			k.T.Fatal("the operation neither finished nor blocked")
		case <-time.After(3 * time.Millisecond):
			if reached() {
				return false, nil
			}
		}
	}
}
