package store_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// me is who acts in tests.
func me() store.By { return store.By{Actor: "me", Reason: "the input was wrong"} }

func wood(children ...*tree.Node) *tree.Node {
	n := tree.New(task{})
	if len(children) > 0 {
		n.Add(children...)
	}
	return n
}

func (k *kit) cancel(id tree.ID, scope store.Scope) store.Cancelled {
	k.t.Helper()
	out, err := k.Cancel(k.t.Context(), id, scope, me())
	require.NoError(k.t, err)
	return out
}

// requireState expects jobs in a state, wherever they are.
func (k *kit) requireState(state tree.State, ids ...tree.ID) {
	k.t.Helper()
	others, err := k.ids(`SELECT id FROM unnest($1::bigint[]) AS u(id) WHERE $2 IS DISTINCT FROM coalesce(
		(SELECT state FROM coppice.jobs j WHERE j.id = u.id), (SELECT state FROM coppice.dead_jobs d WHERE d.id = u.id),
		(SELECT state FROM coppice.history h WHERE h.id = u.id ORDER BY finished_at DESC LIMIT 1))`, ids, state)
	require.NoError(k.t, err)
	require.Empty(k.t, others, "not %s", state)
}

func TestCancelEndsWhatDoesNotRunAtOnceInEveryState(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	ids := k.insert(wood(), tree.New(task{}, tree.Delay(time.Hour)), tree.New(task{}).Add())
	for _, id := range ids {
		out := k.cancel(id, store.ScopeJob)
		require.Equal(t, 1, out.Cancelled)
		require.Zero(t, out.Stopping)
		row := k.job(id)
		require.Equal(t, tree.Cancelled, row.State)
		require.Equal(t, "me", row.Actor)
		require.Equal(t, "the input was wrong", row.Error)
		require.Equal(t, 1, k.number(`SELECT count(*) FROM coppice.audit WHERE job_id = $1 AND action = 'cancel' AND actor = 'me'`, id))
		_, err := k.Cancel(t.Context(), id, store.ScopeJob, me())
		var gone *store.NotLiveError
		require.ErrorAs(t, err, &gone)
		require.Equal(t, tree.Cancelled, gone.State)
	}
	_, err := k.Cancel(t.Context(), 1_000_000, store.ScopeJob, me())
	require.ErrorContains(t, err, "there is no job 1000000")
}

func TestCancelOfABranchCountsForItsParentAndOfATreeTakesAll(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	// 0 root, 1 branch, 2 3 its leaves, 4 a leaf of the root.
	ids := k.insert(wood(wood(wood(), wood()), wood()))
	_, err := k.Cancel(t.Context(), ids[1], store.ScopeJob, me())
	var has *store.HasChildrenError
	require.ErrorAs(t, err, &has)
	require.Equal(t, 2, has.Children)

	require.Equal(t, 3, k.cancel(ids[1], store.ScopeBranch).Cancelled)
	k.requireState(tree.Cancelled, ids[1], ids[2], ids[3])
	root := k.job(ids[0])
	require.Equal(t, tree.Waiting, root.State)
	require.Equal(t, 1, root.Cancelled)
	require.Equal(t, 2, k.job(ids[1]).Cancelled, "the branch knows what became of its children")

	claims := k.claim(w, tree.DefaultQueue, 10)
	require.Len(t, claims, 1)
	k.settle(w, completed(&claims[0]))
	k.requireState(tree.Ready, ids[0])
	out := k.cancel(ids[4], store.ScopeTree)
	require.Equal(t, ids[0], out.RootID)
	require.Equal(t, 1, out.Cancelled)
	k.requireState(tree.Cancelled, ids[0])
	require.Zero(t, k.number(`SELECT count(*) FROM coppice.results`))
}

func TestWhatRunsIsAskedToStopAndTheFirstOutcomeWins(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for name, c := range map[string]struct {
		end   func(*store.Claim) store.Ending
		state tree.State
	}{
		"it completes":     {completed, tree.Completed},
		"it stops":         {func(c *store.Claim) store.Ending { return ending(c, store.EndStopped) }, tree.Cancelled},
		"it is released":   {func(c *store.Claim) store.Ending { return ending(c, store.EndReleased) }, tree.Cancelled},
		"it is snoozed":    {func(c *store.Claim) store.Ending { return ending(c, store.EndSnoozed) }, tree.Cancelled},
		"it fails":         {failed, tree.Cancelled},
		"it fails at last": {dead, tree.Cancelled},
		"it cancels":       {func(c *store.Claim) store.Ending { return ending(c, store.EndCancelled) }, tree.Cancelled},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := newKit(t)
			w := k.worker()
			ids := k.insert(wood(wood(wood(), wood()), wood()))
			claims := k.claim(w, tree.DefaultQueue, 1)
			require.Equal(t, ids[2], claims[0].ID)
			out := k.cancel(ids[0], store.ScopeTree)
			require.Equal(t, 1, out.Stopping)
			require.Equal(t, 2, out.Cancelled, "the leaves that do not run")
			require.Equal(t, []tree.WorkerID{w}, out.Workers)
			require.True(t, k.cancel(ids[0], store.ScopeTree).Already)
			k.requireState(tree.Waiting, ids[0], ids[1])
			told, _, err := k.Directives(t.Context(), w, []store.Fence{claims[0].Fence})
			require.NoError(t, err)
			require.Equal(t, []store.Directive{{Fence: claims[0].Fence, Closing: "cancelled", Actor: "me", Why: "the input was wrong"}}, told)

			settled := k.settle(w, c.end(&claims[0]))
			require.Equal(t, []tree.ID{ids[0]}, settled.Closing)
			k.requireState(c.state, ids[2])
			swept, err := k.Sweep(t.Context(), ids[0])
			require.NoError(t, err)
			require.Equal(t, 2, swept.Cancelled)
			k.requireState(tree.Cancelled, ids[0], ids[1])
			require.Equal(t, "me", k.job(ids[0]).Actor)
			require.Zero(t, k.number(`SELECT count(*) FROM coppice.dead_jobs`))
			require.Zero(t, k.number(`SELECT count(*) FROM coppice.results`), "results went with those who wanted them")
		})
	}
}

func TestWhatIsSentToTheDeadLettersWhileItRunsDiesUnlessItCompletes(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	for _, end := range []store.End{store.EndCompleted, store.EndCancelled, store.EndReleased, store.EndSnoozed, store.EndStopped} {
		ids := k.insert(tree.New(task{}), wood(wood()))
		claims := k.claim(w, tree.DefaultQueue, 2)
		var endings []store.Ending
		for i := range claims {
			_, err := k.DeadLetter(t.Context(), claims[i].RootID, store.ScopeTree, me(), nil)
			require.NoError(t, err)
			endings = append(endings, ending(&claims[i], end))
		}
		k.settle(w, endings...)
		for _, id := range []tree.ID{ids[0], ids[2]} {
			if end == store.EndCompleted {
				k.requireState(tree.Completed, id)
				continue
			}
			k.requireState(tree.Dead, id)
			require.Equal(t, tree.ReasonByHand, k.job(id).Reason)
		}
		_, err := k.Sweep(t.Context(), ids[1])
		require.NoError(t, err)
	}
}

func TestADeadWorkersJobThatWasAskedToStopEndsSo(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	ids := k.insert(wood(wood(), wood()))
	k.claim(w, tree.DefaultQueue, 1)
	k.cancel(ids[0], store.ScopeTree)
	k.exec(`UPDATE coppice.workers SET expires_at = now() - interval '1 second'`)
	got, err := k.Rescue(t.Context(), 10)
	require.NoError(t, err)
	require.Equal(t, 1, got.Stopped)
	require.Equal(t, []tree.ID{ids[0]}, got.Closing)
	k.requireState(tree.Cancelled, ids[1], ids[2])
	_, err = k.Sweep(t.Context(), ids[0])
	require.NoError(t, err)
	k.requireState(tree.Cancelled, ids[0])
}

func TestAJobThatWasAskedToStopCannotFanOut(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	ids := k.insert(wood())
	claims := k.claim(w, tree.DefaultQueue, 1)
	k.cancel(ids[0], store.ScopeTree)
	plan, err := tree.NewFanOut(wood(), wood())
	require.NoError(t, err)
	got, err := k.FanOut(t.Context(), w, claims[0].Fence, plan)
	require.NoError(t, err)
	require.True(t, got.Stopped)
	require.Zero(t, k.number(`SELECT count(*) FROM coppice.jobs WHERE parent_id IS NOT NULL`))
	k.settle(w, ending(&claims[0], store.EndStopped))
	k.requireState(tree.Cancelled, ids[0])
}

func TestWithFailTheFirstDeadChildTakesItsTreeToTheDeadLetterQueue(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	// 0 root (waits), 1 fails with its children: 2 dies, 3 runs and completes, 4 is ready, 5 a branch with 6, 7 scheduled.
	ids := k.insert(wood(tree.New(task{}, tree.OnDead(tree.Fail)).Add(
		wood(), wood(), wood(), wood(wood()), tree.New(task{}, tree.Delay(time.Hour), tree.Dedup("k")),
	), wood()))
	claims := k.claim(w, tree.DefaultQueue, 2)
	settled := k.settle(w, dead(&claims[0]))
	require.Equal(t, []tree.ID{ids[0]}, settled.Closing)
	swept, err := k.Sweep(t.Context(), ids[0])
	require.NoError(t, err)
	require.Equal(t, 4, swept.DeadLettered)
	require.Equal(t, 1, swept.Stopping)
	k.requireState(tree.Running, ids[3])
	k.requireState(tree.Waiting, ids[0], ids[1])

	settled = k.settle(w, completed(&claims[1]))
	require.Equal(t, []tree.ID{ids[0]}, settled.Closing)
	_, err = k.Sweep(t.Context(), ids[0])
	require.NoError(t, err)
	k.requireState(tree.Dead, ids[1], ids[2], ids[4], ids[5], ids[6], ids[7])
	k.requireState(tree.Completed, ids[3])
	require.Equal(t, tree.ReasonFatal, k.job(ids[2]).Reason)
	for _, i := range []int{1, 4, 5, 6, 7} {
		row := k.job(ids[i])
		require.Equal(t, tree.ReasonFailFast, row.Reason)
		require.Contains(t, row.Error, fmt.Sprintf("job %d died", ids[2]))
	}
	require.Equal(t, "k", k.job(ids[7]).DroppedKey)
	require.Equal(t, 1, k.number(`SELECT count(*) FROM coppice.results WHERE parent_id = $1`, ids[1]), "the result of the child that completed is kept")
	root := k.job(ids[0])
	require.Equal(t, tree.Waiting, root.State)
	require.NotNil(t, root.StalledAt, "the root waits for its dead child")
}

func TestFailGoesUpForAsLongAsThePolicySaysSo(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	deep := wood()
	for range 30 {
		deep = tree.New(task{}, tree.OnDead(tree.Fail)).Add(deep)
	}
	ids := k.insert(wood(deep))
	claims := k.claim(w, tree.DefaultQueue, 1)
	k.settle(w, dead(&claims[0]))
	_, err := k.Sweep(t.Context(), ids[0])
	require.NoError(t, err)
	require.Equal(t, 31, k.number(`SELECT count(*) FROM coppice.dead_jobs`))
	k.requireState(tree.Waiting, ids[0])
}

func TestADeadlineCancelsWhatIsLeft(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	ids := k.insert(tree.New(task{}, tree.Deadline(time.Hour)).Add(wood(), wood()), tree.New(task{}, tree.Deadline(time.Hour)))
	claims := k.claim(w, tree.DefaultQueue, 1)
	k.settle(w, completed(&claims[0]))
	swept, err := k.CloseOverdue(t.Context(), 10)
	require.NoError(t, err)
	require.Zero(t, swept)
	k.exec(`UPDATE coppice.jobs SET deadline_at = now() - interval '1 second' WHERE deadline_at IS NOT NULL`)
	swept, err = k.CloseOverdue(t.Context(), 10)
	require.NoError(t, err)
	require.Equal(t, 1, swept.Cancelled, "the lone job")
	roots, _, err := k.ClosingTrees(t.Context(), 0, 10)
	require.NoError(t, err)
	require.Equal(t, []tree.ID{ids[0]}, roots)
	_, err = k.Sweep(t.Context(), ids[0])
	require.NoError(t, err)
	k.requireState(tree.Cancelled, ids[0], ids[2], ids[3])
	k.requireState(tree.Completed, ids[1])
	require.Equal(t, "its deadline passed", k.job(ids[0]).Error)
	require.Equal(t, 2, k.number(`SELECT count(*) FROM coppice.audit WHERE action = 'deadline' AND actor = 'coppice'`))
}

func TestCancelOfALargeTreeTakesManySmallTransactions(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	root := wood()
	for range 40 {
		branch := wood()
		for range 300 {
			branch.Add(wood())
		}
		root.Add(branch)
	}
	ids := k.insert(root)
	claims := k.claim(w, tree.DefaultQueue, 50)
	out := k.cancel(ids[0], store.ScopeBranch)
	require.Equal(t, 50, out.Stopping)
	require.Equal(t, 12_041-50-2, out.Cancelled, "all but what runs, its branch and the root")
	ends := make([]store.Ending, len(claims))
	for i := range claims {
		ends[i] = ending(&claims[i], store.EndStopped)
	}
	k.settle(w, ends...)
	_, err := k.Sweep(t.Context(), ids[0])
	require.NoError(t, err)
	require.Equal(t, 12_041, k.number(`SELECT count(*) FROM coppice.history WHERE state = 'cancelled'`))
}

// TestManySmallTreesThatCloseEndTogether has the last child of many trees die, as after an outage: finalizers two levels up give up, in a few
// transactions and not in some for each.
func TestManySmallTreesThatCloseEndTogether(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	const trees = 300
	fail := tree.OnDead(tree.Fail)
	var nodes []*tree.Node
	for range trees {
		nodes = append(nodes, tree.New(task{}, fail).Add(tree.New(task{}, fail).Add(tree.New(task{}))))
	}
	nodes = append(nodes, tree.New(task{}, fail).Add(tree.New(task{}), tree.New(task{}))) // of which one child runs on
	ids := k.insert(nodes...)
	w := k.worker()
	k.kill(w, tree.DefaultQueue, trees+1)
	last := ids[3*trees]
	running := k.claim(w, tree.DefaultQueue, 1)
	require.Len(t, running, 1)
	roots, _, err := k.ClosingTrees(t.Context(), 0, 2*trees)
	require.NoError(t, err)
	require.Len(t, roots, trees+1)
	s, r := k.recorded()
	swept, left, err := s.SweepMany(t.Context(), roots)
	require.NoError(t, err)
	require.Equal(t, 2*trees, swept.DeadLettered)
	require.Equal(t, []tree.ID{last}, left, "what runs is asked to stop by a sweep of its tree")
	require.Less(t, len(r.sent), 100)
	_, err = k.Sweep(t.Context(), last)
	require.NoError(t, err)
	k.settle(w, ending(&running[0], store.EndStopped))
	_, left, err = s.SweepMany(t.Context(), left)
	require.NoError(t, err)
	require.Empty(t, left)
	require.Equal(t, 3*trees+3, k.number(`SELECT count(*) FROM coppice.dead_jobs`))
}

// TestWhatOthersHaveLockedHoldsUpNoOtherThatIsToClose has a transaction stay open on an overdue job and on the parent of others.
func TestWhatOthersHaveLockedHoldsUpNoOtherThatIsToClose(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newKit(t)
	due := tree.Deadline(time.Hour)
	locked := k.insert(tree.New(task{}, due))
	below := k.insert(tree.New(task{}).Add(tree.New(task{}, due), tree.New(task{}, due)))
	free := k.insert(tree.New(task{}, due), tree.New(task{}, due))
	dying := k.insert(tree.New(task{}).Add(tree.New(task{}), tree.New(task{}), tree.New(task{})))
	k.exec(`UPDATE coppice.jobs SET deadline_at = now() - interval '1 minute' + id * interval '1 second' WHERE deadline_at IS NOT NULL`)
	k.exec(`UPDATE coppice.jobs SET closing = 'cancelled' WHERE id = $1`, int64(dying[0]))
	commit := k.lock(`SELECT FROM coppice.jobs WHERE id = ANY ($1) FOR UPDATE`, []int64{int64(locked[0]), int64(below[0]), int64(dying[2])})

	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	got, err := k.CloseOverdue(ctx, 2) // fewer than are locked
	require.NoError(t, err)
	require.Equal(t, 2, got.Cancelled)
	k.requireState(tree.Cancelled, free...)
	k.requireState(tree.Ready, locked[0], below[1], below[2])
	got, left, err := k.SweepMany(ctx, []tree.ID{dying[0]})
	require.NoError(t, err)
	require.Zero(t, got.Cancelled)
	require.Equal(t, dying[:1], left)
	got, err = k.Sweep(ctx, dying[0])
	require.NoError(t, err)
	require.Equal(t, 2, got.Cancelled)
	k.requireState(tree.Ready, dying[2])

	commit()
	got, err = k.CloseOverdue(ctx, 2)
	require.NoError(t, err)
	require.Equal(t, 3, got.Cancelled)
	got, err = k.Sweep(ctx, dying[0])
	require.NoError(t, err)
	require.Equal(t, 2, got.Cancelled)
}

// TestAJobThatGetsChildrenWhileItsCancellationWaitsKeepsThem: alone it was meant.
func TestAJobThatGetsChildrenWhileItsCancellationWaitsKeepsThem(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	parent := k.insert(open())[0]
	plan, err := tree.NewFanOut(tree.New(task{}), tree.New(task{}))
	require.NoError(t, err)
	tx, err := k.db.Pool.Begin(t.Context())
	require.NoError(t, err)
	defer func() { _ = tx.Rollback(context.Background()) }()
	_, err = k.AddChildrenTx(t.Context(), store.PgxTx(tx), parent, plan)
	require.NoError(t, err)
	done := make(chan error, 1)
	go func() {
		_, err := k.Cancel(t.Context(), parent, store.ScopeJob, me())
		done <- err
	}()
	k.blocked(1)
	require.NoError(t, tx.Commit(t.Context()))
	var has *store.HasChildrenError
	require.ErrorAs(t, <-done, &has)
	require.Equal(t, 2, has.Children)
	require.Equal(t, 2, k.number(`SELECT count(*) FROM coppice.jobs WHERE parent_id = $1 AND closing IS NULL`, int64(parent)))
	require.Equal(t, 1, k.number(`SELECT count(*) FROM coppice.jobs WHERE id = $1 AND closing IS NULL`, int64(parent)))
}

func TestTreesThatWaitForAHandlerToStopHideNoOtherClosingTree(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	ids := k.insert(tree.New(task{}), tree.New(task{}), parentOf(1, "a"), parentOf(1, "b"), parentOf(1, "c"))
	require.Len(t, k.claim(k.worker(), tree.DefaultQueue, 2), 2)
	k.exec(`UPDATE coppice.jobs SET closing = 'cancelled', closing_by = 'me' WHERE parent_id IS NULL`)
	var after tree.ID
	for _, want := range [][]tree.ID{{}, {ids[2], ids[4]}, {ids[6]}} {
		roots, next, err := k.ClosingTrees(t.Context(), after, 2)
		require.NoError(t, err)
		require.Equal(t, want, roots)
		after = next
	}
	require.Zero(t, after)
}
