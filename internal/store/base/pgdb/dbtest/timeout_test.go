package dbtest_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/store"
)

func TestWithPatienceLimitsEachTransactionSeparately(t *testing.T) {
	t.Parallel()
	pool, err := pgxpool.New(t.Context(), "")
	require.NoError(t, err)
	pool.Close() // transactions fail without I/O, which a fake clock needs
	st, err := store.New(pool, "")
	require.NoError(t, err)
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := pgdb.Of(st).WithTxTimeout(t.Context(), 2*time.Second)
		defer stop()
		for range 5 {
			time.Sleep(time.Second)
			_, err := retention.BeginPass(ctx, pgdb.Of(st), "rescue", "host", 1, true)
			require.True(t, pgdb.IsPoolClosed(err), err)
		}
		require.NoError(t, ctx.Err())
		<-ctx.Done()
		require.ErrorIs(t, context.Cause(ctx), pgdb.ErrNoResponse)
	})
}
