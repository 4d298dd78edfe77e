package integration_test

import (
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestABlockedStepKeepsItsPlaceInItsGroup(t *testing.T) { //nolint:tparallel // the subtests share a database, in order
	t.Parallel()
	k := storetest.New(t)
	w, db, g, h := k.Worker(), pgdb.Of(k.Store), tree.Group("g"), tree.Group("h")
	// run completes a job of each queue in turn. A queue with a minus sign must have none that can start.
	run := func(t *testing.T, queues string) {
		t.Helper()
		for queue := range strings.FieldsSeq(queues) {
			for _, freed := range strings.Fields(k.QueryText(`SELECT coalesce(string_agg(queue, ' '), '') FROM coppice.marks`)) {
				require.NoError(t, storetest.ErrorOf(claim.PassOnCapacity(t.Context(), db, freed)))
			}
			name, waits := strings.CutPrefix(queue, "-")
			jobs := k.MustClaim(w, name, 1)
			require.Equal(t, waits, len(jobs) == 0, "%s in %s", queue, queues)
			if !waits {
				k.MustSettle(w, storetest.Completed(&jobs[0]))
			}
		}
	}
	fanOut := func(queue string, child *tree.Node) {
		require.NoError(t, storetest.ErrorOf(enqueue.FanOut(t.Context(), pgdb.Of(k), w, k.MustClaim(w, queue, 1)[0].Fence, k.MustFanOut(child))))
	}
	night := func() []tree.ID { return k.MustInsert(storetest.Tree(keyed("fetch"), keyed("publish fetch", g))) }

	t.Run("a later tree waits, also while the dependency is dead", func(t *testing.T) {
		first, second := night(), k.MustInsert(storetest.Tree(keyed("a"), keyed("b a", g)))
		k.Kill(w, "fetch", 1)
		run(t, "a -b")
		require.Equal(t, first[2], k.Obstacle(second[2], store.BecauseGroup).Jobs[0].ID)
		k.MustRestore(deadletter.RestoreOptions{}, first[1])
		run(t, "fetch -b publish b")
	})
	t.Run("a cancelled step frees its place", func(t *testing.T) {
		ids := night()
		k.MustInsert(storetest.Grouped("g", tree.Queue("b")))
		run(t, "-b")
		k.MustCancel(ids[1], store.ScopeJob)
		run(t, "b")
	})
	t.Run("a later job of its own tree waits, but the child of its dependency does not", func(t *testing.T) {
		k.MustInsert(storetest.Tree(keyed("a"), keyed("b a", g), keyed("c", g)))
		fanOut("a", keyed("x", g))
		run(t, "-c x -c a -c b c")
	})
	t.Run("dependencies that are listed after it go first", func(t *testing.T) {
		k.MustInsert(storetest.Tree(keyed("b a"), keyed("p b").Add(keyed("c", g)), keyed("a", g)), storetest.Grouped("g", tree.Queue("z")))
		run(t, "-z a -z b c z p")
	})
	t.Run("the jobs after such a dependency wait", func(t *testing.T) {
		k.MustInsert(storetest.Tree(keyed("b a", g), keyed("a"), keyed("c", g)))
		fanOut("a", keyed("x", g))
		run(t, "-c x -c a -c b c")
	})
	t.Run("many later jobs of its own tree wait", func(t *testing.T) {
		ids := k.MustInsert(storetest.Tree(keyed("p").Add(keyed("a"), keyed("b a", g))).Add(storetest.Tasks(40, g, tree.Queue("c"))...))
		run(t, "-c")
		fanOut("a", keyed("x", g))
		run(t, "-c x -c a -c b c")
		k.MustCancel(ids[0], store.ScopeTree)
	})
	t.Run("the steps of a failure job keep their order", func(t *testing.T) {
		cleanup := storetest.Tree(keyed("a"), keyed("b a", g), keyed("c", g))
		k.MustCancel(k.MustInsert(storetest.Tree().With(tree.OnFailure(cleanup)))[0], store.ScopeTree)
		run(t, "-c a -c b c")
	})
	t.Run("two trees that need each other's groups", func(t *testing.T) {
		k.MustInsert(storetest.Tree(keyed("a"), keyed("b a", g)), storetest.Tree(keyed("c"), keyed("d c", h)))
		fanOut("c", keyed("y", g))
		fanOut("a", keyed("x", h))
		run(t, "-y x a b y c d")
	})
	t.Run("a parked job is started if a restored step needs it", func(t *testing.T) {
		ids := night()
		deadLetterJob(t, k, ids[2])
		k.MustInsert(storetest.Grouped("g", tree.Queue("z")))
		fanOut("fetch", keyed("x", g))
		run(t, "-x")
		k.MustRestore(deadletter.RestoreOptions{}, ids[2])
		run(t, "-z x fetch publish z")
	})
	t.Run("the plan of a delayed retry counts the group that it holds up", func(t *testing.T) {
		first, second := night(), night()
		deadLetterJob(t, k, first[1])
		deadLetterJob(t, k, first[2])
		plan, err := deadletter.PlanRestore(t.Context(), db, first[1:2], deadletter.RestoreOptions{Delay: time.Hour})
		require.NoError(t, err)
		require.Equal(t, 1, plan.Groups)
		k.MustCancel(second[0], store.ScopeTree)
	})
	t.Run("a failure job does not wait for the stalled tree", func(t *testing.T) {
		cleanup := storetest.Grouped("g", tree.Queue("cleanup"))
		ids := k.MustInsert(storetest.Tree(keyed("a"), keyed("b a", g)).With(tree.OnFailure(cleanup)))
		k.Kill(w, "a", 1)
		run(t, "cleanup")
		k.MustCancel(ids[2], store.ScopeJob)
	})
	t.Run("a dependency cannot wait for the step or the jobs behind it", func(t *testing.T) {
		ids, later := night(), k.MustInsert(storetest.Grouped("g"), storetest.Grouped("h"))
		fetch := k.MustClaim(w, "fetch", 1)[0]
		for id, want := range map[tree.ID]bool{ids[2]: true, later[0]: true, later[1]: false} {
			got, err := enqueue.WaitsFor(t.Context(), db, id, fetch.Fence)
			require.NoError(t, err)
			require.Equal(t, want, got)
		}
	})
}

// randomSteps returns siblings that have random groups, children and dependencies, which may be listed after them.
func randomSteps(r *rand.Rand, depth int) []*tree.Node {
	steps := make([]*tree.Node, 2+r.IntN(2))
	for i := range steps {
		steps[i] = tree.New(storetest.Task{}, tree.Key(strconv.Itoa(i)))
		if r.IntN(4) > 0 {
			steps[i] = steps[i].With(tree.Group(strconv.Itoa(r.IntN(2))))
		}
		if i > 0 && r.IntN(3) > 0 {
			steps[i] = steps[i].With(tree.After(strconv.Itoa(r.IntN(i))))
		}
		if depth > 0 && r.IntN(3) == 0 {
			steps[i] = steps[i].Add(randomSteps(r, depth-1)...)
		}
	}
	if r.IntN(3) == 0 {
		r.Shuffle(len(steps), func(i, j int) { steps[i], steps[j] = steps[j], steps[i] })
	}
	return steps
}

func TestStepsInGroupsFinishWithoutAReaper(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	for seed := range uint64(5) {
		r := rand.New(rand.NewPCG(seed, 0))
		for range 3 {
			k.MustInsert(storetest.Tree(randomSteps(r, 1)...))
		}
		var running []claim.Claim
		for {
			if running = append(running, k.MustClaim(w, tree.DefaultQueue, 10)...); len(running) == 0 {
				break
			}
			r.Shuffle(len(running), func(i, j int) { running[i], running[j] = running[j], running[i] })
			if c := &running[0]; c.Round == 0 && r.IntN(5) == 0 {
				require.NoError(t, storetest.ErrorOf(enqueue.FanOut(t.Context(), pgdb.Of(k), w, c.Fence, k.MustFanOut(randomSteps(r, 0)...))))
			} else {
				k.MustSettle(w, storetest.Completed(c))
			}
			running = running[1:]
		}
		require.Empty(t, k.QueryText(`SELECT coalesce(string_agg(concat_ws(' ', id, parent_id, child_key, state, group_key, parked, meta),
			chr(10) ORDER BY id), '') FROM coppice.jobs`), "seed %d", seed)
	}
}
