package integration_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestADeadFailureJobIsRetriedOnlyWhileItsFailureIsTheLatest(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	e := newEndings(t)
	retry := func() *dlq.Retried {
		got, err := e.letters.RetryMatching(t.Context(), storetest.Actor(), dlq.Options{}, dlq.Filter{Queue: "failure"}, nil)
		require.NoError(t, err)
		return got
	}
	for name, repair := range map[string]func(root, dead tree.ID){
		"retry":            func(_, dead tree.ID) { e.MustRestore(deadletter.RestoreOptions{}, dead); e.run("ship default") },
		"another failure":  func(_, dead tree.ID) { e.MustRestore(deadletter.RestoreOptions{}, dead); e.run("!ship failure") },
		"completed step":   func(_, dead tree.ID) { e.complete(dead); e.run("default") },
		"going on without": func(_, dead tree.ID) { e.MustDeleteDead(dead); e.run("default") },
		"rerun": func(root, _ tree.ID) {
			e.MustCancel(root, store.ScopeTree)
			again := e.rerun(root, store.RerunOptions{}).Tree
			e.run("charge ship default")
			e.expire(again)
		},
	} {
		e.next(name)
		root := e.order(tree.OnFailure(failureJob()))
		dead := e.run("charge !ship")
		cleanup := e.run("!failure")
		repair(root, dead)
		e.expire(root)
		got := retry()
		require.Zero(t, got.Jobs)
		require.Contains(t, got.Refused[0].String(), "belongs to an earlier failure")
		require.Equal(t, 1, e.MustRestore(deadletter.RestoreOptions{}, cleanup).AlreadyRerun, "a retry by id only warns")
	}

	e.next("an operator completes the root")
	root := e.InsertDead(e.w, 1, tree.OnFailure(failureJob()))[0]
	e.run("!failure")
	e.complete(root)
	e.expire(root)
	require.Zero(t, retry().Jobs)

	e.next("an earlier run completes")
	root = e.InsertDead(e.w, 1, tree.OnFailure(failureJob()))[0]
	e.run("failure")
	e.rerun(root, store.RerunOptions{})
	e.run("!default !failure")
	e.MustRestore(deadletter.RestoreOptions{}, root)
	e.run("default")
	require.Zero(t, retry().Jobs)

	e.next("a run is cancelled after it was replaced")
	root = e.InsertDead(e.w, 1, tree.OnFailure(failureJob()))[0]
	e.rerun(root, store.RerunOptions{})
	e.run("failure default")
	e.MustRestore(deadletter.RestoreOptions{}, root)
	e.MustCancel(root, store.ScopeTree)
	e.run("!failure")
	require.Zero(t, retry().Jobs)

	e.next("a removal that cancels the tree repairs nothing")
	root = e.order(tree.OnFailure(failureJob()), tree.OnMissing(tree.MissingCancel))
	e.MustDeleteDead(e.run("!charge"))
	e.run("!failure")
	e.expire(root)
	require.Equal(t, 1, retry().Jobs)

	e.next("another step is still dead")
	e.MustInsert(storetest.Tree(keyed("a"), keyed("b")).With(tree.OnFailure(failureJob())))
	e.complete(e.run("!a !failure !b"))
	require.Equal(t, 1, retry().Jobs)
}
