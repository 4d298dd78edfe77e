package enginetest_test

import (
	"context"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/enginetest"
	"github.com/coppicehq/coppice/tree"
)

// Step returns its name with its inputs. The one named "map" fans out over the letters of its input.
type Step struct{ Name string }

func (Step) Kind() string { return "step" }

func step(key string, after ...string) *tree.Node {
	return tree.New(Step{key}, tree.Key(key), tree.After(after...))
}

func run(steps ...*tree.Node) *tree.Node { return tree.New(Step{"run"}).Add(steps...) }

func workStep(ctx context.Context, job *engine.Job[Step]) (string, error) {
	inputs, err := job.Inputs(ctx)
	if err != nil || len(inputs) == 0 {
		return job.Args.Name, err
	}
	var values []string
	for _, key := range slices.Sorted(maps.Keys(inputs)) {
		value, err := engine.Input[string](ctx, key)
		if err != nil {
			return "", err
		}
		values = append(values, value)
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

func TestOneRetryFinishesEachShapeOfSteps(t *testing.T) {
	t.Parallel()
	reg := engine.NewRegistry()
	engine.MustWork(reg, workStep)
	engine.MustFinalize(reg, joinSteps)
	env := enginetest.New(t, reg, enginetest.Config{})

	chain := run(step("a"), step("b", "a"), step("c", "b"))
	diamond := run(step("a"), step("b", "a"), step("c", "a"), step("d", "b", "c"))
	uneven := run(step("a"), step("b"), step("c", "a"), step("d", "a", "b"))
	readsEarlier := run(step("a"), step("b", "a"), step("c", "b"), step("d", "c", "a"))
	mapReduce := run(step("list"), step("map", "list"), step("load", "map")) // "map" fans out
	approval := run(step("build"),
		tree.WaitFor("ok", 48*time.Hour, tree.Key("ok"), tree.After("build")),
		step("ship", "ok"))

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

func TestPatternsMatchDependencies(t *testing.T) {
	t.Parallel()
	env := enginetest.New(t, nil, enginetest.Config{})
	env.Insert(t, run(step("a"), step("b", "a"), step("c", "a", "b")))
	c := env.Jobs(t).RequireOne(t, enginetest.OfKind("step", tree.After("b", "a")))
	require.Equal(t, []any{"c", 0, time.Duration(0)}, []any{c.Key, c.Round, c.Options.SealBy})
}
