package engine_test

import (
	"context"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/encryption"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// endless is a job that runs until its test ends.
type endless struct{}

func (endless) Kind() string { return "endless" }

// workBesideEndlessJobs starts a fair worker, and returns when another share has all slots but one. It takes that too, if it can.
func (k *fixture) workBesideEndlessJobs() {
	started := make(chan struct{}, 20)
	engine.MustWork(k.reg, func(context.Context, *engine.Job[endless]) (any, error) {
		started <- struct{}{}
		<-k.t.Context().Done()
		return nil, nil
	})
	for range cap(started) {
		k.insert(tree.New(endless{}, tree.Share("slow")))
	}
	k.setFair(true)
	k.work(withSlots(4)).NeverTimeOutSlots()
	for range 3 {
		receive(k.t, started)
	}
}

func TestShareKeepsItsSlotHoweverItsJobsEnd(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k, ctx := newFixture(t), t.Context()
	keys, err := encryption.NewKeyring(encryption.Key{ID: "k", Secret: make([]byte, encryption.KeySize)})
	require.NoError(t, err)
	k.Client, err = engine.NewClient(k.db.Pool, engine.ClientConfig{Codec: keys})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, k.Close(context.Background())) })
	type attempt struct {
		id  tree.ID
		end chan func(context.Context) error
	}
	attempts := make(chan attempt, 100)
	k.onTask(func(handling context.Context, job *engine.Job[task]) (any, error) {
		a := attempt{job.ID, make(chan func(context.Context) error, 1)}
		attempts <- a
		select {
		case end := <-a.end:
			return nil, end(handling)
		case <-handling.Done():
			return nil, handling.Err()
		case <-ctx.Done():
			return nil, nil
		}
	})
	require.NoError(t, k.Store().SetLimit(ctx, "l", store.Limit{MaxRunning: 1}, me()))
	for range 20 {
		k.insert(tree.New(task{}, tree.Share("quick"), tree.Limit("l")))
	}
	k.workBesideEndlessJobs()

	letters, running := dlq.New(k.Store()), receive(t, attempts)
	next := func() tree.ID {
		t.Helper()
		ended := running.id
		running = receive(t, attempts)
		return ended
	}
	endWith := func(err error) tree.ID {
		t.Helper()
		running.end <- func(context.Context) error { return err }
		return next()
	}
	endWith(errBoom)
	endWith(engine.Snooze(time.Hour))
	running.end <- func(ctx context.Context) error {
		return pgx.BeginFunc(ctx, k.db.Pool, func(tx pgx.Tx) error { return engine.CompleteTx(ctx, tx, 1) })
	}
	k.await(next(), tree.Completed)
	require.NoError(t, storetest.ErrorOf(k.Cancel(ctx, running.id, store.ScopeTree, me())))
	k.await(next(), tree.Cancelled)
	require.NoError(t, storetest.ErrorOf(k.RescueJob(ctx, running.id, me())))
	next()
	require.NoError(t, storetest.ErrorOf(k.Hold(ctx, running.id, store.ScopeTree, me())))
	endWith(errBoom)
	successor := one[tree.ID](k, `SELECT min(id) FROM coppice.jobs WHERE kind = 'task' AND attempt = 0 AND state = 'ready'`)
	require.NoError(t, storetest.ErrorOf(k.Hold(ctx, successor, store.ScopeTree, me())))
	require.NoError(t, storetest.ErrorOf(letters.Retry(ctx, me(), dlq.Options{}, endWith(engine.Fatal(errBoom)))))
	require.NoError(t, storetest.ErrorOf(letters.Delete(ctx, me(), endWith(engine.Fatal(errBoom)))))
	endWith(engine.Fatal(errBoom))
	k.exec(`UPDATE coppice.dead_jobs SET failed_at = failed_at - interval '10 years'`)
	require.NoError(t, storetest.ErrorOf(letters.SetRetention(ctx, me(), tree.DefaultQueue, time.Hour)))
	require.NoError(t, storetest.ErrorOf(deadletter.PurgeDead(ctx, pgdb.Of(k.Store()), tree.DefaultQueue, 10)))
	require.Zero(t, one[int](k, `SELECT count(*) FROM coppice.dead_jobs`))
	endWith(nil)
}

func TestReopenedTreeOfBatchJobsKeepsItsSlot(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k, ran := newFixture(t), make(chan struct{})
	root := tree.NewGroup(tree.MaxRunning(1), tree.OnDead(tree.Proceed))
	for range 5 {
		root.Add(tree.New(task{}))
	}
	r := k.insert(root)
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) { return nil, engine.Fatal(errBoom) })
	failing := k.work(withSlots(1))
	k.await(r.ID, tree.Completed)
	require.NoError(t, failing.Stop(t.Context()))
	require.NoError(t, storetest.ErrorOf(dlq.New(k.Store()).Retry(t.Context(), me(), dlq.Options{Reopen: true}, r.IDs[1:]...)))

	k.reg = engine.NewRegistry()
	k.onBatch(whenFull(2), func(ctx context.Context, jobs taskBatch) (taskResults, error) {
		select {
		case ran <- struct{}{}:
		case <-t.Context().Done():
		}
		return echoBatch(ctx, jobs)
	})
	k.workBesideEndlessJobs()
	for range r.IDs[1:] {
		receive(t, ran)
	}
	for _, id := range r.IDs[1:] { // no slot is kept for the root, which is not a successor under the limit
		k.await(id, tree.Completed)
	}
}
