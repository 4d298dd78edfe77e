package integration_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/attempt"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func skipping(keys ...string) store.RerunOptions {
	return store.RerunOptions{Skip: keys, Allow: tree.Allow{tree.FindingAbsentInput}}
}

func TestRerunSkipsSteps(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	e := newEndings(t)
	chain := storetest.Tree(keyed("a"), keyed("b a z").Add(keyed("part")), keyed("c b"), keyed("d c"), keyed("z"))
	root := e.MustInsert(chain.With(tree.OnFailure(failureJob()), tree.OnMissing(tree.MissingCancel)))[0]
	e.run("a z part b c d default")
	e.rerunRefused(root, skipping("bb"), "the steps are a, b, c, d, z")
	e.rerunRefused(root, skipping(""), "empty name")
	e.rerunRefused(root, store.RerunOptions{FromKey: "part", Skip: []string{"b"}}, "the rerun starts from")

	got := e.rerun(root, store.RerunOptions{FromKey: "a", Skip: []string{"c", "b", "part", "z", "c"}, Allow: tree.Allow{tree.FindingAbsentInput}})
	require.Equal(t, []int{3, 1, 2}, []int{got.Repeated, got.Reused, len(got.Skipped)})
	requireReady(e.Fixture, "a") // d still waits for it
	e.run("a")
	inputs, err := attempt.Inputs(t.Context(), e.db, attempt.InputsQuery{Job: got.Tree + 5})
	require.NoError(t, err)
	require.Len(t, inputs[0], 1)
	require.Equal(t, "skipped", inputs[0][0].Outcome)
	e.run("d default")
	requireReady(e.Fixture, "") // no failure job
	e.RequireState(tree.Completed, got.Tree)

	later := e.rerun(got.Tree, store.RerunOptions{})
	require.Contains(t, fmt.Sprint(later.Warnings), "skipped run this time")
	require.Equal(t, []string{"c"}, e.MustJob(later.Tree+5).After)
	e.run("a z part b c d default")
	e.rerun(later.Tree, skipping("part"))
	e.run("a z b c d default")

	e.next("a retry keeps the skip, and all steps can be skipped")
	root = e.order(tree.OnDead(tree.Fail))
	e.run("charge ship default")
	e.rerun(root, skipping("ship"))
	e.MustRestore(deadletter.RestoreOptions{}, e.run("!charge"))
	e.run("charge default")
	e.rerun(root, skipping("charge", "ship"))
	requireReady(e.Fixture, "default")

	e.next("a dismissed step can be skipped, and stays dismissed")
	root = e.order(tree.OnMissing(tree.MissingCancel))
	e.dismiss(e.run("charge !ship"))
	e.rerunRefused(root, store.RerunOptions{}, "the option skip goes on without it")
	root = e.rerun(root, skipping("ship")).Tree
	e.run("charge default")
	e.rerunRefused(root, store.RerunOptions{}, "skip that step again")

	e.next("an approval is skipped only with the steps that it guards")
	root = e.MustInsert(storetest.Tree(tree.WaitFor("ok", time.Hour, tree.Key("ok")), keyed("a ok"), keyed("b a")))[0]
	e.MustCancel(root, store.ScopeTree)
	e.rerunRefused(root, skipping("ok", "a"), `"b" must not run without its signal`)
	root = e.rerun(root, skipping("ok", "a", "b")).Tree
	e.run("default")
	e.rerunRefused(root, store.RerunOptions{FromKey: "b"}, "without the signal")
	e.rerun(root, store.RerunOptions{})
	requireReady(e.Fixture, "")

	e.next("a step that a fan-out would add again")
	root = e.MustInsert(tree.New(storetest.Task{}))[0]
	e.must(enqueue.FanOut(t.Context(), pgdb.Of(e), e.w, e.MustClaim(e.w, "default", 1)[0].Fence, e.MustFanOut(keyed("a"), keyed("b a"))))
	e.run("a b default")
	e.rerunRefused(root, skipping("b"), "would add it again")
	e.rerun(root, store.RerunOptions{FromKey: "a", Skip: []string{"b"}, Allow: tree.Allow{tree.FindingAbsentInput}})
	e.run("a default")
}

func TestRerunReplacesAStalledTree(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	e := newEndings(t)
	replace := store.RerunOptions{FromKey: "b", Replace: true}
	stall := func(options ...tree.Option) (root, dead tree.ID) {
		root = e.MustInsert(storetest.Tree(keyed("a"), keyed("b a"), keyed("c b").Add(keyed("row")), keyed("d c")).With(options...))[0]
		return root, e.run("a b !row")
	}
	root, dead := stall(tree.UndoOnFailure(failureJob(), tree.FailureCancelled))
	e.rerunRefused(root, store.RerunOptions{FromKey: "b"}, "the option replace")
	plan := e.rerun(root, store.RerunOptions{FromKey: "b", Replace: true, DryRun: true})
	require.Equal(t, []int{3, 1}, []int{plan.CancelledJobs, plan.CancelledDeadLetters})

	// An error in the last write leaves the old tree as it was.
	e.Exec(`ALTER TABLE coppice.audit ADD CONSTRAINT no_rerun CHECK (action <> 'rerun')`)
	require.ErrorContains(t, storetest.ErrorOf(e.RerunTree(t.Context(), root, replace, storetest.Actor())), "no_rerun")
	e.Exec(`ALTER TABLE coppice.audit DROP CONSTRAINT no_rerun`)
	require.Equal(t, []tree.State{tree.Waiting, tree.Dead}, e.States(root, dead))

	got := e.rerun(root, replace)
	plan.Tree = got.Tree
	require.Equal(t, plan, got)
	e.RequireState(tree.Cancelled, root, dead)
	requireReady(e.Fixture, "b") // no undo job
	e.run("b row c d default")
	e.rerunRefused(root, replace, "already replaced")

	e.next("a retry that comes first wins")
	root, dead = stall()
	hooked := e.WithHooks(storetest.Hook{Before: "FOR UPDATE", Do: func() { e.MustRestore(deadletter.RestoreOptions{}, dead) }})
	require.ErrorContains(t, storetest.ErrorOf(hooked.RerunTree(t.Context(), root, replace, storetest.Actor())), "only a stalled tree")
	e.MustClaim(e.w, "row", 1)
	e.rerunRefused(root, replace, "still running")

	e.next("a retry that comes second finds nothing")
	root, dead = stall()
	retried := make(chan error, 1)
	hooked = e.WithHooks(storetest.Hook{Before: "nextval", Do: func() {
		go func() {
			retried <- storetest.ErrorOf(e.letters.Retry(t.Context(), storetest.Actor(), dlq.Options{}, dead))
		}()
		e.WaitBlocked(1)
	}})
	e.must(hooked.RerunTree(t.Context(), root, replace, storetest.Actor()))
	require.NoError(t, <-retried)
	requireReady(e.Fixture, "b")

	e.next("evidence stays")
	root, dead = stall()
	e.must(e.letters.Keep(t.Context(), storetest.Actor(), dead))
	require.Zero(t, e.rerun(root, replace).CancelledDeadLetters)
	require.Equal(t, []tree.State{tree.Cancelled, tree.Dead}, e.States(root, dead))

	e.next("a tree that has died")
	root = e.order(tree.OnDead(tree.Fail))
	e.run("!charge")
	require.Equal(t, 3, e.rerun(root, store.RerunOptions{Replace: true}).CancelledDeadLetters)

	e.next("more jobs than one statement cancels")
	root = e.MustInsert(storetest.Tree(keyed("a"), keyed("b a").Add(storetest.Tasks(2100)...)))[0]
	e.run("!a")
	require.Equal(t, 2102, e.rerun(root, store.RerunOptions{Replace: true, Skip: []string{"b"}, Allow: tree.Allow{tree.FindingAbsentInput}}).CancelledJobs)
	require.Equal(t, 2, e.QueryInt(`SELECT count(*) FROM coppice.jobs`))
}
