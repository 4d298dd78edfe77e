package workconfig

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestMistakesInIfAndOptionalNameTheirLine(t *testing.T) {
	t.Parallel()
	for fields, want := range map[string]string{
		"script: x, if: fresh == 1":    "s.if: takes the name of a step, not an expression",
		"script: x, if: false":         "s.if: takes the name of a step, not an expression",
		"script: x, if: mode":          `s.if: "mode" is a param`,
		"script: x, if: $mode":         `s.if: "$mode" is a param`,
		"script: x, if: frsh":          `s.if: there is no step "frsh"; did you mean "fresh"?`,
		"script: x, if: [fresh]":       "s.if: expected the name of one step",
		"script: x, if: ":              "s.if: has no value",
		"script: x, if: s":             "s.if: a step cannot be its own condition",
		"script: x, if: later":         "s.if: the dependencies form a cycle",
		"script: x, optional: maybe":   "s.optional: ",
		"wait_for: ok, optional: true": `s.optional: a step with "wait_for" cannot be optional`,
	} {
		text := "params: {mode: full}\nsteps:\n  fresh: {script: x}\n  later: {script: x, after: s}\n  s: {" + fields + "}"
		assert.ErrorContains(t, newPipelineLoader("", nil).parse(text, false), "line 5: steps."+want, fields)
	}
	for _, negation := range []string{"!fresh", "! fresh", "not fresh"} {
		text := "steps:\n  fresh: {script: x}\n  s:\n    script: x\n    if: " + negation + "\n"
		assert.ErrorContains(t, newPipelineLoader("", nil).parse(text, false), "line 5", negation)
	}
}

func TestStepsInheritConditionsUnlessADependencyAlwaysRuns(t *testing.T) {
	t.Parallel()
	l := newPipelineLoader("", nil)
	require.NoError(t, l.parse(`steps:
  join: {script: x, after: [left, right]}
  always: {script: x, after: [left, a]}
  left: {script: x, if: a}
  right: {script: x, if: b, after: left}
  a: {script: x}
  b: {script: x}`, false))
	for name, want := range map[string][]string{"join": {"a", "b"}, "always": nil, "left": {"a"}, "right": {"b"}, "a": nil} {
		assert.Equal(t, want, l.Step(name).Conditions, name)
	}
}
