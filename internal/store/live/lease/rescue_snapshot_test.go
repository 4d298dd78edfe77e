package lease_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store/storetype"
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

func TestSlowSearchForWorkersWithoutARowDelaysOnlyThem(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	workers, jobs := busyWorkers(k, 2)
	k.ExpireLease(workers[0])
	k.Exec(`DELETE FROM coppice.workers WHERE id = $1`, int64(workers[1]))
	slow := true
	s := k.WithInterceptor(func(name string, _ []any) string {
		if name == "unregistered workers" && slow {
			slow = false
			return `SELECT pg_sleep(600)`
		}
		return ""
	})
	for range 1 + lease.UnregisteredSkips {
		_, err := lease.Rescue(t.Context(), pgdb.Of(s), 10)
		require.NoError(t, err)
		require.Equal(t, []tree.State{tree.Ready, tree.Running}, k.States(jobs...))
	}
	_, err := lease.Rescue(t.Context(), pgdb.Of(s), 10)
	require.NoError(t, err)
	k.RequireState(tree.Ready, jobs...)
}

func TestSlowSearchesForAWorkersJobsOutlastTheStatementTimeout(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	workers, jobs := busyWorkers(k, 1)
	k.HoldSnapshot()
	// Each search takes longer than both the statement_timeout and the first try. The writes must be back under the former.
	k.Exec(`CREATE FUNCTION check_timeout() RETURNS trigger LANGUAGE plpgsql AS $$
		BEGIN ASSERT current_setting('statement_timeout') = '1s'; RETURN new; END $$;
		CREATE TRIGGER check_timeout BEFORE UPDATE ON coppice.jobs FOR EACH ROW EXECUTE FUNCTION check_timeout()`)
	config := k.DB.Pool.Config()
	config.ConnConfig.RuntimeParams["statement_timeout"] = "1s"
	config.ConnConfig.Tracer = testdb.Intercept(func(_ context.Context, sql string, args []any) string {
		if name := storetest.StatementName(sql); name == "list claims" || name == "lost jobs" {
			for i, arg := range args { // a replacement gets no parameters
				sql = strings.ReplaceAll(sql, fmt.Sprint("$", i+1), fmt.Sprint(arg))
			}
			return `SELECT s.* FROM (` + sql + `) s WHERE (SELECT true FROM pg_sleep(2.2))`
		}
		return ""
	})
	s, _ := k.WithConfig(config)

	claims, err := lease.ListClaims(t.Context(), pgdb.Of(s), workers[0], storetest.Timeout)
	require.NoError(t, err)
	require.Len(t, claims, 1)
	require.Equal(t, jobs[0], claims[0].ID)

	k.ExpireLease(workers[0])
	got, err := lease.Rescue(t.Context(), pgdb.Of(s), 10)
	require.NoError(t, err)
	require.Equal(t, [2]int{1, 1}, [2]int{got.Workers, got.Retried})
	k.RequireState(tree.Ready, jobs...)
}

func TestSlowSearchForOneWorkersJobsDelaysNoOtherRescue(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	workers, jobs := busyWorkers(k, 2)
	k.ExpireLease(workers[0])
	k.ExpireLease(workers[1])
	var searched []any
	s := k.WithInterceptor(func(name string, args []any) string {
		if name != "lost jobs" {
			return ""
		}
		if searched = append(searched, args[0]); args[0] == int64(workers[0]) {
			return `SELECT pg_sleep(600)`
		}
		return ""
	})
	_, err := lease.Rescue(t.Context(), pgdb.Of(s), 10)
	require.ErrorContains(t, err, "the search for its jobs took too long")
	require.True(t, pgdb.IsServerResponse(err), "it is not an outage")
	require.Equal(t, []tree.State{tree.Running, tree.Ready}, k.States(jobs...))
	require.Equal(t, []any{int64(workers[0]), int64(workers[1]), int64(workers[0])}, searched, "the long search comes last")
	lease.AwaitSearch(pgdb.Of(s))

	require.Equal(t, 1, k.MustRescue(10).Retried, "once the search is fast again")
}

func TestSearchThatNeverFinishesDoesNotStarveOtherSlowSearches(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	workers, jobs := busyWorkers(k, 2)
	k.ExpireLease(workers[0])
	k.ExpireLease(workers[1])
	var searches int // of the second worker, in this pass
	s := k.WithInterceptor(func(name string, args []any) string {
		if name != "lost jobs" && name != "running ids" {
			return ""
		}
		if args[0] == int64(workers[1]) {
			if searches++; searches > 1 {
				return ""
			}
		}
		return testdb.CutOff
	})
	for pass := 0; k.States(jobs...)[1] == tree.Running; pass++ {
		require.Less(t, pass, 64)
		searches = 0
		_, err := lease.Rescue(t.Context(), pgdb.Of(s), 10)
		require.True(t, pgdb.IsStatementCancelled(err), "%v", err)
		lease.AwaitSearch(pgdb.Of(s))
	}
	_, err := lease.ListClaims(t.Context(), pgdb.Of(k.WithInterceptor(func(name string, _ []any) string {
		if name == "list claims" {
			return testdb.CutOff
		}
		return ""
	})), workers[0], storetest.Timeout)
	require.True(t, pgdb.IsStatementCancelled(err), "a listing of claims gives up too: %v", err)
}

// slowSearches returns a DB on which no rescue finds the worker's jobs in time. A background search passes its bound, in
// milliseconds, to search, which may return a statement to replace it.
func slowSearches(k *storetest.Fixture, worker tree.WorkerID, search func(ctx context.Context, bound any) string) *pgdb.DB {
	var bounds sync.Map // by the context of the statement's caller
	config := k.DB.Pool.Config()
	config.ConnConfig.Tracer = testdb.Intercept(func(ctx context.Context, sql string, args []any) string {
		switch {
		case sql == pgdb.CancelAfter(0).SQL:
			bounds.Store(ctx.Done(), args[0])
		case storetest.StatementName(sql) == "lost jobs" && args[0] == int64(worker):
			return testdb.CutOff
		case storetest.StatementName(sql) == "running ids":
			bound, _ := bounds.Load(ctx.Done())
			return search(ctx, bound)
		}
		return ""
	})
	s, _ := k.WithConfig(config)
	k.T.Cleanup(func() {
		lease.StopSearch(pgdb.Of(s))
		lease.AwaitSearch(pgdb.Of(s))
	})
	return pgdb.Of(s)
}

func TestBoundOfABackgroundSearchGrowsUntilTheJobsAreRescued(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	workers, jobs := busyWorkers(k, 1)
	jobs = append(jobs, k.MustInsert(tree.New(storetest.Task{}))...)
	k.MustClaim(workers[0], tree.DefaultQueue, 1)
	k.ExpireLease(workers[0])
	var bounds []any
	db := slowSearches(k, workers[0], func(_ context.Context, bound any) string {
		if bounds = append(bounds, bound); len(bounds) < 3 {
			return testdb.CutOff
		}
		return ""
	})
	for range 3 {
		_, err := lease.Rescue(t.Context(), db, 1)
		require.ErrorContains(t, err, "the search for its jobs took too long")
		lease.AwaitSearch(db)
	}
	require.Equal(t, []any{int64(30_000), int64(60_000), int64(120_000)}, bounds)

	got, err := lease.Rescue(t.Context(), db, 1)
	require.NoError(t, err)
	require.Equal(t, [2]int{1, 2}, [2]int{got.Workers, got.Retried})
	k.RequireState(tree.Ready, jobs...)
}

func TestBackgroundSearchDelaysNoOtherRescue(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	workers, jobs := busyWorkers(k, 2)
	k.ExpireLease(workers[0])
	searching := make(chan struct{})
	db := slowSearches(k, workers[0], func(ctx context.Context, _ any) string {
		close(searching)
		<-ctx.Done()
		return ""
	})
	_, err := lease.Rescue(t.Context(), db, 10)
	require.Error(t, err)
	<-searching
	require.Zero(t, db.Pool().Stat().AcquiredConns(), "the search uses a connection of its own")

	k.ExpireLease(workers[1])
	_, err = lease.Rescue(t.Context(), db, 10)
	require.True(t, pgdb.IsServerResponse(err), "it is not an outage: %v", err)
	require.Equal(t, []tree.State{tree.Running, tree.Ready}, k.States(jobs...))
}

func TestBackgroundSearchIsRepeatedIfTheWorkerClaimedAgain(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	workers, jobs := busyWorkers(k, 1)
	jobs = append(jobs, k.MustInsert(tree.New(storetest.Task{}))...)
	k.ExpireLease(workers[0])
	db := slowSearches(k, workers[0], func(context.Context, any) string { return "" })
	rescue := func() storetype.Rescued {
		got, _ := lease.Rescue(t.Context(), db, 10)
		lease.AwaitSearch(db)
		return got
	}
	rescue()
	k.Exec(`UPDATE coppice.workers SET beat_at = now(), expires_at = now() + interval '1 hour'`)
	k.MustClaim(workers[0], tree.DefaultQueue, 1)
	k.ExpireLease(workers[0])
	require.Zero(t, rescue(), "the list lacks a job")
	rescue()
	require.Equal(t, 1, rescue().Workers)
	k.RequireState(tree.Ready, jobs...)
}

func TestJobClaimedBetweenTwoSearchesIsRescuedWithTheOthers(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	workers, jobs := busyWorkers(k, 1)
	w := workers[0]
	jobs = append(jobs, k.MustInsert(tree.New(storetest.Task{}))...)
	k.ExpireLease(w)
	searches := 0
	s := k.WithInterceptor(func(name string, _ []any) string {
		switch name {
		case "lost jobs":
			if searches++; searches == 1 {
				return testdb.CutOff
			}
		case "unregistered workers": // the worker wakes, claims and dies
			k.Exec(`UPDATE coppice.workers SET beat_at = now(), expires_at = now() + interval '1 hour'`)
			k.MustClaim(w, tree.DefaultQueue, 1)
			k.ExpireLease(w)
		}
		return ""
	})
	_, err := lease.Rescue(t.Context(), pgdb.Of(s), 10)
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
	s, recorder := k.WithRecorder()
	pages := func() (sum int) {
		for _, n := range k.PagesOf(recorder.Sent) {
			sum += n
		}
		recorder.Sent = nil
		return sum
	}
	claims, err := lease.ListClaims(t.Context(), pgdb.Of(s), w, storetest.Timeout)
	require.NoError(t, err)
	require.Len(t, claims, 1)
	require.Greater(t, pages(), 500, "a search of the worker's jobs")

	stale, gone := claims[0], claims[0]
	stale.Seq--
	gone.ID--
	held, err := lease.LookUpClaims(t.Context(), pgdb.Of(s), w, []lease.Claim{gone, stale, claims[0]})
	require.NoError(t, err)
	require.Equal(t, claims, held)
	held, err = lease.LookUpClaims(t.Context(), pgdb.Of(s), w+1, claims)
	require.NoError(t, err)
	require.Empty(t, held)
	require.Less(t, pages(), 50, "a lookup of claims")

	_, err = lease.Rescue(t.Context(), pgdb.Of(s), 10)
	require.NoError(t, err)
	require.Less(t, pages(), 50, "a rescue")
}

func TestSearchesOfAWorkersJobsUseTheirIndexes(t *testing.T) {
	t.Parallel()
	k := storetest.NewSparse(t)
	k.Exec(`ANALYZE coppice.jobs`) // while it is empty
	workers, _ := busyWorkers(k, 1)
	sent := []storetest.Statement{{SQL: storetest.FixedPlan()}}
	config := k.DB.Pool.Config()
	indexes := map[string]string{
		"list claims": "jobs_running", "lost jobs": "jobs_running", "unregistered workers": "jobs_running", "running ids": "jobs_running",
		"look up claims": "jobs_pkey", "listed jobs": "jobs_pkey",
	}
	config.ConnConfig.Tracer = testdb.Intercept(func(_ context.Context, sql string, args []any) string {
		name := storetest.StatementName(sql)
		if indexes[name] != "" {
			sent = append(sent, storetest.Statement{SQL: sql, Args: args})
		}
		return map[string]string{"lost jobs": testdb.CutOff}[name]
	})
	s, _ := k.WithConfig(config)
	claims, err := lease.ListClaims(t.Context(), pgdb.Of(s), workers[0], storetest.Timeout)
	require.NoError(t, err)
	_, err = lease.LookUpClaims(t.Context(), pgdb.Of(s), workers[0], claims)
	require.NoError(t, err)
	k.ExpireLease(workers[0])
	_, err = lease.Rescue(t.Context(), pgdb.Of(s), 10)
	require.Error(t, err)
	lease.AwaitSearch(pgdb.Of(s))
	_, err = lease.Rescue(t.Context(), pgdb.Of(s), 10)
	require.NoError(t, err)

	k.SeedDue(2_000, "1 hour")
	for range 2 {
		for _, mode := range []string{"force_generic_plan", "force_custom_plan"} {
			plans := k.MustExplain(sent, mode, true) // the subplans of a recursive part show only when it runs
			for name, want := range indexes {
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
