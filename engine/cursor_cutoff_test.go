package engine_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// A trigger stands in for millions of dead index entries: claims from the front are slow, and cut off once a job has been claimed.
func TestAQueueGoesOnWhenClaimsFromItsFrontAreCutOff(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	started := k.starts()
	k.exec(`CREATE SEQUENCE looks;
		CREATE FUNCTION long_front() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			IF current_query() LIKE '%picked AS%' AND current_query() NOT LIKE '%only_id%' THEN
				PERFORM pg_sleep(0.1);
				IF nextval('looks') > 1 THEN RAISE query_canceled; END IF;
			END IF;
			RETURN NULL;
		END $$;
		CREATE TRIGGER long_front BEFORE UPDATE ON coppice.jobs EXECUTE FUNCTION long_front()`)
	k.insert(tree.New(task{1}))
	k.work(engine.WorkerConfig{})
	require.Equal(t, 1, receive(t, started))
	k.eventually(func() bool { return one[int](k, `SELECT last_value FROM looks`) > 1 }, "no claim is cut off")
	k.insert(tree.New(task{2}))
	require.Equal(t, 2, receive(t, started))
}

// A full search that finds the queue at its limit sees no job, so a cursor would pass the first job over again and again.
func TestALimitedQueueKeepsItsOrderThoughItsClaimsAreSlow(t *testing.T) {
	t.Parallel()
	const jobs = 8
	k := newFixture(t)
	_, err := k.Store().LimitQueue(t.Context(), tree.DefaultQueue, 1, store.By{Actor: "test"})
	require.NoError(t, err)
	k.exec(`CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			IF current_query() LIKE '%WITH room AS%' AND current_query() NOT LIKE '%only_id%' THEN PERFORM pg_sleep(0.02); END IF;
			RETURN NULL;
		END $$;
		CREATE TRIGGER slow BEFORE UPDATE ON coppice.jobs EXECUTE FUNCTION slow()`)
	started, resume := make(chan int, jobs), make(chan struct{})
	defer close(resume)
	engine.MustWork(k.reg, func(_ context.Context, job *engine.Job[task]) (engine.None, error) {
		started <- job.Args.N
		<-resume
		return engine.None{}, nil
	})
	for n := range jobs {
		k.insert(tree.New(task{n}))
	}
	k.work(engine.WorkerConfig{PollInterval: time.Hour})
	require.Zero(t, receive(t, started))
	for n := jobs - 1; n > 0; n-- {
		k.exec(`UPDATE coppice.jobs SET run_at = now() - interval '1 day' WHERE (args ->> 'n')::int = $1`, n)
		resume <- struct{}{}
		require.Equal(t, n, receive(t, started))
	}
}
