package suite

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/bench/wire"
)

func TestNamesMatchUpToADashOrASlash(t *testing.T) {
	t.Parallel()
	require.True(t, selected(nil, "flat"))
	require.True(t, selected([]string{"trees"}, "trees/100"))
	require.True(t, selected([]string{"flat", "trees/100"}, "trees/100"))
	require.False(t, selected([]string{"trees/1"}, "trees/100"))
	require.True(t, selected([]string{"river"}, "river-bench"))
	require.False(t, selected([]string{"river-bench"}, "river-hand"))
	require.True(t, wanted([]string{"river-bench"}, "river"))
	require.False(t, wanted([]string{"coppice"}, "river"))
}

func TestSlowPeersGetFewerJobs(t *testing.T) {
	t.Parallel()
	can := func(pace int) wire.Variant {
		return wire.Variant{Name: "slow", Can: map[string]int{wire.Flat: pace, wire.Trees: pace, wire.Restore: pace}}
	}
	flat := testCase{task: wire.Task{Workload: wire.Flat, Jobs: 100_000}}
	task, ok := flat.taskFor(can(1_000), full)
	require.True(t, ok)
	require.Equal(t, 4_000, task.Jobs)
	task, _ = flat.taskFor(can(1_000_000), full)
	require.Equal(t, 100_000, task.Jobs)

	tree := testCase{task: wire.Task{Workload: wire.Trees, Jobs: 1, Levels: 1, Children: 99_999}}
	task, ok = tree.taskFor(can(10_000), full)
	require.True(t, ok)
	require.Equal(t, 40_000, task.Children, "one tree stays one tree")
	_, ok = tree.taskFor(can(1_000), full)
	require.False(t, ok, "it would be another case")

	dead := testCase{task: wire.Task{Workload: wire.Restore, Jobs: 100, Levels: 1, Children: 9}}
	task, _ = dead.taskFor(can(1_000), full)
	require.Zero(t, task.Levels, "a peer without tree restores gets independent jobs")

	_, ok = testCase{task: wire.Task{Workload: wire.Last}}.taskFor(can(1), full)
	require.False(t, ok)
}

func TestPeersTakeTurnsWithinEachCase(t *testing.T) {
	t.Parallel()
	peer := func(name string) program {
		return program{name: name, variants: []wire.Variant{{Name: name, Can: map[string]int{wire.Flat: 1_000}}}}
	}
	list := []testCase{add("a", "a", "", "", wire.Task{Workload: wire.Flat}), add("b", "b", "", "", wire.Task{Workload: wire.Flat})}
	list[1].once = true
	var got []string
	for _, step := range plan(list, []program{peer("x"), peer("y")}, short, 2) {
		got = append(got, step.Name+step.variant.Name)
	}
	require.Equal(t, []string{"ax", "ay", "bx", "by", "ax", "ay"}, got)
}

func TestEveryCaseHasANameAndAShortRunHasAll(t *testing.T) {
	t.Parallel()
	for _, s := range []size{short, full, long} {
		seen := map[string]bool{}
		for _, c := range cases(s) {
			require.False(t, seen[c.Name], c.Name)
			require.NotEmpty(t, c.Title, c.Name)
			require.NotEmpty(t, c.Value, c.Name)
			seen[c.Name] = true
			if c.Base != "" {
				require.True(t, seen[c.Base], "%s comes after its base", c.Name)
			}
		}
		if s == short {
			for _, name := range shortCases() {
				require.True(t, seen[name], name)
			}
		}
	}
}
