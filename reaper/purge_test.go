package reaper_test

import (
	"context"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/notify"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func testActor() store.By { return store.By{Actor: "me"} }

func exec(t *testing.T, db *testdb.DB, sql string, args ...any) {
	t.Helper()
	_, err := db.Pool.Exec(t.Context(), sql, args...)
	require.NoError(t, err)
}

func queryInt(t *testing.T, db *testdb.DB, sql string, args ...any) (n int) {
	t.Helper()
	require.NoError(t, db.Pool.QueryRow(t.Context(), sql, args...).Scan(&n))
	return n
}

func newReaper(t *testing.T, s *store.Store, c reaper.Config) *reaper.Reaper {
	t.Helper()
	r, err := reaper.New(s, c)
	require.NoError(t, err)
	return r
}

// insertAndFail inserts jobs, and sends every claimable job of the queue to the dead-letter queue.
func insertAndFail(t *testing.T, s *store.Store, queue string, nodes ...*tree.Node) {
	t.Helper()
	plan, err := tree.NewPlan(nodes...)
	require.NoError(t, err)
	_, err = s.Insert(t.Context(), plan)
	require.NoError(t, err)
	w, _, err := lease.Register(t.Context(), pgdb.Of(s), lease.WorkerInfo{
		Name: "w", Queues: []string{queue}, Kinds: []string{"job"}, Lease: time.Hour,
	})
	require.NoError(t, err)
	for {
		got, err := storetest.Claim(t.Context(), s, storetest.Request{Request: claim.Request{
			WorkerID: w, Queue: queue, Limit: 1000, WorkKinds: []string{"job"},
		}})
		require.NoError(t, err)
		if len(got.Jobs) == 0 {
			return
		}
		ends := make([]settle.Outcome, len(got.Jobs))
		for i, c := range got.Jobs {
			ends[i] = settle.Outcome{
				Fence: c.Fence, ParentID: c.ParentID, Round: c.Round, Queue: c.Queue, End: settle.Dead,
				Reason: tree.ReasonFatal, Outcome: tree.OutcomeError, Error: "no such file",
			}
		}
		_, err = settle.Settle(t.Context(), pgdb.Of(s), w, ends)
		require.NoError(t, err)
	}
}

func retain(t *testing.T, s *store.Store, queue string, d time.Duration) {
	t.Helper()
	_, err := deadletter.SetDeadRetention(t.Context(), pgdb.Of(s), queue, &d, testActor())
	require.NoError(t, err)
}

func TestConcurrentReapersPurgeEachEntryAndResumeEachFinalizerOnce(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	s, db := newStore(t)
	var nodes []*tree.Node
	for i := range 500 {
		root := tree.New(job{}, tree.Queue("parents"))
		for j := range 6 {
			root.Add(tree.New(job{}, tree.Queue("q"+strconv.Itoa((i+j)%3))))
		}
		nodes = append(nodes, root)
	}
	insertAndFail(t, s, "q0", nodes...)
	insertAndFail(t, s, "q1")
	insertAndFail(t, s, "q2")
	insertAndFail(t, s, "forever", tree.New(job{}, tree.Queue("forever")))
	exec(t, db, `UPDATE coppice.dead_jobs SET failed_at = failed_at - interval '2 hours' WHERE parent_id % 10 < 7 OR queue = 'forever'`)
	exec(t, db, `CREATE TABLE readied (id bigint NOT NULL);
		CREATE FUNCTION note_readied() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			INSERT INTO readied VALUES (new.id); RETURN NULL; END $$;
		CREATE TRIGGER note_readied AFTER UPDATE ON coppice.jobs FOR EACH ROW
			WHEN (old.state = 'waiting' AND new.state = 'ready') EXECUTE FUNCTION note_readied()`)
	for i := range 3 {
		retain(t, s, "q"+strconv.Itoa(i), time.Hour)
	}
	due := queryInt(t, db, `SELECT count(*) FROM coppice.dead_jobs WHERE failed_at < now() - interval '1 hour' AND queue <> 'forever'`)
	free := queryInt(t, db, `SELECT count(DISTINCT parent_id) FROM coppice.dead_jobs
		WHERE failed_at < now() - interval '1 hour' AND queue <> 'forever'`)
	require.Greater(t, due, 2000)
	require.Equal(t, due, free*6)
	_, err := retention.EnsurePartitions(t.Context(), pgdb.Of(s)) // first, because the purges below would exceed its lock timeout
	require.NoError(t, err)
	var purged atomic.Int64
	var wg sync.WaitGroup
	for range 5 {
		r := newReaper(t, s, reaper.Config{OnPass: func(p reaper.Pass) {
			if p.Name == reaper.PassPurge {
				purged.Add(p.Rows)
			}
		}})
		wg.Go(func() {
			for range 200 {
				if purged.Load() >= int64(due) {
					return
				}
				if err := r.Pass(t.Context()); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	wg.Wait()
	require.Equal(t, int64(due), purged.Load(), "as reported by the reapers")
	require.Equal(t, due, queryInt(t, db, `SELECT sum(json_array_length(detail -> 'jobs')) FROM coppice.audit
		WHERE action = 'purge'`), "in the audit log")
	require.Equal(t, due, queryInt(t, db, `SELECT count(DISTINCT j) FROM coppice.audit, json_array_elements_text(detail -> 'jobs') j
		WHERE action = 'purge'`))
	require.Equal(t, 3001-due, queryInt(t, db, `SELECT count(*) FROM coppice.dead_jobs`))
	require.Equal(t, free, queryInt(t, db, `SELECT count(*) FROM readied`))
	require.Equal(t, free, queryInt(t, db, `SELECT count(*) FROM coppice.jobs WHERE state = 'ready' AND removed = 6`))
}

func TestPassPurgesAThousandPerQueueAndDrainPurgesAll(t *testing.T) {
	t.Parallel()
	s, db := newStore(t)
	exec(t, db, `INSERT INTO coppice.dead_jobs (id, root_id, state, kind, queue, reason, args, failed_at)
		SELECT i, i, 'dead', 'k', CASE WHEN i <= 2500 THEN 'a' ELSE 'b' END, 'fatal', '1', now() - interval '1 day' + i * interval '1 ms'
		FROM generate_series(1, 2600) i`)
	retain(t, s, "a", time.Hour)
	retain(t, s, "b", time.Hour)
	r := newReaper(t, s, reaper.Config{})
	require.NoError(t, r.Pass(t.Context()))
	require.Equal(t, 1500, queryInt(t, db, `SELECT count(*) FROM coppice.dead_jobs`))
	require.Equal(t, 1001, queryInt(t, db, `SELECT min(id) FROM coppice.dead_jobs`), "the oldest went first")
	var reported []int64
	require.NoError(t, r.Drain(t.Context(), reaper.DrainOptions{Progress: func(n int64) { reported = append(reported, n) }}))
	require.Zero(t, queryInt(t, db, `SELECT count(*) FROM coppice.dead_jobs`))
	require.Equal(t, []int64{1000, 1500}, reported)
}

// That includes parents in other queues, and history rows added to a day that was already scanned.
func TestDrainLeavesNoExpiredRows(t *testing.T) {
	t.Parallel()
	s, db := newStore(t)
	exec(t, db, `INSERT INTO coppice.dead_jobs (id, root_id, parent_id, state, kind, queue, reason, args, round, dead, failed_at)
		SELECT i, 1, nullif(i - 1, 0), 'dead', 'k',
		CASE WHEN i % 2 = 1 THEN 'b' ELSE 'a' END, 'fatal', '1', (i < 6)::int, (i < 6)::int, now() - interval '1 day'
		FROM generate_series(1, 6) i`)
	retain(t, s, "a", time.Hour)
	retain(t, s, "b", time.Hour)
	r := newReaper(t, s, reaper.Config{})
	_, err := retention.PurgeHistory(t.Context(), pgdb.Of(s), retention.DefaultPurgePages)
	require.NoError(t, err)
	exec(t, db, `INSERT INTO coppice.history (id, root_id, state, queue, kind, args, finished_at)
		VALUES (9, 9, 'completed', 'a', 'k', '1', now() - interval '90 days')`)
	require.NoError(t, r.Drain(t.Context(), reaper.DrainOptions{}))
	require.Zero(t, queryInt(t, db, `SELECT count(*) FROM coppice.dead_jobs`))
	require.Zero(t, queryInt(t, db, `SELECT count(*) FROM coppice.history`))
	last, err := s.Passes(t.Context(), reaper.PassPurge, 1)
	require.NoError(t, err)
	require.Equal(t, []string{"a", "b"}, last[0].Queues)
}

func TestDrainContinuesPastADeadLetterThatCannotBeRemoved(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	s, db := newStore(t)
	exec(t, db, `INSERT INTO coppice.dead_jobs (id, root_id, state, kind, queue, reason, args, failed_at)
		SELECT i, i, 'dead', 'k', 'a', 'fatal', '1', now() - interval '1 day' + i * interval '1 ms' FROM generate_series(1, 2500) i`)
	exec(t, db, `CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
		RAISE EXCEPTION 'it stays' USING ERRCODE = 'check_violation'; END $$`)
	exec(t, db, `CREATE TRIGGER refuse BEFORE DELETE ON coppice.dead_jobs FOR EACH ROW WHEN (old.id = 1) EXECUTE FUNCTION refuse()`)
	retain(t, s, "a", time.Hour)
	err := newReaper(t, s, reaper.Config{}).Drain(t.Context(), reaper.DrainOptions{})
	require.ErrorContains(t, err, "it stays")
	require.Equal(t, 1, queryInt(t, db, `SELECT count(*) FROM coppice.dead_jobs`))
}

func TestAResumedFinalizersQueueIsWoken(t *testing.T) {
	t.Parallel()
	s, db := newStore(t)
	insertAndFail(t, s, "default", tree.New(job{}, tree.Queue("parents")).Add(tree.New(job{})))
	exec(t, db, `UPDATE coppice.dead_jobs SET failed_at = failed_at - interval '2 hours'`)
	retain(t, s, "default", time.Hour)
	ctx, cancel := context.WithCancel(t.Context())
	ready, woken, ended := make(chan struct{}), make(chan string, 10), make(chan struct{})
	go func() {
		defer close(ended)
		_ = notify.Listen(ctx, pgdb.Of(s), notify.Handlers{
			Ready: func() { close(ready) }, Wake: func(q string) { woken <- q },
			Changed: func(string) {}, Directives: func(tree.WorkerID) {},
		})
	}()
	<-ready
	require.NoError(t, newReaper(t, s, reaper.Config{}).Pass(t.Context()))
	require.Equal(t, "parents", <-woken)
	cancel()
	<-ended
}

func TestPurgeErrorInOneQueueDoesNotStopOthers(t *testing.T) {
	t.Parallel()
	s, db := newStore(t)
	exec(t, db, `INSERT INTO coppice.dead_jobs (id, root_id, state, kind, queue, reason, args, failed_at)
		SELECT i, i, 'dead', 'k', 'q' || i, 'fatal', '1', now() - interval '1 day' FROM generate_series(1, 3) i`)
	exec(t, db, `CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'not this one'; END $$;
		CREATE TRIGGER refuse BEFORE DELETE ON coppice.dead_jobs FOR EACH ROW WHEN (old.queue = 'q2') EXECUTE FUNCTION refuse()`)
	for i := range 3 {
		retain(t, s, "q"+strconv.Itoa(i+1), time.Hour)
	}
	err := newReaper(t, s, reaper.Config{}).Pass(t.Context())
	require.ErrorContains(t, err, `purge queue "q2"`)
	require.Equal(t, 1, queryInt(t, db, `SELECT count(*) FROM coppice.dead_jobs`))
	last, err := s.Passes(t.Context(), reaper.PassPurge, 1)
	require.NoError(t, err)
	require.Equal(t, []string{"q1", "q3"}, last[0].Queues)
	require.Equal(t, int64(2), last[0].Rows)
	require.Contains(t, last[0].Error, "not this one")
	require.NotNil(t, last[0].Took)
}

// The purge of the first queue blocks on a lock until the pass is cancelled.
func TestQueueThatUsesUpAPassDoesNotStarveOthers(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	s, db := newStore(t)
	exec(t, db, `INSERT INTO coppice.dead_jobs (id, root_id, state, kind, queue, reason, args, failed_at)
		SELECT i, i, 'dead', 'k', 'q' || i, 'fatal', '1', now() - interval '1 day' FROM generate_series(1, 2) i`)
	exec(t, db, `CREATE FUNCTION gate() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM pg_advisory_xact_lock(7); RETURN old; END $$;
		CREATE TRIGGER gate BEFORE DELETE ON coppice.dead_jobs FOR EACH ROW WHEN (old.queue = 'q1') EXECUTE FUNCTION gate()`)
	retain(t, s, "q1", time.Hour)
	retain(t, s, "q2", time.Hour)
	gate, err := db.Pool.Begin(t.Context())
	require.NoError(t, err)
	defer func() { _ = gate.Rollback(context.Background()) }()
	_, err = gate.Exec(t.Context(), `SELECT pg_advisory_xact_lock(7)`)
	require.NoError(t, err)
	waits := func(n int) {
		t.Helper()
		require.Eventually(t, func() bool {
			return queryInt(t, db, `SELECT count(*) FROM pg_stat_activity
				WHERE datname = current_database() AND wait_event = 'advisory'`) == n
		}, 2*time.Minute, 5*time.Millisecond)
	}
	r := newReaper(t, s, reaper.Config{})
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- r.Pass(ctx) }()
	waits(1)
	cancel()
	require.ErrorIs(t, <-ended, context.Canceled)
	waits(0)
	go func() { ended <- r.Pass(t.Context()) }()
	waits(1)
	require.Zero(t, queryInt(t, db, `SELECT count(*) FROM coppice.dead_jobs WHERE queue = 'q2'`))
	require.NoError(t, gate.Rollback(t.Context()))
	require.NoError(t, <-ended)
	require.Zero(t, queryInt(t, db, `SELECT count(*) FROM coppice.dead_jobs`))
}

// requirePromptStop requires the reaper to stop sooner than a pass would time out, which takes a minute.
func requirePromptStop(t *testing.T, r *reaper.Reaper) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 45*time.Second)
	defer cancel()
	require.NoError(t, r.Stop(ctx))
	select {
	case <-r.Ended():
	case <-ctx.Done():
		t.Fatal("a pass is still running after Stop")
	}
}

// The tables stay locked until the passes have ended, so only Stop can end them.
func TestStopInterruptsBlockedPasses(t *testing.T) {
	t.Parallel()
	s, db := newStore(t)
	insertAndFail(t, s, "default", tree.New(job{}))
	exec(t, db, `UPDATE coppice.dead_jobs SET failed_at = failed_at - interval '2 hours'`)
	retain(t, s, "default", time.Hour)
	tx, err := db.Pool.Begin(t.Context())
	require.NoError(t, err)
	_, err = tx.Exec(t.Context(), `LOCK TABLE coppice.dead_jobs, coppice.history`)
	require.NoError(t, err)
	r := newReaper(t, s, reaper.Config{Purge: "@every 1s", History: "@every 1s"})
	r.LiftStopTimeouts()
	require.NoError(t, r.Start())
	require.Eventually(t, func() bool {
		return queryInt(t, db, `SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'`) >= 2
	}, 2*time.Minute, 10*time.Millisecond, "both wait")
	requirePromptStop(t, r)
	require.NoError(t, tx.Rollback(t.Context()))
	require.Equal(t, map[string]int{"dead": 1}, countByState(t, db))
	require.Zero(t, queryInt(t, db, `SELECT count(*) FROM coppice.passes WHERE ended_at IS NULL`), "their ends are recorded")
}

func TestStopRecordsTheEndOfAPassWhoseStartIsBeingCommitted(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	s, db := newStore(t)
	exec(t, db, `CREATE FUNCTION hang() RETURNS trigger LANGUAGE plpgsql SET lock_timeout = 0 AS $$ BEGIN
			PERFORM pg_advisory_xact_lock(42); RETURN new; END $$;
		CREATE CONSTRAINT TRIGGER hang AFTER INSERT ON coppice.passes INITIALLY DEFERRED
			FOR EACH ROW WHEN (new.name = 'purge') EXECUTE FUNCTION hang()`)
	gate, err := db.Pool.Begin(t.Context())
	require.NoError(t, err)
	_, err = gate.Exec(t.Context(), `SELECT pg_advisory_xact_lock(42)`)
	require.NoError(t, err)
	r := newReaper(t, s, reaper.Config{Purge: "@every 1s"})
	r.LiftStopTimeouts()
	require.NoError(t, r.Start())
	require.Eventually(t, func() bool {
		return queryInt(t, db, `SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'advisory'`) > 0
	}, 2*time.Minute, 10*time.Millisecond, "the commit waits")

	noWait, cancel := context.WithCancel(t.Context())
	cancel()
	require.ErrorIs(t, r.Stop(noWait), context.Canceled)
	require.NoError(t, gate.Rollback(t.Context()))
	requirePromptStop(t, r)
	require.Equal(t, 1, queryInt(t, db, `SELECT count(*) FROM coppice.passes WHERE name = 'purge' AND ended_at IS NOT NULL`))
}

func TestStopDoesNotWaitForOnPassOrABlockedRecord(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	s, db := newStore(t)
	exec(t, db, `CREATE FUNCTION hang() RETURNS trigger LANGUAGE plpgsql SET lock_timeout = 0 AS $$ BEGIN
			PERFORM pg_advisory_xact_lock(42); RETURN new; END $$;
		CREATE TRIGGER hang BEFORE UPDATE ON coppice.passes FOR EACH ROW WHEN (new.name = 'purge') EXECUTE FUNCTION hang()`)
	tx, err := db.Pool.Begin(t.Context())
	require.NoError(t, err)
	defer func() { require.NoError(t, tx.Rollback(t.Context())) }()
	_, err = tx.Exec(t.Context(), `SELECT pg_advisory_xact_lock(42)`)
	require.NoError(t, err)
	called := make(chan struct{}, 10)
	r := newReaper(t, s, reaper.Config{Purge: "@every 1s", History: "@every 1s", OnPass: func(reaper.Pass) {
		called <- struct{}{}
		<-t.Context().Done()
	}})
	r.LiftPassTimeouts()
	require.NoError(t, r.Start())
	require.Eventually(t, func() bool {
		return len(called) > 0 && queryInt(t, db, `SELECT count(*) FROM pg_stat_activity
			WHERE datname = current_database() AND wait_event = 'advisory'`) > 0
	}, 2*time.Minute, 20*time.Millisecond, "both hang")
	requirePromptStop(t, r)
}
