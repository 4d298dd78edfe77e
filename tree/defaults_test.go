package tree_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/tree"
)

type Invoice struct{ Order int }

func (Invoice) Kind() string { return "invoice" }

func (a Invoice) DefaultOptions() []tree.Option {
	return []tree.Option{tree.Queue("billing"), tree.MaxAttempts(3), tree.Tags("money"), tree.Dedup(fmt.Sprint("invoice/", a.Order))}
}

// Options that are given for one job win over the defaults of its kind.
func ExampleDefaulter() {
	plan, err := tree.NewPlan(tree.New(Invoice{Order: 7}), tree.New(Invoice{Order: 8}, tree.Queue("urgent"), tree.Tags("vip")))
	if err != nil {
		fmt.Println(err)
		return
	}
	for _, job := range plan.Specs {
		fmt.Println(job.Queue, job.MaxAttempts, job.DedupKey, job.Tags)
	}
	// Output:
	// billing 3 invoice/7 [money]
	// urgent 3 invoice/8 [money vip]
}

// defaulted has its defaults on a pointer receiver.
type defaulted struct {
	options func() []tree.Option
}

func (defaulted) Kind() string { return "defaulted" }

func (d *defaulted) DefaultOptions() []tree.Option { return d.options() }

func withDefaults(options ...tree.Option) defaulted {
	return defaulted{func() []tree.Option { return options }}
}

func TestDefaultOptionsApplyToValuesPointersAndChildren(t *testing.T) {
	t.Parallel()
	args := withDefaults(tree.Priority(5), tree.Meta("a", "default"), tree.Meta("b", "default"))
	plan, err := tree.NewFanOut(tree.New(args).Add(tree.New(&args)), tree.New(args, tree.Priority(0)).With(tree.Meta("a", "own")))
	require.NoError(t, err)
	require.Equal(t, []int{5, 5, 0}, []int{plan.Specs[0].Priority, plan.Specs[1].Priority, plan.Specs[2].Priority})
	require.Equal(t, map[string]string{"a": "own", "b": "default"}, plan.Specs[2].Meta)
}

func TestBadDefaultOptionsNameTheJob(t *testing.T) {
	t.Parallel()
	for want, args := range map[string]defaulted{
		"max attempts":            withDefaults(tree.MaxAttempts(0)),
		"one is nil":              withDefaults(nil),
		"DefaultOptions panicked": {},
	} {
		_, err := tree.NewPlan(tree.New(args))
		var invalid *tree.InvalidError
		require.ErrorAs(t, err, &invalid)
		require.ErrorContains(t, err, want)
		require.Equal(t, "defaulted", invalid.Kind)
	}
}

func TestApplyChangesAPlannedJobOnlyIfItStaysValid(t *testing.T) {
	t.Parallel()
	plan, err := tree.NewPlan(tree.New(Invoice{1}).Add(tree.New(Invoice{2})))
	require.NoError(t, err)
	before := plan.Specs[1]
	for want, option := range map[string]tree.Option{
		"queue":     tree.Queue(""),
		"dedup key": tree.Dedup("invoice/1"),
		"key":       tree.Key("k"),
		"seal by":   tree.Open(0),
		"args":      func(s *tree.Spec) { s.Args = []byte(`"\u0000"`) },
		"options":   nil,
	} {
		var invalid *tree.InvalidError
		require.ErrorAs(t, plan.Apply(1, tree.Meta("a", "b"), option), &invalid)
		require.Equal(t, want, invalid.Field)
		require.Equal(t, before, plan.Specs[1])
	}
	require.NoError(t, plan.Apply(1, tree.Queue("other"), func(s *tree.Spec) { s.Parent, s.Kind = -1, "other" }))
	before.Queue = "other"
	require.Equal(t, before, plan.Specs[1])
}
