package lease_test

import (
	"context"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// If the database counted only rows that an UPDATE changed, a heartbeat that changes nothing would look like a lost lease.
func TestSimultaneousHeartbeatsAllRenewLease(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	s, w := k.WithPoolSize(8), k.Worker()
	tx, err := k.DB.Pool.Begin(t.Context())
	require.NoError(t, err)
	for range 2 { // in one transaction, so with the same now()
		tag, err := tx.Exec(t.Context(), `UPDATE coppice.workers SET beat_at = now() WHERE id = $1`, int64(w))
		require.NoError(t, err)
		require.EqualValues(t, 1, tag.RowsAffected())
	}
	require.NoError(t, tx.Rollback(t.Context()))
	born := k.StartedAt(w)
	storetest.Concurrently(t, 8, func(int) error {
		held, err := lease.Heartbeat(t.Context(), pgdb.Of(s), w, born, time.Hour, false)
		require.True(t, held)
		return err
	})
	require.Equal(t, 1, k.QueryInt(`SELECT count(*) FROM coppice.workers WHERE expires_at > now() + interval '59 minutes'`))
}

// The pool's hook gives each connection the role that may write.
func TestHeartbeatOutsideBusyPoolRunsPoolHooks(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	k.Exec(`CREATE FUNCTION coppice.guard() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			IF current_setting('app.role', true) IS DISTINCT FROM 'worker' THEN RAISE EXCEPTION 'no role'; END IF;
			RETURN NEW;
		END $$;
		CREATE TRIGGER guard BEFORE UPDATE ON coppice.workers FOR EACH ROW EXECUTE FUNCTION coppice.guard()`)
	for name, hook := range map[string]func(*pgxpool.Config){
		"PrepareConn": func(c *pgxpool.Config) {
			c.PrepareConn = func(ctx context.Context, conn *pgx.Conn) (bool, error) {
				_, err := conn.Exec(ctx, `SET app.role = 'worker'`)
				return err == nil, err
			}
		},
		"BeforeAcquire": func(c *pgxpool.Config) {
			c.BeforeAcquire = func(ctx context.Context, conn *pgx.Conn) bool { //nolint:staticcheck // programs still use it
				_, err := conn.Exec(ctx, `SET app.role = 'worker'`)
				return err == nil
			}
		},
	} {
		config, err := pgxpool.ParseConfig(k.DB.URL)
		require.NoError(t, err)
		config.MaxConns = 1
		hook(config)
		s, pool := k.WithConfig(config)
		taken, err := pool.Acquire(t.Context())
		require.NoError(t, err)
		w := k.Worker()
		held, err := lease.Heartbeat(t.Context(), pgdb.Of(s), w, k.StartedAt(w), time.Second, false)
		require.NoError(t, err, name)
		require.True(t, held)
		taken.Release()
		pool.Close()
	}
	k.Exec(`DROP FUNCTION coppice.guard CASCADE`)
}

// The schema is restored to a state from before a live worker registered.
func TestWorkerDoesNotRenewLeaseOfReusedID(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	old := k.Worker()
	born := k.StartedAt(old)
	k.Exec(`DELETE FROM coppice.workers`)
	k.Exec(`SELECT setval('coppice.worker_ids', $1, false)`, int64(old))
	require.Equal(t, old, k.Worker())
	held, err := lease.Heartbeat(t.Context(), pgdb.Of(k), old, born, time.Hour, false)
	require.NoError(t, err)
	require.False(t, held)
	held, err = lease.Heartbeat(t.Context(), pgdb.Of(k), old, k.StartedAt(old), time.Hour, false)
	require.NoError(t, err)
	require.True(t, held, "the new worker renews its own lease")
}

// As after an outage, the server has been up for less than the lease, which here is a century.
func TestLeaseDoesNotExpireRightAfterServerStart(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	k.Exec(`UPDATE coppice.workers SET beat_at = now() - interval '100 years', expires_at = now() - interval '1 hour'
		WHERE id = $1`, int64(w))
	missed := func() int {
		n, err := lease.CountUnrescued(t.Context(), pgdb.Of(k))
		require.NoError(t, err)
		return n
	}
	require.Zero(t, k.MustRescue(10))
	require.Zero(t, missed(), "no reaper would have removed it")
	k.Exec(`UPDATE coppice.workers SET beat_at = now() WHERE id = $1`, int64(w))
	require.Equal(t, 1, missed())
	_, err := retention.BeginPass(t.Context(), pgdb.Of(k), "rescue", "test", 1, true)
	require.NoError(t, err)
	require.Zero(t, missed(), "a reaper is running and had to skip it")
	require.Equal(t, 1, k.MustRescue(10).Workers)
}

func TestRescueLeavesJobsOfLiveWorkers(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	alive, expired := k.Worker(), k.Worker()
	k.MustInsert(storetest.Tasks(4)...)
	kept, taken := k.MustClaim(alive, tree.DefaultQueue, 2), k.MustClaim(expired, tree.DefaultQueue, 2)
	k.ExpireLease(expired)
	require.Equal(t, storetype.Rescued{Workers: 1, Retried: 2, Woken: []string{tree.DefaultQueue}}, k.MustRescue(10))
	for i := range kept {
		require.Equal(t, tree.Running, k.MustJob(kept[i].ID).State)
		require.Equal(t, tree.Ready, k.MustJob(taken[i].ID).State)
	}
	k.MustSettle(alive, storetest.Completed(&kept[0]), storetest.Completed(&kept[1]))
}

// The error history still tells the two apart.
func TestFailuresAndLostWorkersShareAttemptBudget(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	id := k.MustInsert(tree.New(storetest.Task{}, tree.MaxAttempts(4)))[0]
	for attempt := 1; attempt <= 4; attempt++ {
		w := k.Worker()
		claims := k.MustClaim(w, tree.DefaultQueue, 1)
		require.Len(t, claims, 1)
		require.Equal(t, attempt, claims[0].Attempt)
		if attempt%2 == 1 {
			k.MustSettle(w, storetest.Failed(&claims[0]))
			continue
		}
		k.ExpireLease(w)
		k.MustRescue(10)
	}
	row := k.MustJob(id)
	require.Equal(t, tree.Dead, row.State)
	require.Equal(t, tree.ReasonLost, row.Reason, "the last attempt was lost")
	require.Equal(t, 4, row.Attempt)
	require.Equal(t, 2, row.Lost)
	failures, err := k.Errors(t.Context(), id, 0)
	require.NoError(t, err)
	var outcomes []tree.Outcome
	for _, f := range failures {
		outcomes = append(outcomes, f.Outcome)
	}
	require.Equal(t, []tree.Outcome{tree.OutcomeLost, tree.OutcomeError, tree.OutcomeLost, tree.OutcomeError}, outcomes)
}

func TestJobThatKillsManyWorkersIsSuspected(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	crashing := k.MustInsert(tree.New(storetest.Task{}, tree.Priority(-1)))
	k.MustInsert(storetest.Tasks(3)...)
	for n := 1; n <= lease.SuspectAfter; n++ {
		w := k.Worker()
		claims := k.MustClaim(w, tree.DefaultQueue, 2)
		require.Equal(t, crashing[0], claims[0].ID)
		k.MustSettle(w, storetest.Completed(&claims[1]))
		k.ExpireLease(w)
		got := k.MustRescue(10)
		require.Equal(t, 1, got.Retried)
		if n < lease.SuspectAfter {
			require.Empty(t, got.Suspects)
		} else {
			require.Equal(t, crashing, got.Suspects)
		}
	}
}

// The pool's open connections are read-only, and new ones are writable.
func TestReaperReconnectsWhenServerBecomesStandby(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	for name, write := range map[string]func(*store.Store) error{
		"begin a pass": func(s *store.Store) error {
			_, err := retention.BeginPass(t.Context(), pgdb.Of(s), "rescue", "test", 1, true)
			return err
		},
		"rescue": func(s *store.Store) error { _, err := lease.Rescue(t.Context(), pgdb.Of(s), 10); return err },
	} {
		s := k.WithPoolSize(1)
		_, err := s.Pool().Exec(t.Context(), `SET default_transaction_read_only = on`)
		require.NoError(t, err)
		require.NoError(t, write(s), name)
	}
}

func TestOutageDoesNotCountAgainstLease(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	hoursLeft := map[tree.WorkerID]int{}
	for expired, left := range map[int]int{31: 21, 60: -8, 1: 30} { // lapsed in the outage; dead before it; renewed since
		w := k.Worker()
		k.Exec(`UPDATE coppice.workers SET beat_at = now() - make_interval(hours => $2),
			expires_at = now() + make_interval(hours => 30 - $2) WHERE id = $1`, int64(w), expired)
		hoursLeft[w] = left
	}
	require.NoError(t, lease.ExtendLeases(t.Context(), pgdb.Of(k), func() time.Duration { return 22 * time.Hour }))
	for w, left := range hoursLeft {
		require.Equal(t, left, k.QueryInt(`SELECT (extract(epoch FROM expires_at - now()) / 3600)::integer FROM coppice.workers
			WHERE id = $1`, int64(w)))
	}
}

func TestSilentWorkersLeaseIsExtendedForThreeOutages(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w, born, err := lease.Register(t.Context(), pgdb.Of(k), lease.WorkerInfo{Name: "w", Queues: []string{tree.DefaultQueue}, Lease: time.Hour})
	require.NoError(t, err)
	survives := func(outage time.Duration) bool {
		k.Exec(`UPDATE coppice.workers SET beat_at = beat_at - $1::interval, expires_at = expires_at - $1::interval,
			outage_at = outage_at - $1::interval`, outage)
		for range 5 { // reapers
			require.NoError(t, lease.ExtendLeases(t.Context(), pgdb.Of(k), func() time.Duration { return outage }))
		}
		return k.QueryInt(`SELECT count(*) FROM coppice.workers WHERE expires_at > now()`) == 1
	}
	for range 3 {
		require.True(t, survives(24*time.Hour))
	}
	require.False(t, survives(24*time.Hour))

	_, err = lease.Heartbeat(t.Context(), pgdb.Of(k), w, born, time.Hour, false)
	require.NoError(t, err)
	passes := 0
	for passes < 20 && survives(25*time.Minute) {
		passes++
	}
	require.Equal(t, 3*3+2, passes, "three slow passes count as an outage, and then the lease runs out")
}
