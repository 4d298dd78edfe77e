package schedule_test

import (
	"context"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/tree"
)

// tripCounter counts round trips in the *int that their context holds under tripsKey.
type (
	tripCounter struct{ storetest.Recorder }
	tripsKey    struct{}
)

func (*tripCounter) TraceQueryEnd(ctx context.Context, _ *pgx.Conn, _ pgx.TraceQueryEndData) {
	if trips, ok := ctx.Value(tripsKey{}).(*int); ok {
		*trips++
	}
}

func (c *tripCounter) TraceBatchEnd(ctx context.Context, conn *pgx.Conn, _ pgx.TraceBatchEndData) {
	c.TraceQueryEnd(ctx, conn, pgx.TraceQueryEndData{})
}

func TestATickAndASignalTakeThreeRoundTripsEach(t *testing.T) { //nolint:tparallel // scenarios runs the subtests in order
	t.Parallel()
	test := func(f *fixture, mode pgx.QueryExecMode) {
		config := f.db.Pool.Config()
		config.ConnConfig.Tracer, config.ConnConfig.DefaultQueryExecMode = new(tripCounter), mode
		pool, err := pgxpool.NewWithConfig(f.t.Context(), config)
		require.NoError(f.t, err)
		f.t.Cleanup(pool.Close)
		f.client, err = engine.NewClient(pool, engine.ClientConfig{})
		require.NoError(f.t, err)
		var idle, tick, signal int
		counting := func(trips *int) context.Context { return context.WithValue(f.t.Context(), tripsKey{}, trips) }

		_, err = f.Create(f.t.Context(), f.daily(schedule.Definition{Name: "s", Job: tree.New(note{})}), ann())
		require.NoError(f.t, err)
		_, err = f.process("").RunDue(f.t.Context()) // a client asks once whether it is on a cluster
		require.NoError(f.t, err)
		_, err = f.process("").RunDue(counting(&idle))
		require.NoError(f.t, err)
		f.travel(f.on(1).Add(time.Second))
		started, err := f.process("").RunDue(counting(&tick))
		require.NoError(f.t, err)
		require.Equal(f.t, 1, started)

		gated, err := f.client.Insert(f.t.Context(), tree.New(note{}).Add(tree.WaitFor("ok", time.Hour)))
		require.NoError(f.t, err)
		_, err = f.client.SendSignal(counting(&signal), gated.ID, engine.Delivery{Name: "ok", Actor: "ann"})
		require.NoError(f.t, err)
		require.Equal(f.t, []int{3, 3}, []int{tick - idle, signal})
	}
	scenarios(t, map[string]func(*fixture){
		"prepared": func(f *fixture) { test(f, pgx.QueryExecModeCacheStatement) },
		"exec":     func(f *fixture) { test(f, pgx.QueryExecModeExec) },
		"simple":   func(f *fixture) { test(f, pgx.QueryExecModeSimpleProtocol) },
	})
}
