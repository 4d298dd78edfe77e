package dlq_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestRunFinishesABulkOperationAndReportsProgress(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.exec(`INSERT INTO coppice.dead_jobs (id, root_id, state, kind, queue, reason, args)
		SELECT i, i, 'dead', 'k', 'q', 'fatal', '1' FROM generate_series(1, 2500) i`)
	b, err := f.Start(t.Context(), testActor(), dlq.BulkSpec{Kind: dlq.BulkRetry, Filter: dlq.Filter{Queue: "q"}})
	require.NoError(t, err)
	require.Equal(t, "q", b.Filter.Queue)
	var seen []int64
	got, err := f.Run(t.Context(), b.ID, func(b dlq.Bulk) { seen = append(seen, b.Done) })
	require.NoError(t, err)
	require.Equal(t, []int64{1000, 2500}, seen)
	require.Equal(t, dlq.BulkDone, got.State)
	list, err := f.Bulks(t.Context(), 0, 0)
	require.NoError(t, err)
	require.Len(t, list, 1)
	_, err = f.Run(t.Context(), 99, nil)
	require.ErrorIs(t, err, dlq.ErrNoBulk)
	_, err = f.Start(t.Context(), testActor(), dlq.BulkSpec{Kind: dlq.BulkRetry})
	require.ErrorIs(t, err, dlq.ErrAll)
}

func TestAnotherRunContinuesAnInterruptedBulkOperation(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.exec(`INSERT INTO coppice.dead_jobs (id, root_id, state, kind, queue, reason, args)
		SELECT i, i, 'dead', 'k', 'q', 'fatal', '1' FROM generate_series(1, 1500) i`)
	b, err := f.Start(t.Context(), testActor(), dlq.BulkSpec{Kind: dlq.BulkDelete, Filter: dlq.Filter{All: true}})
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	_, err = f.Run(ctx, b.ID, func(dlq.Bulk) { cancel() })
	require.ErrorIs(t, err, context.Canceled)
	read, err := f.Bulk(t.Context(), b.ID)
	require.NoError(t, err)
	require.Equal(t, dlq.BulkRunning, read.State)
	require.EqualValues(t, 1000, read.Done)
	changed, err := f.Pause(t.Context(), testActor(), b.ID)
	require.NoError(t, err)
	require.True(t, changed)
	polled := make(chan struct{}, 1)
	ended := make(chan *dlq.Bulk)
	go func() {
		got, err := f.Run(t.Context(), b.ID, func(dlq.Bulk) {
			select {
			case polled <- struct{}{}:
			default:
			}
		})
		if err != nil {
			t.Error(err)
		}
		ended <- got
	}()
	<-polled
	changed, err = f.Resume(t.Context(), testActor(), b.ID)
	require.NoError(t, err)
	require.True(t, changed)
	got := <-ended
	require.Equal(t, dlq.BulkDone, got.State)
	require.EqualValues(t, 1500, got.Jobs)
	changed, err = f.Cancel(t.Context(), testActor(), b.ID)
	require.NoError(t, err)
	require.False(t, changed)
	require.Less(t, got.Took, time.Minute)
}

func TestRunNoticesCancellationWhileRateLimited(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.putRoots(2)
	b, err := f.Start(t.Context(), testActor(), dlq.BulkSpec{Kind: dlq.BulkRetry, Filter: dlq.Filter{All: true}, Pace: 0.001})
	require.NoError(t, err)
	ctx, stop := context.WithTimeout(t.Context(), 2*time.Minute)
	defer stop()
	got, err := f.Run(ctx, b.ID, func(b dlq.Bulk) {
		if b.Done == 1 && !b.State.Ended() {
			_, err := f.Cancel(ctx, testActor(), b.ID)
			require.NoError(t, err)
		}
	})
	require.NoError(t, err)
	require.Equal(t, dlq.BulkCancelled, got.State)
}
