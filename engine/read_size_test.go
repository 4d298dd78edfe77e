package engine_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// This test and the next run alone: beside others, and under the race detector, their statements would time out.
func TestLargeJobsAfterSmallOnesAreNotAllPrefetched(t *testing.T) {
	testspeed.Slow(t)
	k := newFixture(t)
	proceed := make(chan struct{})
	engine.MustWork(k.reg, func(ctx context.Context, job *engine.Job[padded]) (any, error) {
		select {
		case <-proceed:
		case <-ctx.Done():
		}
		return len(job.Args.Text), nil
	})
	k.work(engine.WorkerConfig{Queues: slots(1)}).ForcePrefetch(tree.DefaultQueue)
	k.exec(`INSERT INTO coppice.jobs (id, root_id, state, kind, queue, args, max_attempts)
		SELECT n, n, 'ready', 'padded', 'default', (SELECT json_build_object('text', repeat('x', 1040000))), 3
		FROM generate_series(1, 80) n`)
	k.eventually(func() bool {
		running := one[int](k, `SELECT count(*) FROM coppice.jobs WHERE state = 'running'`)
		return running > 1 && running <= 67
	}, "the worker keeps more than 64 MiB of prefetched jobs")
	close(proceed)
	k.eventually(func() bool {
		return one[int](k, `SELECT count(*) FROM coppice.history WHERE attempt = 1 AND result::text = '1040000'`) == 80
	}, "not every job ran once, with its args")
}

func TestPageOfResultsIsBoundedInBytes(t *testing.T) {
	testspeed.Slow(t)
	var pages atomic.Int64
	k := newFixture(t)
	config := k.db.Pool.Config()
	config.ConnConfig.Tracer = testdb.Intercept(func(_ context.Context, sql string, _ []any) string {
		if strings.Contains(sql, "r.child_key, r.value") {
			pages.Add(1)
		}
		return ""
	})
	pool, err := pgxpool.NewWithConfig(t.Context(), config)
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	k = newFixtureOn(t, k.db, pool)
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) { return strings.Repeat("x", 4<<20), nil })
	k.onRoll(func(ctx context.Context, _ *engine.Job[roll], kids *engine.Children) (any, error) {
		n := 0
		for _, err := range engine.Results[string](ctx, kids) {
			if err != nil {
				return nil, err
			}
			n++
		}
		return n, nil
	})
	k.work(engine.WorkerConfig{MaxResultBytes: 5 << 20, Lease: time.Minute})
	root := k.insert(tree.New(roll{}).Add(numberedTasks(10, func(int) []tree.Option { return nil })...))
	require.Equal(t, "10", string(k.await(root.ID, tree.Completed).Result))
	require.Greater(t, pages.Load(), int64(1))
}
