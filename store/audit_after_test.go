package store_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
)

const writeAudit = `INSERT INTO coppice.audit (action, actor) VALUES ('repair', $1)`

// requireAuditAfter polls once, and returns the next cursor.
func requireAuditAfter(t *testing.T, s *store.Store, after int64, f store.AuditFilter, want ...int64) int64 {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), storetest.Timeout)
	defer cancel()
	rows, next, err := s.AuditAfter(ctx, after, f)
	require.NoError(t, err)
	var got []int64
	for _, r := range rows {
		got = append(got, r.ID)
	}
	require.Equal(t, want, got)
	return next
}

// whileWaiting returns a store that calls do while its audit poll is waiting.
func whileWaiting(k *storetest.Fixture, do func()) *store.Store {
	return k.WithHooks(storetest.Hook{Before: "pg_locks", Do: func() {}}, storetest.Hook{Before: "pg_locks", Do: func() {}}, storetest.Hook{Before: "pg_locks", Do: do})
}

func TestAuditAfterWaitsForLowerIDThatCommitsLater(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	all := store.AuditFilter{}
	require.Zero(t, requireAuditAfter(t, k.Store, 0, all))
	k.Exec(writeAudit, "ann")
	second := k.Lock(writeAudit, "bob")
	k.Exec(writeAudit, "ann")
	fourth := k.Lock(writeAudit, "bob")
	k.Exec(writeAudit, "ann")
	next := requireAuditAfter(t, k.Store, 0, all, 1)

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	_, same, err := whileWaiting(k, cancel).AuditAfter(ctx, next, all)
	require.ErrorIs(t, err, context.Canceled)
	require.Equal(t, next, same)

	require.EqualValues(t, 3, requireAuditAfter(t, whileWaiting(k, second), next, all, 2, 3))
	require.EqualValues(t, 5, requireAuditAfter(t, whileWaiting(k, fourth), 2, store.AuditFilter{Actor: "bob"}, 4))
	require.EqualValues(t, 5, requireAuditAfter(t, k.Store, 5, all))
	require.EqualValues(t, 3, requireAuditAfter(t, k.Store, 0, store.AuditFilter{Actor: "ann", Limit: 2}, 1, 3))
	require.EqualValues(t, 2, requireAuditAfter(t, k.Store, 0, store.AuditFilter{Before: 3}, 1, 2))
}

func TestAuditAfterSkipsRollbackAndIgnoresUnrelatedTransactions(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	storetest.New(t).Lock(writeAudit, "in another database")
	k.Lock(`WITH purge AS (DELETE FROM coppice.audit) SELECT pg_current_xact_id()`)
	tx, err := k.DB.Pool.Begin(t.Context())
	require.NoError(t, err)
	defer func() { _ = tx.Rollback(context.Background()) }()
	_, err = tx.Exec(t.Context(), writeAudit, "bob")
	require.NoError(t, err)
	k.Exec(writeAudit, "ann")
	var third func()
	next := requireAuditAfter(t, whileWaiting(k, func() {
		require.NoError(t, tx.Rollback(t.Context()))
		third = k.Lock(writeAudit, "bob")
		k.Exec(writeAudit, "ann")
	}), 0, store.AuditFilter{}, 2)
	third()
	requireAuditAfter(t, k.Store, next, store.AuditFilter{}, 3, 4)
}

func TestAuditAfterWaitsForWriterWithoutTransactionID(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	k.Exec(`CREATE FUNCTION hang() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			IF pg_current_xact_id_if_assigned() IS NULL THEN PERFORM pg_advisory_xact_lock(42); END IF;
			RETURN new;
		END $$;
		CREATE TRIGGER hang BEFORE INSERT ON coppice.audit FOR EACH ROW WHEN (new.actor = 'bob') EXECUTE FUNCTION hang()`)
	release := k.Lock(`SELECT pg_advisory_xact_lock(42)`)
	done := make(chan error, 1)
	for ended := true; ended; { // a draw that logs the sequence, such as the first after a checkpoint, assigns a transaction id
		go func() {
			_, err := k.DB.Pool.Exec(t.Context(), writeAudit, "bob")
			done <- err
		}()
		var err error
		ended, err = k.WaitDoneOr(done, func() bool {
			return k.QueryInt(`SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'advisory'`) > 0
		})
		require.NoError(t, err)
	}
	last := int64(k.QueryInt(writeAudit+` RETURNING id`, "ann"))
	requireAuditAfter(t, whileWaiting(k, func() {
		release()
		require.NoError(t, <-done)
	}), last-2, store.AuditFilter{}, last-1, last)
}
