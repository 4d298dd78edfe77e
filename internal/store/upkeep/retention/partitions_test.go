package retention_test

import (
	"context"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestRacingCallersCreateEachPartitionOnce(t *testing.T) {
	t.Parallel()
	db := testdb.New(t)
	db.PastMidnight(t)
	s, err := store.New(db.Pool, db.Schema)
	require.NoError(t, err)
	var wg sync.WaitGroup
	errs := make(chan error, 6)
	for range 6 {
		wg.Go(func() {
			_, err := retention.EnsurePartitions(t.Context(), pgdb.Of(s))
			errs <- err
		})
	}
	wg.Wait()
	close(errs)
	for err := range errs {
		require.NoError(t, err)
	}
	_, err = retention.EnsurePartitions(t.Context(), pgdb.Of(s)) // all six may have left a day to another
	require.NoError(t, err)
	var n int
	require.NoError(t, db.Pool.QueryRow(t.Context(), `SELECT count(*) FROM pg_inherits WHERE inhparent = 'coppice.history'::regclass`).Scan(&n))
	require.Equal(t, 9, n, "eight days and the default")
	made, err := retention.EnsurePartitions(t.Context(), pgdb.Of(s))
	require.NoError(t, err)
	require.Zero(t, made)
}

// While finishing jobs need the default partition, it is locked and scanned for only one day.
func TestDayWithRowsInDefaultPartitionGetsNoPartition(t *testing.T) {
	t.Parallel()
	db := testdb.New(t)
	db.PastMidnight(t)
	s, err := store.New(db.Pool, db.Schema)
	require.NoError(t, err)
	_, err = db.Pool.Exec(t.Context(), `INSERT INTO coppice.history (id, root_id, state, queue, kind, args) VALUES (1, 1, 'completed', 'q', 'k', '{}')`)
	require.NoError(t, err)
	made, err := retention.EnsurePartitions(t.Context(), pgdb.Of(s))
	require.NoError(t, err)
	require.Equal(t, 1, made, "tomorrow")
	made, err = retention.EnsurePartitions(t.Context(), pgdb.Of(s))
	require.NoError(t, err)
	require.Zero(t, made)
	_, err = db.Pool.Exec(t.Context(), `UPDATE coppice.history SET finished_at = finished_at - interval '1 day'`)
	require.NoError(t, err)
	made, err = retention.EnsurePartitions(t.Context(), pgdb.Of(s))
	require.NoError(t, err)
	require.Equal(t, 7, made, "the default partition takes no more")
}

func TestSettleSucceedsWhilePartitionIsAttached(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	k.MustInsert(tree.New(storetest.Task{}))
	c := k.MustClaim(w, tree.DefaultQueue, 1)[0]
	attach, err := k.DB.Pool.Begin(t.Context())
	require.NoError(t, err)
	defer func() { _ = attach.Rollback(context.Background()) }()
	_, err = attach.Exec(t.Context(), `CREATE TABLE coppice.today (LIKE coppice.history INCLUDING DEFAULTS INCLUDING CONSTRAINTS);
		ALTER TABLE coppice.history ATTACH PARTITION coppice.today FOR VALUES FROM ('2000-01-01') TO ('2100-01-01')`)
	require.NoError(t, err)
	done := make(chan error, 1)
	go func() {
		_, err := k.Settle(t.Context(), w, []settle.Outcome{storetest.Completed(&c)})
		done <- err
	}()
	k.WaitBlocked(1) // on its way to the default partition
	require.NoError(t, attach.Commit(t.Context()))
	require.NoError(t, <-done)
	require.Equal(t, 1, k.QueryInt(`SELECT count(*) FROM coppice.today`))
}

func TestPartitionsKeepCompressedArgsAndCompressNoOthers(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	db := k.DB
	db.PastMidnight(t)
	_, err := retention.EnsurePartitions(t.Context(), pgdb.Of(k))
	require.NoError(t, err)
	// Both values could be compressed, but only the first has been.
	_, err = db.Pool.Exec(t.Context(), `
		INSERT INTO coppice.jobs (id, root_id, state, queue, kind, args) VALUES (1, 1, 'ready', 'q', 'k', to_json(repeat('x', 1000000)));
		WITH removed AS (DELETE FROM coppice.jobs RETURNING args)
		INSERT INTO coppice.history (id, root_id, state, queue, kind, args)
		SELECT 1, 1, 'completed', 'q', 'k', args FROM removed UNION ALL SELECT 2, 2, 'completed', 'q', 'k', to_json(repeat('x', 1000000))`)
	require.NoError(t, err)
	var compressed []bool
	require.NoError(t, db.Pool.QueryRow(t.Context(), `SELECT array_agg(pg_column_compression(args) IS NOT NULL ORDER BY id)
		FROM coppice.history WHERE args::text = to_json(repeat('x', 1000000))::text`).Scan(&compressed))
	require.Equal(t, []bool{true, false}, compressed)
}
