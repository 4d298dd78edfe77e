package enginetest_test

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/enginetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// Step returns its name with its inputs. The one named "map" fans out over the letters of its input, and one named
// "if x" skips itself unless its input is x.
type Step struct{ Name string }

func (Step) Kind() string { return "step" }

func step(key string, after ...string) *tree.Node {
	return tree.New(Step{key}, tree.Key(key), tree.After(after...))
}

func run(steps ...*tree.Node) *tree.Node {
	return tree.New(Step{"run"}, tree.OnMissing(tree.MissingCancel)).Add(steps...)
}

func workStep(ctx context.Context, job *engine.Job[Step]) (string, error) {
	if failure := tree.FailureOf(job.Meta()); failure != nil {
		return job.Args.Name + ": " + string(failure.Reason), nil
	}
	inputs, err := job.Inputs(ctx)
	if err != nil || len(inputs) == 0 {
		return job.Args.Name, err
	}
	var values []string
	for _, key := range slices.Sorted(maps.Keys(inputs)) {
		value, err := engine.Input[string](ctx, key)
		if errors.Is(err, engine.ErrNoInput) {
			continue
		}
		if err != nil {
			return "", err
		}
		values = append(values, value)
	}
	if condition, ok := strings.CutPrefix(job.Args.Name, "if "); ok && condition != values[0] {
		return "", engine.Skip("the other branch applies")
	}
	if job.Args.Name != "map" {
		return job.Args.Name + "(" + strings.Join(values, " ") + ")", nil
	}
	var items []*tree.Node
	for _, letter := range values[0] {
		items = append(items, step(string(letter)))
	}
	return "", engine.FanOut(items...)
}

func joinSteps(ctx context.Context, _ *engine.Job[Step], kids *engine.Children) (string, error) {
	var values []string
	for result, err := range engine.Results[string](ctx, kids) {
		if err != nil {
			return "", err
		}
		values = append(values, result.Value)
	}
	return strings.Join(values, "+"), nil
}

func newStepsEnv(t *testing.T) *enginetest.Env {
	t.Helper()
	reg := engine.NewRegistry()
	engine.MustWork(reg, workStep)
	engine.MustFinalize(reg, joinSteps)
	return enginetest.New(t, reg, enginetest.Config{})
}

func TestOneRetryFinishesEachShapeOfSteps(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	env := newStepsEnv(t)

	chain := run(step("a"), step("b", "a"), step("c", "b"))
	diamond := run(step("a"), step("b", "a"), step("c", "a"), step("d", "b", "c"))
	uneven := run(step("a"), step("b"), step("c", "a"), step("d", "a", "b"))
	readsEarlier := run(step("a"), step("b", "a"), step("c", "b"), step("d", "c", "a"))
	mapReduce := run(step("list"), step("map", "list"), step("load", "map")) // "map" fans out
	approval := run(step("build"),
		tree.WaitFor("ok", 48*time.Hour, tree.Key("ok"), tree.After("build")),
		step("ship", "ok"))
	branches := run(step("big"), step("if big", "big"), step("if small", "big"), step("join", "if big", "if small"))
	files := step("files").Add()
	for _, name := range []string{"a.log", "b.log", "c.log"} {
		files.Add(step(name))
	}
	eachFile := run(files, step("report", "files"))

	for _, c := range []struct {
		run         *tree.Node
		fails, want string
		unaffected  int
	}{
		{chain, "b", "a+b(a)+c(b(a))", 1},
		{diamond, "b", "a+b(a)+c(a)+d(b(a) c(a))", 2},
		{uneven, "b", "a+b+c(a)+d(a b)", 2},
		{readsEarlier, "c", "a+b(a)+c(b(a))+d(a c(b(a)))", 2},
		{mapReduce, "s", "list+l+i+s+t+load(l+i+s+t)", 4},
		{approval, "build", "build+yes+ship(build yes)", 0},
		{branches, "if big", "big+if big(big)+join(if big(big))", 2},
		{eachFile, "b.log", "a.log+b.log+c.log+report(a.log+b.log+c.log)", 2},
	} {
		in := func(state tree.State) enginetest.Pattern {
			return enginetest.OfKind("step").Where(func(j *enginetest.Job) bool { return j.State == state })
		}
		remove := env.Inject(t, enginetest.Like(Step{c.fails}), enginetest.Fail(engine.Fatal(errCorrupt)))
		id := env.Insert(t, c.run)
		env.RunUntilBlocked(t, id)
		remove()
		steps := env.Tree(t, id).Children
		steps.RequireCount(t, c.unaffected, in(tree.Completed))
		_, err := dlq.New(env.Client().Store()).Retry(t.Context(), engine.By{Actor: "ada"}, dlq.Options{}, steps.RequireOne(t, in(tree.Dead)).ID)
		require.NoError(t, err)
		if c.run == approval {
			env.Step(t, id)
			_, err = env.Client().SendSignal(t.Context(), id, engine.Delivery{Name: "ok", Payload: "yes", Actor: "ada"})
			require.NoError(t, err)
		}
		env.Drain(t, id)
		require.Equal(t, c.want, enginetest.Result[string](t, env.Tree(t, id)))
	}
}

// failStep runs a tree while one step fails. It returns the tree, the step's id, and the results of the failure job's attempts.
func failStep(t *testing.T, env *enginetest.Env, node *tree.Node, name string) (root *enginetest.Job, dead tree.ID, results []string) {
	t.Helper()
	defer env.Inject(t, enginetest.Like(Step{name}), enginetest.Fail(engine.Fatal(errCorrupt)))()
	id := env.Insert(t, node)
	for _, a := range env.RunUntilBlocked(t, id) {
		if job := env.Tree(t, a.JobID); tree.FailureOf(job.Options.Meta) != nil {
			results = append(results, enginetest.Result[string](t, job))
		}
	}
	root = env.Tree(t, id)
	return root, root.Children.RequireOne(t, enginetest.Like(Step{name})).ID, results
}

func TestAnExitHandlerRunsAndItsRunStillFails(t *testing.T) {
	t.Parallel()
	env := newStepsEnv(t)

	withExit := run(step("build"), step("test", "build"), step("clean", "test")).
		With(tree.OnDead(tree.Fail), tree.OnFailure(tree.New(Step{"clean"})))

	root, dead, results := failStep(t, env, withExit, "test")
	require.Equal(t, tree.Dead, root.State)
	require.Equal(t, []string{"clean: dead"}, results)
	_, err := dlq.New(env.Client().Store()).Retry(t.Context(), engine.By{Actor: "ada"}, dlq.Options{}, dead)
	require.NoError(t, err)
	env.Drain(t, root.ID)
	require.Equal(t, "build+test(build)+clean(test(build))", enginetest.Result[string](t, env.Tree(t, root.ID)))
}

func TestASagaIsUndoneInReverseAndRetriedOnlyOnRequest(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	env := newStepsEnv(t)

	undo := run(step("release", "refund"), step("refund"))
	saga := run(step("reserve"), step("charge", "reserve"), step("ship", "charge")).With(tree.UndoOnFailure(undo))

	root, dead, results := failStep(t, env, saga, "ship")
	require.Equal(t, []string{"refund: dead", "release: dead", "release: dead+refund: dead"}, results)
	letters := dlq.New(env.Client().Store())
	retried, err := letters.Retry(t.Context(), engine.By{Actor: "ada"}, dlq.Options{}, dead)
	require.NoError(t, err)
	require.Equal(t, dlq.RefusedUndone, retried.Refused[0].Because)
	_, err = letters.Retry(t.Context(), engine.By{Actor: "ada"}, dlq.Options{AllowUndone: true}, dead)
	require.NoError(t, err)
	env.Drain(t, root.ID)
	require.Equal(t, "reserve+charge(reserve)+ship(charge(reserve))", enginetest.Result[string](t, env.Tree(t, root.ID)))
}

func TestPatternsMatchDependencies(t *testing.T) {
	t.Parallel()
	env := enginetest.New(t, nil, enginetest.Config{})
	env.Insert(t, run(step("a"), step("b", "a"), step("c", "a", "b")))
	c := env.Jobs(t).RequireOne(t, enginetest.OfKind("step", tree.After("b", "a")))
	require.Equal(t, []any{"c", 0, time.Duration(0)}, []any{c.Key, c.Round, c.Options.SealBy})
}
