package store_test

import (
	"context"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testdb"
	"github.com/coppicehq/coppice/internal/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// busyWorkers registers n workers that hold one job each.
func (k *kit) busyWorkers(n int) (workers []tree.WorkerID, jobs []tree.ID) {
	k.t.Helper()
	for range n {
		k.insert(tree.New(task{}))
		w := k.worker()
		workers, jobs = append(workers, w), append(jobs, k.claim(w, tree.DefaultQueue, 1)[0].ID)
	}
	return workers, jobs
}

func TestWorkersWithoutARowAreFoundBeforeBetweenAndAfterTheOthers(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	workers, jobs := k.busyWorkers(6)
	k.exec(`DELETE FROM coppice.workers WHERE id NOT IN ($1, $2)`, int64(workers[1]), int64(workers[4]))
	require.Equal(t, 4, k.rescue(10).Retried)
	require.Equal(t, []tree.State{tree.Ready, tree.Running, tree.Ready, tree.Ready, tree.Running, tree.Ready}, k.states(jobs...))
}

func TestASlowSearchForWorkersWithoutARowDelaysOnlyThem(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newKit(t)
	workers, jobs := k.busyWorkers(2)
	k.expire(workers[0])
	k.exec(`DELETE FROM coppice.workers WHERE id = $1`, int64(workers[1]))
	slow := true
	s := k.intercepted(func(name string, _ []any) string {
		if name == "rowless" && slow {
			slow = false
			return `SELECT pg_sleep(600)`
		}
		return ""
	})
	for range 1 + store.RowlessRest {
		_, err := s.Rescue(t.Context(), 10)
		require.NoError(t, err)
		require.Equal(t, []tree.State{tree.Ready, tree.Running}, k.states(jobs...))
	}
	_, err := s.Rescue(t.Context(), 10)
	require.NoError(t, err)
	k.requireState(tree.Ready, jobs...)
}

// intercepted returns a store whose statements are replaced by what instead returns for their names, unless that is "".
func (k *kit) intercepted(instead func(name string, args []any) string) *store.Store {
	k.t.Helper()
	config := k.db.Pool.Config()
	config.ConnConfig.Tracer = testdb.Intercept(func(_ context.Context, sql string, args []any) string {
		return instead(store.StatementName(k.Store, sql), args)
	})
	s, _ := k.storeOn(config)
	return s
}

// The ids from 3 to 4 million stand for dead entries, of which one statement can pass 100,000.
func TestAWorkersJobsAreFoundAndRescuedBehindManyDeadEntries(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newKit(t)
	w, other := k.worker(), k.worker()
	var jobs []tree.ID
	for _, id := range []int64{1, 1 << 18, 3_500_000, 1<<40 - 1<<18, 1<<40 - 1, 1 << 40} {
		k.exec(`SELECT setval('coppice.job_ids', $1, false)`, id)
		k.insert(tree.New(task{}))
		holder := w
		if id == 1<<40-1 {
			holder = other
		}
		if c := k.claim(holder, tree.DefaultQueue, 1)[0]; holder == w {
			jobs = append(jobs, c.ID)
		}
	}
	searches, most := 0, int64(100_000)
	s := k.intercepted(func(name string, args []any) string {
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
	claims, err := s.ClaimsOf(t.Context(), w, patience)
	require.NoError(t, err)
	require.Len(t, claims, len(jobs))
	for i, c := range claims {
		require.Equal(t, jobs[i], c.ID)
	}
	require.Less(t, searches, 1_000)

	k.expire(w)
	got, err := s.Rescue(t.Context(), 2)
	require.ErrorContains(t, err, "the next pass continues")
	require.True(t, store.IsServerAnswer(err), "it is no outage")
	for passes := 1; err != nil; passes++ {
		require.Less(t, passes, 10, "%v", err)
		got, err = s.Rescue(t.Context(), 2)
	}
	require.Equal(t, [2]int{1, len(jobs)}, [2]int{got.Workers, got.Retried})
	k.requireState(tree.Ready, jobs...)
	k.requireState(tree.Running, 1<<40-1)

	most = 0
	_, err = s.ClaimsOf(t.Context(), other, patience)
	require.True(t, store.IsStatementCancelled(err), "it gives up: %v", err)
}

func TestASlowSearchForOneWorkersJobsHoldsUpNoOtherRescue(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newKit(t)
	k.exec(`SELECT setval('coppice.job_ids', 1000000)`)
	workers, jobs := k.busyWorkers(2)
	k.expire(workers[0])
	k.expire(workers[1])
	// The second worker's job also takes longer to rescue than a search may.
	k.exec(`CREATE FUNCTION dawdle() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM pg_sleep(2.1); RETURN new; END $$;
		CREATE TRIGGER dawdle BEFORE UPDATE ON coppice.jobs FOR EACH ROW EXECUTE FUNCTION dawdle()`)
	s := k.intercepted(func(name string, args []any) string {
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
	require.Equal(t, []tree.State{tree.Running, tree.Ready}, k.states(jobs...))
}

func TestAJobClaimedDuringASlowSearchIsRescuedWithTheOthers(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	workers, jobs := k.busyWorkers(1)
	w := workers[0]
	jobs = append(jobs, k.insert(tree.New(task{}))...)
	k.expire(w)
	lists := 0
	s := k.intercepted(func(name string, _ []any) string {
		switch name {
		case "held by":
			if lists++; lists == 1 {
				return testdb.CutOff
			}
		case "claims of": // the worker wakes, claims in a range that has been searched, and dies
			k.exec(`UPDATE coppice.workers SET beat_at = now(), expires_at = now() + interval '1 hour'`)
			k.claim(w, tree.DefaultQueue, 1)
			k.expire(w)
			return `SELECT 1::bigint, 0::bigint, 0::bigint, '', '', '', false`
		case "rowless":
			return testdb.CutOff
		}
		return ""
	})
	_, err := s.Rescue(t.Context(), 10)
	require.NoError(t, err)
	k.requireState(tree.Ready, jobs...)
}

func TestPeriodicChecksSkipTheDeadEntriesOfALiveWorker(t *testing.T) {
	t.Parallel()
	k := newSparseCrowd(t)
	w := k.worker()
	k.comeDue(5_001, "1 hour")
	k.holdSnapshot()
	k.exec(`UPDATE coppice.jobs SET state = 'running', worker_id = $1`, int64(w))
	k.exec(`DELETE FROM coppice.jobs WHERE id <= 5000`)
	s, scribe := k.recorded()
	pages := func() (sum int) {
		for _, n := range k.pagesOf(scribe.sent) {
			sum += n
		}
		scribe.sent = nil
		return sum
	}
	mine, err := s.ClaimsOf(t.Context(), w, patience)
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
	k := newSparseCrowd(t)
	k.exec(`ANALYZE coppice.jobs`) // while it is empty
	workers, _ := k.busyWorkers(1)
	sent, lists := []statement{{sql: store.FixedPlan}}, 0
	config := k.db.Pool.Config()
	config.ConnConfig.Tracer = testdb.Intercept(func(_ context.Context, sql string, args []any) string {
		name := store.StatementName(k.Store, sql)
		if slices.Contains([]string{"claims of", "still held", "held by", "held among", "rowless"}, name) {
			sent = append(sent, statement{sql, args})
		}
		if name == "held by" {
			if lists++; lists == 1 {
				return testdb.CutOff
			}
		}
		return ""
	})
	s, _ := k.storeOn(config)
	mine, err := s.ClaimsOf(t.Context(), workers[0], patience)
	require.NoError(t, err)
	_, err = s.StillHeld(t.Context(), workers[0], mine)
	require.NoError(t, err)
	k.expire(workers[0])
	_, err = s.Rescue(t.Context(), 10)
	require.NoError(t, err)

	k.comeDue(2_000, "1 hour")
	for range 2 {
		for _, mode := range []string{"force_generic_plan", "force_custom_plan"} {
			plans := k.explain(sent, mode, true) // the subplans of a recursive part show only when it runs
			for name, want := range map[string]string{
				"claims of": "jobs_running", "held by": "jobs_running", "rowless": "jobs_running", "still held": "jobs_pkey", "held among": "jobs_pkey",
			} {
				var used []string
				plans[name].walk(func(n *node) {
					if n.Table == "jobs" {
						used = append(used, n.Index)
					}
				})
				require.Equal(t, []string{want}, used, "%s, %s", name, mode)
			}
		}
		k.exec(`ANALYZE coppice.jobs`)
	}
}
