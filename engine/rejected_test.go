package engine_test

import (
	"context"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/store/upkeep/integrity"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// TestRejectedOutcomeBlocksNoOther corrupts the tables, so that one of many concurrent outcomes cannot be written.
func TestRejectedOutcomeBlocksNoOther(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	resume := make(chan struct{})
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) {
		<-resume
		return 1, nil
	})
	k.onRoll(func(_ context.Context, _ *engine.Job[roll], kids *engine.Children) (any, error) {
		return kids.Completed, nil
	})
	w := k.begin(engine.WorkerConfig{})
	root := tree.New(roll{})
	for range 50 {
		root.Add(tree.New(task{}))
	}
	r := k.insert(root)
	k.eventually(func() bool {
		return one[int](k, `SELECT count(*) FROM coppice.jobs WHERE state = 'running'`) == 50
	}, "the children do not run")
	damaged := r.IDs[20]
	k.exec(`INSERT INTO coppice.results (parent_id, child_id, round, kind, value) VALUES ($1, $2, 1, 'task', '0')`, int64(r.ID),
		int64(damaged))
	close(resume)
	k.eventually(func() bool {
		return one[int](k, `SELECT pending FROM coppice.jobs WHERE id = $1`, int64(r.ID)) == 1
	}, "the others are not written")
	require.Equal(t, tree.Running, k.state(damaged))
	report, err := k.Store().Check(t.Context(), store.CheckOptions{})
	require.NoError(t, err)
	require.Len(t, report.Findings, 1)
	require.Equal(t, integrity.EarlyResult, report.Findings[0].Invariant)
	require.Equal(t, damaged, report.Findings[0].Rows[0].Job, "the check names the job")

	// The worker can stop, and once the damage is repaired the job runs again.
	require.ErrorIs(t, w.Stop(t.Context()), engine.ErrUnrecorded)
	k.exec(`DELETE FROM coppice.results WHERE child_id = $1`, int64(damaged))
	k.exec(`UPDATE coppice.workers SET expires_at = now() - interval '1 second'`)
	_, err = lease.Rescue(t.Context(), pgdb.Of(k.Store()), 10)
	require.NoError(t, err)
	k.work(engine.WorkerConfig{})
	require.Equal(t, "50", string(k.await(r.ID, tree.Completed).Result))
}

// TestStatementTimeoutShrinksBatches makes every row so slow that a large batch is cancelled. The timeout applies only
// to the worker, and is long enough for any other statement on a busy machine.
func TestStatementTimeoutShrinksBatches(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	k.exec(`CREATE FUNCTION slow_rows() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
		PERFORM pg_sleep(0.02);
		RETURN new;
	END $$`)
	k.exec(`CREATE TRIGGER slow_rows BEFORE UPDATE ON coppice.jobs FOR EACH ROW EXECUTE FUNCTION slow_rows()`)
	k.exec(`CREATE TRIGGER slow_rows AFTER INSERT ON coppice.history FOR EACH ROW EXECUTE FUNCTION slow_rows()`)
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) { return nil, nil })
	nodes := make([]*tree.Node, 100)
	for i := range nodes {
		nodes[i] = tree.New(task{i})
	}
	_, err := k.InsertMany(t.Context(), nodes...)
	require.NoError(t, err)

	k.withShortTimeout().work(engine.WorkerConfig{Queues: slots(100)})
	k.eventually(func() bool {
		return one[int](k, `SELECT count(*) FROM coppice.history WHERE attempt = 1`) == len(nodes)
	}, "the jobs are not done")
}

// withShortTimeout returns the fixture with a client whose statement timeout is one second.
func (k *fixture) withShortTimeout() *fixture {
	k.t.Helper()
	return k.limited("statement_timeout", "1s")
}

// limited returns the fixture with a client whose connections have the given setting.
func (k *fixture) limited(setting, value string) *fixture {
	k.t.Helper()
	config := k.db.Pool.Config()
	config.ConnConfig.RuntimeParams[setting] = value
	pool, err := pgxpool.NewWithConfig(k.t.Context(), config)
	require.NoError(k.t, err)
	k.t.Cleanup(pool.Close)
	other := *k
	other.Client, err = engine.NewClient(pool, engine.ClientConfig{Logger: slog.New(slog.NewTextHandler(logOf(k.t), nil))})
	require.NoError(k.t, err)
	k.t.Cleanup(func() { require.NoError(k.t, other.Close(context.Background())) })
	return &other
}

// TestOutcomeThatTimesOutAloneBlocksNoOther makes one outcome exceed the statement timeout until the worker stops.
func TestOutcomeThatTimesOutAloneBlocksNoOther(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	k.exec(`CREATE FUNCTION slow_rows() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
		PERFORM pg_sleep(3);
		RETURN new;
	END $$`)
	k.exec(`CREATE TRIGGER slow_rows AFTER INSERT ON coppice.history FOR EACH ROW
		WHEN ('slow' = ANY (new.tags)) EXECUTE FUNCTION slow_rows()`)
	ran := make(chan struct{}, 1)
	k.onTask(func(_ context.Context, job *engine.Job[task]) (any, error) {
		if job.Args.N == 0 {
			ran <- struct{}{}
		}
		return nil, nil
	})
	slow := k.insert(tree.New(task{}, tree.Tags("slow"))).ID
	w := k.withShortTimeout().begin(engine.WorkerConfig{})
	receive(t, ran)
	k.await(k.insert(tree.New(task{1})).ID, tree.Completed)
	require.Equal(t, tree.Running, k.state(slow))
	k.exec(`DROP TRIGGER slow_rows ON coppice.history`)
	require.NoError(t, w.Stop(t.Context()), "it is not tried again")
	require.Equal(t, tree.Completed, k.state(slow))
}

// TestOutcomeCancelledOnceIsRetriedAtOnce combines two faults: the first try breaks the connection, and the second is
// cancelled.
func TestOutcomeCancelledOnceIsRetriedAtOnce(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	k.exec(`CREATE SEQUENCE tries`)
	k.exec(`CREATE FUNCTION fail() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
		CASE nextval('tries')
			WHEN 1 THEN PERFORM pg_terminate_backend(pg_backend_pid());
			WHEN 2 THEN RAISE 'it takes too long' USING ERRCODE = 'query_canceled';
			ELSE
		END CASE;
		RETURN new;
	END $$`)
	k.exec(`CREATE TRIGGER fail AFTER INSERT ON coppice.history FOR EACH ROW EXECUTE FUNCTION fail()`)
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) { return nil, nil })
	var log logText
	k.work(engine.WorkerConfig{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	k.await(k.insert(tree.New(task{})).ID, tree.Completed)
	require.Equal(t, 1, log.count("outcomes not written yet"))
	require.Zero(t, log.count("rejects an outcome"), "the outcome was deferred")
}

func TestWorkerWhoseRowIsGoneClaimsNothingUntilItRegistersAgain(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) { return nil, nil })
	w := k.work(engine.WorkerConfig{Lease: time.Hour}) // no heartbeat is scheduled during the test
	first := w.ID()
	k.exec(`DELETE FROM coppice.workers`)
	for n := range 20 {
		row := k.await(k.insert(tree.New(task{n})).ID, tree.Completed)
		require.Equal(t, 1, row.Attempt)
		require.Equal(t, one[tree.WorkerID](k, `SELECT id FROM coppice.workers`), row.WorkerID)
		require.NotEqual(t, first, row.WorkerID)
	}
}

// TestLostClaimIsReleasedWhileOtherQueuesAreBusy claims a job in the worker's name, like a claim whose response was
// lost, while its other queues almost always have a claim in flight.
func TestLostClaimIsReleasedWhileOtherQueuesAreBusy(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	k.exec(`CREATE FUNCTION slow_rows() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
		PERFORM pg_sleep(0.3);
		RETURN new;
	END $$`)
	k.exec(`CREATE TRIGGER slow_rows BEFORE UPDATE ON coppice.jobs FOR EACH ROW
		WHEN (new.queue ^@ 'busy' AND new.state = 'running') EXECUTE FUNCTION slow_rows()`)
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) {
		time.Sleep(60 * time.Millisecond) // too long for the worker to prefetch
		return nil, nil
	})
	queues := map[string]engine.QueueConfig{tree.DefaultQueue: {}}
	nodes := make([]*tree.Node, 500)
	for i := range nodes {
		queue := fmt.Sprint("busy", i%5)
		queues[queue] = engine.QueueConfig{MaxRunning: 1}
		nodes[i] = tree.New(task{i}, tree.Queue(queue))
	}
	_, err := k.InsertMany(t.Context(), nodes...)
	require.NoError(t, err)
	lost := k.insert(tree.New(roll{})).ID // which the worker has no handler for
	w := k.work(engine.WorkerConfig{Lease: time.Second, Queues: queues})
	k.eventually(func() bool { // a claim finds nothing while the short lease is expired
		got, err := storetest.Claim(t.Context(), k.Store(),
			storetest.Request{Request: claim.Request{WorkerID: w.ID(), Queue: tree.DefaultQueue, Limit: 1, WorkKinds: []string{"roll"}}})
		return err == nil && len(got.Jobs) == 1 && got.Jobs[0].Attempt == 1
	}, "the job is not claimed")
	require.Zero(t, k.await(lost, tree.Ready).Attempt, "no attempt is used")
	require.Positive(t, one[int](k, `SELECT count(*) FROM coppice.jobs WHERE queue ^@ 'busy'`), "the others were busy all the time")
}

// TestPrefetchedJobsAreReleasedWhenTheSlotsAreStuck runs jobs so short that the worker prefetches, and then one that
// does not end.
func TestPrefetchedJobsAreReleasedWhenTheSlotsAreStuck(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for of, group := range map[string]func(int) []tree.Option{
		"no groups":   func(int) []tree.Option { return nil },
		"many groups": func(n int) []tree.Option { return []tree.Option{tree.Group(fmt.Sprint(n % 300))} },
	} {
		t.Run(of, func(t *testing.T) {
			t.Parallel()
			requirePrefetchedReleased(t, group)
		})
	}
}

func requirePrefetchedReleased(t *testing.T, group func(int) []tree.Option) {
	t.Helper()
	k := newFixture(t)
	stuck, resume := make(chan struct{}), make(chan struct{})
	k.onTask(func(_ context.Context, job *engine.Job[task]) (any, error) {
		if job.Args.N == 300 {
			close(stuck)
			<-resume
		}
		return nil, nil
	})
	nodes := make([]*tree.Node, 600)
	for i := range nodes {
		nodes[i] = tree.New(task{i}, group(i)...)
	}
	_, err := k.InsertMany(t.Context(), nodes...)
	require.NoError(t, err)
	k.work(engine.WorkerConfig{Queues: slots(1)})
	receive(t, stuck)
	k.eventually(func() bool {
		return one[int](k, `SELECT count(*) FROM coppice.jobs WHERE state = 'running'`) == 1
	}, "the worker keeps what it cannot run")
	k.work(engine.WorkerConfig{Queues: slots(1)}) // another takes it over
	k.eventually(func() bool { return one[int](k, `SELECT count(*) FROM coppice.jobs`) == 1 }, "the jobs are not done")
	close(resume)
	k.eventually(func() bool {
		return one[int](k, `SELECT count(*) FROM coppice.history WHERE attempt = 1`) == len(nodes)
	}, "every job ran once")
}

// TestJobsWhoseStartIsRejectedBlockNoOther uses a trigger that lets all jobs be claimed, but rejects recording the
// start of more jobs than there are slots.
func TestJobsWhoseStartIsRejectedBlockNoOther(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	k.exec(`CREATE FUNCTION reject() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE EXCEPTION 'not this one'; END $$`)
	k.exec(`CREATE TRIGGER reject BEFORE UPDATE ON coppice.jobs FOR EACH ROW
		WHEN ('bad' = ANY (new.tags) AND old.state = 'running' AND new.state = 'running') EXECUTE FUNCTION reject()`)
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) { return nil, nil })
	nodes := make([]*tree.Node, 20)
	for i := range nodes {
		nodes[i] = tree.New(task{i}, tree.MaxAttempts(1), tree.Tags([]string{"bad", "good"}[i%2]))
	}
	_, err := k.InsertMany(t.Context(), nodes...)
	require.NoError(t, err)
	k.work(engine.WorkerConfig{Queues: slots(5)})
	k.eventually(func() bool { return one[int](k, `SELECT count(*) FROM coppice.jobs WHERE state = 'scheduled'`) == 10 },
		"they keep their slots")
	k.eventually(func() bool { return one[int](k, `SELECT count(*) FROM coppice.history`) == 10 }, "the others do not run")
	k.exec(`DROP TRIGGER reject ON coppice.jobs`)
	k.exec(`UPDATE coppice.jobs SET run_at = now()`)
	k.eventually(func() bool {
		return one[int](k, `SELECT count(*) FROM coppice.history WHERE attempt = 1`) == len(nodes)
	}, "they are not tried again")
}

// TestStartCancelledOnceIsRetriedAtOnce lets the server cancel the first try.
func TestStartCancelledOnceIsRetriedAtOnce(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	k.exec(`CREATE SEQUENCE tries`)
	k.exec(`CREATE FUNCTION slow_rows() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
		IF nextval('tries') = 1 THEN RAISE 'it takes too long' USING ERRCODE = 'query_canceled'; END IF;
		RETURN new;
	END $$`)
	k.exec(`CREATE TRIGGER slow_rows BEFORE UPDATE ON coppice.jobs FOR EACH ROW
		WHEN (old.state = 'running' AND new.state = 'running') EXECUTE FUNCTION slow_rows()`)
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) { return nil, nil })
	var log logText
	k.work(engine.WorkerConfig{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	k.await(k.insert(tree.New(task{}, tree.MaxAttempts(1))).ID, tree.Completed)
	require.Equal(t, 2, one[int](k, `SELECT last_value FROM tries`))
	require.Zero(t, log.count("the database rejects claiming or starting some jobs"), "the job was postponed")
}

// TestJobWhoseClaimIsRejectedBlocksNoOther uses a trigger to reject the first job of a queue: alone, in a group, with a
// limit, and when it becomes due.
func TestJobWhoseClaimIsRejectedBlocksNoOther(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for name, options := range map[string][]tree.Option{
		"alone": nil, "in a group": {tree.Group("g")}, "with a limit": {tree.Limit("l")}, "due later": {tree.Delay(50 * time.Millisecond)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := newFixture(t)
			k.exec(`CREATE FUNCTION reject() RETURNS trigger LANGUAGE plpgsql AS $$
				BEGIN RAISE EXCEPTION 'not this one' USING ERRCODE = 'insufficient_privilege'; END $$`)
			k.exec(`CREATE TRIGGER reject BEFORE UPDATE ON coppice.jobs FOR EACH ROW
				WHEN ('bad' = ANY (new.tags)) EXECUTE FUNCTION reject()`)
			k.onTask(func(context.Context, *engine.Job[task]) (any, error) { return nil, nil })
			bad := k.insert(tree.New(task{}, append(options, tree.Tags("bad"))...)).ID
			k.eventually(func() bool { return one[bool](k, `SELECT run_at <= now() FROM coppice.jobs`) }, "it is not due")
			var others []tree.ID
			for n := range 20 {
				others = append(others, k.insert(tree.New(task{n}, tree.Group(fmt.Sprint(n%3)))).ID, k.insert(tree.New(task{n})).ID)
			}
			var log logText
			k.work(engine.WorkerConfig{Logger: slog.New(slog.NewTextHandler(&log, nil))})
			for _, id := range others {
				require.Equal(t, 1, k.await(id, tree.Completed).Attempt)
			}
			require.NotEqual(t, tree.Running, k.state(bad))
			require.Equal(t, 1, log.count(fmt.Sprintf("first=%d", bad)), "the log names it")
		})
	}
}
