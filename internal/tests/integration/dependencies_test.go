package integration_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/attempt"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// keyed returns a job whose key and queue are the first of some words, and whose dependencies are the others.
func keyed(words string, options ...tree.Option) *tree.Node {
	keys := strings.Fields(words)
	return tree.New(storetest.Task{}, tree.Key(keys[0]), tree.Queue(keys[0]), tree.After(keys[1:]...)).With(options...)
}

func requireReady(k *storetest.Fixture, queues string) {
	k.T.Helper()
	require.Equal(k.T, queues, k.QueryText(`SELECT coalesce(string_agg(queue, ' ' ORDER BY id), '') FROM coppice.jobs WHERE state = 'ready'`))
}

func inputsOf(k *storetest.Fixture, id tree.ID) (out []string) {
	k.T.Helper()
	found, err := attempt.Inputs(k.T.Context(), pgdb.Of(k.Store), attempt.InputsQuery{Job: id})
	require.NoError(k.T, err)
	for _, in := range found[0] {
		out = append(out, in.Key+" "+in.Outcome)
	}
	return out
}

func TestADependentStartsWithItsLastDependency(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(storetest.Tree(keyed("d a b"), keyed("a"), keyed("b"), keyed("c a")))
	requireReady(k, "a b")
	d := k.MustJob(ids[1])
	require.Equal(t, []any{true, []string{"a", "b"}, 0, true}, []any{d.Blocked, d.After, d.Round, d.Sealed})
	k.Kill(w, "b", 1)
	require.Equal(t, []string{"c"}, k.MustSettle(w, storetest.Completed(&k.MustClaim(w, "a", 1)[0])).Woken)
	requireReady(k, "c")
	require.Equal(t, []store.ObstacleJob{{ID: ids[3], Kind: "task", State: tree.Dead}}, k.Obstacle(ids[1], store.BecauseDependencies).Jobs)

	_, err := k.SealJob(t.Context(), ids[1], storetest.Actor())
	require.ErrorContains(t, err, "dependencies")
	_, err = k.Pool().Exec(t.Context(), `UPDATE coppice.jobs SET sealed = true WHERE id = $1`, ids[1])
	require.ErrorContains(t, err, "jobs_blocked_on")

	k.MustRestore(deadletter.RestoreOptions{}, ids[3])
	skipped := storetest.Completed(&k.MustClaim(w, "b", 1)[0])
	skipped.Error, skipped.Result = "not needed", nil
	k.MustSettle(w, skipped)
	requireReady(k, "d c")
	require.Equal(t, []string{"a completed", "b skipped"}, inputsOf(k, ids[1]))
	require.Zero(t, k.MustClaim(w, "d", 1)[0].Round)
}

func TestDescendantsAreBlockedWithTheirAncestor(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(storetest.Tree(keyed("a"), keyed("g a").Add(keyed("x").Add(keyed("y")), keyed("z x")), keyed("e a").Add(), keyed("l g")))
	require.True(t, k.Obstacle(ids[4], store.BecauseDependencies).Indirect)
	for _, ready := range []string{"a", "y e", "x e", "z e", "g e", "e l"} {
		requireReady(k, ready)
		if ready == "z e" {
			require.Equal(t, []string{"x completed", "a completed"}, inputsOf(k, ids[5]))
		}
		k.CompleteNext(w, ready[:1], 1)
	}
	require.Equal(t, 1, k.MustJob(ids[6]).Round)
}

func TestAMissingDependencyCancelsWhatNeedsIt(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for name, leave := range departures() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := storetest.New(t)
			optional := tree.OnMissing(tree.MissingProceed)
			ids := k.MustInsert(storetest.Tree(keyed("child", tree.Dedup("key")), keyed("z"),
				keyed("b child z"), keyed("c b").Add(keyed("x")), keyed("o c", optional)))
			leave(t, k, ids[1])
			k.RequireState(tree.Cancelled, ids[3:6]...)
			require.Contains(t, k.MustJob(ids[3]).Error, `its dependency "child"`)
			requireReady(k, "z o")
			require.Equal(t, []string{"c cancelled"}, inputsOf(k, ids[6]))
		})
	}
}

func TestPreviewsCountDependents(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	ids := k.MustInsert(storetest.Tree(keyed("g", tree.OnMissing(tree.MissingCancel)).Add(keyed("a")), keyed("b g"), keyed("c b"), keyed("d")))
	deadLetterJob(t, k, ids[2])
	plan, err := deadletter.PlanDelete(t.Context(), pgdb.Of(k.Store), deadletter.DeadFilter{All: true})
	require.NoError(t, err)
	require.EqualValues(t, 3, plan.Cancelled)
	require.Equal(t, 3, k.MustDeleteDead(ids[2]).Cancelled)
	k.RequireState(tree.Cancelled, ids[1], ids[3], ids[4])
}

func TestRestoredDependentsCatchUp(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(storetest.FailFastParent(keyed("a"), keyed("b"), keyed("c a").Add(keyed("x")), keyed("d b"), keyed("e"), keyed("f e")))
	a := k.MustClaim(w, "a", 1)
	k.Kill(w, "b", 1)
	cascade := func() { require.NoError(t, control.CascadeWaiting(t.Context(), pgdb.Of(k.Store), ids[0])) }
	cascade()
	k.MustSettle(w, storetest.Completed(&a[0]))
	cascade()
	k.MustDeleteDead(ids[6])
	k.MustRestore(deadletter.RestoreOptions{}, ids[0])
	requireReady(k, "b x")
	k.RequireState(tree.Cancelled, ids[7])
}

func TestAReopenedDependencyIsAwaitedAgainUnlessItWasUsed(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(storetest.Tree(keyed("g", tree.OnDead(tree.Proceed)).Add(keyed("x")), keyed("b"), keyed("d b g")))
	k.Kill(w, "x", 1)
	k.CompleteNext(w, "g", 1)
	require.Equal(t, 1, k.MustRestore(deadletter.RestoreOptions{Reopen: true}, ids[2]).Reopened)
	k.CompleteNext(w, "b", 1)
	requireReady(k, "x")
	k.Kill(w, "x", 1)
	k.CompleteNext(w, "g", 1)
	refusal := func(o deadletter.RestoreOptions, id tree.ID) deadletter.RefusedBecause {
		got, err := deadletter.Restore(t.Context(), pgdb.Of(k.Store), []tree.ID{id}, o, storetest.Actor())
		require.NoError(t, err)
		require.Len(t, got.Refused, 1)
		return got.Refused[0].Because
	}
	require.Equal(t, deadletter.RefusedResultUsed, refusal(deadletter.RestoreOptions{Reopen: true}, ids[2]))

	k.Kill(w, "d", 1)
	k.MustCancel(ids[0], store.ScopeTree)
	require.Equal(t, deadletter.RefusedInputsGone, refusal(deadletter.RestoreOptions{Detach: true}, ids[4]))
}

func TestASignalStepAmongDependencies(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	approval := storetest.Tree(keyed("a"), tree.WaitFor("ok", time.Hour, tree.Key("s"), tree.After("a")), keyed("p s"))
	ids := k.MustInsert(approval)
	require.Nil(t, k.MustJob(ids[2]).SealBy)
	k.CompleteNext(w, "a", 1)
	require.InDelta(t, time.Hour, k.Obstacle(ids[2], store.BecauseSignal).In, float64(time.Minute))
	requireReady(k, "")

	ids = k.MustInsert(approval)
	_, err := k.SendSignal(t.Context(), ids[0], storetype.Delivery{Name: "ok", Actor: "me"})
	require.NoError(t, err)
	requireReady(k, "a")
	k.CompleteNext(w, "a", 1)
	requireReady(k, "p")
}

func TestASignalStepWithoutATimeoutNeverGetsADeadline(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(storetest.Tree(keyed("a"), tree.WaitFor("first", 0), tree.WaitFor("second", 0, tree.After("a"))))
	requireWaiting := func(when string) {
		t.Helper()
		require.Equal(t, "2", k.QueryText(`SELECT count(*)::text FROM coppice.jobs
			WHERE kind = 'coppice.signal' AND state = 'waiting' AND NOT sealed AND blocked_on IS NULL AND seal_by IS NULL`), when)
	}
	k.CompleteNext(w, "a", 1)
	requireWaiting("once unblocked")

	k.Exec(`UPDATE coppice.jobs SET ` + jobsql.Released)
	requireWaiting("after a hold")

	_, err := k.SendSignal(t.Context(), ids[0], storetype.Delivery{Name: "first", Actor: "me", Reject: true})
	require.NoError(t, err)
	k.MustRestore(deadletter.RestoreOptions{}, ids[2])
	requireWaiting("after a retry")
}

func TestFanOutsHaveDependencies(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	fanOut := func(children ...*tree.Node) error {
		return storetest.ErrorOf(enqueue.FanOut(t.Context(), pgdb.Of(k.Store), w, k.MustClaim(w, "default", 1)[0].Fence, k.MustFanOut(children...)))
	}
	k.MustInsert(tree.New(storetest.Task{}, tree.Tolerate(1)), tree.New(storetest.Task{}))
	require.ErrorContains(t, fanOut(keyed("a"), keyed("b a")), "tolerates dead children")
	require.NoError(t, fanOut(keyed("a"), keyed("b a")))
	requireReady(k, "a")
	k.CompleteNext(w, "a", 1)
	k.CompleteNext(w, "b", 1)
	require.NoError(t, fanOut(keyed("a"), keyed("c a")))
	requireReady(k, "c")
}

func TestTwoLastDependenciesDoNotMissEachOther(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(storetest.Tree(keyed("a"), keyed("b"), keyed("c a b")))
	claims := append(k.MustClaim(w, "b", 1), k.MustClaim(w, "a", 1)...)
	commit := k.Lock(`SELECT FROM coppice.jobs WHERE id = $1 FOR UPDATE`, ids[0])
	done := make(chan error, 2)
	for i := range claims {
		go func() {
			done <- storetest.ErrorOf(k.Settle(t.Context(), w, []settle.Outcome{storetest.Completed(&claims[i])}))
		}()
		k.WaitBlocked(i + 1)
	}
	commit()
	require.NoError(t, <-done)
	require.NoError(t, <-done)
	requireReady(k, "c")
}

func TestRepairResolvesStuckDependents(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	ids := k.MustInsert(storetest.Tree(keyed("a"), keyed("b a"), keyed("c"), keyed("d c")))
	k.Exec(`ALTER TABLE coppice.results DISABLE TRIGGER dependency_left`)
	k.CompleteNext(k.Worker(), "a", 1)
	k.Exec(`ALTER TABLE coppice.results ENABLE TRIGGER dependency_left; DELETE FROM coppice.jobs WHERE queue = 'c'`)
	require.NoError(t, storetest.ErrorOf(k.Repair(t.Context(), storetest.Actor())))
	requireReady(k, "b")
	k.RequireState(tree.Cancelled, ids[4])
}

func TestALongChainIsCancelledAtOnce(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	root := storetest.Tree(keyed("0"))
	for i := range 1_000 {
		root.Add(keyed(fmt.Sprint(i+1, i), tree.Queue("rest")))
	}
	ids := k.MustInsert(root)
	require.Equal(t, ids[:1], k.MustSettle(w, storetest.Outcome(&k.MustClaim(w, "0", 1)[0], settle.Cancelled)).Closing)
	require.Equal(t, 1_000, k.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE closing = 'cancelled'`))
	require.NoError(t, control.CascadeWaiting(t.Context(), pgdb.Of(k.Store), ids[0]))
	requireReady(k, "default")
}
