package integration_test

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/attempt"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// indexes lists the indexes that each statement of the hot path may use.
func indexes() map[string][]string {
	return map[string][]string{
		"claim":                     {"jobs_ready", "queues_pkey", "workers_pkey"},
		"claim within":              {"jobs_pkey", "jobs_ready", "queues_pkey", "workers_pkey"},
		"probe":                     {"jobs_keyed", "limits_retry", "marks_pkey", "queues_pkey"},
		"probe within":              {"jobs_keyed", "jobs_pkey", "jobs_unparked", "limits_retry", "marks_pkey", "queues_pkey"},
		"promote":                   {"jobs_pkey", "jobs_scheduled"},
		"next due":                  {"jobs_scheduled", "limits_retry", "workers_pkey"},
		"poll":                      {"jobs_keyed", "jobs_ready", "jobs_scheduled", "limits_retry", "marks_pkey", "queues_pkey", "workers_pkey"},
		"lock":                      {"jobs_pkey"},
		"complete located":          {"workers_pkey"},
		"complete located in trees": {"dead_jobs_pkey", "jobs_blocked", "jobs_pkey", "results_pkey", "workers_pkey"},
		"lock dead":                 {"dead_jobs_pkey"},
		"complete":                  {"jobs_pkey", "workers_pkey"},
		"complete in trees":         {"dead_jobs_pkey", "jobs_blocked", "jobs_pkey", "results_pkey", "workers_pkey"},
		"dead letter":               {"dead_jobs_pkey", "jobs_blocked", "jobs_pkey", "keeps_pkey", "queues_pkey", "workers_pkey"},
		"reschedule":                {"jobs_pkey", "queues_pkey", "workers_pkey"},
		"insert allocating":         nil,
		"results":                   {"results_pkey"},
		"valid claims":              {"jobs_pkey"},
		"dead children":             {"dead_jobs_tree"},
	}
}

// hotPath runs every statement of the hot path once, on its own queue, and returns the transactions that were sent.
func hotPath(k *storetest.Fixture, w tree.WorkerID, queue string) [][]storetest.Statement {
	k.T.Helper()
	s, r := k.WithRecorder()
	var out [][]storetest.Statement
	take := func() {
		out = append(out, r.Sent)
		r.Sent = nil
	}
	nodes := storetest.Tasks(4, tree.Queue(queue))
	for range 4 {
		nodes = append(nodes, tree.New(storetest.Task{}, tree.OnDead(tree.Proceed)).Add(storetest.Tasks(2, tree.Queue(queue))...))
	}
	trees, err := tree.NewPlan(nodes...)
	require.NoError(k.T, err)
	_, err = s.Insert(k.T.Context(), trees)
	require.NoError(k.T, err)
	take()
	request := storetest.ClaimRequest(w, queue, 100)
	request.Promote = true
	got, err := storetest.Claim(k.T.Context(), s, request)
	require.NoError(k.T, err)
	require.Len(k.T, got.Jobs, 12)
	take()
	request.Promote, request.Ranges, request.UnparkedWithin = false, []claim.Range{{}}, time.Second
	_, err = storetest.Claim(k.T.Context(), s, request)
	require.NoError(k.T, err)
	take()
	_, err = claim.Poll(k.T.Context(), pgdb.Of(s), &claim.Request{WorkerID: w, WorkKinds: []string{"task"}}, []string{queue, "crowd"})
	require.NoError(k.T, err)
	take()
	var members, standalone []settle.Outcome
	for i := range got.Jobs {
		c := &got.Jobs[i]
		if c.ParentID == 0 {
			standalone = append(standalone, storetest.Completed(c))
			continue
		}
		later := storetest.Failed(c)
		later.Delay = time.Hour
		members = append(members, []settle.Outcome{storetest.Completed(c), storetest.Dead(c), later}[i%3])
	}
	last := []settle.Outcome{storetest.Completed(&got.Jobs[11])}
	for i, batch := range [][]settle.Outcome{members[:7], standalone[1:], last, standalone[:1]} {
		if i == 2 {
			s = storetest.SettlingByLocation(s)
		}
		settled, err := settle.Settle(k.T.Context(), pgdb.Of(s), w, batch)
		require.NoError(k.T, err)
		require.Empty(k.T, settled.Lost)
		take()
	}
	_, err = attempt.ResultsForClaims(k.T.Context(), pgdb.Of(s), attempt.ResultsQuery{Worker: w, Parent: jobsql.Fence{ID: 101000}, After: 5, Limit: 100})
	require.NoError(k.T, err)
	_, _, err = attempt.DeadChildrenForClaim(k.T.Context(), pgdb.Of(s), w, jobsql.Fence{ID: 101000}, 101000, 0, 5, 100)
	require.NoError(k.T, err)
	take()
	return out
}

// requireHotPath runs the hot path and compares each statement's plans with the expected indexes.
func requireHotPath(t *testing.T, k *storetest.Fixture, w tree.WorkerID, statistics string) {
	t.Helper()
	seen := map[string]bool{}
	for _, sent := range hotPath(k, w, statistics) {
		for _, mode := range []string{"force_generic_plan", "force_custom_plan"} {
			for name, p := range k.MustExplain(sent, mode, false) {
				seen[name] = true
				storetest.RequirePlan(t, p, indexes()[name], name+", "+statistics+", "+mode)
			}
		}
	}
	require.Equal(t, slices.Sorted(maps.Keys(indexes())), slices.Sorted(maps.Keys(seen)))
}

func TestHotPathPlansIgnoreStatistics(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	const rows = 3_000
	analyze := `ANALYZE coppice.jobs, coppice.dead_jobs, coppice.results, coppice.history, coppice.job_errors, coppice.queues, coppice.workers`
	t.Run("never analysed", func(t *testing.T) {
		t.Parallel()
		k := storetest.NewSparse(t)
		w := k.Worker()
		requireHotPath(t, k, w, "empty and never analysed")
		k.SeedJobs(rows)
		requireHotPath(t, k, w, "full and never analysed")
	})
	t.Run("analysed when empty", func(t *testing.T) {
		t.Parallel()
		k := storetest.NewSparse(t)
		w := k.Worker()
		k.Exec(analyze)
		requireHotPath(t, k, w, "empty and analysed") // like a drained queue before the next burst
		k.SeedJobs(rows)
		requireHotPath(t, k, w, "full and analysed when empty")
	})
	t.Run("analysed when full", func(t *testing.T) {
		t.Parallel()
		k := storetest.NewSparse(t)
		w := k.Worker()
		k.SeedJobs(rows)
		k.Exec(analyze)
		requireHotPath(t, k, w, "full and analysed when full")
		k.Exec(`DELETE FROM coppice.results; DELETE FROM coppice.dead_jobs WHERE queue = 'crowd'; DELETE FROM coppice.jobs WHERE queue = 'crowd'`)
		requireHotPath(t, k, w, "empty and analysed when full")
	})
	t.Run("vacuumed and analysed when one was left", func(t *testing.T) {
		t.Parallel()
		k := storetest.NewSparse(t)
		w := k.Worker()
		k.SeedJobs(rows)
		k.Exec(`DELETE FROM coppice.results; DELETE FROM coppice.dead_jobs WHERE queue = 'crowd'; DELETE FROM coppice.jobs WHERE queue = 'crowd'`)
		k.MustInsert(tree.New(storetest.Task{}, tree.Delay(tree.MaxDuration)))
		k.Vacuum(`ANALYZE`)
		requireHotPath(t, k, w, "one left and analysed") // like a quiet night before a burst in the morning
	})
	t.Run("analysed when all were running", func(t *testing.T) {
		t.Parallel()
		k := storetest.NewSparse(t)
		w := k.Worker()
		k.SeedJobs(rows)
		k.Exec(`UPDATE coppice.jobs SET state = 'running', worker_id = $1 WHERE state <> 'waiting'`, int64(w))
		k.Exec(analyze)
		requireHotPath(t, k, w, "all running and analysed")
	})
}

// The known jobs are at the head of a long queue.
func TestClaimOfKnownJobsReadsNoOthers(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	const known = 100
	k := storetest.NewSparse(t)
	w := k.Worker()
	k.SeedJobs(3_000)
	s, r := k.WithRecorder()
	request := storetest.ClaimRequest(w, "crowd", 1_000)
	request.Ranges = storetest.PointRanges(k.Positions(`state = 'ready'`)[:known]...)
	got, err := storetest.Claim(t.Context(), s, request)
	require.NoError(t, err)
	require.Len(t, got.Jobs, known)
	k.Exec(`UPDATE coppice.jobs SET state = 'ready', worker_id = NULL WHERE state = 'running'`)
	p := k.MustExplain(r.Sent, "force_generic_plan", true)["claim within"]
	t.Logf("%d pages", p.Buffers())
	require.Less(t, p.Buffers(), 40*known)
}

// This guards against plans that look right but are quadratic.
func TestSettleCostDependsOnBatchNotTableSize(t *testing.T) {
	testspeed.Long(t)
	t.Parallel()
	const running, batch = 10_000, 1_000
	k := storetest.NewSparse(t)
	w := k.Worker()
	s, r := k.WithRecorder()
	k.Exec(`INSERT INTO coppice.jobs (id, root_id, parent_id, state, kind, queue, round, pending, args)
		SELECT i, i - i % 101, nullif(i - i % 101, i), 'waiting', 'task', 'crowd', 1, 100, '{}' FROM generate_series(101, 101 * 100 + 100) i`)
	k.Exec(`UPDATE coppice.jobs SET state = 'running', worker_id = $1, claim_seq = 1, attempt = 1, round = 0, pending = 0
		WHERE parent_id IS NOT NULL`, int64(w))
	require.Equal(t, running, k.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE state = 'running'`))
	k.Exec(`INSERT INTO coppice.jobs (id, root_id, state, kind, queue, worker_id, claim_seq, attempt, args)
		SELECT i, i, 'running', 'task', 'crowd', $1, 1, 1, '{}' FROM generate_series(100000, 101999) i`, int64(w))
	rows, err := k.DB.Pool.Query(t.Context(), `SELECT id, coalesce(parent_id, 0) FROM coppice.jobs WHERE state = 'running' AND id % 7 = 3`)
	require.NoError(t, err)
	var claims []claim.Claim
	for rows.Next() {
		c := claim.Claim{Fence: jobsql.Fence{Seq: 1}}
		require.NoError(t, rows.Scan(&c.ID, &c.ParentID))
		claims = append(claims, c)
	}
	require.NoError(t, rows.Err())
	shapes := map[string]struct {
		members bool
		end     func(*claim.Claim) settle.Outcome
	}{
		"complete": {false, storetest.Completed}, "complete in trees": {true, storetest.Completed}, "dead letter": {true, storetest.Dead}, "reschedule": {true, storetest.Failed},
	}
	// The page budget of a job covers the lookup, the row's new version and its index entries. The tables have over a thousand
	// pages, so one scan per job would far exceed it.
	const each = 60
	for name, shape := range shapes {
		var outcomes []settle.Outcome
		for i := range claims {
			if (claims[i].ParentID != 0) == shape.members && len(outcomes) < batch {
				outcomes = append(outcomes, shape.end(&claims[i]))
			}
		}
		if shape.members {
			require.Len(t, outcomes, batch)
		}
		for step, p := range explainSettle(k, s, r, w, outcomes) {
			t.Logf("%s of %d: %s touches %.1f pages a job", name, len(outcomes), step, float64(p.Buffers())/float64(len(outcomes)))
			require.LessOrEqual(t, p.Buffers(), each*len(outcomes), "%s: %s", name, step)
		}
	}
}

// explainSettle explains the statements of a settle of running jobs whose fences are all 1, and leaves the jobs unchanged.
func explainSettle(k *storetest.Fixture, s *store.Store, r *storetest.Recorder, w tree.WorkerID, outcomes []settle.Outcome) map[string]*storetest.Node {
	k.T.Helper()
	// Record the statements with a wrong fence, which changes nothing, and execute them with the right one.
	for i := range outcomes {
		outcomes[i].Seq++
	}
	r.Sent = nil
	_, err := settle.Settle(k.T.Context(), pgdb.Of(s), w, outcomes)
	require.NoError(k.T, err)
	for _, st := range r.Sent {
		if len(st.Args) > 2 {
			st.Args[1] = slices.Repeat([]int64{1}, len(outcomes))
		}
	}
	return k.MustExplain(r.Sent, "force_generic_plan", true)
}

// This compares the pages touched under a parent of 20,000 children, under one of 100, and without a parent.
func TestSettleCostIsSameWithManySiblings(t *testing.T) {
	testspeed.Long(t)
	t.Parallel()
	const batch = 100
	k := storetest.NewWithoutAutovacuum(t)
	w := k.Worker()
	s, r := k.WithRecorder()
	k.Exec(`INSERT INTO coppice.jobs (id, root_id, state, kind, queue, round, pending, args)
		VALUES (1, 1, 'waiting', 'task', 'crowd', 1, 20000, '{}'), (200000, 200000, 'waiting', 'task', 'crowd', 1, 100, '{}')`)
	k.Exec(`INSERT INTO coppice.jobs (id, root_id, parent_id, state, kind, queue, worker_id, claim_seq, attempt, args)
		SELECT i, coalesce(p, i), p, CASE WHEN runs THEN 'running' ELSE 'ready' END, 'task', 'crowd', CASE WHEN runs THEN $1::bigint END, 1, 1, '{}'
		FROM (
			SELECT i, 1 AS p, i % 200 = 7 AS runs FROM generate_series(2, 20001) i
			UNION ALL SELECT i, 200000, true FROM generate_series(200001, 200100) i
			UNION ALL SELECT i, NULL, true FROM generate_series(300001, 300100) i
		) all_of_them`, int64(w))
	pages := func(parent, first, step tree.ID) (n int) {
		outcomes := make([]settle.Outcome, batch)
		for i := range outcomes {
			outcomes[i] = storetest.Completed(&claim.Claim{Fence: jobsql.Fence{ID: first + tree.ID(i)*step, Seq: 1}, ParentID: parent})
		}
		for _, p := range explainSettle(k, s, r, w, outcomes) {
			n += p.Buffers()
		}
		return n
	}
	wide, narrow, none := pages(1, 7, 200), pages(200000, 200001, 1), pages(0, 300001, 1)
	t.Logf("a batch of %d touches %d pages below a parent of 20,000, %d below one of 100, and %d without one", batch, wide, narrow, none)
	require.LessOrEqual(t, 5*wide, 6*narrow)
	require.LessOrEqual(t, narrow, 2*none, "the locks, the results and the parent")
}
