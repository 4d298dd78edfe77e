package enginetest_test

import (
	"context"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/enginetest"
	"github.com/coppicehq/coppice/tree"
)

func TestOtherFeatures(t *testing.T) { //nolint:tparallel // the subtests share a schema
	t.Parallel()
	reg := handlers()
	env := enginetest.New(t, reg, enginetest.Config{})
	engine.MustWork(reg, func(ctx context.Context, _ *engine.Job[task]) (int, error) {
		return 0, pgx.BeginFunc(ctx, env.Pool(), func(tx pgx.Tx) error {
			if _, err := tx.Exec(ctx, "INSERT INTO payments DEFAULT VALUES"); err != nil {
				return err
			}
			return engine.CompleteTx(ctx, tx, 7)
		})
	})
	_, err := env.Pool().Exec(t.Context(), "CREATE TABLE payments ()")
	require.NoError(t, err)

	t.Run("a completion in a transaction is not repeated", func(t *testing.T) {
		env.Inject(t, enginetest.OfKind("task"), enginetest.LoseWorker(), enginetest.DeliverTwice())
		for range 3 {
			require.Equal(t, 7, enginetest.Result[int](t, env.Step(t, env.Insert(t, tree.New(task{})))))
		}
		require.Empty(t, env.Drain(t))
		var payments int
		require.NoError(t, env.Pool().QueryRow(t.Context(), "SELECT count(*) FROM payments").Scan(&payments))
		require.Equal(t, 3, payments)
	})
	t.Run("it needs a database", func(t *testing.T) {
		require.ErrorContains(t, enginetest.Call(t, reg, tree.New(task{}), enginetest.Input{}).Err, "enginetest.Call has no database")
	})
	t.Run("a signal arrives or times out", func(t *testing.T) {
		album := func() tree.ID { return env.Insert(t, tree.New(Album{}).Add(tree.WaitFor("size", 48*time.Hour))) }
		answered, ignored := album(), album()
		require.Contains(t, failure(t, func(t testing.TB) { env.Drain(t, answered) }), "waiting for the signal size")
		env.Advance(t, 47*time.Hour)
		_, err := env.Client().SendSignal(t.Context(), answered, engine.Delivery{Name: "size", Payload: 5, Actor: "test"})
		require.NoError(t, err)
		env.RunFor(t, 2*time.Hour)
		env.Tree(t, answered).RequireShape(t, "album completed result=5 \n coppice.signal completed")
		env.Tree(t, ignored).RequireShape(t, "album waiting \n coppice.signal dead reason=signal_timeout")
	})
	t.Run("a tree with a limit spans queues", func(t *testing.T) {
		album := env.Run(t, tree.New(Album{}, tree.MaxRunning(1)).Add(
			tree.New(Album{Photos: []string{"a", "b"}}, tree.Queue("x")), tree.New(Album{Photos: []string{"c"}}, tree.Queue("y"))))
		require.Equal(t, 300, enginetest.Result[int](t, album))
		enginetest.Jobs{album}.RequireOne(t, enginetest.OfKind("album", tree.MaxRunning(1)))
	})
}
