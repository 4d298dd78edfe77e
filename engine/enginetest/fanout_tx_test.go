package enginetest_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/enginetest"
	"github.com/coppicehq/coppice/tree"
)

func TestAHandlerFansOutInItsTransaction(t *testing.T) {
	t.Parallel()
	pool := applicationPool(t)
	var db interface {
		Begin(context.Context) (pgx.Tx, error)
	}
	// The first attempt rolls back, the second is refused, and the third commits.
	reg := withTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		return nil, pgx.BeginFunc(ctx, db, func(tx pgx.Tx) error {
			child := tree.New(Mail{To: "ann"})
			switch job.Attempt {
			case 1:
				return errors.Join(engine.FanOutTx(ctx, tx, child), errors.New("rolled back"))
			case 2:
				child = child.With(tree.Dedup("taken"))
			}
			return engine.FanOutTx(ctx, tx, child)
		})
	})
	engine.MustFinalize(reg, func(_ context.Context, _ *engine.Job[task], kids *engine.Children) (any, error) {
		return kids.Completed, nil
	})
	run := func(env *enginetest.Env) {
		env.Insert(t, tree.New(Mail{}, tree.Dedup("taken"), tree.Delay(1000*time.Hour)))
		id := env.Insert(t, tree.New(task{}))
		for _, failure := range []string{"rolled back", "is held by"} {
			a := env.Step(t, id).Require(t, engine.StatusRetrying)
			require.ErrorContains(t, a.Err, failure)
			require.Empty(t, a.Children)
			env.Advance(t, time.Hour)
		}
		env.Inject(t, enginetest.OfKind("task"), enginetest.LoseWorker())
		env.Step(t, id).Require(t, engine.StatusFannedOut).Children.RequireOne(t, enginetest.Like(Mail{To: "ann"}))
		attempts := env.Drain(t, id)
		require.Equal(t, 1, enginetest.Result[int](t, attempts[len(attempts)-1]))
	}
	env := enginetest.New(t, reg, enginetest.Config{})
	db = env.Pool()
	run(env)
	require.ErrorContains(t, enginetest.Call(t, reg, tree.New(task{}), enginetest.Input{}).Err, "enginetest.Call has no database")

	tx := beginTx(t, pool)
	db = tx
	run(enginetest.New(t, reg, enginetest.Config{Tx: tx}))
}
