package engine_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func TestHealthDistinguishesAnIdleWorkerFromOneWithoutADatabase(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	inside, resume := make(chan struct{}), make(chan struct{})
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) {
		close(inside)
		<-resume
		return nil, nil
	})
	w, err := engine.NewWorker(k.Client, k.reg, engine.WorkerConfig{Lease: time.Second})
	require.NoError(t, err)
	require.False(t, w.Health().Working)
	require.ErrorContains(t, w.Health().Err(), "not started")
	require.NoError(t, w.Start(t.Context()))
	require.Eventually(t, func() bool { return w.Health().Err() == nil }, testTimeout, time.Millisecond, "an idle worker is healthy")
	require.Eventually(t, func() bool { return w.Health().Listening }, testTimeout, time.Millisecond)
	r := k.insert(tree.New(task{}))
	receive(t, inside)
	require.Equal(t, 1, w.Health().Running)
	close(resume)
	k.await(r.ID, tree.Completed)
	require.Eventually(t, func() bool { return w.Health().Running+w.Health().Unwritten == 0 }, testTimeout, time.Millisecond)

	tx, err := k.db.Pool.Begin(t.Context())
	require.NoError(t, err)
	_, err = tx.Exec(t.Context(), "LOCK TABLE "+k.db.Schema+".workers") // blocks heartbeats
	require.NoError(t, err)
	require.Eventually(t, func() bool { return w.Health().Err() != nil }, testTimeout, time.Millisecond)
	require.ErrorContains(t, w.Health().Err(), "lease has expired")
	require.True(t, w.Health().Working)
	require.NoError(t, tx.Rollback(t.Context()))
	require.Eventually(t, func() bool { return w.Health().Err() == nil }, testTimeout, time.Millisecond)

	require.NoError(t, w.Stop(t.Context()))
	require.Error(t, w.Health().Err())
}
