package tree_test

import (
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/tree"
)

type needing struct{}

func (needing) Kind() string { return "step" }

func withNeeds(needs ...tree.Need) *tree.Node { return tree.New(needing{}, tree.Needs(needs...)) }

func TestNeedsBlockAStepAndItsDescendants(t *testing.T) {
	t.Parallel()
	load := tree.Need{Schedule: "orders", Step: "load"}
	plan, err := tree.NewPlan(withNeeds().Add(
		withNeeds(load, load).With(tree.Needs(tree.Need{Previous: true, Timeout: 1})).Add(withNeeds()),
		withNeeds().With(tree.Meta(reserved.Needs, `[{"previous":true}]`)),
	))
	require.NoError(t, err)
	require.NoError(t, plan.Apply(1, tree.Priority(1)))
	assert.JSONEq(t, `[{"schedule":"orders","step":"load"},{"previous":true,"timeout_ms":1}]`, plan.Specs[1].Meta[reserved.Needs])
	assert.Equal(t, map[string]string{reserved.After: "[]"}, plan.Specs[2].Meta)
	assert.Empty(t, plan.Specs[3].Meta, "copied metadata declares nothing")
	for i, blocked := range []bool{false, true, true, false} {
		assert.Equal(t, blocked, plan.Specs[i].Blocked(), i)
	}
	assert.ErrorContains(t, plan.Apply(3, tree.Needs(load)), "cannot be changed")
}

func TestOnlyStepsHaveNeeds(t *testing.T) {
	t.Parallel()
	step := withNeeds(tree.Need{Previous: true})
	run := withNeeds().Add(step)
	for _, node := range []*tree.Node{step, withNeeds().Add(run), withNeeds().With(tree.OnFailure(run))} {
		_, err := tree.NewPlan(node)
		assert.ErrorContains(t, err, "only to a step of a schedule")
	}
	for _, node := range []*tree.Node{step, run} {
		_, err := tree.NewFanOut(node)
		assert.ErrorContains(t, err, "only to a step of a schedule")
	}
}

func TestInvalidNeeds(t *testing.T) {
	t.Parallel()
	var many []tree.Need
	for i := range tree.MaxNeeds + 1 {
		many = append(many, tree.Need{Schedule: strconv.Itoa(i), Step: strings.Repeat("x", 100)})
	}
	_, err := tree.NewPlan(withNeeds().Add(withNeeds(many[1:]...)))
	require.NoError(t, err)
	for want, needs := range map[string][]tree.Need{
		"1001 needs":            many,
		"the schedule is empty": {{Step: "load"}},
		"is blank":              {{Schedule: "a", Step: " "}},
		"previous cannot":       {{Previous: true, From: "-1d"}},
		`offset "-6"`:           {{Schedule: "a", From: "-6"}},
		`offset "10000d"`:       {{Schedule: "a", To: "10000d"}},
		"the timeout -1ns":      {{Previous: true, Timeout: -1}},
	} {
		_, err := tree.NewPlan(withNeeds().Add(withNeeds(needs...)))
		assert.ErrorContains(t, err, want)
	}
}
