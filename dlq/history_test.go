package dlq_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// errand is the job of the tests that run a worker.
type errand struct{}

func (errand) Kind() string { return "errand" }

// work runs a worker until no live job is left.
func (f *fixture) work(client *engine.Client, handlers *engine.Registry) {
	f.t.Helper()
	ctx := f.t.Context()
	queues := map[string]engine.QueueConfig{tree.DefaultQueue: {}, "bare": {}}
	worker, err := engine.NewWorker(client, handlers, engine.WorkerConfig{Queues: queues})
	require.NoError(f.t, err)
	require.NoError(f.t, worker.Start(ctx))
	require.Eventually(f.t, func() bool { return f.queryInt(liveSQL) == 0 }, time.Minute, 5*time.Millisecond)
	require.NoError(f.t, worker.Stop(ctx))
}

func (f *fixture) client() *engine.Client {
	f.t.Helper()
	client, err := engine.NewClient(f.db.Pool, engine.ClientConfig{})
	require.NoError(f.t, err)
	f.t.Cleanup(func() { require.NoError(f.t, client.Close(context.WithoutCancel(f.t.Context()))) })
	return client
}

// One queue keeps a history, and the other keeps none.
func TestRetriedJobKeepsItsHistoryRetention(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	_, err := f.store.SetHistoryRetention(t.Context(), "bare", new(time.Duration), testActor())
	require.NoError(t, err)
	handlers, client := engine.NewRegistry(), f.client()
	repaired := false // set while no worker runs
	engine.MustWork(handlers, func(context.Context, *engine.Job[errand]) (engine.None, error) {
		if repaired {
			return engine.None{}, nil
		}
		return engine.None{}, engine.Fatal(errors.New("the disk is full"))
	})
	var ids []tree.ID
	for _, queue := range []string{tree.DefaultQueue, "bare"} {
		for _, options := range [][]tree.Option{nil, {tree.KeepFor(0)}, {tree.KeepFor(3 * time.Hour)}} {
			got, err := client.Insert(t.Context(), tree.New(errand{}, append(options, tree.Queue(queue))...))
			require.NoError(t, err)
			ids = append(ids, got.ID)
		}
	}
	f.work(client, handlers)
	require.Equal(t, len(ids), f.queryInt(deadSQL))
	repaired = true
	got, err := f.Retry(t.Context(), testActor(), dlq.Options{}, ids...)
	require.NoError(t, err)
	require.Equal(t, len(ids), got.Jobs)
	f.work(client, handlers)
	require.Zero(t, f.queryInt(deadSQL))
	rows, err := f.db.Pool.Query(t.Context(), `SELECT id, coalesce(keep_ms, -1) FROM coppice.history`)
	require.NoError(t, err)
	kept := map[tree.ID]int64{}
	for rows.Next() {
		var id tree.ID
		var ms int64
		require.NoError(t, rows.Scan(&id, &ms))
		kept[id] = ms
	}
	require.NoError(t, rows.Err())
	hours := (3 * time.Hour).Milliseconds()
	require.Equal(t, map[tree.ID]int64{ids[0]: -1, ids[2]: hours, ids[5]: hours}, kept)
}

func TestRetryResetsMaxAge(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	handlers, client := engine.NewRegistry(), f.client()
	runs := 0 // changed by one handler at a time, and read while none runs
	engine.MustWork(handlers, func(context.Context, *engine.Job[errand]) (engine.None, error) {
		if runs++; runs < 3 {
			return engine.None{}, errors.New("not yet")
		}
		return engine.None{}, nil
	})
	got, err := client.Insert(t.Context(),
		tree.New(errand{}, tree.MaxAge(time.Hour), tree.WithBackoff(tree.Backoff{Base: time.Millisecond})))
	require.NoError(t, err)
	f.exec(`UPDATE coppice.jobs SET created_at = created_at - interval '2 days'`)
	f.work(client, handlers)
	letter, err := f.Get(t.Context(), got.ID)
	require.NoError(t, err)
	require.Equal(t, tree.ReasonAgeSpent, letter.Reason)
	_, err = f.Retry(t.Context(), testActor(), dlq.Options{}, got.ID)
	require.NoError(t, err)
	f.work(client, handlers)
	require.Zero(t, f.queryInt(deadSQL))
	require.Equal(t, 3, runs)
}

func TestGuardSkipsAnObsoleteRetriedJobAndRecordsWhy(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	handlers, client := engine.NewRegistry(), f.client()
	runs, skipReason := 0, ""
	engine.MustWork(handlers, func(context.Context, *engine.Job[errand]) (engine.None, error) {
		runs++
		return engine.None{}, engine.Fatal(errors.New("the mailbox is full"))
	}, engine.Guard(func(context.Context, *engine.Job[errand]) (string, error) { return skipReason, nil }))
	got, err := client.Insert(t.Context(), tree.New(errand{}))
	require.NoError(t, err)
	f.work(client, handlers)
	skipReason = "the customer has left"
	_, err = f.Retry(t.Context(), testActor(), dlq.Options{}, got.ID)
	require.NoError(t, err)
	f.work(client, handlers)
	require.Equal(t, 1, runs)
	row, err := f.store.Job(t.Context(), got.ID)
	require.NoError(t, err)
	require.True(t, row.Skipped)
	require.Equal(t, skipReason, row.Error)
}
