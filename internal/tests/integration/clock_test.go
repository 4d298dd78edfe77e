package integration_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// clockBack simulates the database clock going back an hour, by moving all stored times an hour ahead.
func clockBack(k *storetest.Fixture) {
	k.T.Helper()
	k.Exec(`DO $$ DECLARE c record; BEGIN
		FOR c IN SELECT table_name, column_name FROM information_schema.columns JOIN information_schema.tables USING (table_schema, table_name)
			WHERE table_schema = 'coppice' AND data_type LIKE 'timestamp%' AND table_type = 'BASE TABLE' AND table_name NOT LIKE 'history%' LOOP
			EXECUTE format('UPDATE coppice.%I SET %2$I = %2$I + interval ''1 hour'' WHERE isfinite(%2$I)', c.table_name, c.column_name);
		END LOOP;
	END $$`)
}

func TestRateLimitRecoversAfterClockGoesBack(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	require.NoError(t, k.SetLimit(t.Context(), "api", store.Limit{Rate: 1000, Burst: 1}, storetest.Actor()))
	const n = 10
	for range n {
		k.MustInsert(storetest.Limited("api"))
	}
	started := len(k.MustClaim(w, tree.DefaultQueue, n)) // the others are parked, and wait for a token
	require.Less(t, started, n)
	clockBack(k)
	_, err := lease.Heartbeat(t.Context(), pgdb.Of(k), w, k.StartedAt(w), time.Hour, false)
	require.NoError(t, err)
	require.Empty(t, k.MustClaim(w, tree.DefaultQueue, n), "the token is an hour away")
	_, err = claim.Unpark(t.Context(), pgdb.Of(k), 100)
	require.NoError(t, err)
	require.Eventually(t, func() bool {
		started += len(k.MustClaim(w, tree.DefaultQueue, n))
		return started == n
	}, storetest.Timeout, time.Millisecond)
}

func TestLeaseExpiresAfterClockGoesBack(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w, _, err := lease.Register(t.Context(), pgdb.Of(k), lease.WorkerInfo{Name: "w", Queues: []string{tree.DefaultQueue}, Kinds: []string{"task"}, Lease: 10 * time.Millisecond})
	require.NoError(t, err)
	k.MustInsert(storetest.Tasks(1)...)
	k.Exec(`UPDATE coppice.workers SET expires_at = now() + interval '1 hour'`)
	require.Len(t, k.MustClaim(w, tree.DefaultQueue, 1), 1)
	k.Exec(`UPDATE coppice.workers SET expires_at = beat_at + interval '100 milliseconds'`)
	clockBack(k)
	require.Eventually(t, func() bool { return k.MustRescue(10).Retried == 1 }, storetest.Timeout, 10*time.Millisecond)
}

func TestBulkKeepsItsPaceAfterClockGoesBack(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	k.InsertDead(k.Worker(), 50)
	spec := storetest.RetryAll()
	spec.Pace = 100
	b := k.MustStartBulk(spec)
	require.Equal(t, dlq.BulkRunning, k.MustStepBulk(b.ID).State)
	clockBack(k)
	require.Eventually(t, func() bool { return k.MustStepBulk(b.ID).State == dlq.BulkDone }, storetest.Timeout, time.Millisecond)
}
