package enginetest_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/enginetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

type handler = func(context.Context, *engine.Job[task]) (any, error)

func returning(result any, err error) handler {
	return func(context.Context, *engine.Job[task]) (any, error) { return result, err }
}

// Each case runs without a database and with one, and both must give the same attempt.
func TestCallEndsAsAWorkerWould(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	boom := errors.New("boom")
	cases := []struct {
		name    string
		handler handler
		options []tree.Option
		want    string
	}{
		{"result", returning(7, nil), nil, "completed"},
		{"error", returning(nil, boom), nil, "retrying in 1m0s: boom"},
		{"last attempt", returning(nil, boom), []tree.Option{tree.MaxAttempts(1)}, "dead (" + string(tree.ReasonAttemptsSpent) + "): boom"},
		{"too old", returning(nil, boom), []tree.Option{tree.MaxAge(time.Second)}, "dead (" + string(tree.ReasonAgeSpent) + "): boom"},
		{"retry after", returning(nil, engine.RetryAfter(3*time.Minute, boom)), nil, "retrying in 3m0s: boom"},
		{"snooze", returning(nil, engine.Snooze(time.Hour)), nil, "snoozed for 1h0m0s"},
		{"fatal", returning(nil, engine.Fatal(boom)), nil, "dead (fatal): boom"},
		{"cancel", returning(nil, engine.Cancel(boom)), nil, "cancelled: boom"},
		{"bad result", returning(func() {}, nil), nil, "dead (" + string(tree.ReasonBadResult) + ")"},
		{"fan-out", returning(nil, engine.FanOut(tree.New(Album{}).Add(tree.New(Resize{})))), nil, "fanned_out (children: 1)"},
		{"bad fan-out", returning(nil, engine.FanOut(tree.New(Mail{}, tree.Queue("")))), nil, "dead (" + string(tree.ReasonBadFanOut) + ")"},
		{"panic", func(context.Context, *engine.Job[task]) (any, error) { panic("oops") }, nil, "retrying in 1m0s: panic: oops"},
		{"exit", func(context.Context, *engine.Job[task]) (any, error) { runtime.Goexit(); return 1, nil }, nil, "runtime.Goexit"},
		{"timeout", func(ctx context.Context, _ *engine.Job[task]) (any, error) {
			<-ctx.Done()
			return nil, context.Cause(ctx)
		}, []tree.Option{tree.Timeout(time.Millisecond)}, "timeout is over"},
		{"step in flight", func(ctx context.Context, job *engine.Job[task]) (any, error) {
			return nil, job.Effect(ctx, engine.Once, "pay", func(context.Context) error { return boom })
		}, nil, "dead (" + string(tree.ReasonEffectInFlight) + ")"},
		{"progress and steps", func(ctx context.Context, job *engine.Job[task]) (any, error) {
			n, err := engine.Effect(ctx, engine.Once, "pay", func(context.Context) (int, error) { return 5, nil })
			_, insertErr := job.Client().Insert(ctx, tree.New(Mail{}))
			return n, errors.Join(err, insertErr, job.SetProgress(ctx, 0.1, "page 1"), job.SetProgress(ctx, 0.7, nil))
		}, nil, "completed"},
	}
	reg := withTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		return cases[job.Args.N].handler(ctx, job)
	})
	worker := engine.WorkerConfig{Backoff: &tree.Backoff{Base: time.Minute, Cap: time.Hour, Factor: 2}}
	env := enginetest.New(t, reg, enginetest.Config{Worker: worker})
	for n, c := range cases {
		job := tree.New(task{n}, c.options...)
		called := enginetest.Call(t, reg, job, enginetest.Input{Worker: worker})
		require.Contains(t, called.String(), c.want, c.name)
		stepped := *env.Step(t, env.Insert(t, job))
		require.Equal(t, fmt.Sprint(called.Err), fmt.Sprint(stepped.Err), c.name)
		require.Equal(t, called.Stack == "", stepped.Stack == "", c.name)
		stepped.JobID, stepped.Err, stepped.Stack = called.JobID, called.Err, called.Stack
		require.Equal(t, *called, stepped, c.name)
	}
}

func TestCallResumesFromACheckpointAndSteps(t *testing.T) {
	t.Parallel()
	var ran []string
	reg := withTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		var page int
		if _, err := job.Checkpoint(&page); err != nil {
			return nil, err
		}
		total := 0
		for _, name := range []string{"reserve", "charge"} {
			n, err := engine.Effect(ctx, engine.Once, name, func(context.Context) (int, error) {
				ran = append(ran, name)
				return 1, nil
			})
			if total += n; err != nil {
				return nil, err
			}
		}
		return []int{job.Attempt, total}, job.SetProgress(ctx, 0.3, page+1)
	})
	a := enginetest.Call(t, reg, tree.New(task{}), enginetest.Input{Attempt: 4, Checkpoint: 6, Steps: map[string]any{"reserve": 40}})
	require.Equal(t, []int{4, 41}, enginetest.Result[[]int](t, a))
	require.Equal(t, []string{"charge"}, ran)
	require.Equal(t, 7, enginetest.Decode[int](t, a.Checkpoint))
	require.Equal(t, []float64{0.3}, a.Progress)
	require.Equal(t, []enginetest.Step{
		{Name: "reserve", Done: true, Replayed: true, Result: []byte("40")}, {Name: "charge", Done: true, Result: []byte("1")},
	}, a.Steps)
}

func TestCallUsesMiddlewareHooksAndGuards(t *testing.T) {
	t.Parallel()
	var outcomes []engine.Status
	in := enginetest.Input{
		Worker: engine.WorkerConfig{Middleware: []engine.Middleware{func(next engine.Next) engine.Next {
			return func(ctx context.Context, job *engine.JobInfo) error { return engine.Cancel(next(ctx, job)) }
		}}},
		Hooks: engine.Hooks{OnOutcome: func(o engine.Outcome) { outcomes = append(outcomes, o.Status) }},
	}
	a := enginetest.Call(t, handlers(), tree.New(Resize{"a.txt"}), in).Require(t, engine.StatusCancelled)
	require.ErrorIs(t, a.Err, errCorrupt)
	require.Equal(t, []engine.Status{engine.StatusCancelled}, outcomes)

	guarded := withTask(returning(1, nil), engine.Guard(func(context.Context, *engine.Job[task]) (string, error) { return "stale", nil }))
	require.Equal(t, "stale", enginetest.Call(t, guarded, tree.New(task{}), enginetest.Input{}).Require(t, engine.StatusSkipped).Message)
}

func TestCallInterruptsTheHandler(t *testing.T) {
	t.Parallel()
	reg := withTask(func(ctx context.Context, _ *engine.Job[task]) (any, error) { return nil, ctx.Err() })
	enginetest.Call(t, reg, tree.New(task{}), enginetest.Input{Interrupt: engine.ErrShutdown}).Require(t, engine.StatusReleased)
	require.Equal(t, tree.OutcomeTimeout, enginetest.Call(t, reg, tree.New(task{}), enginetest.Input{Interrupt: engine.ErrTimeout}).Failure)
}

func TestCallGivesAFinalizerItsChildren(t *testing.T) {
	t.Parallel()
	reg := engine.NewRegistry()
	engine.MustFinalize(reg, func(ctx context.Context, job *engine.Job[task], kids *engine.Children) (string, error) {
		if job.Args.N == 1 {
			return "", engine.FanOut(tree.New(Resize{}, tree.Key("bad")))
		}
		text, sum := fmt.Sprint(job.Round, kids.Completed, kids.Dead, kids.Cancelled), 0
		for r, err := range engine.Results[int](ctx, kids.InRound(2)) {
			if sum += r.Value; err != nil {
				return "", err
			}
		}
		for dead, err := range kids.DeadJobs(ctx) {
			if text += fmt.Sprintf(" %s/%s/%s", dead.Key, dead.Reason, dead.Error); err != nil {
				return "", err
			}
		}
		return fmt.Sprint(text, " ", sum), nil
	})
	children := []enginetest.Child{{Round: 1, Result: 1_000_000}, {Key: "bad", Err: errCorrupt, Reason: tree.ReasonFatal}, {Cancelled: true}}
	for range 2_500 { // several pages
		children = append(children, enginetest.Child{Round: 2, Result: 1})
	}
	a := enginetest.Call(t, reg, tree.New(task{}, tree.OnDead(tree.Proceed)), enginetest.Input{Children: children})
	require.Equal(t, "2 2501 1 1 bad/fatal/the photo is corrupt 2500", enginetest.Result[string](t, a))

	a = enginetest.Call(t, reg, tree.New(task{1}, tree.TolerateRatio(0.5)), enginetest.Input{Children: children[:2]})
	require.ErrorAs(t, a.Err, new(*engine.DeadChildError))
}

func TestCallExplainsWhatNeedsADatabase(t *testing.T) {
	t.Parallel()
	reg := withTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		_, err := job.Client().AddChildren(ctx, 5, tree.New(Mail{}))
		return nil, err
	})
	require.ErrorContains(t, enginetest.Call(t, reg, tree.New(task{}), enginetest.Input{}).Err, "test this with enginetest.New")
}

func TestCallRefusesWhatCouldNotHappen(t *testing.T) {
	t.Parallel()
	type in = enginetest.Input
	album, dead := tree.New(Album{}), enginetest.Child{Err: errCorrupt}
	for want, c := range map[string]struct {
		job *tree.Node
		in  in
	}{
		`no Work handler; the registry has them for ["album"`: {tree.New(task{}), in{}},
		`"mail": it has no Finalize handler`:                  {tree.New(Mail{}), in{Round: 1}},
		"attempt 11 is outside 1 to the job's 10":             {album, in{Attempt: 11}},
		"would not run with 1 of 2 children dead":             {album, in{Children: []enginetest.Child{dead, {}}}},
		"Children[0] may have only one of":                    {album, in{Children: []enginetest.Child{{Result: 1, Cancelled: true}}}},
		"Children[0] is in round 3":                           {album, in{Round: 2, Children: []enginetest.Child{{Round: 3}}}},
		"encode the result of Children[0]":                    {album, in{Children: []enginetest.Child{{Result: func() {}}}}},
		"say how they ended in Input.Children":                {tree.New(Album{}).Add(tree.New(Resize{})), in{}},
		"Middleware[0] is nil":                                {album, in{Worker: engine.WorkerConfig{Middleware: []engine.Middleware{nil}}}},
		"invalid":                                             {nil, in{}},
	} {
		require.Contains(t, failure(t, func(t testing.TB) { enginetest.Call(t, handlers(), c.job, c.in) }), want)
	}
}

func TestAHandlerThatHangsFailsTheTest(t *testing.T) {
	t.Parallel()
	reg := withTask(func(ctx context.Context, _ *engine.Job[task]) (any, error) {
		<-ctx.Done()
		return nil, ctx.Err()
	})
	require.Contains(t, failure(t, func(t testing.TB) {
		enginetest.Call(t, reg, tree.New(task{}), enginetest.Input{Timeout: time.Millisecond})
	}), "the handler of job 1 (task) has not returned after 1ms. Jobs run one at a time")
}

func TestAWrongOutcomeIsReportedWithItsCause(t *testing.T) {
	t.Parallel()
	a := enginetest.Call(t, handlers(), tree.New(Resize{"a.txt"}), enginetest.Input{})
	require.Equal(t, "enginetest: want status completed, got job 1 (resize), attempt 1: dead (fatal): the photo is corrupt",
		failure(t, func(t testing.TB) { a.Require(t, engine.StatusCompleted) }))
	require.Equal(t, "enginetest: want a result, got job 1 (resize), attempt 1: dead (fatal): the photo is corrupt",
		failure(t, func(t testing.TB) { enginetest.Result[int](t, a) }))
	require.Contains(t, failure(t, func(t testing.TB) { enginetest.Decode[int](t, a.Args) }), `decode {"Photo":"a.txt"} as int`)
	require.Equal(t, "enginetest: there is no value to decode as int",
		failure(t, func(t testing.TB) { enginetest.Decode[int](t, a.Checkpoint) }))
}
