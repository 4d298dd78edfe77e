package engine_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/tree"
)

func TestOutcomeHookReportsSkipsTransactionsAndReleases(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	o := observe(k.Client)
	const (
		skips = iota
		commits
		failsAfterCommit
		rollsBack
		blocks
	)
	started := make(chan struct{})
	k.onTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		if job.Args.N == blocks {
			close(started)
			<-ctx.Done()
			return nil, ctx.Err()
		}
		err := pgx.BeginFunc(ctx, k.db.Pool, func(tx pgx.Tx) error {
			if err := engine.CompleteTx(ctx, tx, 7); err != nil || job.Args.N != rollsBack {
				return err
			}
			return engine.RetryAfter(time.Hour, errors.New("rolled back"))
		})
		if job.Args.N == failsAfterCommit {
			return nil, engine.Fatal(errors.New("too late"))
		}
		return nil, err
	}, engine.Guard(func(_ context.Context, job *engine.Job[task]) (string, error) {
		if job.Args.N == skips {
			return "already sent", nil
		}
		return "", nil
	}))
	w := k.work(engine.WorkerConfig{})
	requireNext := func(id tree.ID, status engine.Status, text string, state tree.State) {
		t.Helper()
		got := receive(t, o.outcomes)
		require.Equal(t, []any{id, status, state}, []any{got.Job.ID, got.Status, k.state(id)})
		if text == "" {
			require.Empty(t, got.Error)
		}
		require.Contains(t, got.Error, text)
	}
	insert := func(n int) tree.ID { return k.insert(tree.New(task{n})).ID }

	requireNext(insert(skips), engine.StatusSkipped, "already sent", tree.Completed)
	requireNext(insert(commits), engine.StatusCompleted, "", tree.Completed)
	requireNext(insert(failsAfterCommit), engine.StatusCompleted, "", tree.Completed)
	requireNext(insert(rollsBack), engine.StatusRetrying, "rolled back", tree.Scheduled)

	id := insert(blocks)
	receive(t, started)
	now, cancel := context.WithCancel(t.Context())
	cancel()
	_ = w.Stop(now) // it may report that the grace period was cut short
	receive(t, w.Done())
	got := receive(t, o.outcomes)
	require.Equal(t, []any{id, engine.StatusReleased, tree.Ready}, []any{got.Job.ID, got.Status, k.state(id)})
	require.Empty(t, got.Failure)

	require.Empty(t, o.reasons(k, 0))
	require.Empty(t, o.outcomes, "each attempt is reported once")
}
