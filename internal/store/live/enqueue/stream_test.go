package enqueue_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

func TestOpenParentRunsOnlyAfterSeal(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	k.WatchReadiness()
	w := k.Worker()
	id := k.MustInsert(storetest.OpenParent())[0]
	k.RequireState(tree.Waiting, id)
	for range 3 {
		got := k.MustAddChildren(id, storetest.Tree(), storetest.Tree(storetest.Tree()))
		require.Equal(t, &enqueue.AddResult{Made: 2, Woken: []string{tree.DefaultQueue}, IDs: got.IDs}, got)
		for {
			claims := k.MustClaim(w, tree.DefaultQueue, 10)
			if len(claims) == 0 {
				break
			}
			for i := range claims {
				k.MustSettle(w, storetest.Completed(&claims[i]))
			}
		}
		row := k.MustJob(id)
		require.Equal(t, tree.Waiting, row.State, "more children may be added")
		require.Zero(t, row.Pending)
	}
	sealed, err := enqueue.Seal(t.Context(), pgdb.Of(k), id)
	require.NoError(t, err)
	require.Equal(t, []string{tree.DefaultQueue}, sealed.Woken)
	sealed, err = enqueue.Seal(t.Context(), pgdb.Of(k), id)
	require.NoError(t, err)
	require.Zero(t, sealed)
	claims := k.MustClaim(w, tree.DefaultQueue, 10)
	require.Len(t, claims, 1)
	require.Equal(t, 6, claims[0].Completed)
	require.Equal(t, 6, k.QueryInt(`SELECT count(*) FROM coppice.results WHERE parent_id = $1`, id))
	k.RequireReadiedOnce(4)
	k.MustSettle(w, storetest.Completed(&claims[0]))
	sealed, err = enqueue.Seal(t.Context(), pgdb.Of(k), id)
	require.NoError(t, err, "a caller that lost the reply to the first seal may retry after the job completes")
	require.Zero(t, sealed)
}

func TestSealWorksWithoutChildrenOrBeforeLastChildEnds(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(storetest.OpenParent(), tree.New(storetest.Task{}, tree.Open(0), tree.Delay(time.Hour)), storetest.OpenParent())
	_, err := enqueue.Seal(t.Context(), pgdb.Of(k), ids[0])
	require.NoError(t, err)
	_, err = enqueue.Seal(t.Context(), pgdb.Of(k), ids[1])
	require.NoError(t, err)
	k.RequireState(tree.Ready, ids[0])
	k.RequireState(tree.Scheduled, ids[1])
	k.MustAddChildren(ids[2], tree.New(storetest.Task{}, tree.Priority(-1)))
	sealed, err := enqueue.Seal(t.Context(), pgdb.Of(k), ids[2])
	require.NoError(t, err)
	require.Equal(t, enqueue.SealResult{Changed: true}, sealed)
	claims := k.MustClaim(w, tree.DefaultQueue, 1)
	k.MustSettle(w, storetest.Completed(&claims[0]))
	k.RequireState(tree.Ready, ids[2])
}

func TestOnlyOpenJobAcceptsChildren(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	refuses := func(id tree.ID, want storetype.NotOpenError) {
		t.Helper()
		want.ID = id
		var got *storetype.NotOpenError
		for _, nodes := range [][]*tree.Node{{storetest.Tree()}, {tree.New(storetest.Task{}, tree.Key("k"))}} {
			_, err := enqueue.AddChildren(t.Context(), pgdb.Of(k), id, k.MustFanOut(nodes...))
			require.ErrorAs(t, err, &got)
			require.Equal(t, want, *got)
		}
	}
	first := tree.Priority(-1)
	ids := k.MustInsert(storetest.OpenParent(), storetest.OpenParent(), storetest.OpenParent(), tree.New(storetest.Task{}, first),
		tree.New(storetest.Task{}, first), storetest.Tree(storetest.Tree()), tree.New(storetest.Task{}, tree.Delay(time.Hour)))
	_, err := enqueue.Seal(t.Context(), pgdb.Of(k), ids[0])
	require.NoError(t, err)
	refuses(ids[0], storetype.NotOpenError{State: tree.Ready, Sealed: true})
	require.ErrorContains(t, func() error {
		_, err := enqueue.AddChildren(t.Context(), pgdb.Of(k), ids[0], k.MustFanOut(storetest.Tree()))
		return err
	}(), "it is sealed")
	k.MustCancel(ids[1], store.ScopeJob)
	refuses(ids[1], storetype.NotOpenError{State: tree.Cancelled})
	k.MustAddChildren(ids[2], tree.New(storetest.Task{}, tree.Priority(-2)))
	running := k.MustClaim(w, tree.DefaultQueue, 1)
	k.MustCancel(ids[2], store.ScopeTree)
	refuses(ids[2], storetype.NotOpenError{State: tree.Waiting, Closing: "cancelled"})
	_, err = enqueue.Seal(t.Context(), pgdb.Of(k), ids[2])
	var notOpen *storetype.NotOpenError
	require.ErrorAs(t, err, &notOpen)
	require.ErrorAs(t, enqueue.KeepOpen(t.Context(), pgdb.Of(k), ids[2], time.Hour), &notOpen)
	k.MustSettle(w, storetest.Outcome(&running[0], settle.Stopped))
	_, err = control.Cascade(t.Context(), pgdb.Of(k), ids[2])
	require.NoError(t, err)
	claims := k.MustClaim(w, tree.DefaultQueue, 2)
	k.MustSettle(w, storetest.Dead(&claims[0]), storetest.Completed(&claims[1]))
	refuses(ids[3], storetype.NotOpenError{State: tree.Dead})
	refuses(ids[4], storetype.NotOpenError{State: tree.Completed})
	refuses(ids[5], storetype.NotOpenError{State: tree.Waiting, Sealed: true})
	refuses(ids[7], storetype.NotOpenError{State: tree.Scheduled, Sealed: true})
	refuses(1_000_000, storetype.NotOpenError{})
	_, err = enqueue.Seal(t.Context(), pgdb.Of(k), ids[3])
	require.ErrorContains(t, err, "it is in the dead-letter queue; retry it first")
	require.ErrorContains(t, enqueue.KeepOpen(t.Context(), pgdb.Of(k), 1_000_000, time.Hour), "there is no job 1000000")
	require.ErrorContains(t, enqueue.KeepOpen(t.Context(), pgdb.Of(k), ids[0], 0), "must be more than 0")
}

func TestStreamOfKeyedChildrenCanRestart(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	id := k.MustInsert(storetest.OpenParent())[0]
	nodes := func(from, to int) (out []*tree.Node) {
		for i := from; i < to; i++ {
			out = append(out, tree.New(storetest.Task{}, tree.Key(fmt.Sprint(i))))
		}
		return out
	}
	require.Equal(t, 500, k.MustAddChildren(id, nodes(0, 500)...).Made)
	claims := k.MustClaim(w, tree.DefaultQueue, 5)
	k.MustSettle(w, storetest.Completed(&claims[0]), storetest.Outcome(&claims[1], settle.Cancelled),
		storetest.Outcome(&claims[2], settle.Completed))
	got := k.MustAddChildren(id, nodes(0, 600)...)
	require.Equal(t, 100, got.Made, "ready, running, completed and cancelled children already exist")
	require.Equal(t, 500, got.Found)
	k.MustSettle(w, storetest.Dead(&claims[3]))
	_, err := enqueue.AddChildren(t.Context(), pgdb.Of(k), id, k.MustFanOut(nodes(0, 700)...))
	var deadChild *storetype.DeadChildError
	require.ErrorAs(t, err, &deadChild)
	require.Equal(t, claims[3].ID, deadChild.ID)
	require.Equal(t, 596, k.MustJob(id).Pending)
}

// A producer does this if it crashed after sealing and before recording that it had.
func TestExistingChildrenCanBeAddedAgainAfterSeal(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	id := k.MustInsert(storetest.OpenParent())[0]
	keyed := func(names ...string) (out []*tree.Node) {
		for _, name := range names {
			out = append(out, tree.New(storetest.Task{}, tree.Key(name)))
		}
		return out
	}
	ids := k.MustAddChildren(id, keyed("a", "b")...).IDs
	_, err := enqueue.Seal(t.Context(), pgdb.Of(k), id)
	require.NoError(t, err)
	require.Equal(t, &enqueue.AddResult{Found: 2, IDs: []tree.ID{ids[1], ids[0]}}, k.MustAddChildren(id, keyed("b", "a")...))
	for _, more := range [][]*tree.Node{keyed("a", "c"), append(keyed("a"), storetest.Tree()), {storetest.Tree()}, nil} {
		var notOpen *storetype.NotOpenError
		_, err := enqueue.AddChildren(t.Context(), pgdb.Of(k), id, k.MustFanOut(more...))
		require.ErrorAs(t, err, &notOpen)
		require.True(t, notOpen.Sealed)
	}
	claims := k.MustClaim(w, tree.DefaultQueue, 1)
	k.MustSettle(w, storetest.Completed(&claims[0]))
	require.Equal(t, &enqueue.AddResult{Found: 2, IDs: ids}, k.MustAddChildren(id, keyed("a", "b")...), "one of them has ended")
	require.Equal(t, 1, k.MustJob(id).Pending)
}

func TestAddingChildrenCanMakeDeadRatioTolerable(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	id := k.MustInsert(tree.New(storetest.Task{}, tree.Open(time.Hour), tree.TolerateRatio(0.25)))[0]
	k.MustAddChildren(id, storetest.Tree(), storetest.Tree())
	claims := k.MustClaim(w, tree.DefaultQueue, 2)
	k.MustSettle(w, storetest.Dead(&claims[0]))
	require.NotNil(t, k.MustJob(id).StalledAt, "one of two")
	k.MustAddChildren(id, storetest.Tree())
	require.NotNil(t, k.MustJob(id).StalledAt, "one of three")
	k.MustAddChildren(id, storetest.Tree())
	require.Nil(t, k.MustJob(id).StalledAt, "one of four: the parent is no longer stalled")
	require.Equal(t, []store.Because{store.BecauseChildren, store.BecauseUnsealed}, k.Reasons(id))
}

// Children die before the others are added. Even with Fail, the ratio is evaluated only by the seal and by later deaths.
func TestDeadRatioIsEvaluatedOnlyOnceSealed(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	for _, tt := range []struct {
		more, die int
		want      tree.State
	}{{3, 0, tree.Ready}, {2, 0, tree.Dead}, {3, 1, tree.Dead}} {
		id := k.MustInsert(tree.New(storetest.Task{}, tree.Open(time.Hour), tree.OnDead(tree.Fail), tree.TolerateRatio(0.25)))[0]
		k.MustAddChildren(id, storetest.Tree())
		claims := k.MustClaim(w, tree.DefaultQueue, 1)
		k.MustSettle(w, storetest.Dead(&claims[0]))
		require.Empty(t, k.MustJob(id).Closing, "more children may be added")
		k.MustAddChildren(id, storetest.Tasks(tt.more)...)
		claims = k.MustClaim(w, tree.DefaultQueue, tt.more)
		for i := range claims[tt.die:] {
			k.MustSettle(w, storetest.Completed(&claims[tt.die+i]))
		}
		_, err := enqueue.Seal(t.Context(), pgdb.Of(k), id)
		require.NoError(t, err)
		for i := range claims[:tt.die] {
			k.MustSettle(w, storetest.Dead(&claims[i]))
		}
		_, err = control.Cascade(t.Context(), pgdb.Of(k), id)
		require.NoError(t, err)
		row := k.MustJob(id)
		require.Equal(t, tt.want, row.State, "%+v", tt)
		if tt.want == tree.Dead {
			require.Equal(t, tree.ReasonFailFast, row.Reason)
		} else {
			k.MustCancel(id, store.ScopeTree)
		}
	}
}

// Nothing else would stop them: no worker settles afterwards, and no reaper runs.
func TestSealThatFailsParentStopsRemainingChildren(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	id := k.MustInsert(tree.New(storetest.Task{}, tree.Open(time.Hour), tree.OnDead(tree.Fail), tree.TolerateRatio(0.25)))[0]
	k.MustAddChildren(id, storetest.Tasks(3)...)
	claims := k.MustClaim(w, tree.DefaultQueue, 1)
	k.MustSettle(w, storetest.Dead(&claims[0]))
	sealed, err := enqueue.Seal(t.Context(), pgdb.Of(k), id)
	require.NoError(t, err)
	require.True(t, sealed.GivesUp)
	require.Equal(t, 3, sealed.DeadLettered, "two children and the job")
	require.Equal(t, tree.ReasonFailFast, k.MustJob(id).Reason)
}

// For a page that links to itself, the usual advice to wait for the holder would be useless. The caller's transaction has the
// only connection.
func TestChildWithAncestorsDedupKeyReportsCycle(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	s := k.WithPoolSize(1)
	ctx, cancel := context.WithTimeout(t.Context(), storetest.Timeout)
	defer cancel()
	ids := k.MustInsert(tree.New(storetest.Task{}, tree.Dedup("above")).Add(
		tree.New(storetest.Task{}, tree.Open(time.Hour), tree.Dedup("parent"))), tree.New(storetest.Task{}, tree.Dedup("other")))
	for i, key := range []string{"above", "parent", "other"} {
		plan := k.MustFanOut(tree.New(storetest.Task{}, tree.Dedup(key)))
		want := &storetype.DuplicateError{Path: "child[0]", Key: key, ID: ids[i], Waits: key != "other"}
		var held *storetype.DuplicateError
		_, err := enqueue.AddChildren(ctx, pgdb.Of(s), ids[1], plan)
		require.ErrorAs(t, err, &held)
		require.Equal(t, want, held)
		require.Equal(t, want.Waits, strings.Contains(err.Error(), "which waits for them"), err)
		require.NoError(t, pgx.BeginFunc(ctx, s.Pool(), func(tx pgx.Tx) error {
			_, err := enqueue.AddChildrenTx(ctx, pgdb.Of(s), store.PgxTx(tx), ids[1], plan)
			require.ErrorAs(t, err, &held)
			require.Equal(t, want, held)
			return nil
		}))
	}
}

func TestUnsealedJobDiesWithItsChildrenAtSealDeadline(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(storetest.Tree(storetest.OpenParent(), storetest.Tree()), storetest.OpenParent())
	k.MustAddChildren(ids[1], tree.New(storetest.Task{}, tree.Priority(-1)), storetest.Tree(storetest.Tree()))
	claims := k.MustClaim(w, tree.DefaultQueue, 1)
	require.NoError(t, enqueue.KeepOpen(t.Context(), pgdb.Of(k), ids[1], time.Hour))
	k.Exec(`UPDATE coppice.jobs SET seal_by = now() - interval '1 second' WHERE id = $1`, ids[1])
	_, err := control.TerminateOverdue(t.Context(), pgdb.Of(k), 10)
	require.NoError(t, err)
	_, err = control.Cascade(t.Context(), pgdb.Of(k), ids[0])
	require.NoError(t, err)
	k.MustSettle(w, storetest.Completed(&claims[0]))
	_, err = control.Cascade(t.Context(), pgdb.Of(k), ids[0])
	require.NoError(t, err)
	require.Equal(t, 3, k.QueryInt(`SELECT count(*) FROM coppice.dead_jobs WHERE reason = 'never_sealed'`))
	row := k.MustJob(ids[1])
	require.Contains(t, row.Error, "not sealed in time")
	require.Equal(t, 1, row.Completed, "a child that completed counts")
	require.NotNil(t, k.MustJob(ids[0]).StalledAt)
	k.RequireState(tree.Waiting, ids[3])
}

// The job that would add the remaining children is held too.
func TestHeldTreeDoesNotMissSealDeadline(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	id := k.MustInsert(tree.New(storetest.Task{}, tree.Open(6*time.Hour)).Add(storetest.Tree()))[0]
	reap := func(state tree.State) {
		t.Helper()
		_, err := control.TerminateOverdue(t.Context(), pgdb.Of(k), 10)
		require.NoError(t, err)
		_, err = control.Cascade(t.Context(), pgdb.Of(k), id)
		require.NoError(t, err)
		k.RequireState(state, id)
	}
	_, err := k.Hold(t.Context(), id, store.ScopeTree, storetest.Actor())
	require.NoError(t, err)
	k.Exec(`UPDATE coppice.jobs SET created_at = created_at - interval '2 days', seal_by = seal_by - interval '2 days'`)
	reap(tree.Waiting)
	left := k.Obstacle(id, store.BecauseUnsealed).In
	require.Greater(t, left, 5*time.Hour, "as if it were released now")
	_, err = k.Release(t.Context(), id, store.ScopeTree, storetest.Actor())
	require.NoError(t, err)
	require.InDelta(t, left, k.Obstacle(id, store.BecauseUnsealed).In, float64(time.Hour))
	reap(tree.Waiting)
	k.Exec(`UPDATE coppice.jobs SET seal_by = now() - interval '1 second' WHERE NOT sealed`)
	reap(tree.Dead)
}

func TestChildrenAddedDuringHoldAreHeld(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	id := k.MustInsert(storetest.OpenParent())[0]
	hold := func() {
		_, err := k.Hold(t.Context(), id, store.ScopeBranch, storetest.Actor())
		require.NoError(t, err)
	}
	release := k.Lock(`UPDATE coppice.jobs SET priority = priority WHERE id = $1`, id)
	added := make(chan error, 1)
	go func() { // it inserts, and waits for its parent
		_, err := enqueue.AddChildren(t.Context(), pgdb.Of(k), id, k.MustFanOut(storetest.Tree(), storetest.Tree(storetest.Tree())))
		added <- err
	}()
	k.WaitBlocked(1)
	held := make(chan struct{})
	go func() {
		defer close(held)
		hold()
	}()
	k.WaitBlocked(2)
	release()
	require.NoError(t, <-added)
	<-held
	require.Zero(t, k.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE NOT held`))
	k.MustAddChildren(id, storetest.Tree())
	require.Zero(t, k.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE NOT held`))
}
