package engine_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/migrations"
	"github.com/coppicehq/coppice/tree"
)

// TestWorkersTolerateClockSkew shifts the database's clock with a now() that shadows PostgreSQL's, also in column
// defaults.
func TestWorkersTolerateClockSkew(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for _, skew := range []string{"5 minutes", "-5 minutes"} {
		t.Run(skew, func(t *testing.T) {
			t.Parallel()
			db := testdb.NewWith(t, testdb.Empty{})
			_, err := db.Pool.Exec(t.Context(), fmt.Sprintf(`CREATE SCHEMA clocks;
				CREATE FUNCTION clocks.now() RETURNS timestamptz LANGUAGE sql STABLE AS $$SELECT pg_catalog.now() + interval '%[1]s'$$;
				CREATE FUNCTION clocks.clock_timestamp() RETURNS timestamptz LANGUAGE sql VOLATILE
					AS $$SELECT pg_catalog.clock_timestamp() + interval '%[1]s'$$;
				CREATE FUNCTION clocks.statement_timestamp() RETURNS timestamptz LANGUAGE sql STABLE
					AS $$SELECT pg_catalog.statement_timestamp() + interval '%[1]s'$$;
				ALTER DATABASE %[2]s SET search_path = clocks, pg_catalog`, skew, pgx.Identifier{db.Name}.Sanitize()))
			require.NoError(t, err)
			db.Pool.Reset()
			tables, err := migrations.ForPool(db.Pool, db.Schema)
			require.NoError(t, err)
			_, err = tables.Up(t.Context())
			require.NoError(t, err)
			k := newFixtureOn(t, db, db.Pool)
			offset := one[float64](k, `SELECT extract(epoch FROM now() - $1)::float8`, time.Now())
			require.InDelta(t, 300, max(offset, -offset), 60)

			// A job whose worker renews its lease is left alone.
			done := make(chan struct{})
			k.onTask(func(context.Context, *engine.Job[task]) (any, error) {
				<-done
				return nil, nil
			})
			long := k.insert(tree.New(task{}, tree.Queue("long"))).ID
			w := k.work(engine.WorkerConfig{Lease: 10 * time.Second, Queues: map[string]engine.QueueConfig{"long": {}}})
			end := one[time.Time](k, `SELECT expires_at FROM coppice.workers`)
			k.eventually(func() bool {
				w.HeartbeatSoon()
				renewed := one[time.Time](k, `SELECT expires_at FROM coppice.workers`).After(end)
				got, err := lease.Rescue(t.Context(), pgdb.Of(k.Store()), 10)
				require.NoError(t, err)
				require.Zero(t, got.Workers+got.Retried)
				return renewed
			}, "the lease is not renewed")
			close(done)
			require.Equal(t, 1, k.await(long, tree.Completed).Attempt)
			requireDelays(t, k)
		})
	}
}

// requireDelays checks that a delayed job waits for its delay.
func requireDelays(t *testing.T, k *fixture) {
	t.Helper()
	ran := make(chan time.Time, 1)
	engine.MustWork(k.reg, func(context.Context, *engine.Job[leaf]) (any, error) {
		ran <- time.Now()
		return nil, nil
	})
	k.work(engine.WorkerConfig{})
	inserted := time.Now()
	k.insert(tree.New(leaf{}, tree.Delay(700*time.Millisecond)))
	require.GreaterOrEqual(t, receive(t, ran).Sub(inserted), 600*time.Millisecond)
}
