package pipeline_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/pipeline"
	"github.com/coppicehq/coppice/tree"
)

func TestAwaitPassesOnItsInputAndThePayload(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	approved := pipeline.Await[string](k.total(), "approve", time.Hour, tree.Prompt("Publish?"))
	p := pipeline.Then(approved, "publish", func(_ context.Context, _ *job, in pipeline.Signal[int, string]) (string, error) {
		return fmt.Sprintf("%d words %s", in.Input, in.Payload), nil
	})
	send := func(id tree.ID, signal engine.Delivery) {
		signal.Name, signal.Actor = "approve", "test"
		_, err := k.SendSignal(k.ctx, id, signal)
		require.NoError(t, err)
	}
	early := k.insert(p.Node(Report{"a b"}, tree.MaxRunning(1)))
	send(early, engine.Delivery{Payload: "early"})
	k.work(registered(p))
	requireOutput(k, p, early, "2 words early")

	k.takeCalls()
	rejected := k.insert(p.Node(Report{"a"}, tree.MaxRunning(1)))
	send(rejected, engine.Delivery{Reject: true})
	step, _ := k.dead(rejected, tree.SignalKind)
	k.retry(step)
	send(rejected, engine.Delivery{})
	requireOutput(k, p, rejected, "1 words ")
	require.Equal(t, map[string]int{"list": 1, "count a": 1, "sum": 1}, k.takeCalls())
}

func TestStagesCompleteInTheirTransactions(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	lines := pipeline.Then(pipeline.New[Report](), "list", inTx(k, listLines))
	p := pipeline.Merge(pipeline.Each(lines, "count", inTx(k, countWords)), "sum", inTx(k, sum))
	k.work(registered(p))
	requireOutput(k, p, k.insert(p.Node(Report{"a b\nc\nd"}, tree.MaxRunning(1))), 4)
}

func TestAStreamCannotCompleteInATransaction(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	lines := pipeline.Stream(pipeline.New[Report](), "list", func(ctx context.Context, _ *job, _ engine.None, _ func(string, string) error) error {
		return pgx.BeginFunc(ctx, k.db.Pool, func(tx pgx.Tx) error {
			if _, err := tx.Exec(ctx, `CREATE TABLE listed ()`); err != nil {
				return err
			}
			return engine.CompleteTx(ctx, tx, engine.None{})
		})
	})
	p := pipeline.Merge(pipeline.Each(lines, "count", countWords), "sum", sum)
	k.work(registered(p))
	_, text := k.dead(k.insert(p.Node(Report{})), "report.list")
	require.Contains(t, text, "a Stream stage cannot complete in a transaction")
	var written bool
	require.NoError(t, k.db.Pool.QueryRow(t.Context(), `SELECT to_regclass('listed') IS NOT NULL`).Scan(&written))
	require.False(t, written)
}

// inTx completes a handler's job in a transaction and then fails, so that only the committed output can be used.
func inTx[In, Out any](k *fixture, f func(context.Context, *job, In) (Out, error)) func(context.Context, *job, In) (Out, error) {
	return func(ctx context.Context, j *job, in In) (none Out, err error) {
		out, err := f(ctx, j, in)
		if err == nil {
			err = pgx.BeginFunc(ctx, k.db.Pool, func(tx pgx.Tx) error { return engine.CompleteTx(ctx, tx, out) })
		}
		return none, errors.Join(err, errors.New("failed after the commit"))
	}
}
