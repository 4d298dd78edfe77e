package engine_test

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/tree"
)

// TestBrokenConnectionsCostHandlersNoAttempt breaks the first two connections of each call, as when the server
// restarts.
func TestBrokenConnectionsCostHandlersNoAttempt(t *testing.T) {
	t.Parallel()
	db := testdb.New(t)
	config := db.Pool.Config()
	var breaks atomic.Int64 // how many more connections will break; -1 after one has not
	config.PrepareConn = func(ctx context.Context, conn *pgx.Conn) (bool, error) {
		if engine.JobFrom(ctx) != nil && breaks.Add(-1) >= 0 { // a handler's
			_ = conn.PgConn().Conn().Close()
		}
		return true, nil
	}
	pool, err := pgxpool.NewWithConfig(t.Context(), config)
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	k := newFixtureOn(t, db, pool)
	k.onTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		if job.Args.N == 0 {
			return nil, engine.Fatal(errBoom)
		}
		breaks.Store(2)
		return job.Args.N, job.SetProgress(ctx, 0.5, nil)
	})
	k.onRoll(func(ctx context.Context, _ *engine.Job[roll], kids *engine.Children) (any, error) {
		seen := []int{0, 0}
		breaks.Store(2)
		for _, err := range engine.Results[int](ctx, kids) {
			if err != nil {
				return nil, err
			}
			seen[0]++
		}
		breaks.Store(2)
		for _, err := range kids.DeadJobs(ctx) {
			if err != nil {
				return nil, err
			}
			seen[1]++
		}
		return seen, nil
	})
	k.work(engine.WorkerConfig{})
	once := tree.MaxAttempts(1)
	parent := k.insert(tree.New(roll{}, once, tree.OnDead(tree.Proceed)).Add(tree.New(task{0}, once), tree.New(task{1}, once))).ID
	require.Equal(t, "[1,1]", string(k.await(parent, tree.Completed).Result))
	require.EqualValues(t, -1, breaks.Load(), "two broke, and the third did not")
}
