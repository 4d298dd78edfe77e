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
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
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
		if depth > 0 && random.IntN(3) == 0 {
			parent.Add(randomFamily(random, depth-1, own...))
		} else {
			parent.Add(tree.New(storetest.Task{}, own...))
		}
	}
	return parent
}

func TestAPlanNamesTheJobsThatStartOrAreCancelled(t *testing.T) {
	testspeed.Slow(t)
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
	w := k.Worker()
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
		isAtRest := round%2 == 0 // so whatever runs later is a result of the action
		if isAtRest {
			k.FinishAll(w, "default")
		}
		count := func(table, state string) int64 {
			return int64(k.QueryInt(`SELECT count(*) FROM coppice.`+table+` WHERE root_id = $1 AND state = $2 AND id <> ALL ($3)`,
				int64(root), state, pgdb.Bigints(chosen)))
		}
		ready := k.QueryText(`SELECT coalesce(array_agg(id), '{}')::text FROM coppice.jobs WHERE state = 'ready'`)
		plan := actions[round%len(actions)](chosen)
		started := k.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE state = 'ready' AND id <> ALL ($1::text::bigint[])`, ready)
		require.Equal(t, count("history", "cancelled"), plan.Cancelled, "round %d: %+v", round, plan)
		require.True(t, plan.Starts <= int64(started) && int64(started) <= plan.Starts+plan.Follows, "round %d: %d started: %+v", round, started, plan)
		for _, job := range plan.First {
			states := map[string][]tree.State{
				"starts": {tree.Ready}, "follows": {tree.Ready, tree.Waiting}, "started": {tree.Ready}, "waits": {tree.Waiting}, "cancelled": {tree.Cancelled},
			}
			require.Contains(t, states[job.Fate], k.MustJob(job.ID).State, "round %d: %+v", round, job)
		}
		before := count("history", "completed")
		k.FinishAll(w, "default")
		if ran := count("history", "completed") - before; isAtRest {
			require.LessOrEqual(t, ran, plan.Starts+plan.Follows, "round %d: %+v", round, plan)
			if k.QueryInt(`SELECT count(*) FROM coppice.dead_jobs WHERE root_id = $1`, int64(root)) == 0 {
				require.Equal(t, ran, plan.Starts+plan.Follows, "round %d: %+v", round, plan)
			}
		}
		all = all.Plus(plan)
	}
	require.Positive(t, min(all.Starts, all.Follows, all.Cancelled, all.Started, all.Waits), "each fate has occurred")
}

func TestAPlanSaysWhetherADismissalCanBeUndone(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	db, w := pgdb.Of(k.Store), k.Worker()
	k.Exec(`INSERT INTO coppice.queues (name, paused_at, paused_by) VALUES ('paused', now(), 'ann')`)
	for name, test := range map[string]struct {
		queue             string
		siblings          int
		optional, isFinal bool
	}{
		"the parent starts":            {queue: "default", isFinal: true},
		"the parent has another child": {queue: "default", siblings: 1},
		"the parent's queue is paused": {queue: "paused"},
		"the step is optional":         {queue: "default", siblings: 1, optional: true, isFinal: true},
	} {
		ids := k.MustInsert(tree.New(storetest.Task{}, tree.Queue(test.queue)).
			Add(tree.New(storetest.Task{}, tree.Key("step"))).Add(storetest.Tasks(test.siblings, tree.Queue("idle"))...))
		if test.optional {
			k.Exec(`UPDATE coppice.jobs SET meta = '{"coppice.optional": "true"}' WHERE id = $1`, int64(ids[1]))
		}
		deadLetterJob(t, k, ids[1])
		request := decision.Request{Filter: deadletter.DeadFilter{IDs: ids[1:2]}, DryRun: true}
		plan, err := decision.Dismiss(t.Context(), db, request, storetest.Actor())
		require.NoError(t, err)
		request.DryRun = false
		require.NoError(t, storetest.ErrorOf(decision.Dismiss(t.Context(), db, request, storetest.Actor())))
		k.FinishAll(w, "default")
		undone, err := decision.Undismiss(t.Context(), db, request, storetest.Actor())
		require.NoError(t, err)
		require.Equal(t, []bool{test.isFinal, test.isFinal}, []bool{plan.Final, undone.Changed == 0}, name)
	}
}

func TestAPlanFollowsALongChainOfSteps(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	const steps = 1_000
	root := tree.New(storetest.Task{}).Add(tree.New(storetest.Task{}, tree.Key("0")))
	for i := 1; i < steps; i++ {
		root.Add(tree.New(storetest.Task{}, tree.Key(fmt.Sprint(i)), tree.After(fmt.Sprint(i-1))))
	}
	first := k.MustInsert(root)[1]
	deadLetterJob(t, k, first)
	request := decision.Request{Filter: deadletter.DeadFilter{IDs: []tree.ID{first}}, DryRun: true}
	plan, err := decision.Complete(t.Context(), pgdb.Of(k.Store), request, []byte("1"), storetest.Actor())
	require.NoError(t, err)
	require.Equal(t, []int64{1, steps - 1}, []int64{plan.Affected.Starts, plan.Affected.Follows})
}
