package enginetest_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/enginetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

//nolint:gochecknoglobals // they are never changed
var (
	tester  = store.By{Actor: "test"}
	errDown = errors.New("the server is down")
	hourly  = tree.WithBackoff(tree.Backoff{Base: time.Hour, Cap: time.Hour, Factor: 1})
)

func statuses(attempts []*enginetest.Attempt) string {
	var out []string
	for _, a := range attempts {
		out = append(out, string(a.Status))
	}
	return strings.Join(out, " ")
}

// requireSkipped checks how much time f skips. Real time passes too, and shortens that.
func requireSkipped(t *testing.T, env *enginetest.Env, want time.Duration, f func()) {
	t.Helper()
	before := env.Skipped()
	f()
	require.InDelta(t, want.Minutes(), (env.Skipped() - before).Minutes(), 5)
}

func TestDrain(t *testing.T) { //nolint:tparallel // the subtests share a schema
	t.Parallel()
	var order []int
	env := enginetest.New(t, withTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		if job.Args.N < 0 { // it cancels itself
			if _, err := job.Client().Store().Cancel(ctx, job.ID, store.ScopeTree, tester); err != nil {
				return nil, err
			}
			<-ctx.Done()
			return nil, ctx.Err()
		}
		order = append(order, job.Args.N)
		return nil, nil
	}), enginetest.Config{})
	st := env.Client().Store()

	t.Run("runs only the named tree", func(t *testing.T) {
		other := env.Insert(t, tree.New(Mail{}, tree.Priority(-1)))
		album := env.Run(t, tree.New(Album{Photos: []string{"a", "b", "c"}}))
		album.RequireShape(t, "album completed result=300 \n resize completed x3")
		require.Equal(t, tree.Ready, env.Tree(t, other).State)
		requireSkipped(t, env, time.Hour, func() { require.Equal(t, "completed completed", statuses(env.Drain(t))) })
	})
	t.Run("keeps the order of priorities, due times and groups across queues", func(t *testing.T) {
		env.Insert(t, tree.New(task{5}, tree.Delay(2*time.Hour)))
		env.Insert(t, tree.New(task{3}, tree.Delay(time.Hour), tree.Queue("b"), tree.Group("g")))
		env.Insert(t, tree.New(task{4}, tree.Queue("a"), tree.Group("g")))
		env.Insert(t, tree.New(task{2}, tree.Queue("c")))
		env.Insert(t, tree.New(task{1}, tree.Queue("d"), tree.Priority(-1)))
		env.Drain(t)
		require.Equal(t, []int{1, 2, 3, 4, 5}, order)
	})
	t.Run("retries until the attempts are spent", func(t *testing.T) {
		defer env.Inject(t, enginetest.OfKind("mail"), enginetest.Fail(errDown).Always())()
		requireSkipped(t, env, 2*time.Hour, func() {
			env.Run(t, tree.New(Mail{}, hourly, tree.MaxAttempts(3))).RequireShape(t, "mail dead attempt=3")
		})
		job := env.Run(t, tree.New(Mail{}, hourly, tree.MaxAge(150*time.Minute)))
		require.Equal(t, []any{tree.ReasonAgeSpent, 3}, []any{job.Reason, job.Attempt})
	})
	t.Run("meets a deadline on the way", func(t *testing.T) {
		requireSkipped(t, env, 2*time.Hour, func() {
			env.Run(t, tree.New(Album{}, tree.Deadline(2*time.Hour)).Add(
				tree.New(Resize{}, tree.Delay(time.Hour)), tree.New(Resize{}, tree.Delay(3*time.Hour)),
			)).RequireShape(t, "album cancelled \n resize completed \n resize cancelled")
		})
	})
	t.Run("waits for a rate limit", func(t *testing.T) {
		require.NoError(t, st.SetLimit(t.Context(), "api", store.Limit{Rate: 1.0 / 600, Burst: 1}, tester))
		for range 4 {
			env.Insert(t, tree.New(Mail{}, tree.Limit("api")))
		}
		require.Len(t, env.RunFor(t, 15*time.Minute), 2)
		requireSkipped(t, env, 15*time.Minute, func() { require.Len(t, env.Drain(t), 2) })
	})
	t.Run("finishes a tree that fails fast", func(t *testing.T) {
		id := env.Insert(t, tree.New(Album{Photos: []string{"a.txt", "b"}}, tree.OnDead(tree.Fail)))
		env.Step(t, id).Require(t, engine.StatusFannedOut)
		env.Step(t, id).Require(t, engine.StatusDead)
		env.Tree(t, id).RequireShape(t, `
			album dead
			  resize dead reason=fatal
			  resize dead reason=fail_fast`)
	})
	t.Run("tells a running handler to stop", func(t *testing.T) {
		env.Run(t, tree.New(task{-1})).RequireShape(t, "task cancelled")
	})
	t.Run("continues a restored tree", func(t *testing.T) {
		env.Inject(t, enginetest.Like(Resize{"b"}), enginetest.Fail(engine.Fatal(errDown)))
		id := env.Insert(t, tree.New(Album{Photos: []string{"a", "b"}}))
		require.Equal(t, "fanned_out completed dead", statuses(env.RunUntilBlocked(t, id)))
		_, err := dlq.New(st).Retry(t.Context(), tester, dlq.Options{}, env.Tree(t, id).Children[1].ID)
		require.NoError(t, err)
		require.Equal(t, "completed completed", statuses(env.Drain(t, id)))
	})
}

func TestDrainSaysWhyItCannotFinish(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	env := enginetest.New(t, handlers(), enginetest.Config{
		MaxSteps: 5, Worker: engine.WorkerConfig{Queues: map[string]engine.QueueConfig{"default": {}, "paused": {}}},
	})
	drain := func(id tree.ID) string { return failure(t, func(t testing.TB) { env.Drain(t, id) }) }
	require.Equal(t, "enginetest: step: no job can run now\nthere are no live jobs", failure(t, func(t testing.TB) { env.Step(t) }))
	require.Equal(t, "enginetest: drain: jobs are left that cannot run\n"+
		"  job 1 (task): no live worker of its queue has a Work handler for task\n"+
		"If that is expected, use RunUntilBlocked.", drain(env.Insert(t, tree.New(task{}))))
	require.Contains(t, drain(env.Insert(t, tree.New(Album{Photos: []string{"a.txt"}}))), "the photo is corrupt")
	require.Contains(t, drain(env.Insert(t, tree.New(Mail{}, tree.Queue("other")))), "no live worker serves queue other")
	require.Contains(t, drain(env.Insert(t, tree.New(Album{}, tree.Open(time.Hour)))), "unless it is sealed, it fails in")
	_, err := env.Client().Store().PauseQueue(t.Context(), "paused", tester)
	require.NoError(t, err)
	require.Contains(t, drain(env.Insert(t, tree.New(Mail{}, tree.Queue("paused")))), "queue paused has been paused")
	require.Zero(t, env.Skipped())
	require.Contains(t, drain(999), "find the tree")

	later := env.Insert(t, tree.New(Mail{}, tree.Delay(time.Hour)))
	require.Contains(t, failure(t, func(t testing.TB) { env.Step(t, later) }), "due")
	env.Inject(t, enginetest.OfKind("mail"), enginetest.Fail(engine.Snooze(time.Minute)).Always())
	require.Regexp(t, `(?s)not finished after 5 .* raise Config.MaxSteps.*\(mail\), attempt 1: snoozed for 1m0s$`, drain(later))
	require.Contains(t, failure(t, func(t testing.TB) { env.Advance(t, -time.Second) }), "advance by -1s: the duration is outside 0 to")
}

func TestAdvanceAppliesTimeoutsAndRetention(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	env := enginetest.New(t, handlers(), enginetest.Config{})
	var dead []tree.Reason
	env.Client().AddHooks(engine.Hooks{OnDeadLetter: func(d engine.DeadLetter) { dead = append(dead, d.Reason) }})
	require.NoError(t, setDeadRetention(t.Context(), env, 10*24*time.Hour))
	env.Run(t, tree.New(Mail{}, tree.KeepFor(48*time.Hour)))
	env.Insert(t, tree.New(Album{}, tree.Open(time.Hour)))
	env.Insert(t, tree.New(Resize{}, tree.Delay(time.Hour)))

	env.Advance(t, 47*time.Hour)
	env.Jobs(t).RequireShape(t, "mail completed\nalbum dead reason=never_sealed\nresize attempt=0")
	require.Equal(t, []tree.Reason{tree.ReasonNeverSealed}, dead)
	env.Advance(t, 8*24*time.Hour) // the album died after an hour, not at the end of the first call
	env.Jobs(t).RequireShape(t, "album dead\nresize")
	env.Advance(t, 3*time.Hour)
	env.Jobs(t).RequireShape(t, "resize")
	require.Contains(t, failure(t, func(t testing.TB) { env.Tree(t, 1) }), "there is no job 1. It was never inserted, was deleted or purged")
}

func setDeadRetention(ctx context.Context, env *enginetest.Env, keep time.Duration) error {
	_, err := dlq.New(env.Client().Store()).SetRetention(ctx, tester, tree.DefaultQueue, keep)
	return err
}

func TestSkippingTimeClosesACircuit(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	reg := withTask(returning(1, nil), engine.Circuit(engine.CircuitConfig{Failures: 2, Cooldown: 30 * time.Minute}))
	env := enginetest.New(t, reg, enginetest.Config{})
	env.Inject(t, enginetest.OfKind("task"), enginetest.Fail(errDown).Times(2))
	for range 3 {
		env.Insert(t, tree.New(task{}, hourly))
	}
	require.Equal(t, "retrying retrying snoozed", statuses(env.RunFor(t, 20*time.Minute)))
	require.Equal(t, "completed completed completed", statuses(env.Drain(t)))
}

func TestFaults(t *testing.T) { //nolint:tparallel // the subtests share a schema
	t.Parallel()
	var calls, payments int
	var seen []error
	env := enginetest.New(t, withTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		calls++
		if job.Args.N == 1 {
			return nil, engine.FanOut(tree.New(Mail{}))
		}
		return nil, job.Effect(ctx, engine.Once, "pay", func(context.Context) error { payments++; return nil })
	}), enginetest.Config{Worker: engine.WorkerConfig{Middleware: []engine.Middleware{func(next engine.Next) engine.Next {
		return func(ctx context.Context, job *engine.JobInfo) error {
			seen = append(seen, next(ctx, job))
			return seen[len(seen)-1]
		}
	}}}})
	for _, c := range []struct {
		name            string
		job             *tree.Node
		fault           enginetest.Fault
		statuses, shape string
		calls, payments int
	}{
		{"fail", tree.New(task{}), enginetest.Fail(errDown), "retrying completed", "task completed attempt=2", 1, 1},
		{"shutdown", tree.New(task{}), enginetest.Interrupt(engine.ErrShutdown), "released completed", "task completed attempt=1", 2, 1},
		{"lost", tree.New(task{}), enginetest.LoseWorker().Times(2), "lost lost completed", "task completed attempt=3", 3, 1},
		{"lost once", tree.New(task{}, tree.OnLost(tree.LostDeadLetter)), enginetest.LoseWorker(), "lost", "task dead reason=lost", 1, 1},
		{"lost in a step", tree.New(task{}), enginetest.LoseWorkerInStep("pay"), "lost", "task dead reason=effect_in_flight", 1, 1},
		{"twice", tree.New(task{}, tree.MaxAttempts(1)), enginetest.DeliverTwice(), "lost completed", "task completed attempt=1", 2, 1},
		{"lost fan-out", tree.New(task{1}), enginetest.LoseWorker(), "lost fanned_out completed", "task ready\n mail completed", 2, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			calls, payments = 0, 0
			env.Inject(t, enginetest.OfKind("task"), c.fault)
			id := env.Insert(t, c.job)
			require.Equal(t, c.statuses, statuses(env.RunUntilBlocked(t, id)))
			env.Tree(t, id).RequireShape(t, c.shape)
			require.Equal(t, []int{c.calls, c.payments}, []int{calls, payments})
		})
	}
	require.Equal(t, errDown, seen[0])

	for want, faults := range map[string][]enginetest.Fault{
		"there is no fault":      nil,
		"Fail: the error is nil": {enginetest.Fail(nil)},
		"Times is 0":             {enginetest.LoseWorker().Times(0)},
		"the zero value":         {{}},
		"no fault can follow":    {enginetest.LoseWorker().Always(), enginetest.LoseWorker()},
	} {
		require.Contains(t, failure(t, func(t testing.TB) { env.Inject(t, enginetest.OfKind("task"), faults...) }), want)
	}
}
