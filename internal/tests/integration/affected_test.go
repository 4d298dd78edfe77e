package integration_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/recovery/decision"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/tree"
)

// randomFamily returns a parent with a random policy, whose children may depend on each other or be parents too.
func randomFamily(random *rand.Rand, depth int, options ...tree.Option) *tree.Node {
	policies := [][]tree.Option{{tree.OnDead(tree.Proceed)}, {tree.Tolerate(1)}, {tree.OnMissing(tree.MissingCancel)}, nil, nil}
	policy := random.IntN(len(policies))
	parent := tree.New(storetest.Task{}, options...).With(policies[policy]...)
	mayHaveDependencies := policy >= 2
	for i := range 1 + random.IntN(3) {
		own := []tree.Option{tree.Key(fmt.Sprint("step", i))}
		if i > 0 && mayHaveDependencies && random.IntN(2) == 0 {
			own = append(own, tree.After(fmt.Sprint("step", random.IntN(i))))
		}
		if depth > 0 && len(own) == 1 && random.IntN(3) == 0 {
			parent.Add(randomFamily(random, depth-1, own...))
		} else {
			parent.Add(tree.New(storetest.Task{}, own...))
		}
	}
	return parent
}

func TestAPlanNamesTheJobsThatStartOrAreCancelled(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	db := pgdb.Of(k.Store)
	// Each returns its plan, and then applies it.
	decide := func(apply func(decision.Request) (decision.Result, error)) func([]tree.ID) deadletter.Affected {
		return func(ids []tree.ID) deadletter.Affected {
			plan, err := apply(decision.Request{Filter: deadletter.DeadFilter{IDs: ids}, DryRun: true})
			require.NoError(t, err)
			require.NoError(t, storetest.ErrorOf(apply(decision.Request{Filter: deadletter.DeadFilter{IDs: ids}})))
			return plan.Affected
		}
	}
	actions := []func([]tree.ID) deadletter.Affected{
		func(ids []tree.ID) deadletter.Affected {
			plan, err := deadletter.PlanDelete(t.Context(), db, deadletter.DeadFilter{IDs: ids})
			require.NoError(t, err)
			k.MustDeleteDead(ids...)
			return plan.Affected
		},
		decide(func(r decision.Request) (decision.Result, error) {
			return decision.Dismiss(t.Context(), db, r, storetest.Actor())
		}),
		decide(func(r decision.Request) (decision.Result, error) {
			return decision.Complete(t.Context(), db, r, []byte("1"), storetest.Actor())
		}),
	}
	random := rand.New(rand.NewPCG(1, 2))
	var all deadletter.Affected
	for round := range 90 {
		root := k.MustInsert(randomFamily(random, 2))[0]
		leaves, err := k.QueryIDs(`SELECT id FROM coppice.jobs WHERE root_id = $1 AND state = 'ready' ORDER BY id`, int64(root))
		require.NoError(t, err)
		var chosen []tree.ID
		for i, id := range leaves {
			if i == 0 || random.IntN(4) > 0 {
				deadLetterJob(t, k, id)
				if i == 0 || random.IntN(4) > 0 {
					chosen = append(chosen, id)
				}
			}
		}
		count := func(table, state string) int64 {
			return int64(k.QueryInt(`SELECT count(*) FROM coppice.`+table+` WHERE root_id = $1 AND state = $2 AND id <> ALL ($3)`,
				int64(root), state, pgdb.Bigints(chosen)))
		}
		ready := k.QueryText(`SELECT coalesce(array_agg(id), '{}')::text FROM coppice.jobs WHERE state = 'ready'`)
		plan := actions[round%len(actions)](chosen)
		started := k.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE state = 'ready' AND id <> ALL ($1::text::bigint[])`, ready)
		require.Equal(t, []int64{int64(started), count("history", "cancelled")}, []int64{plan.Starts, plan.Cancelled}, "round %d: %+v", round, plan)
		for _, job := range plan.First {
			states := map[string]tree.State{"starts": tree.Ready, "started": tree.Ready, "waits": tree.Waiting, "cancelled": tree.Cancelled}
			require.Equal(t, states[job.Fate], k.MustJob(job.ID).State, "round %d: %+v", round, job)
		}
		all = all.Plus(plan)
	}
	require.Positive(t, min(all.Starts, all.Cancelled, all.Started, all.Waits), "each fate has occurred")
}
