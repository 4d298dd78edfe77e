package integration_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/notify"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/queues"
	"github.com/coppicehq/coppice/internal/store/inspect/browse"
	"github.com/coppicehq/coppice/internal/store/live/attempt"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// PostgreSQL makes five custom plans, and keeps making them if the arrays are shorter than it would estimate. For a single job,
// planning would then take longer than execution.
func TestFrequentStatementsUseCachedPlans(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	s, _ := k.WithRecorder()
	ctx := t.Context()
	claimed := func() *claim.Claim {
		t.Helper()
		r := storetest.ClaimRequest(w, tree.DefaultQueue, 1)
		r.Promote = true
		got, err := storetest.Claim(ctx, s, r)
		require.NoError(t, err)
		require.Len(t, got.Jobs, 1)
		return &got.Jobs[0]
	}
	settle := func(e settle.Outcome) {
		t.Helper()
		got, err := settle.Settle(ctx, pgdb.Of(s), w, []settle.Outcome{e})
		require.NoError(t, err)
		require.Empty(t, got.Lost)
	}
	insert := func(n *tree.Node) {
		t.Helper()
		plan, err := tree.NewPlan(n)
		require.NoError(t, err)
		_, err = s.Insert(ctx, plan)
		require.NoError(t, err)
	}
	const times = 12
	for range times {
		insert(tree.New(storetest.Task{}))
		c := claimed()
		_, err := attempt.SaveProgress(ctx, pgdb.Of(s), w, c.Fence, 0.5, []byte(`1`))
		require.NoError(t, err)
		_, err = attempt.BeginStep(ctx, pgdb.Of(s), w, c.Fence, "step", "step")
		require.NoError(t, err)
		_, err = attempt.EndStep(ctx, pgdb.Of(s), w, c.Fence, "step", "", true, nil)
		require.NoError(t, err)
		_, err = claim.Begin(ctx, pgdb.Of(s), w, []jobsql.Fence{c.Fence})
		require.NoError(t, err)
		_, _, err = control.Directives(ctx, pgdb.Of(s), w, []jobsql.Fence{c.Fence})
		require.NoError(t, err)
		_, err = lease.Heartbeat(ctx, pgdb.Of(s), w, k.StartedAt(w), time.Minute, false)
		require.NoError(t, err)
		_, err = notify.Await(ctx, pgdb.Of(s), []notify.Awaited{{ID: c.ID}})
		require.NoError(t, err)
		settle(storetest.Failed(c))
		settle(storetest.Completed(claimed()))

		insert(tree.New(storetest.Task{}, tree.OnDead(tree.Proceed)).Add(storetest.Tasks(2)...))
		settle(storetest.Completed(claimed()))
		settle(storetest.Dead(claimed()))
		c = claimed()
		page, err := attempt.ResultsForClaims(ctx, pgdb.Of(s), attempt.ResultsQuery{Worker: w, Parent: c.Fence, Limit: 10})
		require.NoError(t, err)
		require.True(t, page[0].Held)
		_, held, err := attempt.DeadChildrenForClaim(ctx, pgdb.Of(s), w, c.Fence, c.ID, 0, 0, 10)
		require.NoError(t, err)
		require.True(t, held)
		plan, err := tree.NewFanOut(storetest.Tasks(1)...)
		require.NoError(t, err)
		_, err = enqueue.FanOut(ctx, pgdb.Of(s), w, c.Fence, plan)
		require.NoError(t, err)
		settle(storetest.Completed(claimed()))
		settle(storetest.Completed(claimed()))

		insert(tree.New(storetest.Task{}, tree.Group("g"), tree.Limit("l")))
		settle(storetest.Completed(claimed()))

		require.NoError(t, signalNewJob(k, s))
	}
	rows, err := s.Pool().Query(ctx, `SELECT statement FROM pg_prepared_statements WHERE custom_plans > 5 AND statement LIKE '%.jobs %'`)
	require.NoError(t, err)
	replanned, err := pgx.CollectRows(rows, pgx.RowTo[string])
	require.NoError(t, err)
	require.Empty(t, replanned)
}

// On nearly empty tables a sequential scan is cheapest. A connection keeps such plans until the next ANALYZE, and a burst of jobs
// may come first.
func TestPlansCachedOnSmallTablesDoNotScanLargeOnes(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.NewSparse(t)
	w := k.Worker()
	k.Exec(`VACUUM ANALYZE`)
	s, r := k.WithRecorder()
	ctx := t.Context()
	parent := k.MustInsert(storetest.OpenParent())[0]
	k.MustInsert(tree.New(storetest.Task{}, tree.Dedup("held"), tree.Queue("held")), tree.New(storetest.Task{}))
	c := k.MustClaim(w, tree.DefaultQueue, 1)[0]
	dead := k.InsertDead(w, 1)[0]
	lookups := map[string]func() error{
		"insert": func() error {
			_, err := s.Insert(ctx, storetest.PlanOf(t, tree.New(storetest.Task{}, tree.Dedup("held"), tree.Queue("held"))))
			return err
		},
		"list": func() error {
			_, _, err := deadletter.DeadLetters(ctx, pgdb.Of(s), deadletter.DeadFilter{RootID: dead}, deadletter.DeadPage{})
			return err
		},
		"plan a retry": func() error {
			_, _, err := deadletter.PlanMatching(ctx, pgdb.Of(s), deadletter.DeadFilter{RootID: dead}, deadletter.RestoreOptions{})
			return err
		},
		"keep open":    func() error { return enqueue.KeepOpen(ctx, pgdb.Of(s), parent, time.Hour) },
		"progress":     func() error { _, err := attempt.SaveProgress(ctx, pgdb.Of(s), w, c.Fence, 0.5, nil); return err },
		"begin a step": func() error { _, err := attempt.BeginStep(ctx, pgdb.Of(s), w, c.Fence, "step", "step"); return err },
		"end a step": func() error {
			_, err := attempt.EndStep(ctx, pgdb.Of(s), w, c.Fence, "step", "", true, nil)
			return err
		},
		"claims": func() error { _, err := lease.ListClaims(ctx, pgdb.Of(s), w, storetest.Timeout); return err },
		"still held": func() error {
			_, err := lease.LookUpClaims(ctx, pgdb.Of(s), w, []lease.Claim{{Fence: c.Fence}})
			return err
		},
		"unregister":     func() error { return lease.Unregister(ctx, pgdb.Of(s), w) },
		"rescue":         func() error { _, err := lease.Rescue(ctx, pgdb.Of(s), 100); return err },
		"unpark":         func() error { _, err := claim.Unpark(ctx, pgdb.Of(s), 100); return err },
		"idle queues":    func() error { _, err := queues.RemoveIdle(ctx, pgdb.Of(s), time.Hour); return err },
		"job":            func() error { _, err := s.Job(ctx, c.ID); return err },
		"job and errors": func() error { _, _, err := jobsql.ReadJobAndErrors(ctx, pgdb.Of(s), c.ID, 10); return err },
		"errors":         func() error { _, err := s.Errors(ctx, c.ID, 10); return err },
		"live states":    func() error { _, err := browse.LiveStates(ctx, pgdb.Of(s), parent, parent, 10); return err },
		"notable":        func() error { _, err := s.NotableChildren(ctx, parent, parent, 10); return err },
		"tally":          func() error { _, err := s.TreeTally(ctx, parent); return err },
		"limits":         func() error { _, err := s.Limits(ctx, "", 10); return err },
		"use of a limit": func() error { _, _, err := claim.LimitUse(ctx, pgdb.Of(s), "l"); return err },
		"edit": func() error {
			return deadletter.EditDead(ctx, pgdb.Of(s), dead, deadletter.Edit{Priority: new(3)}, storetest.Actor())
		},
		"keep": func() error {
			_, err := deadletter.KeepDead(ctx, pgdb.Of(s), []tree.ID{dead}, true, storetest.Actor())
			return err
		},
		"plan a delete": func() error {
			_, err := deadletter.PlanDelete(ctx, pgdb.Of(s), deadletter.DeadFilter{IDs: []tree.ID{dead}})
			return err
		},
		"delete": func() error {
			_, err := deadletter.DeleteDead(ctx, pgdb.Of(s), []tree.ID{1 << 60}, storetest.Actor())
			return err
		},
		"plan a restore": func() error {
			_, err := deadletter.PlanRestore(ctx, pgdb.Of(s), []tree.ID{dead}, deadletter.RestoreOptions{})
			return err
		},
		"due": func() error { _, err := deadletter.CountExpired(ctx, pgdb.Of(s)); return err },
		"still refused": func() error {
			_, err := deadletter.RecheckRefusals(ctx, pgdb.Of(s), deadletter.DeadFilter{Queue: "x"}, []deadletter.Refusal{{ID: dead, Because: deadletter.RefusedOften}})
			return err
		},
	}
	inserts := map[string]func() error{
		"replace": func() error { _, err := s.Insert(ctx, storetest.PlanOf(t, storetest.Replacing("one"))); return err },
		"add children": func() error {
			_, err := enqueue.AddChildren(ctx, pgdb.Of(s), parent, k.MustFanOut(tree.New(storetest.Task{}, tree.Key("a"), tree.Queue("held"))))
			return err
		},
		"fan out": func() error {
			k.MustInsert(tree.New(storetest.Task{}, tree.Queue("fans")))
			_, err := enqueue.FanOut(ctx, pgdb.Of(s), w, k.MustClaim(w, "fans", 1)[0].Fence, k.MustFanOut(tree.New(storetest.Task{}, tree.Key("a"), tree.Queue("held"), tree.Dedup(fmt.Sprint(len(r.Sent))))))
			return err
		},
		"batched fan-out": func() error {
			k.MustInsert(tree.New(storetest.Task{}, tree.Queue("fans")))
			_, err := enqueue.FanOut(ctx, pgdb.Of(s), w, k.MustClaim(w, "fans", 1)[0].Fence, k.MustFanOut(tree.New(storetest.Task{}, tree.Queue("held"))))
			return err
		},
		"cancel": func() error {
			_, err := s.Cancel(ctx, k.MustInsert(tree.New(storetest.Task{}, tree.Queue("held")))[0], store.ScopeJob, storetest.Actor())
			return err
		},
		"restore": func() error {
			_, err := deadletter.Restore(ctx, pgdb.Of(s), k.InsertDead(w, 1), deadletter.RestoreOptions{}, storetest.Actor())
			k.MustSettle(w, storetest.Completed(&k.MustClaim(w, tree.DefaultQueue, 1)[0]))
			return err
		},
		"signal": func() error { return signalNewJob(k, s) },
		"seal": func() error {
			_, err := s.SealJob(ctx, k.MustInsert(storetest.OpenParent())[0], storetest.Actor())
			return err
		},
	}
	for _, calls := range []map[string]func() error{lookups, inserts} { // inserts come last, since a few pages of jobs already favor an index
		for name, call := range calls {
			for range 7 { // the first five plans are custom
				require.NoError(t, call(), name)
			}
		}
	}
	k.SeedJobs(5_000)
	args := map[string][]any{}
	for _, st := range r.Sent {
		args[st.SQL] = st.Args
	}
	rows, err := s.Pool().Query(ctx, `SELECT quote_ident(name), statement FROM pg_prepared_statements WHERE generic_plans > 0 AND statement ~ '(jobs|history|results|job_errors)\M'`)
	require.NoError(t, err)
	cached, err := pgx.CollectRows(rows, pgx.RowToStructByPos[struct{ Name, SQL string }])
	require.NoError(t, err)
	require.Greater(t, len(cached), len(lookups)+len(inserts))
	for _, one := range cached {
		if strings.HasPrefix(strings.TrimSpace(one.SQL), "INSERT INTO") && strings.HasSuffix(one.SQL, ") AS n") {
			continue // an insert of jobs from arrays reads no table, and its ids are taken
		}
		if p := cachedPlanOf(t, s, one.Name+storetest.Literals(t, args[one.SQL])); p.Buffers() >= 300 {
			t.Errorf("%d pages of %.200s", p.Buffers(), one.SQL)
			p.Walk(func(n *storetest.Node) {
				if n.Table != "" && n.Buffers() >= 100 {
					t.Logf("%d in %s of %s %s %s", n.Buffers(), n.Type, n.Table, n.Index, n.Cond)
				}
			})
		}
	}
	require.Greater(t, k.QueryInt(`SELECT least(pg_relation_size('coppice.jobs'), pg_relation_size('coppice.dead_jobs')) / 8192`), 1_000)
}

func signalNewJob(k *storetest.Fixture, s *store.Store) error {
	id := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("held")).Add(tree.WaitFor("go", time.Hour)))[0]
	_, err := s.SendSignal(k.T.Context(), id, storetype.Delivery{Name: "go", Actor: "ann"})
	return err
}

// cachedPlanOf executes a statement with the plan that the store's connection has cached, and rolls it back.
func cachedPlanOf(t *testing.T, s *store.Store, execute string) *storetest.Node {
	t.Helper()
	tx, err := s.Pool().Begin(t.Context())
	require.NoError(t, err)
	defer func() { require.NoError(t, tx.Rollback(context.WithoutCancel(t.Context()))) }()
	_, err = tx.Exec(t.Context(), `SET LOCAL plan_cache_mode = force_generic_plan`) // otherwise EXPLAIN would plan again
	require.NoError(t, err)
	return storetest.ExplainPrepared(t, tx, execute, "ANALYZE, BUFFERS, TIMING OFF, FORMAT JSON")
}
