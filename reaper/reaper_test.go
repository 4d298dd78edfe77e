package reaper_test

import (
	"context"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestMain(m *testing.M) { testdb.Main(m) }

type job struct{}

func (job) Kind() string { return "job" }

func newStore(t *testing.T) (*store.Store, *testdb.DB) {
	t.Helper()
	db := testdb.New(t)
	s, err := store.New(db.Pool, db.Schema)
	require.NoError(t, err)
	t.Cleanup(func() { testcheck.AssertInvariants(t, s); db.AssertNoDeadlocks(t) })
	return s, db
}

// claimAll inserts jobs, and registers a worker that claims and starts all of them but never settles any.
func claimAll(t *testing.T, s *store.Store, db *testdb.DB, nodes ...*tree.Node) tree.WorkerID {
	t.Helper()
	plan, err := tree.NewPlan(nodes...)
	require.NoError(t, err)
	_, err = s.Insert(t.Context(), plan)
	require.NoError(t, err)
	w, _, err := lease.Register(t.Context(), pgdb.Of(s), lease.WorkerInfo{Name: "w", Queues: []string{"default"}, Kinds: []string{"job"}, Lease: time.Hour})
	require.NoError(t, err)
	got, err := storetest.Claim(t.Context(), s, storetest.Request{Request: claim.Request{
		WorkerID: w, Queue: "default", Limit: 100, WorkKinds: []string{"job"},
	}})
	require.NoError(t, err)
	require.NotEmpty(t, got.Jobs)
	begun := make([]jobsql.Fence, len(got.Jobs))
	for i := range got.Jobs {
		begun[i] = got.Jobs[i].Fence
	}
	holds, err := claim.Begin(t.Context(), pgdb.Of(s), w, begun)
	require.NoError(t, err)
	require.Len(t, holds, len(begun))
	return w
}

// beat renews a worker's lease for an hour.
func beat(t *testing.T, s *store.Store, db *testdb.DB, w tree.WorkerID, stopping bool) (held bool) {
	t.Helper()
	startedAt := queryInt(t, db, `SELECT coalesce(max((extract(epoch FROM started_at) * 1000000)::bigint), 0) FROM coppice.workers
		WHERE id = $1`, int64(w))
	held, err := lease.Heartbeat(t.Context(), pgdb.Of(s), w, int64(startedAt), time.Hour, stopping)
	require.NoError(t, err)
	return held
}

func expire(t *testing.T, db *testdb.DB, w tree.WorkerID) {
	t.Helper()
	_, err := db.Pool.Exec(t.Context(), `UPDATE coppice.workers SET beat_at = now(), expires_at = now() - interval '1 second'
		WHERE id = $1`, int64(w))
	require.NoError(t, err)
}

func TestDeadWorkersJobsAreRetriedOrDeadLetteredByTheirOwnOptions(t *testing.T) {
	t.Parallel()
	s, db := newStore(t)
	w := claimAll(t, s, db,
		tree.New(job{}),
		tree.New(job{}, tree.OnDead(tree.Proceed)).Add(
			tree.New(job{}, tree.MaxAttempts(1)),
			tree.New(job{}, tree.OnLost(tree.LostDeadLetter)),
		))
	r, err := reaper.New(s, reaper.Config{})
	require.NoError(t, err)
	require.NoError(t, r.Pass(t.Context()))
	require.Equal(t, map[string]int{"running": 3, "waiting": 1}, countByState(t, db), "the lease holds")
	expire(t, db, w)
	require.NoError(t, r.Pass(t.Context()))
	require.Equal(t, map[string]int{"ready": 2, "dead": 2}, countByState(t, db), "the retried job, and the parent whose children died")
	var lost, errs int
	require.NoError(t, db.Pool.QueryRow(t.Context(), `SELECT
		(SELECT sum(lost) FROM (SELECT lost FROM coppice.jobs UNION ALL SELECT lost FROM coppice.dead_jobs) a),
		(SELECT count(*) FROM coppice.job_errors WHERE outcome = 'lost')`).Scan(&lost, &errs))
	require.Equal(t, 3, lost)
	require.Equal(t, 3, errs)
	require.False(t, beat(t, s, db, w, false), "the worker learns that it lost its lease")
}

// While a transaction locks one dead worker's job, other workers' jobs are rescued and no lease is extended.
func TestLockedJobIsNotTreatedAsAnOutage(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	s, db := newStore(t)
	w := claimAll(t, s, db, tree.New(job{}))
	other := claimAll(t, s, db, tree.New(job{}))
	exec(t, db, `UPDATE coppice.workers SET beat_at = now() - interval '1 hour',
		expires_at = now() - interval '1 hour' + interval '1 millisecond' * id`)
	locks, err := db.Pool.Begin(t.Context())
	require.NoError(t, err)
	defer func() { _ = locks.Rollback(context.Background()) }()
	_, err = locks.Exec(t.Context(), `SELECT FROM coppice.jobs WHERE worker_id = $1 FOR UPDATE`, int64(w))
	require.NoError(t, err)
	r := newReaper(t, s, reaper.Config{})
	for range 2 {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		require.ErrorContains(t, r.Pass(ctx), "open transaction")
		require.NoError(t, ctx.Err())
		cancel()
	}
	require.Equal(t, map[string]int{"running": 1, "ready": 1}, countByState(t, db))
	require.Equal(t, 1, queryInt(t, db, `SELECT count(*) FROM coppice.workers
		WHERE id = $1 AND beat_at < now() - interval '30 minutes'`, int64(w)),
		"the lease must not be extended")
	require.Zero(t, queryInt(t, db, `SELECT count(*) FROM coppice.workers WHERE id = $1`, int64(other)))
}

// The reaper cannot know how long workers were unable to renew their leases before it started.
func TestReaperStartedDuringAnOutageExtendsLeasesInFull(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	s, db := newStore(t)
	claimAll(t, s, db, tree.New(job{}))
	exec(t, db, `UPDATE coppice.workers SET beat_at = now() - interval '2 hours', expires_at = now() - interval '1 hour';
		CREATE SCHEMA long_up;
		CREATE FUNCTION long_up.pg_postmaster_start_time() RETURNS timestamptz LANGUAGE sql AS $$SELECT now() - interval '1 day'$$`)
	config := db.Pool.Config()
	config.ConnConfig.RuntimeParams["search_path"] = "long_up, pg_catalog" // a recent start would extend the lease too
	pool, err := pgxpool.NewWithConfig(t.Context(), config)
	require.NoError(t, err)
	defer pool.Close()
	s, err = store.New(pool, db.Schema)
	require.NoError(t, err)
	expired, err := lease.CountUnrescued(t.Context(), pgdb.Of(s))
	require.NoError(t, err)
	require.Equal(t, 1, expired)
	r := newReaper(t, s, reaper.Config{})
	exec(t, db, `ALTER SCHEMA coppice RENAME TO renamed`)
	require.Error(t, r.Pass(t.Context()))
	exec(t, db, `ALTER SCHEMA renamed RENAME TO coppice`)
	require.NoError(t, r.Pass(t.Context()))
	require.Equal(t, map[string]int{"running": 1}, countByState(t, db))
}

// The first statement of the pass is delayed without an error, as by a network that drops packets.
func TestSlowFirstStatementExtendsLeasesByTheDelay(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	s, db := newStore(t)
	claimAll(t, s, db, tree.New(job{}))
	exec(t, db, `CREATE FUNCTION late() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM pg_sleep(0.7); RETURN new; END $$;
		CREATE TRIGGER late BEFORE INSERT ON coppice.passes FOR EACH ROW WHEN (new.name = 'rescue') EXECUTE FUNCTION late()`)
	require.NoError(t, newReaper(t, s, reaper.Config{}).Pass(t.Context()))
	require.Equal(t, 1, queryInt(t, db, `SELECT count(*) FROM coppice.workers
		WHERE expires_at > started_at + interval '1 hour 0.6 seconds'`))
}

func TestCapacityFreedInAnUnservedQueueUnparksJobsOfOtherQueues(t *testing.T) {
	t.Parallel()
	s, db := newStore(t)
	plan, err := tree.NewPlan(tree.New(job{}, tree.Group("g"), tree.Queue("unserved")))
	require.NoError(t, err)
	first, err := s.Insert(t.Context(), plan)
	require.NoError(t, err)
	claimAll(t, s, db, tree.New(job{}), tree.New(job{}, tree.Group("g")))
	stopping, _, err := lease.Register(t.Context(), pgdb.Of(s), lease.WorkerInfo{Queues: []string{"unserved"}, Lease: time.Hour})
	require.NoError(t, err)
	require.True(t, beat(t, s, db, stopping, true)) // its handlers may still run, but it claims no more jobs
	_, err = s.Cancel(t.Context(), first[0].ID, store.ScopeJob, store.By{Actor: "ann"})
	require.NoError(t, err)
	r, err := reaper.New(s, reaper.Config{})
	require.NoError(t, err)
	require.NoError(t, r.Pass(t.Context()))
	var requests, parked int
	require.NoError(t, db.Pool.QueryRow(t.Context(), `SELECT (SELECT count(*) FROM coppice.marks),
		(SELECT count(*) FROM coppice.jobs WHERE parked)`).Scan(&requests, &parked))
	require.Zero(t, requests, "the next job was unparked by the request, not by a later upkeep pass")
	require.Zero(t, parked)
}

func TestUpkeepFoldsTheTallies(t *testing.T) {
	t.Parallel()
	s, db := newStore(t)
	w := claimAll(t, s, db, tree.New(job{}, tree.OnLost(tree.LostDeadLetter)), tree.New(job{}, tree.OnLost(tree.LostDeadLetter)))
	expire(t, db, w)
	r, err := reaper.New(s, reaper.Config{})
	require.NoError(t, err)
	require.NoError(t, r.Pass(t.Context()))
	var n, changes int
	require.NoError(t, db.Pool.QueryRow(t.Context(), `SELECT (SELECT sum(n) FROM coppice.dead_tallies),
		(SELECT count(*) FROM coppice.dead_changes)`).Scan(&n, &changes))
	require.Equal(t, 2, n)
	require.Zero(t, changes)
}

func TestHeartbeatBeforeTheRescueKeepsTheLease(t *testing.T) {
	t.Parallel()
	s, db := newStore(t)
	w := claimAll(t, s, db, tree.New(job{}))
	expire(t, db, w)
	require.True(t, beat(t, s, db, w, false))
	got, err := lease.Rescue(t.Context(), pgdb.Of(s), 10)
	require.NoError(t, err)
	require.Zero(t, got.Retried)
	require.Equal(t, map[string]int{"running": 1}, countByState(t, db))
}

func TestJobsOfAWorkerWithoutARowAreRescued(t *testing.T) {
	t.Parallel()
	s, db := newStore(t)
	w := claimAll(t, s, db, tree.New(job{}), tree.New(job{}))
	require.NoError(t, lease.Unregister(t.Context(), pgdb.Of(s), w), "the row of a worker that holds jobs remains")
	_, err := db.Pool.Exec(t.Context(), `DELETE FROM coppice.workers`)
	require.NoError(t, err)
	got, err := lease.Rescue(t.Context(), pgdb.Of(s), 10)
	require.NoError(t, err)
	require.Equal(t, 2, got.Retried)
	require.Equal(t, []string{"default"}, got.Woken)
}

func TestTheScheduleRescues(t *testing.T) {
	t.Parallel()
	s, db := newStore(t)
	expire(t, db, claimAll(t, s, db, tree.New(job{})))
	r, err := reaper.New(s, reaper.Config{Rescue: "@every 1s"})
	require.NoError(t, err)
	require.NoError(t, r.Start())
	require.ErrorIs(t, r.Start(), reaper.ErrStarted)
	require.Eventually(t, func() bool { return countByState(t, db)["ready"] == 1 }, 2*time.Minute, 20*time.Millisecond)
	require.NoError(t, r.Stop(context.Background()))
}

func TestTheDefaultScheduleRescuesSoonerWhereLeasesAreShort(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	s, db := newStore(t)
	exec(t, db, `INSERT INTO coppice.workers (id, expires_at, pid, name, host, queues, kinds)
		VALUES (1, now() + interval '2 seconds', 1, 'w', 'h', '{}', '{}'),
			(2, now() + interval '1 hour', 1, 'w', 'h', '{}', '{}'), (3, '-infinity', 1, 'w', 'h', '{}', '{}')`)
	tx, err := db.Pool.Begin(t.Context())
	require.NoError(t, err)
	defer func() { _ = tx.Rollback(context.Background()) }()
	_, err = tx.Exec(t.Context(), `SELECT FROM coppice.workers FOR UPDATE`) // so that they stay
	require.NoError(t, err)
	r := newReaper(t, s, reaper.Config{})
	require.NoError(t, r.Start())
	defer func() { require.NoError(t, r.Stop(context.Background())) }()
	require.Eventually(t, func() bool {
		return queryInt(t, db, `SELECT count(*) FROM coppice.passes a JOIN coppice.passes b USING (name)
			WHERE name = 'rescue' AND a.id < b.id AND b.started_at < a.started_at + interval '2 seconds'`) > 0
	}, time.Minute, 50*time.Millisecond, "no two passes within one lease")
}

func TestInvalidScheduleIsRejected(t *testing.T) {
	t.Parallel()
	s, _ := newStore(t)
	_, err := reaper.New(s, reaper.Config{Upkeep: "every minute"})
	require.ErrorContains(t, err, "Upkeep")
}

func countByState(t *testing.T, db *testdb.DB) map[string]int {
	t.Helper()
	rows, err := db.Pool.Query(t.Context(), `SELECT state, count(*)
		FROM (SELECT state FROM coppice.jobs UNION ALL SELECT state FROM coppice.dead_jobs) a GROUP BY 1`)
	require.NoError(t, err)
	defer rows.Close()
	out := map[string]int{}
	for rows.Next() {
		var state string
		var n int
		require.NoError(t, rows.Scan(&state, &n))
		out[state] = n
	}
	require.NoError(t, rows.Err())
	return out
}
