//go:build unix

package tenants

import (
	"context"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testcluster"
	"github.com/coppicehq/coppice/tree"
)

func TestClusterHandlerCompletesInATransactionOnItsNode(t *testing.T) {
	t.Parallel()
	c, ctx := withAccounts(t, "bigint"), t.Context()
	client, other, handlers := newClient(t, c.URL), c.TenantOn(1), engine.NewRegistry()
	engine.MustWork(handlers, func(ctx context.Context, job *engine.Job[storetest.Task]) (int, error) {
		for _, wrong := range []*pgxpool.Pool{c.Pool, c.Nodes[0].Pool} {
			assert.ErrorIs(t, pgx.BeginFunc(ctx, wrong, func(tx pgx.Tx) error { return engine.CompleteTx(ctx, tx, 1) }), engine.ErrWrongNode)
		}
		return 0, pgx.BeginFunc(ctx, job.Client().Store().Pool(), func(tx pgx.Tx) error {
			elsewhere := job.Client().ForTenant(other).Inserter
			if testcluster.IsCitus() {
				elsewhere = job.Client().ForTenant(other).InTx(tx)
			}
			for _, inserter := range []engine.Inserter{job.Client().InTx(tx), elsewhere} {
				if _, err := inserter.Insert(ctx, tree.New(storetest.Rare{})); err != nil {
					return err
				}
			}
			return engine.CompleteTx(ctx, tx, 2)
		})
	})
	worker := must(engine.NewWorker(client, handlers, engine.WorkerConfig{}))(t)
	require.NoError(t, worker.Start(ctx))
	defer func() { assert.NoError(t, worker.Stop(ctx)) }()
	id := must(client.ForTenant(c.TenantOn(2)).Insert(ctx, tree.New(storetest.Task{}, tree.MaxAttempts(1))))(t).ID
	assert.Equal(t, 2, must(engine.Wait[int](ctx, client, id))(t))
	assert.Equal(t, []int{1, 1}, counts(t, c, `kind = 'rare'`))
}

func TestClusterHandlerFansOutInATransactionOnItsNode(t *testing.T) {
	t.Parallel()
	c, ctx := withAccounts(t, "bigint"), t.Context()
	client, handlers := newClient(t, c.URL), engine.NewRegistry()
	engine.MustWork(handlers, func(ctx context.Context, job *engine.Job[storetest.Task]) (int, error) {
		fanOut := func(tx pgx.Tx) error { return engine.FanOutTx(ctx, tx, tree.New(storetest.Rare{})) }
		assert.ErrorIs(t, pgx.BeginFunc(ctx, c.Pool, fanOut), engine.ErrWrongNode)
		return 0, pgx.BeginFunc(ctx, job.Client().Store().Pool(), fanOut)
	})
	engine.MustWork(handlers, func(context.Context, *engine.Job[storetest.Rare]) (int, error) { return 0, nil })
	engine.MustFinalize(handlers, func(_ context.Context, _ *engine.Job[storetest.Task], kids *engine.Children) (int, error) {
		return kids.Completed, nil
	})
	worker := must(engine.NewWorker(client, handlers, engine.WorkerConfig{}))(t)
	require.NoError(t, worker.Start(ctx))
	defer func() { assert.NoError(t, worker.Stop(ctx)) }()
	id := must(client.ForTenant(c.TenantOn(2)).Insert(ctx, tree.New(storetest.Task{}, tree.MaxAttempts(1))))(t).ID
	assert.Equal(t, 1, must(engine.Wait[int](ctx, client, id))(t))
}
