package dbtest_test

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/notify"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/attempt"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// runOperations updates, cancels, extends, seals, awaits and stops jobs of small trees, and returns the statements sent.
func runOperations(k *storetest.Fixture, w tree.WorkerID) []storetest.Statement {
	t := k.T
	t.Helper()
	s, r := k.WithRecorder()
	ctx := t.Context()
	first := tree.Priority(-9)
	ids := k.MustInsert(
		storetest.Tree(storetest.Tree(tree.New(storetest.Task{}, first), storetest.Tree()),
			tree.New(storetest.Task{}, tree.Delay(time.Hour))), // 0 to 4
		storetest.OpenParent(), tree.New(storetest.Task{}, first, tree.Deadline(time.Millisecond)), tree.New(storetest.Task{},
			first, tree.Dedup("k"), tree.Delay(time.Hour)), // 5 6 7
	)
	claims := k.MustClaim(w, tree.DefaultQueue, 2)
	require.Len(t, claims, 2)
	must := func(_ any, err error) {
		t.Helper()
		require.NoError(t, err)
	}
	must(attempt.SaveProgress(ctx, pgdb.Of(s), w, claims[0].Fence, 0.5, []byte(`{"n": 1}`)))
	var awaited []notify.Awaited
	for _, id := range ids {
		awaited = append(awaited, notify.Awaited{ID: id, Parent: ids[0]})
	}
	_, err := notify.Await(ctx, pgdb.Of(s), awaited)
	require.NoError(t, err)
	require.NoError(t, enqueue.KeepOpen(ctx, pgdb.Of(s), ids[5], time.Hour))
	must(enqueue.Seal(ctx, pgdb.Of(s), ids[5]))
	must(s.Reach(ctx, ids[1], store.ScopeBranch))
	must(s.Hold(ctx, ids[0], store.ScopeTree, storetest.Actor()))
	must(s.Release(ctx, ids[0], store.ScopeTree, storetest.Actor()))
	must(s.RunNow(ctx, ids[4], store.ScopeJob, storetest.Actor()))
	_, _, err = control.Directives(ctx, pgdb.Of(s), w, []jobsql.Fence{claims[0].Fence, claims[1].Fence})
	require.NoError(t, err)
	must(control.TerminateOverdue(ctx, pgdb.Of(s), 10))
	must(s.Cancel(ctx, ids[1], store.ScopeBranch, storetest.Actor()))
	must(s.Cancel(ctx, ids[0], store.ScopeTree, storetest.Actor()))
	_, _, err = control.TerminatingTrees(ctx, pgdb.Of(s), 0, 10)
	require.NoError(t, err)
	got, err := settle.Settle(ctx, pgdb.Of(s), w, []settle.Outcome{storetest.Outcome(&claims[0], settle.Stopped), storetest.Failed(&claims[1])})
	require.NoError(t, err)
	require.Empty(t, got.Lost)
	must(control.Cascade(ctx, pgdb.Of(s), ids[0]))
	must(control.Cascade(ctx, pgdb.Of(s), ids[5]))
	must(s.Insert(ctx, storetest.PlanOf(t, storetest.Replacing("new"))))
	return r.Sent
}

// The tables have more than a thousand pages, and every statement is run again with a generic plan.
func TestOperationCostIsIndependentOfTableSize(t *testing.T) {
	testspeed.Long(t)
	t.Parallel()
	const backlog = 5_000
	for _, analyzed := range []string{"never", "when empty", "when full"} {
		t.Run(analyzed, func(t *testing.T) {
			t.Parallel()
			k := storetest.NewSparse(t)
			w := k.Worker()
			if analyzed == "when empty" {
				k.Exec(`ANALYZE`)
			}
			k.SeedJobs(backlog)
			// Many unrelated jobs that are running or terminating, and have deadlines.
			k.Exec(`INSERT INTO coppice.jobs (id, root_id, state, kind, queue, round, worker_id, deadline_at, closing, args)
				SELECT i, i, 'running', 'task', 'crowd', 0, $1, now() + interval '1 day', CASE WHEN i % 2 = 0 THEN 'cancelled' END, '{}'
				FROM generate_series(2000000, 2000000 + $2::bigint) i`, int64(k.Worker()), backlog)
			if analyzed == "when full" {
				k.Exec(`ANALYZE`)
			}
			sent := runOperations(k, w)
			for sql, pages := range k.PagesOf(sent) {
				require.Less(t, pages, 600, "pages of %s", sql)
			}
			require.Greater(t, k.QueryInt(`SELECT pg_relation_size('coppice.jobs') / 8192`), 1_000)
			k.Exec(`DELETE FROM coppice.jobs WHERE id BETWEEN 2000000 AND 2000000 + $1::bigint`, backlog)
		})
	}
}

// A connection may cache its plans while a queue is drained or nothing is terminating. An index of one page can have a million
// rows a minute later.
func TestNoOperationScansWholeIndex(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for _, analyzed := range []string{"never", "when empty", "when nothing terminates"} {
		t.Run(analyzed, func(t *testing.T) {
			t.Parallel()
			k := storetest.NewWithoutAutovacuum(t)
			w := k.Worker()
			if analyzed == "when nothing terminates" {
				k.SeedJobs(5_000)
			}
			if analyzed != "never" {
				k.Exec(`ANALYZE`)
			}
			fixed := false
			for _, st := range runOperations(k, w) {
				switch word, _, _ := strings.Cut(strings.ToUpper(strings.TrimSpace(st.SQL)), " "); {
				case word == "BEGIN" || word == "COMMIT" || st.Settings() != "":
					fixed = strings.Contains(st.SQL, storetest.FixedPlan())
				case fixed && word != "ROLLBACK" && word != "SAVEPOINT" && word != "RELEASE" && !strings.Contains(st.SQL, "set_config"):
					k.ExplainFixed(st, "force_generic_plan").Walk(func(n *storetest.Node) {
						// queues has only one row per queue.
						if n.Table != "" && n.Table != "queues" && n.Type != "ModifyTable" && n.Type != "Tid Scan" && n.Cond == "" {
							t.Errorf("a %s of all of %s %s in\n%s", n.Type, n.Table, n.Index, st.SQL)
						}
					})
				}
			}
		})
	}
}

// The rejected job is the first one due, and is tried both alone and in a transaction with the others.
func TestRejectedOverdueJobDoesNotBlockOthers(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for _, limit := range []int{1, 10} {
		for _, code := range []string{"raise_exception", "query_canceled"} { // the latter simulates a timeout
			t.Run(strconv.Itoa(limit)+" "+code, func(t *testing.T) {
				t.Parallel()
				testRejectedOverdueJob(t, limit, code)
			})
		}
	}
}

func testRejectedOverdueJob(t *testing.T, limit int, code string) {
	t.Helper()
	k := storetest.New(t)
	due := tree.Deadline(time.Hour)
	ids := k.MustInsert(tree.New(storetest.Task{}, due), tree.New(storetest.Task{}, due, tree.Queue("refused")),
		tree.New(storetest.Task{}, due))
	k.Exec(`CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
		IF old.queue = 'refused' THEN RAISE EXCEPTION 'not this one' USING ERRCODE = '` + code + `'; END IF; RETURN old; END $$;
		CREATE TRIGGER refuse BEFORE DELETE ON coppice.jobs FOR EACH ROW EXECUTE FUNCTION refuse()`)
	k.Exec(`UPDATE coppice.jobs SET deadline_at = now() - interval '1 second' * CASE queue WHEN 'refused' THEN 2 ELSE 1 END`)
	got, err := control.TerminateOverdue(t.Context(), pgdb.Of(k), limit)
	require.ErrorContains(t, err, "not this one")
	require.ErrorContains(t, err, "job "+ids[1].String())
	require.Equal(t, 2, got.Cancelled)
	k.RequireState(tree.Cancelled, ids[0], ids[2])
	k.RequireState(tree.Ready, ids[1])
	k.Exec(`DROP TRIGGER refuse ON coppice.jobs`)
	got, err = control.TerminateOverdue(t.Context(), pgdb.Of(k), limit)
	require.NoError(t, err)
	require.Equal(t, 1, got.Cancelled)
}

// The jobs have deadlines and no worker, and the table was never analyzed. They are terminated as a reaper would.
func TestManyOverdueJobsAreTerminatedInLinearTime(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.NewWithoutAutovacuum(t)
	const jobs, limit = 1_000, 100
	var nodes []*tree.Node
	for range jobs {
		nodes = append(nodes, tree.New(storetest.Task{}, tree.Deadline(time.Millisecond)), tree.New(storetest.Task{}, tree.Open(time.Hour)))
	}
	k.MustInsert(nodes...)
	k.Exec(`UPDATE coppice.jobs SET deadline_at = now() - interval '1 second' WHERE deadline_at IS NOT NULL`)
	k.Exec(`UPDATE coppice.jobs SET seal_by = now() - interval '1 second' WHERE NOT sealed`)
	s, r := k.WithRecorder()
	got, err := control.TerminateOverdue(t.Context(), pgdb.Of(s), limit)
	require.NoError(t, err)
	require.Equal(t, jobs, got.Cancelled, "one call spans several transactions")
	require.Equal(t, jobs, got.DeadLettered)
	checked := 0
	for _, st := range r.Sent {
		if !strings.HasPrefix(strings.TrimSpace(st.SQL), "WITH RECURSIVE below") {
			continue
		}
		checked++
		k.ExplainFixed(st, "force_custom_plan").Walk(func(n *storetest.Node) {
			if n.Index == "jobs_deadline" || n.Index == "jobs_unsealed" {
				t.Errorf("all overdue jobs are scanned for each job, through %s", n.Index)
			}
		})
	}
	require.Equal(t, 2*jobs/limit, checked)
}
