package workconfig

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestInnerStepsTakeTheOptionsOfTheOuterStepAndTheFile(t *testing.T) {
	t.Parallel()
	p, err := parsePipeline(`name: p
defaults: {max_attempts: 2, timeout: 1m, env: {A: file, B: file, C: file}, tolerate: 1, max_running: 3}
steps:
  export: {script: x}
  rows:
    each: [a]
    timeout: 5s
    priority: 7
    env: {B: outer, C: outer}
    steps:
      export: {script: x, env: {C: inner}}
      check: {after: export, script: x, max_attempts: 9, timeout: null}
      send: {if: check, script: 'echo "$check"', queue: mail}`)
	require.NoError(t, err)
	require.Empty(t, p.Warnings)
	rows := p.Step("rows")
	export, check, send := rows.Steps[0], rows.Steps[1], rows.Steps[2]
	assert.Same(t, export, p.InnerOf("p:rows/export"))
	assert.Len(t, p.Steps, 2)
	assert.ElementsMatch(t, []string{"A=file", "B=outer", "C=inner"}, export.Kind.template.env)
	assert.Equal(t, []any{2, 5 * time.Second, 0, 0}, []any{*export.Job.MaxAttempts, export.Kind.Timeout, export.Job.Tolerate, export.MaxRunning})
	assert.Equal(t, []any{9, time.Duration(0)}, []any{*check.Job.MaxAttempts, check.Kind.Timeout})
	assert.Equal(t, []int{7, 6, 5, 5}, []int{export.Job.Priority, check.Job.Priority, send.Job.Priority, rows.RowPriority})
	assert.Equal(t, []bool{true, false, true}, []bool{p.IsLast(p.Step("export")), p.IsLast(export), p.IsLast(send)})
	assert.True(t, p.HasConditions())
}

func TestMistakesInRowsWithSeveralSteps(t *testing.T) {
	t.Parallel()
	inner := func(fields string) string { return "each: [a], steps: {i: {script: x, " + fields + "}}" }
	for outer, want := range map[string]string{
		inner("needs: previous"):                      "steps.s.steps.i.needs: belongs on the outer step",
		inner("wait_for: ok"):                         "before or after the outer step",
		inner("each: [b]"):                            "only one level",
		inner("steps: {}"):                            "only one level",
		inner("max_running: 1"):                       `to limit only this one, use "limit"`,
		inner("optional: true"):                       "belongs on the outer step",
		inner("finalizer: [x]"):                       "add a last inner step",
		inner("after: first"):                         `give the outer step that "after"`,
		inner("if: first"):                            `give the outer step that "if"`,
		inner("after: nothing"):                       "nothing",
		inner("after: i"):                             "steps.s.steps.i.after",
		inner("limit: api") + ", max_running: 2":      "a job has only one limit",
		inner("") + ", max_running: 2, limit: api":    "a job has only one limit",
		inner("") + ", once: true":                    "steps.s.once: belongs on the inner steps",
		inner("") + ", script: x":                     "make that an inner step",
		"steps: {i: {script: x}}":                     `this step has no "each"`,
		"each: [a], steps: {}":                        "at least one step",
		"each: [a], steps: [x]":                       "steps.s.steps",
		"each: [a], steps: {i: {}}":                   `needs "command" or "script"`,
		"each: [a], steps: {taken: {script: x}}":      `the kind of the step "s/taken"`,
		"each: first, steps: {i: {script: x $first}}": "put that value in each row",
	} {
		_, err := parsePipeline("steps: {first: {script: x}, s/taken: {script: x}, s: {" + outer + "}}")
		assert.ErrorContains(t, err, want, outer)
	}
	p, err := parsePipeline("steps: {s: {each: [a], steps: {c: {script: test -f x}, i: {if: c, script: x}}}}")
	require.NoError(t, err)
	assert.ErrorContains(t, p.CheckWith(nil), "this prints nothing")
}
