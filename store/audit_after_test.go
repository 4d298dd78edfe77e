package store_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testspeed"
	"github.com/coppicehq/coppice/store"
)

const writeAudit = `INSERT INTO coppice.audit (action, actor) VALUES ('repair', $1)`

// requireAuditAfter polls once, and returns the next cursor.
func requireAuditAfter(t *testing.T, s *store.Store, after int64, f store.AuditFilter, want ...int64) int64 {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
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

// onceItWaits is a store whose poll of the audit has to wait, and calls do meanwhile.
func (k *kit) onceItWaits(do func()) *store.Store {
	return k.onCue(cue{"pg_locks", func() {}}, cue{"pg_locks", func() {}}, cue{"pg_locks", do})
}

func TestAPollOfTheAuditWaitsForALowerIDThatCommitsLater(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newKit(t)
	all := store.AuditFilter{}
	require.Zero(t, requireAuditAfter(t, k.Store, 0, all))
	k.exec(writeAudit, "ann")
	second := k.lock(writeAudit, "bob")
	k.exec(writeAudit, "ann")
	fourth := k.lock(writeAudit, "bob")
	k.exec(writeAudit, "ann")
	next := requireAuditAfter(t, k.Store, 0, all, 1)

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	_, same, err := k.onceItWaits(cancel).AuditAfter(ctx, next, all)
	require.ErrorIs(t, err, context.Canceled)
	require.Equal(t, next, same)

	require.EqualValues(t, 3, requireAuditAfter(t, k.onceItWaits(second), next, all, 2, 3))
	require.EqualValues(t, 5, requireAuditAfter(t, k.onceItWaits(fourth), 2, store.AuditFilter{Actor: "bob"}, 4))
	require.EqualValues(t, 5, requireAuditAfter(t, k.Store, 5, all))
	require.EqualValues(t, 3, requireAuditAfter(t, k.Store, 0, store.AuditFilter{Actor: "ann", Limit: 2}, 1, 3))
	require.EqualValues(t, 2, requireAuditAfter(t, k.Store, 0, store.AuditFilter{Before: 3}, 1, 2))
}

func TestAPollOfTheAuditPassesARollbackDespiteLaterAndUnrelatedTransactions(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	newKit(t).lock(writeAudit, "in another database")
	k.lock(`WITH purge AS (DELETE FROM coppice.audit) SELECT pg_current_xact_id()`)
	tx, err := k.db.Pool.Begin(t.Context())
	require.NoError(t, err)
	defer func() { _ = tx.Rollback(context.Background()) }()
	_, err = tx.Exec(t.Context(), writeAudit, "bob")
	require.NoError(t, err)
	k.exec(writeAudit, "ann")
	var third func()
	next := requireAuditAfter(t, k.onceItWaits(func() {
		require.NoError(t, tx.Rollback(t.Context()))
		third = k.lock(writeAudit, "bob")
		k.exec(writeAudit, "ann")
	}), 0, store.AuditFilter{}, 2)
	third()
	requireAuditAfter(t, k.Store, next, store.AuditFilter{}, 3, 4)
}

func TestAPollOfTheAuditWaitsForAWriterWithoutATransactionID(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	k.exec(`CREATE FUNCTION hang() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			IF pg_current_xact_id_if_assigned() IS NULL THEN PERFORM pg_advisory_xact_lock(42); END IF;
			RETURN new;
		END $$;
		CREATE TRIGGER hang BEFORE INSERT ON coppice.audit FOR EACH ROW WHEN (new.actor = 'bob') EXECUTE FUNCTION hang()`)
	release := k.lock(`SELECT pg_advisory_xact_lock(42)`)
	done := make(chan error, 1)
	for ended := true; ended; { // a draw that logs the sequence, such as the first after a checkpoint, assigns a transaction id
		go func() {
			_, err := k.db.Pool.Exec(t.Context(), writeAudit, "bob")
			done <- err
		}()
		var err error
		ended, err = k.until(done, func() bool {
			return k.number(`SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'advisory'`) > 0
		})
		require.NoError(t, err)
	}
	last := int64(k.number(writeAudit+` RETURNING id`, "ann"))
	requireAuditAfter(t, k.onceItWaits(func() {
		release()
		require.NoError(t, <-done)
	}), last-2, store.AuditFilter{}, last-1, last)
}
