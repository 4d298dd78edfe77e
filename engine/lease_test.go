package engine_test

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestHandlerDecisionAfterLeaseExpiryIsRecordedUnlessTheJobWasRescued(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	ways := []struct {
		err  error
		want tree.State // Completed: by a second run
		ran  atomic.Bool
		id   tree.ID
	}{
		{err: engine.Fatal(errBoom), want: tree.Dead},
		{err: engine.Cancel(errBoom), want: tree.Cancelled},
		{err: engine.Snooze(time.Hour), want: tree.Scheduled},
		{err: engine.FanOut(tree.New(task{}, tree.Queue("unserved"))), want: tree.Waiting},
		{err: engine.Fatal(context.Canceled), want: tree.Completed},
		{err: engine.RetryAfter(time.Hour, errBoom), want: tree.Completed},
		{err: errBoom, want: tree.Completed},
	}
	started := make(chan struct{}, len(ways))
	k.onTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		if ways[job.Args.N].ran.Swap(true) {
			return nil, nil
		}
		started <- struct{}{}
		<-ctx.Done()
		return nil, ways[job.Args.N].err
	})
	w := k.work(engine.WorkerConfig{})
	for i := range ways {
		ways[i].id = k.insert(tree.New(task{i}, tree.OnLost(tree.LostDeadLetter), tree.MaxAttempts(1))).ID
		receive(t, started)
	}
	w.ExpireLease()
	k.eventually(func() bool {
		w.HeartbeatSoon()
		return one[int](k, `SELECT count(*) FROM coppice.jobs WHERE queue <> 'unserved' AND state IN ('ready', 'running')`) == 0
	}, "the jobs do not end")
	for i := range ways {
		require.Equal(t, ways[i].want, k.state(ways[i].id), "way %d", i)
	}
}

// failFirst fails the first n matching row changes, like a server that is short of resources.
func (k *fixture) failFirst(n int, change, when string) {
	k.t.Helper()
	k.exec(fmt.Sprintf(`CREATE SEQUENCE tries;
		CREATE FUNCTION fail() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			IF nextval('tries') <= %d THEN RAISE insufficient_resources; END IF;
			RETURN new;
		END $$;
		CREATE TRIGGER fail BEFORE %s FOR EACH ROW WHEN (%s) EXECUTE FUNCTION fail()`, n, change, when))
}

// TestFailedHeartbeatIsRetriedBeforeTheNextIsDue fails more heartbeats than are due within a lease.
func TestFailedHeartbeatIsRetriedBeforeTheNextIsDue(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) { return nil, nil })
	k.failFirst(4, "UPDATE ON coppice.workers", "true")
	var log logText
	k.work(engine.WorkerConfig{Logger: slog.New(slog.NewTextHandler(&log, nil))}).HeartbeatSoon()
	k.eventually(func() bool { return log.count("the lease is renewed again") == 1 }, "no heartbeat")
	require.Zero(t, log.count("handlers are cancelled"))
}

func TestRetriesOfFanOutsAndStepsDoNotFloodTheLog(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for line, when := range map[string]string{
		"fan-out not written yet": "new.state = 'waiting'", "start of a once-only step": "new.effect IS NOT NULL",
	} {
		t.Run(line, func(t *testing.T) {
			t.Parallel()
			k := newFixture(t)
			k.onTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
				if err := job.Effect(ctx, engine.Once, "charge", func(context.Context) error { return nil }); err != nil {
					return nil, err
				}
				return nil, engine.FanOut(tree.New(task{}, tree.Queue("unserved")))
			})
			k.failFirst(3, "UPDATE ON coppice.jobs", when)
			var log logText
			k.work(engine.WorkerConfig{Logger: slog.New(slog.NewTextHandler(&log, nil))})
			k.await(k.insert(tree.New(task{})).ID, tree.Waiting)
			require.Equal(t, 1, log.count(line))
		})
	}
}

func TestLeaseIsRenewedWithOneUpdateHoweverManyJobsRun(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	const jobs = 20
	started := make(chan struct{}, jobs)
	k.onTask(func(ctx context.Context, _ *engine.Job[task]) (any, error) {
		started <- struct{}{}
		<-ctx.Done()
		return nil, nil
	})
	k.exec(`CREATE TABLE updates (tab name);
		CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO updates VALUES (TG_TABLE_NAME); RETURN NULL; END $$;
		CREATE TRIGGER note AFTER UPDATE ON coppice.workers FOR EACH ROW EXECUTE FUNCTION note();
		CREATE TRIGGER note AFTER UPDATE ON coppice.jobs FOR EACH ROW EXECUTE FUNCTION note()`)
	const every = 100 * time.Millisecond
	began := time.Now()
	k.work(engine.WorkerConfig{Lease: time.Hour, RenewInterval: every, Grace: -1})
	for range jobs {
		k.insert(tree.New(task{}))
		receive(t, started)
	}
	updates := func(table string) int { return one[int](k, `SELECT count(*) FROM updates WHERE tab = $1`, table) }
	ofJobs, ofWorkers := updates("jobs"), updates("workers")
	k.eventually(func() bool { return updates("workers") >= ofWorkers+5 }, "too few heartbeats")
	require.Equal(t, ofJobs, updates("jobs"))
	require.LessOrEqual(t, updates("workers"), int(time.Since(began)/every)+1)
}

// TestLimitOfOneHasOneValidHolderWhenWorkersFreeze expires the lease of a frozen handler 20 times, and lets it continue
// beside its successor.
func TestLimitOfOneHasOneValidHolderWhenWorkersFreeze(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	require.NoError(t, k.Store().SetLimit(t.Context(), "one", store.Limit{MaxRunning: 1}, me()))
	type holder struct {
		*engine.JobInfo
		thaw func()
	}
	holders := make(chan holder, 100)
	k.onTask(func(_ context.Context, job *engine.Job[task]) (any, error) {
		frozen, thaw := context.WithCancel(t.Context())
		defer thaw()
		holders <- holder{job.JobInfo, thaw}
		<-frozen.Done()
		return job.FencingToken(), nil
	})
	k.exec(`CREATE FUNCTION frozen() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RETURN old; END $$;
		CREATE TRIGGER frozen BEFORE UPDATE ON coppice.workers FOR EACH ROW WHEN (old.expires_at = '-infinity') EXECUTE FUNCTION frozen()`)
	for range 2 {
		k.insert(tree.New(task{}, tree.Limit("one"), tree.MaxAttempts(100)))
		k.work(engine.WorkerConfig{Lease: time.Hour, PollInterval: 20 * time.Millisecond})
	}
	old, highest := receive(t, holders), map[tree.ID]int64{}
	for range 20 {
		highest[old.ID] = old.FencingToken()
		k.exec(`UPDATE coppice.workers SET expires_at = '-infinity' WHERE id IN (SELECT worker_id FROM coppice.jobs)`)
		k.eventually(func() bool { // a rescue skips the row while a heartbeat has it locked
			rescued, _ := lease.Rescue(t.Context(), pgdb.Of(k.Store()), 10)
			return rescued.Retried == 1
		}, "nothing was rescued")
		next := receive(t, holders)
		require.Greater(t, next.FencingToken(), highest[next.ID])
		require.ErrorIs(t, old.SetProgress(t.Context(), 1, nil), engine.ErrClaimLost)
		old.thaw()
		require.Equal(t, []int64{next.FencingToken()},
			one[[]int64](k, `SELECT array_agg(claim_seq) FROM coppice.jobs WHERE state = 'running'`))
		old = next
	}
	require.Empty(t, holders)
	old.thaw()
	require.Equal(t, fmt.Sprint(old.FencingToken()), string(k.await(old.ID, tree.Completed).Result))
}
