package lease_test

import (
	"context"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/lease"
	"github.com/coppicehq/coppice/internal/store/storetest"
	"github.com/coppicehq/coppice/internal/testdb"
	"github.com/coppicehq/coppice/internal/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// busyWorkers registers n workers that hold one job each.
func busyWorkers(k *storetest.Fixture, n int) (workers []tree.WorkerID, jobs []tree.ID) {
	k.T.Helper()
	for range n {
		k.MustInsert(tree.New(storetest.Task{}))
		w := k.Worker()
		workers, jobs = append(workers, w), append(jobs, k.MustClaim(w, tree.DefaultQueue, 1)[0].ID)
	}
	return workers, jobs
}

func TestWorkersWithoutARowAreFoundBeforeBetweenAndAfterTheOthers(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	workers, jobs := busyWorkers(k, 6)
	k.Exec(`DELETE FROM coppice.workers WHERE id NOT IN ($1, $2)`, int64(workers[1]), int64(workers[4]))
	require.Equal(t, 4, k.MustRescue(10).Retried)
	require.Equal(t, []tree.State{tree.Ready, tree.Running, tree.Ready, tree.Ready, tree.Running, tree.Ready}, k.States(jobs...))
}

func TestASlowSearchForWorkersWithoutARowDelaysOnlyThem(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	workers, jobs := busyWorkers(k, 2)
	k.ExpireLease(workers[0])
	k.Exec(`DELETE FROM coppice.workers WHERE id = $1`, int64(workers[1]))
	slow := true
	s := k.WithInterceptor(func(name string, _ []any) string {
		if name == "rowless" && slow {
			slow = false
			return `SELECT pg_sleep(600)`
		}
		return ""
	})
	for range 1 + lease.RowlessRest {
		_, err := s.Rescue(t.Context(), 10)
		require.NoError(t, err)
		require.Equal(t, []tree.State{tree.Ready, tree.Running}, k.States(jobs...))
	}
	_, err := s.Rescue(t.Context(), 10)
	require.NoError(t, err)
	k.RequireState(tree.Ready, jobs...)
}

// The ids from 3 to 4 million stand for dead entries, of which one statement can pass 100,000.
func TestAWorkersJobsAreFoundAndRescuedBehindManyDeadEntries(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	w, other := k.Worker(), k.Worker()
	var jobs []tree.ID
	for _, id := range []int64{1, 1 << 18, 3_500_000, 1<<40 - 1<<18, 1<<40 - 1, 1 << 40} {
		k.Exec(`SELECT setval('coppice.job_ids', $1, false)`, id)
		k.MustInsert(tree.New(storetest.Task{}))
		holder := w
		if id == 1<<40-1 {
			holder = other
		}
		if c := k.MustClaim(holder, tree.DefaultQueue, 1)[0]; holder == w {
			jobs = append(jobs, c.ID)
		}
	}
	searches, most := 0, int64(100_000)
	s := k.WithInterceptor(func(name string, args []any) string {
		switch name {
		case "held by":
			return testdb.CutOff
		case "claims of":
			if searches++; searches == 1 {
				return `SELECT pg_sleep(600)`
			}
			after, _ := args[1].(int64)
			if upTo, _ := args[2].(int64); min(upTo, 4_000_000)-max(after, 3_000_000) > most {
				return testdb.CutOff
			}
		}
		return ""
	})
	claims, err := s.ClaimsOf(t.Context(), w, storetest.Timeout)
	require.NoError(t, err)
	require.Len(t, claims, len(jobs))
	for i, c := range claims {
		require.Equal(t, jobs[i], c.ID)
	}
	require.Less(t, searches, 1_000)

	k.ExpireLease(w)
	got, err := s.Rescue(t.Context(), 2)
	require.ErrorContains(t, err, "the next pass continues")
	require.True(t, store.IsServerAnswer(err), "it is no outage")
	for passes := 1; err != nil; passes++ {
		require.Less(t, passes, 10, "%v", err)
		got, err = s.Rescue(t.Context(), 2)
	}
	require.Equal(t, [2]int{1, len(jobs)}, [2]int{got.Workers, got.Retried})
	k.RequireState(tree.Ready, jobs...)
	k.RequireState(tree.Running, 1<<40-1)

	most = 0
	_, err = s.ClaimsOf(t.Context(), other, storetest.Timeout)
	require.True(t, store.IsStatementCancelled(err), "it gives up: %v", err)
}

func TestASlowSearchForOneWorkersJobsHoldsUpNoOtherRescue(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	k.Exec(`SELECT setval('coppice.job_ids', 1000000)`)
	workers, jobs := busyWorkers(k, 2)
	k.ExpireLease(workers[0])
	k.ExpireLease(workers[1])
	// The second worker's job also takes longer to rescue than a search may.
	k.Exec(`CREATE FUNCTION dawdle() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM pg_sleep(2.1); RETURN new; END $$;
		CREATE TRIGGER dawdle BEFORE UPDATE ON coppice.jobs FOR EACH ROW EXECUTE FUNCTION dawdle()`)
	s := k.WithInterceptor(func(name string, args []any) string {
		switch {
		case name == "held by" && args[0] == int64(workers[0]):
			return `SELECT pg_sleep(600)`
		case name == "claims of":
			return testdb.CutOff
		}
		return ""
	})
	_, err := s.Rescue(t.Context(), 10)
	require.ErrorContains(t, err, "the next pass continues")
	require.Equal(t, []tree.State{tree.Running, tree.Ready}, k.States(jobs...))
}

func TestAJobClaimedDuringASlowSearchIsRescuedWithTheOthers(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	workers, jobs := busyWorkers(k, 1)
	w := workers[0]
	jobs = append(jobs, k.MustInsert(tree.New(storetest.Task{}))...)
	k.ExpireLease(w)
	lists := 0
	s := k.WithInterceptor(func(name string, _ []any) string {
		switch name {
		case "held by":
			if lists++; lists == 1 {
				return testdb.CutOff
			}
		case "claims of": // the worker wakes, claims in a range that has been searched, and dies
			k.Exec(`UPDATE coppice.workers SET beat_at = now(), expires_at = now() + interval '1 hour'`)
			k.MustClaim(w, tree.DefaultQueue, 1)
			k.ExpireLease(w)
			return `SELECT 1::bigint, 0::bigint, 0::bigint, '', '', '', false`
		case "rowless":
			return testdb.CutOff
		}
		return ""
	})
	_, err := s.Rescue(t.Context(), 10)
	require.NoError(t, err)
	k.RequireState(tree.Ready, jobs...)
}

func TestPeriodicChecksSkipTheDeadEntriesOfALiveWorker(t *testing.T) {
	t.Parallel()
	k := storetest.NewSparse(t)
	w := k.Worker()
	k.SeedDue(5_001, "1 hour")
	k.HoldSnapshot()
	k.Exec(`UPDATE coppice.jobs SET state = 'running', worker_id = $1`, int64(w))
	k.Exec(`DELETE FROM coppice.jobs WHERE id <= 5000`)
	s, scribe := k.WithRecorder()
	pages := func() (sum int) {
		for _, n := range k.PagesOf(scribe.Sent) {
			sum += n
		}
		scribe.Sent = nil
		return sum
	}
	mine, err := s.ClaimsOf(t.Context(), w, storetest.Timeout)
	require.NoError(t, err)
	require.Len(t, mine, 1)
	require.Greater(t, pages(), 500, "a search of the worker's jobs")

	stale, gone := mine[0], mine[0]
	stale.Seq--
	gone.ID--
	held, err := s.StillHeld(t.Context(), w, []store.Holding{gone, stale, mine[0]})
	require.NoError(t, err)
	require.Equal(t, mine, held)
	held, err = s.StillHeld(t.Context(), w+1, mine)
	require.NoError(t, err)
	require.Empty(t, held)
	require.Less(t, pages(), 50, "a lookup of claims")

	_, err = s.Rescue(t.Context(), 10)
	require.NoError(t, err)
	require.Less(t, pages(), 50, "a rescue")
}

func TestSearchesOfAWorkersJobsUseTheirIndexes(t *testing.T) {
	t.Parallel()
	k := storetest.NewSparse(t)
	k.Exec(`ANALYZE coppice.jobs`) // while it is empty
	workers, _ := busyWorkers(k, 1)
	sent, lists := []storetest.Statement{{SQL: storetest.FixedPlan()}}, 0
	config := k.DB.Pool.Config()
	config.ConnConfig.Tracer = testdb.Intercept(func(_ context.Context, sql string, args []any) string {
		name := storetest.StatementName(sql)
		if slices.Contains([]string{"claims of", "still held", "held by", "held among", "rowless"}, name) {
			sent = append(sent, storetest.Statement{SQL: sql, Args: args})
		}
		if name == "held by" {
			if lists++; lists == 1 {
				return testdb.CutOff
			}
		}
		return ""
	})
	s, _ := k.WithConfig(config)
	mine, err := s.ClaimsOf(t.Context(), workers[0], storetest.Timeout)
	require.NoError(t, err)
	_, err = s.StillHeld(t.Context(), workers[0], mine)
	require.NoError(t, err)
	k.ExpireLease(workers[0])
	_, err = s.Rescue(t.Context(), 10)
	require.NoError(t, err)

	k.SeedDue(2_000, "1 hour")
	for range 2 {
		for _, mode := range []string{"force_generic_plan", "force_custom_plan"} {
			plans := k.MustExplain(sent, mode, true) // the subplans of a recursive part show only when it runs
			for name, want := range map[string]string{
				"claims of": "jobs_running", "held by": "jobs_running", "rowless": "jobs_running", "still held": "jobs_pkey", "held among": "jobs_pkey",
			} {
				var used []string
				plans[name].Walk(func(n *storetest.Node) {
					if n.Table == "jobs" {
						used = append(used, n.Index)
					}
				})
				require.Equal(t, []string{want}, used, "%s, %s", name, mode)
			}
		}
		k.Exec(`ANALYZE coppice.jobs`)
	}
}
