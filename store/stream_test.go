package store_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func (k *kit) children(nodes ...*tree.Node) *tree.Plan {
	k.t.Helper()
	plan, err := tree.NewFanOut(nodes...)
	require.NoError(k.t, err)
	return plan
}

func (k *kit) add(parent tree.ID, nodes ...*tree.Node) *store.Added {
	k.t.Helper()
	got, err := k.AddChildren(k.t.Context(), parent, k.children(nodes...))
	require.NoError(k.t, err)
	return got
}

func open() *tree.Node { return tree.New(task{}, tree.Open(time.Hour)) }

func TestChildrenRunWhileOthersComeAndTheSealLetsTheirParentRun(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	k.watchReadiness()
	w := k.worker()
	id := k.insert(open())[0]
	k.requireState(tree.Waiting, id)
	for range 3 {
		got := k.add(id, wood(), wood(wood()))
		require.Equal(t, &store.Added{Made: 2, Woken: []string{tree.DefaultQueue}, IDs: got.IDs}, got)
		for {
			claims := k.claim(w, tree.DefaultQueue, 10)
			if len(claims) == 0 {
				break
			}
			for i := range claims {
				k.settle(w, completed(&claims[i]))
			}
		}
		row := k.job(id)
		require.Equal(t, tree.Waiting, row.State, "more may come")
		require.Zero(t, row.Pending)
	}
	sealed, err := k.Seal(t.Context(), id)
	require.NoError(t, err)
	require.Equal(t, []string{tree.DefaultQueue}, sealed.Woken)
	sealed, err = k.Seal(t.Context(), id)
	require.NoError(t, err)
	require.Zero(t, sealed)
	claims := k.claim(w, tree.DefaultQueue, 10)
	require.Len(t, claims, 1)
	require.Equal(t, 6, claims[0].Completed)
	require.Equal(t, 6, k.number(`SELECT count(*) FROM coppice.results WHERE parent_id = $1`, id))
	k.requireReadiedOnce(4)
	k.settle(w, completed(&claims[0]))
	sealed, err = k.Seal(t.Context(), id)
	require.NoError(t, err, "whoever lost the answer to the first seal may come when all is over")
	require.Zero(t, sealed)
}

func TestASealWithoutChildrenAndOneBeforeTheLastChild(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	ids := k.insert(open(), tree.New(task{}, tree.Open(0), tree.Delay(time.Hour)), open())
	_, err := k.Seal(t.Context(), ids[0])
	require.NoError(t, err)
	_, err = k.Seal(t.Context(), ids[1])
	require.NoError(t, err)
	k.requireState(tree.Ready, ids[0])
	k.requireState(tree.Scheduled, ids[1])
	k.add(ids[2], tree.New(task{}, tree.Priority(-1)))
	sealed, err := k.Seal(t.Context(), ids[2])
	require.NoError(t, err)
	require.Equal(t, store.Sealed{Changed: true}, sealed)
	claims := k.claim(w, tree.DefaultQueue, 1)
	k.settle(w, completed(&claims[0]))
	k.requireState(tree.Ready, ids[2])
}

func TestOnlyAnOpenJobTakesChildren(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	refuses := func(id tree.ID, want store.NotOpenError) {
		t.Helper()
		want.ID = id
		var got *store.NotOpenError
		for _, nodes := range [][]*tree.Node{{wood()}, {tree.New(task{}, tree.Key("k"))}} {
			_, err := k.AddChildren(t.Context(), id, k.children(nodes...))
			require.ErrorAs(t, err, &got)
			require.Equal(t, want, *got)
		}
	}
	first := tree.Priority(-1)
	ids := k.insert(open(), open(), open(), tree.New(task{}, first), tree.New(task{}, first), wood(wood()), tree.New(task{}, tree.Delay(time.Hour)))
	_, err := k.Seal(t.Context(), ids[0])
	require.NoError(t, err)
	refuses(ids[0], store.NotOpenError{State: tree.Ready, Sealed: true})
	require.ErrorContains(t, func() error { _, err := k.AddChildren(t.Context(), ids[0], k.children(wood())); return err }(), "it is sealed")
	k.cancel(ids[1], store.ScopeJob)
	refuses(ids[1], store.NotOpenError{State: tree.Cancelled})
	k.add(ids[2], tree.New(task{}, tree.Priority(-2)))
	running := k.claim(w, tree.DefaultQueue, 1)
	k.cancel(ids[2], store.ScopeTree)
	refuses(ids[2], store.NotOpenError{State: tree.Waiting, Closing: "cancelled"})
	_, err = k.Seal(t.Context(), ids[2])
	var not *store.NotOpenError
	require.ErrorAs(t, err, &not)
	require.ErrorAs(t, k.KeepOpen(t.Context(), ids[2], time.Hour), &not)
	k.settle(w, ending(&running[0], store.EndStopped))
	_, err = k.Sweep(t.Context(), ids[2])
	require.NoError(t, err)
	claims := k.claim(w, tree.DefaultQueue, 2)
	k.settle(w, dead(&claims[0]), completed(&claims[1]))
	refuses(ids[3], store.NotOpenError{State: tree.Dead})
	refuses(ids[4], store.NotOpenError{State: tree.Completed})
	refuses(ids[5], store.NotOpenError{State: tree.Waiting, Sealed: true})
	refuses(ids[7], store.NotOpenError{State: tree.Scheduled, Sealed: true})
	refuses(1_000_000, store.NotOpenError{})
	_, err = k.Seal(t.Context(), ids[3])
	require.ErrorContains(t, err, "it is in the dead-letter queue; retry it first")
	require.ErrorContains(t, k.KeepOpen(t.Context(), 1_000_000, time.Hour), "there is no job 1000000")
	require.ErrorContains(t, k.KeepOpen(t.Context(), ids[0], 0), "must be more than 0")
}

func TestAStreamOfChildrenWithKeysMayBeginAnew(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	id := k.insert(open())[0]
	nodes := func(from, to int) (out []*tree.Node) {
		for i := from; i < to; i++ {
			out = append(out, tree.New(task{}, tree.Key(fmt.Sprint(i))))
		}
		return out
	}
	require.Equal(t, 500, k.add(id, nodes(0, 500)...).Made)
	claims := k.claim(w, tree.DefaultQueue, 5)
	k.settle(w, completed(&claims[0]), ending(&claims[1], store.EndCancelled), ending(&claims[2], store.EndCompleted))
	got := k.add(id, nodes(0, 600)...)
	require.Equal(t, 100, got.Made, "ready, running, completed and cancelled ones are there already")
	require.Equal(t, 500, got.Found)
	k.settle(w, dead(&claims[3]))
	_, err := k.AddChildren(t.Context(), id, k.children(nodes(0, 700)...))
	var gone *store.DeadChildError
	require.ErrorAs(t, err, &gone)
	require.Equal(t, claims[3].ID, gone.ID)
	require.Equal(t, 596, k.job(id).Pending)
}

// TestWhatASealedJobHasMayBeAddedAgain is what a producer does that died between its seal and whatever it does to remember it.
func TestWhatASealedJobHasMayBeAddedAgain(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	id := k.insert(open())[0]
	keyed := func(names ...string) (out []*tree.Node) {
		for _, name := range names {
			out = append(out, tree.New(task{}, tree.Key(name)))
		}
		return out
	}
	ids := k.add(id, keyed("a", "b")...).IDs
	_, err := k.Seal(t.Context(), id)
	require.NoError(t, err)
	require.Equal(t, &store.Added{Found: 2, IDs: []tree.ID{ids[1], ids[0]}}, k.add(id, keyed("b", "a")...))
	for _, more := range [][]*tree.Node{keyed("a", "c"), append(keyed("a"), wood()), {wood()}, nil} {
		var not *store.NotOpenError
		_, err := k.AddChildren(t.Context(), id, k.children(more...))
		require.ErrorAs(t, err, &not)
		require.True(t, not.Sealed)
	}
	claims := k.claim(w, tree.DefaultQueue, 1)
	k.settle(w, completed(&claims[0]))
	require.Equal(t, &store.Added{Found: 2, IDs: ids}, k.add(id, keyed("a", "b")...), "one of them has ended")
	require.Equal(t, 1, k.job(id).Pending)
}

func TestMoreChildrenMayMakeTheDeadOnesTolerable(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	id := k.insert(tree.New(task{}, tree.Open(time.Hour), tree.TolerateRatio(0.25)))[0]
	k.add(id, wood(), wood())
	claims := k.claim(w, tree.DefaultQueue, 2)
	k.settle(w, dead(&claims[0]))
	require.NotNil(t, k.job(id).StalledAt, "one of two")
	k.add(id, wood())
	require.NotNil(t, k.job(id).StalledAt, "one of three")
	k.add(id, wood())
	require.Nil(t, k.job(id).StalledAt, "one of four: it holds nothing up any more")
	require.Equal(t, []store.Because{store.BecauseChildren, store.BecauseUnsealed}, k.because(id))
}

// TestAShareOfTheDeadIsTakenWhenNoMoreChildrenCome has half of the children there are die before others come: with Fail, too, that is for the seal to
// judge, and for the deaths behind it.
func TestAShareOfTheDeadIsTakenWhenNoMoreChildrenCome(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	for _, tt := range []struct {
		more, die int
		want      tree.State
	}{{3, 0, tree.Ready}, {2, 0, tree.Dead}, {3, 1, tree.Dead}} {
		id := k.insert(tree.New(task{}, tree.Open(time.Hour), tree.OnDead(tree.Fail), tree.TolerateRatio(0.25)))[0]
		k.add(id, wood())
		claims := k.claim(w, tree.DefaultQueue, 1)
		k.settle(w, dead(&claims[0]))
		require.Empty(t, k.job(id).Closing, "more may come")
		k.add(id, many(tt.more)...)
		claims = k.claim(w, tree.DefaultQueue, tt.more)
		for i := range claims[tt.die:] {
			k.settle(w, completed(&claims[tt.die+i]))
		}
		_, err := k.Seal(t.Context(), id)
		require.NoError(t, err)
		for i := range claims[:tt.die] {
			k.settle(w, dead(&claims[i]))
		}
		_, err = k.Sweep(t.Context(), id)
		require.NoError(t, err)
		row := k.job(id)
		require.Equal(t, tt.want, row.State, "%+v", tt)
		if tt.want == tree.Dead {
			require.Equal(t, tree.ReasonFailFast, row.Reason)
		} else {
			k.cancel(id, store.ScopeTree)
		}
	}
}

// TestASealThatHasAJobGiveUpStopsWhatIsLeft has nobody else who would: no worker settles anything behind it, and no reaper runs.
func TestASealThatHasAJobGiveUpStopsWhatIsLeft(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	id := k.insert(tree.New(task{}, tree.Open(time.Hour), tree.OnDead(tree.Fail), tree.TolerateRatio(0.25)))[0]
	k.add(id, many(3)...)
	claims := k.claim(w, tree.DefaultQueue, 1)
	k.settle(w, dead(&claims[0]))
	sealed, err := k.Seal(t.Context(), id)
	require.NoError(t, err)
	require.True(t, sealed.GivesUp)
	require.Equal(t, 3, sealed.DeadLettered, "two children and the job")
	require.Equal(t, tree.ReasonFailFast, k.job(id).Reason)
}

// TestAChildWithTheDedupKeyOfWhoeverWaitsForItSaysSo is for a page that links to itself: to wait for the holder, as others are told, would
// be of no use. The transaction of the caller has the only connection.
func TestAChildWithTheDedupKeyOfWhoeverWaitsForItSaysSo(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	s := k.onPool(1)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	ids := k.insert(tree.New(task{}, tree.Dedup("above")).Add(tree.New(task{}, tree.Open(time.Hour), tree.Dedup("parent"))), tree.New(task{}, tree.Dedup("other")))
	for i, key := range []string{"above", "parent", "other"} {
		plan := k.children(tree.New(task{}, tree.Dedup(key)))
		want := &store.DuplicateError{Path: "child[0]", Key: key, ID: ids[i], Waits: key != "other"}
		var held *store.DuplicateError
		_, err := s.AddChildren(ctx, ids[1], plan)
		require.ErrorAs(t, err, &held)
		require.Equal(t, want, held)
		require.Equal(t, want.Waits, strings.Contains(err.Error(), "which waits for them"), err)
		require.NoError(t, pgx.BeginFunc(ctx, s.Pool(), func(tx pgx.Tx) error {
			_, err := s.AddChildrenTx(ctx, store.PgxTx(tx), ids[1], plan)
			require.ErrorAs(t, err, &held)
			require.Equal(t, want, held)
			return nil
		}))
	}
}

func TestWhatIsNotSealedInTimeIsGivenUpWithAllThatIsLeft(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	ids := k.insert(wood(open(), wood()), open())
	k.add(ids[1], tree.New(task{}, tree.Priority(-1)), wood(wood()))
	claims := k.claim(w, tree.DefaultQueue, 1)
	require.NoError(t, k.KeepOpen(t.Context(), ids[1], time.Hour))
	k.exec(`UPDATE coppice.jobs SET seal_by = now() - interval '1 second' WHERE id = $1`, ids[1])
	_, err := k.CloseOverdue(t.Context(), 10)
	require.NoError(t, err)
	_, err = k.Sweep(t.Context(), ids[0])
	require.NoError(t, err)
	k.settle(w, completed(&claims[0]))
	_, err = k.Sweep(t.Context(), ids[0])
	require.NoError(t, err)
	require.Equal(t, 3, k.number(`SELECT count(*) FROM coppice.dead_jobs WHERE reason = 'never_sealed'`))
	row := k.job(ids[1])
	require.Contains(t, row.Error, "not sealed in time")
	require.Equal(t, 1, row.Completed, "a child that completed counts")
	require.NotNil(t, k.job(ids[0]).StalledAt)
	k.requireState(tree.Waiting, ids[3])
}

// TestATreeThatIsHeldIsNotGivenUp for the want of a seal: whoever would list the other children is held too.
func TestATreeThatIsHeldIsNotGivenUp(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	id := k.insert(tree.New(task{}, tree.Open(6*time.Hour)).Add(wood()))[0]
	reap := func(state tree.State) {
		t.Helper()
		_, err := k.CloseOverdue(t.Context(), 10)
		require.NoError(t, err)
		_, err = k.Sweep(t.Context(), id)
		require.NoError(t, err)
		k.requireState(state, id)
	}
	_, err := k.Hold(t.Context(), id, store.ScopeTree, me())
	require.NoError(t, err)
	k.exec(`UPDATE coppice.jobs SET created_at = created_at - interval '2 days', seal_by = seal_by - interval '2 days'`)
	reap(tree.Waiting)
	left := k.obstacle(id, store.BecauseUnsealed).In
	require.Greater(t, left, 5*time.Hour, "as if it were released now")
	_, err = k.Release(t.Context(), id, store.ScopeTree, me())
	require.NoError(t, err)
	require.InDelta(t, left, k.obstacle(id, store.BecauseUnsealed).In, float64(time.Hour))
	reap(tree.Waiting)
	k.exec(`UPDATE coppice.jobs SET seal_by = now() - interval '1 second' WHERE NOT sealed`)
	reap(tree.Dead)
}

func TestChildrenOfAHeldBranchAreHeldHoweverTheHoldAndTheyMeet(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	id := k.insert(open())[0]
	hold := func() {
		_, err := k.Hold(t.Context(), id, store.ScopeBranch, me())
		require.NoError(t, err)
	}
	release := k.lock(`UPDATE coppice.jobs SET priority = priority WHERE id = $1`, id)
	added := make(chan error, 1)
	go func() { // it inserts, and waits for its parent
		_, err := k.AddChildren(t.Context(), id, k.children(wood(), wood(wood())))
		added <- err
	}()
	k.blocked(1)
	held := make(chan struct{})
	go func() {
		defer close(held)
		hold()
	}()
	k.blocked(2)
	release()
	require.NoError(t, <-added)
	<-held
	require.Zero(t, k.number(`SELECT count(*) FROM coppice.jobs WHERE NOT held`))
	k.add(id, wood())
	require.Zero(t, k.number(`SELECT count(*) FROM coppice.jobs WHERE NOT held`))
}
