package lease_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// A worker that was frozen for longer than its lease claims as soon as it resumes.
func TestRescuedWorkerClaimsNothing(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	k.MustInsert(storetest.Tasks(3)...)
	k.MustClaim(w, tree.DefaultQueue, 1)
	k.ExpireLease(w)
	require.Equal(t, storetype.Rescued{Workers: 1, Retried: 1, Woken: []string{tree.DefaultQueue}}, k.MustRescue(10))
	require.Empty(t, k.MustClaim(w, tree.DefaultQueue, 2), "it has no lease")
	require.Equal(t, 3, k.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE state = 'ready'`))
	require.Len(t, k.MustClaim(k.Worker(), tree.DefaultQueue, 3), 3)
}

// The claim stays uncommitted while the first rescue searches for the worker's jobs.
func TestClaimCommittedAfterRescueIsRescuedByNext(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(storetest.Tasks(1)...)
	k.ExpireLease(w)
	commit := k.Lock(`UPDATE coppice.jobs SET state = 'running', worker_id = $1, claim_seq = claim_seq + 1, attempt = 1`, int64(w))
	require.Equal(t, storetype.Rescued{Workers: 1}, k.MustRescue(10))
	commit()
	require.Equal(t, storetype.Rescued{Workers: 1, Retried: 1, Woken: []string{tree.DefaultQueue}}, k.MustRescue(10))
	row := k.MustJob(ids[0])
	require.Equal(t, 1, row.Lost)
	require.Equal(t, tree.Ready, row.State)
}

// The expired worker resumes and settles while several reapers rescue its jobs.
func TestConcurrentRescueAndSettleEndEachAttemptOnce(t *testing.T) {
	t.Parallel()
	const rescuers = 3
	times := storetest.Rounds(t, 20)
	k := storetest.New(t)
	s, other := k.WithPoolSize(rescuers+2), k.Worker()
	k.WatchReadiness()
	for range times {
		w := k.Worker()
		k.MustInsert(append(storetest.ParentsOfTwo(6, tree.OnDead(tree.Proceed)), storetest.Tasks(5, tree.MaxAttempts(1))...)...)
		claims := k.MustClaim(w, tree.DefaultQueue, 100)
		require.Len(t, claims, 17)
		k.ExpireLease(w)
		batches := [2][]settle.Outcome{}
		for i := range claims {
			e := storetest.Completed(&claims[i])
			if i%3 == 0 {
				e = storetest.Dead(&claims[i])
			}
			batches[i%2] = append(batches[i%2], e)
		}
		settled := [2]*settle.Result{}
		rescued := [rescuers]storetype.Rescued{}
		storetest.Concurrently(t, rescuers+2, func(i int) (err error) {
			if i < rescuers {
				return storetest.RetryOnLockTimeout(func() error {
					got, err := lease.Rescue(t.Context(), pgdb.Of(s), 100)
					rescued[i].Retried += got.Retried
					rescued[i].DeadLettered += got.DeadLettered
					return err
				})
			}
			settled[i-rescuers], err = storetest.RetryingStore{Store: s}.Settle(t.Context(), w, batches[i-rescuers])
			return err
		})
		taken := 0
		for _, r := range rescued {
			taken += r.Retried + r.DeadLettered
		}
		lost := len(settled[0].Lost) + len(settled[1].Lost)
		require.Equal(t, lost, taken, "every outcome that the worker lost was rescued")
		for claims := k.MustClaim(other, tree.DefaultQueue, 100); len(claims) > 0; claims = k.MustClaim(other, tree.DefaultQueue, 100) {
			for i := range claims {
				k.MustSettle(other, storetest.Completed(&claims[i]))
			}
		}
		k.MustRescue(100)
	}
	require.Zero(t, k.QueryInt(`SELECT count(*) FROM coppice.jobs`))
	k.RequireReadiedOnce(6 * times)
}

func TestHeartbeatAfterRescueSelectsWorkerSavesIt(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	k.MustInsert(storetest.Tasks(1)...)
	c := k.MustClaim(w, tree.DefaultQueue, 1)[0]
	k.ExpireLease(w)
	got, err := lease.Rescue(t.Context(), pgdb.Of(k.WithHooks(storetest.Hook{Before: "WITH mine AS", Do: func() {
		held, err := lease.Heartbeat(t.Context(), pgdb.Of(k), w, k.StartedAt(w), time.Hour, false)
		require.NoError(t, err)
		require.True(t, held)
	}})), 10)
	require.NoError(t, err)
	require.Zero(t, got)
	k.MustSettle(w, storetest.Completed(&c))
}

func TestRescueStartsWithOldestLeaseAndSkipsLockedWorker(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	k.Exec(`CREATE TABLE rescued (n serial, id bigint);
		CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO rescued (id) VALUES (old.id); RETURN NULL; END $$;
		CREATE TRIGGER note AFTER UPDATE ON coppice.jobs FOR EACH ROW WHEN (old.state = 'running' AND new.state <> 'running')
		EXECUTE FUNCTION note()`)
	ids := k.MustInsert(storetest.Tasks(4)...)
	for _, hours := range []int{2, 4, 1, 3} {
		w := k.Worker()
		k.MustClaim(w, tree.DefaultQueue, 1)
		k.Exec(`UPDATE coppice.workers SET expires_at = now() - make_interval(hours => $2) WHERE id = $1`, int64(w), hours)
	}
	commit := k.Lock(`SELECT FROM coppice.workers ORDER BY expires_at LIMIT 1 FOR UPDATE`)
	require.Equal(t, 3, k.MustRescue(10).Retried)
	commit()
	require.Equal(t, 1, k.MustRescue(10).Retried)
	order, err := k.QueryIDs(`SELECT id FROM rescued ORDER BY n`)
	require.NoError(t, err)
	require.Equal(t, []tree.ID{ids[3], ids[0], ids[2], ids[1]}, order)
}

// Ten thousand jobs come first. They belong to a live worker, and then to an expired one but are locked.
func TestExemptJobsDoNotStarveRescue(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	first, second := k.Worker(), k.Worker()
	k.Exec(`INSERT INTO coppice.jobs (id, root_id, kind, queue, args, state, worker_id, attempt, started_at)
		SELECT n, n, 'task', 'default', '{}', 'running', CASE n WHEN 10002 THEN $2::bigint ELSE $1::bigint END, 1, now()
		FROM generate_series(1, 10002) n`, int64(first), int64(second))
	k.ExpireLease(second)
	require.Equal(t, 1, k.MustRescue(1_000).Retried)

	defer k.Lock(`SELECT FROM coppice.jobs WHERE id <= 10000 FOR UPDATE`)()
	k.ExpireLease(first)
	got, err := lease.Rescue(t.Context(), pgdb.Of(k), 1_000)
	require.True(t, store.IsLockedOut(err), err)
	require.Equal(t, 1, got.Retried)
	require.Equal(t, tree.Ready, k.MustJob(10_001).State)
}
