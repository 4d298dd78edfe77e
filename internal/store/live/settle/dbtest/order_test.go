package dbtest_test

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// shuffled returns a random mix of outcomes for claims, in random order. Requeued jobs are ready immediately.
func shuffled(rng *rand.Rand, claims []claim.Claim) []settle.Outcome {
	out := make([]settle.Outcome, len(claims))
	for i := range claims {
		c := &claims[i]
		switch n := rng.IntN(10); {
		case n < 5:
			out[i] = storetest.Completed(c)
		case n < 7:
			out[i] = storetest.Dead(c)
		case n < 8:
			out[i] = storetest.Outcome(c, settle.Cancelled)
		case n < 9:
			out[i] = storetest.Failed(c)
		default:
			out[i] = storetest.Outcome(c, settle.Released)
		}
	}
	rng.Shuffle(len(out), func(i, j int) { out[i], out[j] = out[j], out[i] })
	return out
}

// Single jobs and the children of a few trees are dealt to several connections at random, so that all batches share parents in
// different orders. Half of the connections settle by location.
func TestBatchesSharingParentsNeverDeadlock(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	const conns, parents, children = 6, 8, 12
	times := storetest.Rounds(t, 40)
	k := storetest.New(t)
	stores, w := []*store.Store{k.WithPoolSize(conns / 2), storetest.SettlingByLocation(k.WithPoolSize(conns / 2))}, k.Worker()
	k.WatchReadiness()
	rng := rand.New(rand.NewPCG(1, 2))
	for range times {
		var nodes []*tree.Node
		for range parents {
			n := tree.New(storetest.Task{}, tree.OnDead(tree.Proceed))
			for range children {
				n.Add(tree.New(storetest.Task{}))
			}
			nodes = append(nodes, n, tree.New(storetest.Task{}))
		}
		// A common root, so that the parents' own settles also update a parent.
		k.MustInsert(tree.New(storetest.Task{}, tree.OnDead(tree.Proceed)).Add(nodes...))
		k.MustInsert(tree.New(storetest.Task{}), tree.New(storetest.Task{}), tree.New(storetest.Task{}))
		for claims := k.MustClaim(w, tree.DefaultQueue, 1_000); len(claims) > 0; claims = k.MustClaim(w, tree.DefaultQueue, 1_000) {
			all := shuffled(rng, claims)
			batches := make([][]settle.Outcome, conns)
			for i, e := range all {
				batches[i%conns] = append(batches[i%conns], e)
			}
			storetest.Concurrently(t, conns, func(i int) error {
				got, err := storetest.RetryingStore{Store: stores[i%2]}.Settle(t.Context(), w, batches[i])
				if err == nil && len(got.Lost) > 0 {
					t.Errorf("lost %v", got.Lost)
				}
				return err
			})
		}
	}
	require.Zero(t, k.QueryInt(`SELECT count(*) FROM coppice.jobs`))
	k.RequireReadiedOnce(times * (parents + 1))
	k.DB.AssertNoDeadlocks(t)
}

// A worker does this when it resends a settle that is in fact still running.
func TestConcurrentSettlesOfOneBatchEndEachJobOnce(t *testing.T) {
	t.Parallel()
	times := storetest.Rounds(t, 30)
	k := storetest.New(t)
	s, w := k.WithPoolSize(2), k.Worker()
	k.WatchReadiness()
	rng := rand.New(rand.NewPCG(3, 4))
	for range times {
		k.MustInsert(append(storetest.ParentsOfTwo(5, tree.OnDead(tree.Proceed)), tree.New(storetest.Task{}),
			tree.New(storetest.Task{}))...)
		for claims := k.MustClaim(w, tree.DefaultQueue, 100); len(claims) > 0; claims = k.MustClaim(w, tree.DefaultQueue, 100) {
			all := shuffled(rng, claims)
			got := make([]*settle.Result, 2)
			storetest.Concurrently(t, 2, func(i int) (err error) {
				got[i], err = storetest.RetryingStore{Store: s}.Settle(t.Context(), w, all)
				return err
			})
			require.Equal(t, len(all), len(got[0].Lost)+len(got[1].Lost), "each outcome is written by one settle and lost by the other")
		}
	}
	k.RequireReadiedOnce(5 * times)
}
