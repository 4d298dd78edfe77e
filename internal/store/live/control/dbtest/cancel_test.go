package dbtest_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

func TestCancelImmediatelyEndsJobThatIsNotRunning(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	ids := k.MustInsert(storetest.Tree(), tree.New(storetest.Task{}, tree.Delay(time.Hour)), tree.New(storetest.Task{}).Add())
	for _, id := range ids {
		out := k.MustCancel(id, store.ScopeJob)
		require.Equal(t, 1, out.Cancelled)
		require.Zero(t, out.Stopping)
		row := k.MustJob(id)
		require.Equal(t, tree.Cancelled, row.State)
		require.Equal(t, "me", row.Actor)
		require.Equal(t, "the input was wrong", row.Error)
		require.Equal(t, 1, k.QueryInt(`SELECT count(*) FROM coppice.audit WHERE job_id = $1 AND action = 'cancel' AND actor = 'me'`, id))
		_, err := k.Cancel(t.Context(), id, store.ScopeJob, storetest.Actor())
		var gone *store.NotLiveError
		require.ErrorAs(t, err, &gone)
		require.Equal(t, tree.Cancelled, gone.State)
	}
	_, err := k.Cancel(t.Context(), 1_000_000, store.ScopeJob, storetest.Actor())
	require.ErrorContains(t, err, "there is no job 1000000")
}

func TestCancelEndsBranchOrWholeTree(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	// 0 root, 1 branch, 2 3 its leaves, 4 a leaf of the root.
	ids := k.MustInsert(storetest.Tree(storetest.Tree(storetest.Tree(), storetest.Tree()), storetest.Tree()))
	_, err := k.Cancel(t.Context(), ids[1], store.ScopeJob, storetest.Actor())
	var hasChildren *storetype.HasChildrenError
	require.ErrorAs(t, err, &hasChildren)
	require.Equal(t, 2, hasChildren.Children)

	require.Equal(t, 3, k.MustCancel(ids[1], store.ScopeBranch).Cancelled)
	k.RequireState(tree.Cancelled, ids[1], ids[2], ids[3])
	root := k.MustJob(ids[0])
	require.Equal(t, tree.Waiting, root.State)
	require.Equal(t, 1, root.Cancelled)
	require.Equal(t, 2, k.MustJob(ids[1]).Cancelled, "the branch counts its cancelled children")

	claims := k.MustClaim(w, tree.DefaultQueue, 10)
	require.Len(t, claims, 1)
	k.MustSettle(w, storetest.Completed(&claims[0]))
	k.RequireState(tree.Ready, ids[0])
	out := k.MustCancel(ids[4], store.ScopeTree)
	require.Equal(t, ids[0], out.RootID)
	require.Equal(t, 1, out.Cancelled)
	k.RequireState(tree.Cancelled, ids[0])
	require.Zero(t, k.QueryInt(`SELECT count(*) FROM coppice.results`))
}

func TestCancelAsksRunningJobToStopAndFirstOutcomeWins(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for name, c := range map[string]struct {
		end   func(*claim.Claim) settle.Outcome
		state tree.State
	}{
		"it completes":   {storetest.Completed, tree.Completed},
		"it stops":       {func(c *claim.Claim) settle.Outcome { return storetest.Outcome(c, settle.Stopped) }, tree.Cancelled},
		"it is released": {func(c *claim.Claim) settle.Outcome { return storetest.Outcome(c, settle.Released) }, tree.Cancelled},
		"it is snoozed":  {func(c *claim.Claim) settle.Outcome { return storetest.Outcome(c, settle.Snoozed) }, tree.Cancelled},
		"it fails":       {storetest.Failed, tree.Cancelled},
		"it dies":        {storetest.Dead, tree.Cancelled},
		"it cancels":     {func(c *claim.Claim) settle.Outcome { return storetest.Outcome(c, settle.Cancelled) }, tree.Cancelled},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := storetest.New(t)
			w := k.Worker()
			ids := k.MustInsert(storetest.Tree(storetest.Tree(storetest.Tree(), storetest.Tree()), storetest.Tree()))
			claims := k.MustClaim(w, tree.DefaultQueue, 1)
			require.Equal(t, ids[2], claims[0].ID)
			out := k.MustCancel(ids[0], store.ScopeTree)
			require.Equal(t, 1, out.Stopping)
			require.Equal(t, 2, out.Cancelled, "the leaves that do not run")
			require.Equal(t, []tree.WorkerID{w}, out.Workers)
			require.True(t, k.MustCancel(ids[0], store.ScopeTree).Already)
			k.RequireState(tree.Waiting, ids[0], ids[1])
			directives, _, err := control.Directives(t.Context(), pgdb.Of(k), w, []jobsql.Fence{claims[0].Fence})
			require.NoError(t, err)
			require.Equal(t, []control.Directive{
				{Fence: claims[0].Fence, Closing: "cancelled", Actor: "me", Why: "the input was wrong"},
			}, directives)

			settled := k.MustSettle(w, c.end(&claims[0]))
			require.Equal(t, []tree.ID{ids[0]}, settled.Closing)
			k.RequireState(c.state, ids[2])
			cascaded, err := control.Cascade(t.Context(), pgdb.Of(k), ids[0])
			require.NoError(t, err)
			require.Equal(t, 2, cascaded.Cancelled)
			k.RequireState(tree.Cancelled, ids[0], ids[1])
			require.Equal(t, "me", k.MustJob(ids[0]).Actor)
			require.Zero(t, k.QueryInt(`SELECT count(*) FROM coppice.dead_jobs`))
			require.Zero(t, k.QueryInt(`SELECT count(*) FROM coppice.results`), "results are deleted with their parents")
		})
	}
}

func TestRunningJobSentToDeadLettersDiesUnlessItCompletes(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	for _, end := range []settle.Kind{settle.Completed, settle.Cancelled, settle.Released, settle.Snoozed, settle.Stopped} {
		ids := k.MustInsert(tree.New(storetest.Task{}), storetest.Tree(storetest.Tree()))
		claims := k.MustClaim(w, tree.DefaultQueue, 2)
		var outcomes []settle.Outcome
		for i := range claims {
			_, err := k.DeadLetter(t.Context(), claims[i].RootID, store.ScopeTree, storetest.Actor(), nil)
			require.NoError(t, err)
			outcomes = append(outcomes, storetest.Outcome(&claims[i], end))
		}
		k.MustSettle(w, outcomes...)
		for _, id := range []tree.ID{ids[0], ids[2]} {
			if end == settle.Completed {
				k.RequireState(tree.Completed, id)
				continue
			}
			k.RequireState(tree.Dead, id)
			require.Equal(t, tree.ReasonByHand, k.MustJob(id).Reason)
		}
		_, err := control.Cascade(t.Context(), pgdb.Of(k), ids[1])
		require.NoError(t, err)
	}
}

func TestRescueCancelsJobThatWasAskedToStop(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(storetest.Tree(storetest.Tree(), storetest.Tree()))
	k.MustClaim(w, tree.DefaultQueue, 1)
	k.MustCancel(ids[0], store.ScopeTree)
	k.Exec(`UPDATE coppice.workers SET expires_at = now() - interval '1 second'`)
	got, err := lease.Rescue(t.Context(), pgdb.Of(k), 10)
	require.NoError(t, err)
	require.Equal(t, 1, got.Stopped)
	require.Equal(t, []tree.ID{ids[0]}, got.Closing)
	k.RequireState(tree.Cancelled, ids[1], ids[2])
	_, err = control.Cascade(t.Context(), pgdb.Of(k), ids[0])
	require.NoError(t, err)
	k.RequireState(tree.Cancelled, ids[0])
}

func TestJobAskedToStopCannotFanOut(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(storetest.Tree())
	claims := k.MustClaim(w, tree.DefaultQueue, 1)
	k.MustCancel(ids[0], store.ScopeTree)
	plan, err := tree.NewFanOut(storetest.Tree(), storetest.Tree())
	require.NoError(t, err)
	got, err := enqueue.FanOut(t.Context(), pgdb.Of(k), w, claims[0].Fence, plan)
	require.NoError(t, err)
	require.True(t, got.Stopped)
	require.Zero(t, k.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE parent_id IS NOT NULL`))
	k.MustSettle(w, storetest.Outcome(&claims[0], settle.Stopped))
	k.RequireState(tree.Cancelled, ids[0])
}

func TestFailPolicyDeadLettersBranchOnFirstDeadChild(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	// 0 root (waits), 1 fails with its children: 2 dies, 3 runs and completes, 4 is ready, 5 a branch with 6, 7 scheduled.
	ids := k.MustInsert(storetest.Tree(tree.New(storetest.Task{}, tree.OnDead(tree.Fail)).Add(
		storetest.Tree(), storetest.Tree(), storetest.Tree(), storetest.Tree(storetest.Tree()), tree.New(storetest.Task{},
			tree.Delay(time.Hour), tree.Dedup("k")),
	), storetest.Tree()))
	claims := k.MustClaim(w, tree.DefaultQueue, 2)
	settled := k.MustSettle(w, storetest.Dead(&claims[0]))
	require.Equal(t, []tree.ID{ids[0]}, settled.Closing)
	cascaded, err := control.Cascade(t.Context(), pgdb.Of(k), ids[0])
	require.NoError(t, err)
	require.Equal(t, 4, cascaded.DeadLettered)
	require.Equal(t, 1, cascaded.Stopping)
	k.RequireState(tree.Running, ids[3])
	k.RequireState(tree.Waiting, ids[0], ids[1])

	settled = k.MustSettle(w, storetest.Completed(&claims[1]))
	require.Equal(t, []tree.ID{ids[0]}, settled.Closing)
	_, err = control.Cascade(t.Context(), pgdb.Of(k), ids[0])
	require.NoError(t, err)
	k.RequireState(tree.Dead, ids[1], ids[2], ids[4], ids[5], ids[6], ids[7])
	k.RequireState(tree.Completed, ids[3])
	require.Equal(t, tree.ReasonFatal, k.MustJob(ids[2]).Reason)
	for _, i := range []int{1, 4, 5, 6, 7} {
		row := k.MustJob(ids[i])
		require.Equal(t, tree.ReasonFailFast, row.Reason)
		require.Contains(t, row.Error, fmt.Sprintf("job %d died", ids[2]))
	}
	require.Equal(t, "k", k.MustJob(ids[7]).DroppedKey)
	require.Equal(t, 1, k.QueryInt(`SELECT count(*) FROM coppice.results WHERE parent_id = $1`, ids[1]),
		"the result of the child that completed is kept")
	root := k.MustJob(ids[0])
	require.Equal(t, tree.Waiting, root.State)
	require.NotNil(t, root.StalledAt, "the root waits for its dead child")
}

func TestFailurePropagatesWhilePolicyIsFail(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	deep := storetest.Tree()
	for range 30 {
		deep = tree.New(storetest.Task{}, tree.OnDead(tree.Fail)).Add(deep)
	}
	ids := k.MustInsert(storetest.Tree(deep))
	claims := k.MustClaim(w, tree.DefaultQueue, 1)
	k.MustSettle(w, storetest.Dead(&claims[0]))
	_, err := control.Cascade(t.Context(), pgdb.Of(k), ids[0])
	require.NoError(t, err)
	require.Equal(t, 31, k.QueryInt(`SELECT count(*) FROM coppice.dead_jobs`))
	k.RequireState(tree.Waiting, ids[0])
}

func TestDeadlineCancelsRemainingJobs(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(tree.New(storetest.Task{}, tree.Deadline(time.Hour)).Add(storetest.Tree(), storetest.Tree()),
		tree.New(storetest.Task{}, tree.Deadline(time.Hour)))
	claims := k.MustClaim(w, tree.DefaultQueue, 1)
	k.MustSettle(w, storetest.Completed(&claims[0]))
	cascaded, err := control.TerminateOverdue(t.Context(), pgdb.Of(k), 10)
	require.NoError(t, err)
	require.Zero(t, cascaded)
	k.Exec(`UPDATE coppice.jobs SET deadline_at = now() - interval '1 second' WHERE deadline_at IS NOT NULL`)
	cascaded, err = control.TerminateOverdue(t.Context(), pgdb.Of(k), 10)
	require.NoError(t, err)
	require.Equal(t, 1, cascaded.Cancelled, "the single job")
	roots, _, err := control.TerminatingTrees(t.Context(), pgdb.Of(k), 0, 10)
	require.NoError(t, err)
	require.Equal(t, []tree.ID{ids[0]}, roots)
	_, err = control.Cascade(t.Context(), pgdb.Of(k), ids[0])
	require.NoError(t, err)
	k.RequireState(tree.Cancelled, ids[0], ids[2], ids[3])
	k.RequireState(tree.Completed, ids[1])
	require.Equal(t, "its deadline passed", k.MustJob(ids[0]).Error)
	require.Equal(t, 2, k.QueryInt(`SELECT count(*) FROM coppice.audit WHERE action = 'deadline' AND actor = 'coppice'`))
}

func TestCancelOfLargeTreeTakesManySmallTransactions(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	root := storetest.Tree()
	for range 40 {
		branch := storetest.Tree()
		for range 300 {
			branch.Add(storetest.Tree())
		}
		root.Add(branch)
	}
	ids := k.MustInsert(root)
	claims := k.MustClaim(w, tree.DefaultQueue, 50)
	out := k.MustCancel(ids[0], store.ScopeBranch)
	require.Equal(t, 50, out.Stopping)
	require.Equal(t, 12_041-50-2, out.Cancelled, "all but the running jobs, their branch and the root")
	ends := make([]settle.Outcome, len(claims))
	for i := range claims {
		ends[i] = storetest.Outcome(&claims[i], settle.Stopped)
	}
	k.MustSettle(w, ends...)
	_, err := control.Cascade(t.Context(), pgdb.Of(k), ids[0])
	require.NoError(t, err)
	require.Equal(t, 12_041, k.QueryInt(`SELECT count(*) FROM coppice.history WHERE state = 'cancelled'`))
}

// The last child of many trees dies, as after an outage. The finalizers two levels up fail in a few transactions overall, not a
// few per tree.
func TestManySmallTerminatingTreesEndTogether(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	const trees = 300
	fail := tree.OnDead(tree.Fail)
	var nodes []*tree.Node
	for range trees {
		nodes = append(nodes, tree.New(storetest.Task{}, fail).Add(tree.New(storetest.Task{}, fail).Add(tree.New(storetest.Task{}))))
	}
	nodes = append(nodes, tree.New(storetest.Task{}, fail).Add(
		tree.New(storetest.Task{}), tree.New(storetest.Task{}))) // one child keeps running
	ids := k.MustInsert(nodes...)
	w := k.Worker()
	k.Kill(w, tree.DefaultQueue, trees+1)
	last := ids[3*trees]
	running := k.MustClaim(w, tree.DefaultQueue, 1)
	require.Len(t, running, 1)
	roots, _, err := control.TerminatingTrees(t.Context(), pgdb.Of(k), 0, 2*trees)
	require.NoError(t, err)
	require.Len(t, roots, trees+1)
	s, r := k.WithRecorder()
	cascaded, left, err := control.CascadeMany(t.Context(), pgdb.Of(s), roots)
	require.NoError(t, err)
	require.Equal(t, 2*trees, cascaded.DeadLettered)
	require.Equal(t, []tree.ID{last}, left, "a tree with a running job needs a cascade of its own")
	require.Less(t, len(r.Sent), 100)
	_, err = control.Cascade(t.Context(), pgdb.Of(k), last)
	require.NoError(t, err)
	k.MustSettle(w, storetest.Outcome(&running[0], settle.Stopped))
	_, left, err = control.CascadeMany(t.Context(), pgdb.Of(s), left)
	require.NoError(t, err)
	require.Empty(t, left)
	require.Equal(t, 3*trees+3, k.QueryInt(`SELECT count(*) FROM coppice.dead_jobs`))
}

// An open transaction locks an overdue job and the parent of other overdue jobs.
func TestLockedJobsDoNotBlockOtherTerminations(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	due := tree.Deadline(time.Hour)
	locked := k.MustInsert(tree.New(storetest.Task{}, due))
	below := k.MustInsert(tree.New(storetest.Task{}).Add(tree.New(storetest.Task{}, due), tree.New(storetest.Task{}, due)))
	free := k.MustInsert(tree.New(storetest.Task{}, due), tree.New(storetest.Task{}, due))
	dying := k.MustInsert(tree.New(storetest.Task{}).Add(
		tree.New(storetest.Task{}), tree.New(storetest.Task{}), tree.New(storetest.Task{})))
	k.Exec(`UPDATE coppice.jobs SET deadline_at = now() - interval '1 minute' + id * interval '1 second' WHERE deadline_at IS NOT NULL`)
	k.Exec(`UPDATE coppice.jobs SET closing = 'cancelled' WHERE id = $1`, int64(dying[0]))
	commit := k.Lock(`SELECT FROM coppice.jobs WHERE id = ANY ($1) FOR UPDATE`, []int64{int64(locked[0]), int64(below[0]), int64(dying[2])})

	ctx, cancel := context.WithTimeout(t.Context(), storetest.Timeout)
	defer cancel()
	got, err := control.TerminateOverdue(ctx, pgdb.Of(k), 2) // fewer than are locked
	require.NoError(t, err)
	require.Equal(t, 2, got.Cancelled)
	k.RequireState(tree.Cancelled, free...)
	k.RequireState(tree.Ready, locked[0], below[1], below[2])
	got, left, err := control.CascadeMany(ctx, pgdb.Of(k), []tree.ID{dying[0]})
	require.NoError(t, err)
	require.Equal(t, 2, got.Cancelled)
	require.Equal(t, dying[:1], left)
	got, err = control.Cascade(ctx, pgdb.Of(k), dying[0])
	require.NoError(t, err)
	require.Zero(t, got.Cancelled)
	k.RequireState(tree.Ready, dying[2])

	commit()
	got, err = control.TerminateOverdue(ctx, pgdb.Of(k), 2)
	require.NoError(t, err)
	require.Equal(t, 3, got.Cancelled)
	got, err = control.Cascade(ctx, pgdb.Of(k), dying[0])
	require.NoError(t, err)
	require.Equal(t, 2, got.Cancelled)
}

// The scope was the job alone, so it keeps its children.
func TestCancelOfSingleJobFailsIfItGetsChildrenMeanwhile(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	parent := k.MustInsert(storetest.OpenParent())[0]
	plan, err := tree.NewFanOut(tree.New(storetest.Task{}), tree.New(storetest.Task{}))
	require.NoError(t, err)
	tx, err := k.DB.Pool.Begin(t.Context())
	require.NoError(t, err)
	defer func() { _ = tx.Rollback(context.Background()) }()
	_, err = enqueue.AddChildrenTx(t.Context(), pgdb.Of(k), store.PgxTx(tx), parent, plan)
	require.NoError(t, err)
	done := make(chan error, 1)
	go func() {
		_, err := k.Cancel(t.Context(), parent, store.ScopeJob, storetest.Actor())
		done <- err
	}()
	k.WaitBlocked(1)
	require.NoError(t, tx.Commit(t.Context()))
	var hasChildren *storetype.HasChildrenError
	require.ErrorAs(t, <-done, &hasChildren)
	require.Equal(t, 2, hasChildren.Children)
	require.Equal(t, 2, k.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE parent_id = $1 AND closing IS NULL`, int64(parent)))
	require.Equal(t, 1, k.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE id = $1 AND closing IS NULL`, int64(parent)))
}

func TestTreesWaitingForHandlersDoNotHideOtherTerminatingTrees(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	ids := k.MustInsert(tree.New(storetest.Task{}), tree.New(storetest.Task{}), storetest.ParentOf(1, "a"),
		storetest.ParentOf(1, "b"), storetest.ParentOf(1, "c"))
	require.Len(t, k.MustClaim(k.Worker(), tree.DefaultQueue, 2), 2)
	k.Exec(`UPDATE coppice.jobs SET closing = 'cancelled', closing_by = 'me' WHERE parent_id IS NULL`)
	var after tree.ID
	for _, want := range [][]tree.ID{{}, {ids[2], ids[4]}, {ids[6]}} {
		roots, next, err := control.TerminatingTrees(t.Context(), pgdb.Of(k), after, 2)
		require.NoError(t, err)
		require.Equal(t, want, roots)
		after = next
	}
	require.Zero(t, after)
}
