package dbtest_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// race settles each outcome in a concurrent call of its own and returns how many queues the calls woke.
func race(t testing.TB, s *store.Store, worker tree.WorkerID, outcomes ...settle.Outcome) (woke int) {
	t.Helper()
	got := make([]*settle.Result, len(outcomes))
	storetest.Concurrently(t, len(outcomes), func(i int) (err error) {
		got[i], err = storetest.RetryingStore{Store: s}.Settle(t.Context(), worker, outcomes[i:i+1])
		return err
	})
	for _, g := range got {
		require.Empty(t, g.Lost)
		woke += len(g.Woken)
	}
	return woke
}

func TestLastTwoChildrenSettledConcurrentlyWakeParentOnce(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	parents := storetest.Rounds(t, 1_000)
	k := storetest.New(t)
	s, w := k.WithPoolSize(2), k.Worker()
	k.MustInsert(storetest.ParentsOfTwo(parents)...)
	k.WatchReadiness()
	claims := k.MustClaim(w, tree.DefaultQueue, 2*parents)
	require.Len(t, claims, 2*parents)
	for i := 0; i < len(claims); i += 2 {
		require.Equal(t, claims[i].ParentID, claims[i+1].ParentID)
		require.Equal(t, 1, race(t, s, w, storetest.Completed(&claims[i]), storetest.Completed(&claims[i+1])))
	}
	k.RequireReadiedOnce(parents)
	require.Len(t, k.MustClaim(w, tree.DefaultQueue, 2*parents), parents)
}

func TestLastTwoChildrenSettleConcurrentlyWithAnyOutcomes(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	ends := map[string]func(*claim.Claim) settle.Outcome{
		"completed": storetest.Completed, "dead": storetest.Dead,
		"cancelled": func(c *claim.Claim) settle.Outcome { return storetest.Outcome(c, settle.Cancelled) },
	}
	each := storetest.Rounds(t, 20)
	k := storetest.New(t)
	s, w := k.WithPoolSize(2), k.Worker()
	k.WatchReadiness()
	readied := 0
	for left, endLeft := range ends {
		for right, endRight := range ends {
			for _, policy := range []tree.DeadPolicy{tree.Wait, tree.Proceed} {
				k.MustInsert(storetest.ParentsOfTwo(each, tree.OnDead(policy), tree.Queue("parents"))...)
				claims := k.MustClaim(w, tree.DefaultQueue, 2*each)
				require.Len(t, claims, 2*each)
				stalls := policy == tree.Wait && (left == "dead" || right == "dead")
				for i := 0; i < len(claims); i += 2 {
					woke := race(t, s, w, endLeft(&claims[i]), endRight(&claims[i+1]))
					require.Equal(t, !stalls, woke == 1, "%s and %s under a parent that will %s", left, right, policy)
				}
				if !stalls {
					readied += each
				}
			}
		}
	}
	k.RequireReadiedOnce(readied)
	require.Len(t, k.MustClaim(w, "parents", 10_000), readied)
}

func TestConcurrentFinalizersWakeTheirParentOnce(t *testing.T) {
	t.Parallel()
	trees := storetest.Rounds(t, 80)
	k := storetest.New(t)
	s, w := k.WithPoolSize(4), k.Worker()
	roots := make([]*tree.Node, trees)
	for i := range roots {
		roots[i] = tree.New(storetest.Task{}, tree.Queue("roots")).Add(storetest.ParentsOfTwo(2, tree.Queue("middle"))...)
	}
	k.MustInsert(roots...)
	k.WatchReadiness()
	leaves := k.MustClaim(w, tree.DefaultQueue, 4*trees)
	require.Len(t, leaves, 4*trees)
	for i := 0; i < len(leaves); i += 4 {
		woke := race(t, s, w, storetest.Completed(&leaves[i]), storetest.Completed(&leaves[i+1]), storetest.Completed(&leaves[i+2]),
			storetest.Completed(&leaves[i+3]))
		require.Equal(t, 2, woke)
		middle := k.MustClaim(w, "middle", 10)
		require.Len(t, middle, 2)
		require.Empty(t, k.MustClaim(w, "roots", 10), "a root ran before its children")
		require.Equal(t, 1, race(t, s, w, storetest.Completed(&middle[0]), storetest.Completed(&middle[1])))
		root := k.MustClaim(w, "roots", 10)
		require.Len(t, root, 1)
		require.Equal(t, 2, root[0].Completed)
		k.MustSettle(w, storetest.Completed(&root[0]))
	}
	k.RequireReadiedOnce(3 * trees)
	require.Zero(t, k.QueryInt(`SELECT count(*) FROM coppice.jobs`))
	require.Zero(t, k.QueryInt(`SELECT count(*) FROM coppice.results`))
	require.Equal(t, 7*trees, k.QueryInt(`SELECT count(*) FROM coppice.history`))
}

// A finalizer and its sibling's last leaf settle concurrently, so that both update the same tree at different levels.
func TestFinalizersRaceLeavesOfTheirSiblings(t *testing.T) {
	t.Parallel()
	trees := storetest.Rounds(t, 80)
	k := storetest.New(t)
	s, w := k.WithPoolSize(3), k.Worker()
	roots := make([]*tree.Node, trees)
	for i := range roots {
		roots[i] = tree.New(storetest.Task{}, tree.Queue("roots")).Add(
			tree.New(storetest.Task{}, tree.Queue("middle")).Add(tree.New(storetest.Task{}, tree.Queue("first"))),
			tree.New(storetest.Task{}, tree.Queue("middle")).Add(tree.New(storetest.Task{})),
			tree.New(storetest.Task{}),
		)
	}
	k.MustInsert(roots...)
	k.WatchReadiness()
	first := k.MustClaim(w, "first", trees)
	require.Len(t, first, trees)
	leaves := k.MustClaim(w, tree.DefaultQueue, 2*trees)
	require.Len(t, leaves, 2*trees)
	for i := range trees {
		k.MustSettle(w, storetest.Completed(&first[i]))
		middle := k.MustClaim(w, "middle", 10)
		require.Len(t, middle, 1)
		require.Equal(t, 1, race(t, s, w, storetest.Completed(&middle[0]), storetest.Completed(&leaves[2*i]),
			storetest.Completed(&leaves[2*i+1])))
		middle = k.MustClaim(w, "middle", 10)
		require.Len(t, middle, 1)
		require.Empty(t, k.MustClaim(w, "roots", 10), "a root ran before its children")
		require.Len(t, k.MustSettle(w, storetest.Completed(&middle[0])).Woken, 1)
		root := k.MustClaim(w, "roots", 10)
		require.Len(t, root, 1)
		k.MustSettle(w, storetest.Completed(&root[0]))
	}
	k.RequireReadiedOnce(3 * trees)
}

// A trigger counts the stalls, as an alert would.
func TestConcurrentDeathsStallParentOnce(t *testing.T) {
	t.Parallel()
	const children = 5
	k := storetest.New(t)
	s, w := k.WithPoolSize(children), k.Worker()
	k.Exec(`CREATE TABLE stalls (id bigint NOT NULL);
		CREATE FUNCTION note_stall() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO stalls VALUES (new.id); RETURN NULL; END $$;
		CREATE TRIGGER note_stall AFTER UPDATE ON coppice.jobs FOR EACH ROW
			WHEN (old.stalled_at IS DISTINCT FROM new.stalled_at) EXECUTE FUNCTION note_stall()`)
	times := storetest.Rounds(t, 30)
	for range times {
		root := tree.New(storetest.Task{}).Add()
		for range children {
			root.Add(tree.New(storetest.Task{}))
		}
		k.MustInsert(root)
		claims := k.MustClaim(w, tree.DefaultQueue, children)
		outcomes := make([]settle.Outcome, children)
		for i := range outcomes {
			outcomes[i] = storetest.Dead(&claims[i])
		}
		require.Zero(t, race(t, s, w, outcomes...))
	}
	require.Equal(t, times, k.QueryInt(`SELECT count(DISTINCT id) FROM stalls`))
	require.Equal(t, times, k.QueryInt(`SELECT count(*) FROM stalls`), "times that a tree stalled")
}

func TestSixtyFourChildrenSettleConcurrently(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	const children = 64
	times := storetest.Rounds(t, 25)
	ends := []func(*claim.Claim) settle.Outcome{
		storetest.Completed, storetest.Completed, storetest.Dead, func(c *claim.Claim) settle.Outcome {
			return storetest.Outcome(c, settle.Cancelled)
		},
	}
	k := storetest.New(t)
	s, w := k.WithPoolSize(children), k.Worker()
	k.WatchReadiness()
	for range times {
		root := tree.New(storetest.Task{}, tree.OnDead(tree.Proceed))
		for range children {
			root.Add(tree.New(storetest.Task{}))
		}
		k.MustInsert(root)
		claims := k.MustClaim(w, tree.DefaultQueue, children)
		require.Len(t, claims, children)
		outcomes := make([]settle.Outcome, children)
		for i := range outcomes {
			outcomes[i] = ends[i%len(ends)](&claims[i])
		}
		require.Equal(t, 1, race(t, s, w, outcomes...))
		roots := k.MustClaim(w, tree.DefaultQueue, children)
		require.Len(t, roots, 1)
		require.Equal(t, [3]int{children / 2, children / 4, children / 4}, [3]int{roots[0].Completed, roots[0].Dead, roots[0].Cancelled})
		k.MustSettle(w, storetest.Completed(&roots[0]))
	}
	k.RequireReadiedOnce(times)
}
