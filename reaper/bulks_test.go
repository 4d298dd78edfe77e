package reaper_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
)

// startBulk inserts n dead letters and creates a bulk retry of them, without executing it.
func startBulk(t *testing.T, s *store.Store, db *testdb.DB, n int, pace float64) dlqtype.BulkID {
	t.Helper()
	_, err := db.Pool.Exec(t.Context(), `INSERT INTO coppice.dead_jobs (id, root_id, state, kind, queue, reason, args)
		SELECT i, i, 'dead', 'job', 'q', 'fatal', '1' FROM generate_series(1, $1::integer) i`, n)
	require.NoError(t, err)
	b, err := bulk.Start(t.Context(), pgdb.Of(s), bulk.Spec{Kind: dlq.BulkRetry, Filter: deadletter.DeadFilter{All: true}, Pace: pace}, testActor())
	require.NoError(t, err)
	return b.ID
}

func TestScheduleFinishesABulkOperation(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	s, db := newStore(t)
	id := startBulk(t, s, db, 2500, 0)
	r, err := reaper.New(s, reaper.Config{Rescue: "@every 1s"})
	require.NoError(t, err)
	require.NoError(t, r.Start())
	require.Eventually(t, func() bool {
		b, err := bulk.Get(t.Context(), pgdb.Of(s), id)
		return err == nil && b.State == dlq.BulkDone
	}, 2*time.Minute, 20*time.Millisecond)
	require.NoError(t, r.Stop(context.Background()))
	require.Equal(t, map[string]int{"ready": 2500}, countByState(t, db))
}

func TestByDefaultABulkOperationDoesNotWaitForAPass(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	s, db := newStore(t)
	id := startBulk(t, s, db, 1, 0)
	r, err := reaper.New(s, reaper.Config{})
	require.NoError(t, err)
	require.NoError(t, r.Start())
	require.Eventually(t, func() bool {
		b, err := bulk.Get(t.Context(), pgdb.Of(s), id)
		return err == nil && b.State == dlq.BulkDone
	}, 8*time.Second, 20*time.Millisecond, "the first pass is due after nine to ten seconds")
	require.NoError(t, r.Stop(context.Background()))
}

func TestScheduleRunsABulkOnLiveJobsAndCountsTheOutcomesOfARetry(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	s, db := newStore(t)
	retry := startBulk(t, s, db, 3, 0)
	_, err := bulk.Run(t.Context(), pgdb.Of(s), retry, nil)
	require.NoError(t, err)
	spec := store.JobBulkSpec{Kind: store.BulkCancel, Scope: store.ScopeJob, Filter: storetype.JobFilter{All: true}}
	_, err = s.StartJobBulk(t.Context(), spec, testActor())
	require.NoError(t, err)
	r, err := reaper.New(s, reaper.Config{Rescue: "@every 1s"})
	require.NoError(t, err)
	require.NoError(t, r.Start())
	var b *bulk.Bulk
	require.Eventually(t, func() bool {
		b, err = bulk.Get(t.Context(), pgdb.Of(s), retry)
		return err == nil && b.Outcomes != nil && b.Outcomes.Final
	}, 2*time.Minute, 20*time.Millisecond)
	require.NoError(t, r.Stop(context.Background()))
	require.EqualValues(t, 3, b.Outcomes.Cancelled)
}

func TestScheduleKeepsSteppingARateLimitedBulkOperationUntilStop(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	s, db := newStore(t)
	id := startBulk(t, s, db, 10_000, 50)
	r, err := reaper.New(s, reaper.Config{Rescue: "@every 1s", Upkeep: "@every 1s"})
	require.NoError(t, err)
	require.NoError(t, r.Start())
	require.Eventually(t, func() bool {
		b, err := bulk.Get(t.Context(), pgdb.Of(s), id)
		return err == nil && b.Done >= 15 // three steps, all in one pass, since passes never overlap
	}, 2*time.Minute, 20*time.Millisecond)
	requirePromptStop(t, r)
	b, err := bulk.Get(t.Context(), pgdb.Of(s), id)
	require.NoError(t, err)
	require.Equal(t, dlq.BulkRunning, b.State)
}

func TestPassAdvancesEachBulkOperationByOneStep(t *testing.T) {
	t.Parallel()
	s, db := newStore(t)
	id := startBulk(t, s, db, 1500, 0)
	r, err := reaper.New(s, reaper.Config{})
	require.NoError(t, err)
	for range 2 {
		require.NoError(t, r.Pass(t.Context()))
	}
	b, err := bulk.Get(t.Context(), pgdb.Of(s), id)
	require.NoError(t, err)
	require.Equal(t, dlq.BulkDone, b.State)
	require.EqualValues(t, 1500, b.Jobs)
}

// The wait for the rate limit can be long, for example after a large tree.
func TestCancelledRateLimitedBulkOperationDoesNotBlockOthers(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	s, db := newStore(t)
	slow := startBulk(t, s, db, 2, 0.001)
	passes := make(chan reaper.Pass, 1)
	r, err := reaper.New(s, reaper.Config{Rescue: "@every 1s", OnPass: func(p reaper.Pass) {
		select {
		case passes <- p:
		default:
		}
	}})
	require.NoError(t, err)
	require.NoError(t, r.Start())
	for b := (&bulk.Bulk{}); b.Done == 0; {
		<-passes
		b, err = bulk.Get(t.Context(), pgdb.Of(s), slow)
		require.NoError(t, err)
	}
	by := store.By{Actor: "ann"}
	_, err = bulk.Cancel(t.Context(), pgdb.Of(s), slow, by)
	require.NoError(t, err)
	for range 3 { // seconds, in which it finds that there is nothing to do
		<-passes
	}
	next, err := bulk.Start(t.Context(), pgdb.Of(s), bulk.Spec{Kind: dlq.BulkRetry, Filter: deadletter.DeadFilter{All: true}}, by)
	require.NoError(t, err)
	for n, b := 0, next; b.State != dlq.BulkDone; n++ {
		require.Less(t, n, 10, "passes, one a second")
		<-passes
		b, err = bulk.Get(t.Context(), pgdb.Of(s), next.ID)
		require.NoError(t, err)
	}
	require.NoError(t, r.Stop(context.Background()))
}

// The blocked operation also reports which transaction it waits for.
func TestBulkOperationWaitingForALockDoesNotBlockOthers(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	s, db := newStore(t)
	locked := startBulk(t, s, db, 500, 0)
	tx, err := db.Pool.Begin(t.Context())
	require.NoError(t, err)
	defer func() { _ = tx.Rollback(context.Background()) }()
	_, err = tx.Exec(t.Context(), `SELECT FROM coppice.dead_jobs WHERE id <= 100 FOR UPDATE`)
	require.NoError(t, err)
	r, err := reaper.New(s, reaper.Config{Rescue: "@every 1s"})
	require.NoError(t, err)
	require.NoError(t, r.Start())
	until := func(id dlqtype.BulkID, is func(*bulk.Bulk) bool) {
		require.Eventually(t, func() bool {
			b, err := bulk.Get(t.Context(), pgdb.Of(s), id)
			return err == nil && is(b)
		}, 2*time.Minute, 20*time.Millisecond)
	}
	until(locked, func(b *bulk.Bulk) bool {
		return b.Jobs == 400 && strings.Contains(b.Why, "SELECT pg_terminate_backend(")
	})
	_, err = db.Pool.Exec(t.Context(), `INSERT INTO coppice.dead_jobs (id, root_id, state, kind, queue, reason, args)
		SELECT i, i, 'dead', 'job', 'other', 'fatal', '1' FROM generate_series(1001, 9000) i`)
	require.NoError(t, err)
	other, err := bulk.Start(t.Context(), pgdb.Of(s), bulk.Spec{Kind: dlq.BulkDelete, Filter: deadletter.DeadFilter{Queue: "other"}}, testActor())
	require.NoError(t, err)
	until(other.ID, func(b *bulk.Bulk) bool { return b.State == dlq.BulkDone })
	require.NoError(t, tx.Rollback(t.Context()))
	until(locked, func(b *bulk.Bulk) bool { return b.State == dlq.BulkDone && b.Jobs == 500 })
	require.NoError(t, r.Stop(context.Background()))
}
