package dlq_test

import (
	"context"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/notify"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

func TestRetentionAndFloorCanBeSetAndRemoved(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	settings := func() (keep, floor *time.Duration) {
		t.Helper()
		r, err := f.store.Retention(t.Context(), "q")
		require.NoError(t, err)
		return r.Dead, r.DeadFloor
	}
	for _, set := range []func(context.Context, dlq.By, string, time.Duration) (bool, error){f.SetFloor, f.SetRetention} {
		changed, err := set(t.Context(), testActor(), "q", time.Hour)
		require.NoError(t, err)
		require.True(t, changed)
	}
	keep, floor := settings()
	require.Equal(t, time.Hour, *keep)
	require.Equal(t, time.Hour, *floor)
	var short *dlqtype.FloorError
	_, err := f.SetRetention(t.Context(), testActor(), "q", time.Minute)
	require.ErrorAs(t, err, &short)

	_, err = f.KeepForEver(t.Context(), testActor(), "q")
	require.NoError(t, err)
	_, err = f.SetFloor(t.Context(), testActor(), "q", 0)
	require.NoError(t, err)
	keep, floor = settings()
	require.Nil(t, keep)
	require.Nil(t, floor)
}

func TestWakeNotifiesWorkersAfterACommittedRetry(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putTrees(1)
	ctx, stop := context.WithCancel(t.Context())
	ready, woken, ended := make(chan struct{}), make(chan string, 1), make(chan error, 1)
	go func() {
		ended <- notify.Listen(ctx, pgdb.Of(f.store), notify.Handlers{
			Ready: func() { close(ready) }, Wake: func(queue string) { woken <- queue },
			Changed: func(string) {}, Directives: func(tree.WorkerID) {},
		})
	}()
	<-ready
	var got *dlq.Retried
	require.NoError(t, pgx.BeginFunc(t.Context(), f.db.Pool, func(tx pgx.Tx) (err error) {
		got, err = f.InTx(tx).Retry(t.Context(), testActor(), dlq.Options{}, 10)
		return err
	}))
	require.NoError(t, f.Wake(t.Context(), got))
	require.Equal(t, "q", <-woken)
	stop()
	require.ErrorIs(t, <-ended, context.Canceled)
}
