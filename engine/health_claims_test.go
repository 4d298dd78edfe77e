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

// newInterceptedFixture is newFixture with a pool whose batches pass through f.
func newInterceptedFixture(t *testing.T, f testdb.Intercept) *fixture {
	t.Helper()
	db := testdb.New(t)
	config, err := pgxpool.ParseConfig(db.URL)
	require.NoError(t, err)
	config.ConnConfig.Tracer = f
	pool, err := pgxpool.NewWithConfig(t.Context(), config)
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	return newFixtureOn(t, db, pool)
}

func TestWorkerThatCannotReadAJobIsUnhealthyAndStopsClaimingIt(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	var claims atomic.Int64
	k := newInterceptedFixture(t, func(_ context.Context, sql string, _ []any) string {
		if strings.Contains(sql, "WITH picked") {
			claims.Add(1)
		}
		return ""
	})
	engine.MustWork(k.reg, func(_ context.Context, job *engine.Job[task]) (int, error) { return job.Attempt, nil })
	id := k.insert(tree.New(task{}, tree.MaxAttempts(1))).ID
	_, err := k.db.Pool.Exec(t.Context(), `UPDATE coppice.jobs SET tags = '{NULL}'`)
	require.NoError(t, err)
	claimedAndReleased := func() bool {
		var is bool
		return k.db.Pool.QueryRow(t.Context(), `SELECT state = 'ready' AND attempt = 0 AND claim_seq BETWEEN 1 AND 2
			FROM coppice.jobs WHERE id = $1`, id).Scan(&is) == nil && is
	}
	w := k.work(engine.WorkerConfig{PollInterval: 10 * time.Millisecond, Lease: 3 * time.Second})
	k.eventually(claimedAndReleased, "the job is not released")
	later := claims.Load() + 3
	k.eventually(func() bool { return claims.Load() >= later }, "the worker does not poll")
	require.ErrorContains(t, w.Health().Err(), "cannot claim")
	require.True(t, claimedAndReleased(), "the job was claimed again")

	k.await(k.insert(tree.New(task{})).ID, tree.Completed)
	require.NoError(t, w.Health().Err(), "one damaged row does not keep a worker that runs other jobs unhealthy")
}

func TestWorkerWhoseClaimsKeepFailingIsUnhealthy(t *testing.T) {
	t.Parallel()
	var repaired atomic.Bool
	k := newInterceptedFixture(t, func(_ context.Context, sql string, _ []any) string {
		if strings.Contains(sql, "WITH picked") && !repaired.Load() {
			return `DO $$ BEGIN RAISE out_of_memory; END $$`
		}
		return ""
	})
	engine.MustWork(k.reg, func(context.Context, *engine.Job[task]) (int, error) { return 0, nil })
	w := k.work(engine.WorkerConfig{})
	k.eventually(func() bool { return w.Health().Err() != nil }, "the worker stays healthy")
	require.ErrorContains(t, w.Health().Err(), "out_of_memory")
	repaired.Store(true)
	k.eventually(func() bool { return w.Health().Err() == nil }, "the worker stays unhealthy")
}

func TestEncodingErrorOfAClaimNamesTheRemedy(t *testing.T) {
	t.Parallel()
	db := testdb.New(t)
	id := newFixtureOn(t, db, db.Pool).insert(tree.New(letter{"漢"})).ID
	k := newFixtureOn(t, db, db.NewPool(t, "&client_encoding=LATIN1"))
	engine.MustWork(k.reg, func(context.Context, *engine.Job[letter]) (int, error) { return 0, nil })
	w := k.work(engine.WorkerConfig{})
	k.eventually(func() bool { return w.Health().Err() != nil }, "the worker stays healthy")
	require.ErrorContains(t, w.Health().Err(), "client_encoding=UTF8")
	var attempt int
	require.NoError(t, db.Pool.QueryRow(t.Context(), `SELECT attempt FROM coppice.jobs WHERE id = $1`, id).Scan(&attempt))
	require.Zero(t, attempt)
}
