package integration_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/recovery/decision"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// randomBranch returns a job with random descendants and policies.
func randomBranch(r *rand.Rand, depth int) *tree.Node {
	node := tree.New(storetest.Task{})
	if depth == 0 {
		return node
	}
	options := []tree.Option{
		tree.OnDead(tree.Wait), tree.OnDead(tree.Fail), tree.OnDead(tree.Proceed), tree.Tolerate(1), tree.TolerateRatio(0.4),
		tree.OnMissing(tree.MissingCancel), tree.OnMissing(tree.MissingCancel), tree.Open(time.Hour), tree.Open(time.Hour),
	}
	node = node.With(options[r.IntN(len(options))], options[r.IntN(len(options))])
	for range 1 + r.IntN(3) {
		node = node.Add(randomBranch(r, r.IntN(depth)))
	}
	return node
}

// applyPlanned plans an action on a job and applies it. It returns the failure jobs that the plan named.
func applyPlanned(k *storetest.Fixture, action string, id tree.ID) (named *tree.FailurePreview) {
	ctx, s := k.T.Context(), &ops.Session{Store: k.Store, By: storetest.Actor()}
	sel := ops.DeadSelection{Filter: deadletter.DeadFilter{IDs: []tree.ID{id}}, ByID: true}
	decider := map[string]ops.Decider{
		"dismiss": decision.Dismiss, "undismiss": decision.Undismiss, "complete": ops.Completing([]byte("1")),
	}[action]
	var apply func(context.Context) error
	switch {
	case decider != nil:
		p, err := s.PlanDecision(ctx, sel, decider)
		require.NoError(k.T, err)
		named, apply = p.Result.FailureJobs, p.Apply
	case action == "delete":
		p, err := s.PlanDelete(ctx, sel, 0, false)
		require.NoError(k.T, err)
		named, apply = p.Result.FailureJobs, p.Apply
	case action == "retry":
		p, err := s.PlanRetry(ctx, sel, bulk.Spec{})
		require.NoError(k.T, err)
		named, apply = p.Result.FailureJobs, p.Apply
	default:
		actions := ops.JobActions()
		i := slices.IndexFunc(actions, func(a ops.JobAction) bool { return a.Name == action })
		p, err := s.PlanJob(ctx, ops.JobChange{JobAction: actions[i], Scope: store.ScopeBranch}, id)
		require.NoError(k.T, err)
		named, apply = p.Result.FailureJobs, p.Apply
	}
	require.NoError(k.T, apply(ctx))
	return named
}

func TestAPlanNamesExactlyTheFailureJobsThatStart(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	reasons := [][]tree.FailureReason{nil, nil, {tree.FailureDead}, {tree.FailureStalled}, {tree.FailureCancelled}}
	const inserted = `SELECT count(*) FROM coppice.jobs WHERE queue = 'failure'`
	for seed := range uint64(15) {
		r := rand.New(rand.NewPCG(seed, 0))
		onFailure := tree.OnFailure
		if r.IntN(3) == 0 {
			onFailure = tree.UndoOnFailure
		}
		ids := k.MustInsert(randomBranch(r, 3).With(onFailure(failureJob(), reasons[r.IntN(len(reasons))]...)))
		var history []string
		for range 10 {
			job, err := k.Job(t.Context(), ids[max(r.IntN(len(ids)), r.IntN(len(ids)))])
			actions := []string{"cancel", "dead-letter", "dead-letter"}
			switch {
			case errors.Is(err, store.ErrNotFound):
				continue
			case err != nil:
				t.Fatal(err)
			case job.State == tree.Dead:
				actions = []string{"delete", "dismiss", "complete", "retry"}
			case !job.State.Live():
				actions = []string{"undismiss"}
			case !job.Sealed:
				actions = append(actions, "seal", "seal", "seal")
			}
			action, want := actions[r.IntN(len(actions))], k.QueryInt(inserted)
			history = append(history, fmt.Sprint(action, " ", job.ID))
			if named := applyPlanned(k, action, job.ID); named != nil {
				want += named.Jobs
			}
			require.NoError(t, storetest.ErrorOf(control.Cascade(t.Context(), pgdb.Of(k.Store), ids[0])))
			if got := k.QueryInt(inserted); got != want {
				t.Errorf("seed %d, tree %d, after %q: there are %d failure jobs, and the plan meant %d", seed, ids[0], history, got, want)
			}
		}
	}
	require.Positive(t, k.QueryInt(inserted))
}

func TestThePlanOfARescueNamesTheFailureJobOfALastAttempt(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	id := k.MustInsert(tree.New(storetest.Task{}, tree.MaxAttempts(2), tree.OnFailure(failureJob())))[0]
	k.MustClaim(w, tree.DefaultQueue, 1)
	require.Nil(t, applyPlanned(k, "rescue", id))
	applyPlanned(k, "run-now", id)
	k.MustClaim(w, tree.DefaultQueue, 1)
	require.Equal(t, []tree.PlannedFailure{{Tree: id, Kind: "task", Queue: "failure"}}, applyPlanned(k, "rescue", id).First)
	requireFailures(k, w, tree.Failure{Tree: id, Reason: tree.FailureDead, Job: id})
}

func TestThePlanOfARetryNamesTheFailureJobOfATreeThatMissesAChild(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	requires := tree.OnMissing(tree.MissingCancel)
	ids := k.MustInsert(storetest.Tree(storetest.Tree(keyed("a")).With(requires)).With(requires, tree.OnFailure(failureJob(), tree.FailureCancelled)))
	require.Nil(t, applyPlanned(k, "dead-letter", ids[0]))
	require.Nil(t, applyPlanned(k, "delete", ids[2]))
	require.NotNil(t, applyPlanned(k, "retry", ids[0]))
	requireFailures(k, k.Worker(), tree.Failure{Tree: ids[0], Reason: tree.FailureCancelled, Job: ids[0]})
}

func TestThePlanOfARetryNamesTheFailureJobOfATreeThatLosesASignalStep(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	steps := func() *tree.Node {
		return storetest.Tree(keyed("build"), tree.WaitFor("ok", time.Hour, tree.After("build")))
	}
	for name, c := range map[string]struct {
		root  *tree.Node
		fails bool
	}{
		"the parent":        {steps(), true},
		"a chain":           {storetest.Tree(steps()), true},
		"a tolerant parent": {storetest.Tree(steps()).With(tree.Tolerate(1)), false},
		"a batch":           {storetest.Tree(keyed("other"), steps()), false},
	} {
		ids := k.MustInsert(c.root.With(tree.OnFailure(failureJob(), tree.FailureCancelled)))
		require.Nil(t, applyPlanned(k, "dead-letter", ids[0]), name)
		require.Nil(t, applyPlanned(k, "delete", ids[len(ids)-2]), name) // build
		require.Equal(t, c.fails, applyPlanned(k, "retry", ids[0]) != nil, name)
		require.Equal(t, c.fails, k.QueryInt(`SELECT count(*) FROM coppice.failures WHERE root_id = $1`, int64(ids[0])) > 0, name)
	}
}
