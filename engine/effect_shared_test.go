package engine_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/tree"
)

// holdMarkers makes writes of step markers wait until release is called. The table marked gets the transaction of each.
func (k *fixture) holdMarkers() (release func()) {
	gate := k.insert(tree.New(task{}, tree.Queue("gate"))).ID
	k.exec(`CREATE TABLE marked (tx bigint);
		CREATE FUNCTION mark() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			PERFORM FROM coppice.jobs WHERE id = ` + gate.String() + ` FOR SHARE;
			INSERT INTO marked VALUES (txid_current());
			RETURN NEW;
		END $$;
		CREATE TRIGGER mark BEFORE UPDATE ON coppice.jobs FOR EACH ROW WHEN (NEW.effect IS NOT NULL) EXECUTE FUNCTION mark()`)
	return k.lock(gate)
}

func TestStepsOfDifferentJobsShareTransactions(t *testing.T) {
	t.Parallel()
	const jobs = 40
	k := newFixture(t)
	release, started := k.holdMarkers(), make(chan tree.ID, jobs)
	k.onTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		started <- job.ID
		return engine.Effect(ctx, engine.Once, "pay", func(context.Context) (int64, error) { return int64(job.ID), nil })
	})
	ids := k.insertNumbered(jobs)
	k.work(engine.WorkerConfig{})
	for range jobs {
		receive(t, started)
	}
	release()
	for _, id := range ids {
		k.await(id, tree.Completed)
	}
	require.Equal(t, jobs, one[int](k, `SELECT count(*) FROM coppice.history WHERE steps ->> 'pay' = id::text`))
	require.Less(t, one[int](k, `SELECT count(DISTINCT tx) FROM marked`), jobs)
}

func TestStepWhoseContextEndsDuringItsMarkerDoesNotStart(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	release, cancels := k.holdMarkers(), make(chan func(), 1)
	k.onTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		cancels <- cancel
		return nil, engine.Fatal(job.Effect(ctx, engine.Once, "pay", func(ctx context.Context) error { return ctx.Err() }))
	})
	id := k.insert(tree.New(task{})).ID
	k.work(engine.WorkerConfig{})
	k.waiting(1)
	receive(t, cancels)()
	release()
	require.Equal(t, tree.ReasonFatal, k.await(id, tree.Dead).Reason)
}

func TestStepWaitsForItsLockedJob(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	reached, locked := make(chan bool, 2), make(chan bool, 2)
	pause := func(context.Context) error {
		reached <- true
		<-locked
		return nil
	}
	k.onTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		_ = pause(ctx)
		return nil, job.Effect(ctx, engine.Once, "pay", pause)
	})
	id := k.insert(tree.New(task{})).ID
	k.work(engine.WorkerConfig{})
	for range 2 { // its beginning and its end
		receive(t, reached)
		commit := k.lock(id)
		locked <- true
		k.waiting(1)
		commit()
	}
	require.Equal(t, 1, k.await(id, tree.Completed).Attempt)
}
