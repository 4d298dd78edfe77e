package engine_test

import (
	"context"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testpooler"
	"github.com/coppicehq/coppice/tree"
)

func TestCompleteTxWorksBehindPgBouncer(t *testing.T) {
	t.Parallel()
	port := testpooler.Start(t, testdb.New(t).URL, "server_reset_query = DISCARD ALL\nserver_reset_query_always = 1")
	k := newFixtureIn(t, environment{pool: viaPgBouncer(port, pgx.QueryExecModeExec)})
	complete := func(ctx context.Context) (any, error) {
		return nil, pgx.BeginFunc(ctx, k.Store().Pool(), func(tx pgx.Tx) error { return engine.CompleteTx(ctx, tx, "é") })
	}
	k.onTask(func(ctx context.Context, _ *engine.Job[task]) (any, error) { return complete(ctx) })
	k.onRoll(func(ctx context.Context, _ *engine.Job[roll], _ *engine.Children) (any, error) { return complete(ctx) })
	k.work(engine.WorkerConfig{PollOnly: true})
	k.await(k.insert(tree.New(roll{}).Add(tree.New(task{1}), tree.New(task{2}))).ID, tree.Completed)
}

func TestFanOutTxWorksBehindPgBouncer(t *testing.T) {
	t.Parallel()
	port := testpooler.Start(t, testdb.New(t).URL, "")
	k := newFixtureIn(t, environment{pool: viaPgBouncer(port, pgx.QueryExecModeExec)})
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) { return nil, nil })
	k.onRoll(func(ctx context.Context, _ *engine.Job[roll], kids *engine.Children) (any, error) {
		if kids.Completed == 4 {
			return nil, nil
		}
		return nil, pgx.BeginFunc(ctx, k.Store().Pool(), func(tx pgx.Tx) error {
			return engine.FanOutTx(ctx, tx, tree.New(task{1}, tree.Dedup("é")), tree.New(task{2}))
		})
	})
	k.work(engine.WorkerConfig{PollOnly: true})
	k.await(k.insert(tree.New(roll{}, tree.MaxAttempts(1)).Add()).ID, tree.Completed)
}
