package engine_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// queuedFanOuts runs n jobs in one slot while their fan-outs cannot be written, and returns once all but the first two wait
// for a batch. The child of each has its parent's N as its priority, and is rejected if that is 13.
func (k *fixture) queuedFanOuts(n int) (w *engine.Worker, ids []tree.ID, open func()) {
	k.t.Helper()
	k.exec(`CREATE FUNCTION gate() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			PERFORM pg_advisory_xact_lock_shared(1);
			IF new.priority = 13 THEN RAISE 'unlucky'; END IF;
			RETURN new;
		END $$;
		CREATE TRIGGER gate BEFORE INSERT ON coppice.jobs FOR EACH ROW WHEN (new.parent_id IS NOT NULL) EXECUTE FUNCTION gate()`)
	k.onTask(func(_ context.Context, job *engine.Job[task]) (any, error) {
		return nil, engine.FanOut(tree.New(task{}, tree.Queue("unserved"), tree.Priority(job.Args.N)))
	})
	w = k.work(engine.WorkerConfig{Queues: map[string]engine.QueueConfig{tree.DefaultQueue: {MaxRunning: 1}}})
	w.SetFanOutMaxWait(testTimeout)
	tx, err := k.db.Pool.Begin(k.t.Context())
	require.NoError(k.t, err)
	open = func() { _ = tx.Rollback(context.Background()) }
	k.t.Cleanup(open)
	_, err = tx.Exec(k.t.Context(), `SELECT pg_advisory_xact_lock(1)`)
	require.NoError(k.t, err)
	for i := range n {
		ids = append(ids, k.insert(tree.New(task{i}, tree.MaxAttempts(1))).ID)
	}
	k.eventually(func() bool { return w.QueuedFanOuts() == n-2 }, "the fan-outs are not queued")
	return w, ids, open
}

func TestSmallFanOutsLeaveTheirSlotAndShareATransaction(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	_, ids, open := k.queuedFanOuts(10)
	open()
	for _, id := range ids {
		k.await(id, tree.Waiting)
	}
	require.Equal(t, 3, one[int](k, `SELECT count(DISTINCT xmin::text) FROM coppice.jobs WHERE parent_id IS NOT NULL`))
}

func TestStopWritesQueuedFanOutsDespiteARejectedOne(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	w, ids, open := k.queuedFanOuts(16)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	require.ErrorContains(t, w.Stop(ended), "still writing outcomes")
	open()
	require.NoError(t, w.Stop(t.Context()))
	require.Equal(t, 15, one[int](k, `SELECT count(*) FROM coppice.jobs WHERE state = 'waiting'`))
	require.Contains(t, k.await(ids[13], tree.Dead).Error, "unlucky")
}
