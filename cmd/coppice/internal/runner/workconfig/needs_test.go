package workconfig

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const fileBeforeNeeds = "name: p\nschedule: '@daily'\nparams: {day: {date: -1d}}\nsteps:\n first: {script: x}\n s:\n  script: x\n  needs: "

func TestFormsOfNeeds(t *testing.T) {
	t.Parallel()
	schema := compileSchema(t, "")
	for text, want := range map[string]string{
		"[]":                                 "",
		"orders:load":                        "orders:load",
		"[orders:load, orders, previous, s]": "orders:load, orders, previous, s",
		"[orders: load, 'a : b', c: [d, e]]": "orders:load, a:b, c:d, c:e",
		"\n   - orders: load\n   - 2026":     "orders:load, 2026",
		"{step: a:b, from: -6d, to: 0}":      "a:b from -6d to 0",
		"[{step: previous, timeout: 1h}]":    "previous",
		"[{pipeline: first}]":                "first",
		"{pipeline: 'team:a', step: b}":      "team:a:b",
		"[{step: p, to: -1d}]":               "p to -1d",
		"[{step: p:first, from: -6d}]":       "p:first from -6d",
	} {
		p, err := parsePipeline(fileBeforeNeeds + text)
		require.NoError(t, err, text)
		assert.Equal(t, want, p.Step("s").DescribeNeeds())
		assert.NoError(t, check(t, schema, fileBeforeNeeds+text), text)
	}
}

func TestMistakesInNeedsHaveTheirLine(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"first":                       `use "after"`,
		"p:first":                     `use "after"`,
		"{step: first, from: -1d}":    "name it as p:first",
		"{step: previous, from: -1d}": "name it as p:s",
		"{previous: true}":            `write just "previous"`,
		"orders:":                     "no step after the colon",
		"a:b, previous":               "in brackets",
		"orders/load":                 "cannot be the name of a pipeline",
		"~":                           "expected PIPELINE:STEP",
		"[a]":                         "expected PIPELINE:STEP",
		"{stepp: a:b}":                `did you mean "step"`,
		"a:b: {from: -6d}":            "for settings, write",
		"{from: -6d}":                 `has no "step"`,
		"{step: a, from: -6}":         "one unit",
		"{step: a, from: 6d}":         "minus sign",
		"{step: a, timeout: soon}":    "timeout",
		"{step: p:frist, to: -1d}":    `did you mean "first"`,
		"{step: p:s, from: -6d}":      "cycle: p:s needs p:s from -6d",
	} {
		_, err := parsePipeline(fileBeforeNeeds + "\n   - other\n   - " + text)
		assert.ErrorContains(t, err, "line 10: steps.s.needs[1]", text)
		assert.ErrorContains(t, err, want, text)
	}
}

func TestAnAliasCannotMultiplyNeeds(t *testing.T) {
	t.Parallel()
	lines := []string{fileBeforeNeeds + "&many [" + strings.Repeat("a,", 1000) + "]"}
	for i := range 100 {
		lines = append(lines, fmt.Sprintf(" s%d: {script: x, needs: *many}", i))
	}
	_, err := parsePipeline(strings.Join(lines, "\n"))
	assert.ErrorContains(t, err, "more than 100000 needs in all")
}

// dailyPipeline has the steps x and y, which comes after x.
func dailyPipeline(t *testing.T, name, xNeeds, yNeeds string) *Pipeline {
	t.Helper()
	const text = "name: %s\nschedule: '@daily'\nparams: {day: {date: -1d}}\nsteps:\n" +
		" x: {script: x, needs: [%s]}\n y: {script: x, after: x, needs: [%s]}"
	l := newPipelineLoader(name+".yaml", nil)
	require.NoError(t, l.parse(fmt.Sprintf(text, name, xNeeds, yNeeds), false))
	return l.Pipeline
}

func TestNeedsOfAFolder(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ ax, ay, bx, want string }{
		{"previous", "b:y", "a:x", ""},
		{"", "b", "a:x", ""},
		{"{step: b, to: -1d}", "", "a", ""},
		{"{step: b, from: -7d, to: -2d}", "", "{step: a, to: +1d}", ""},
		{"", "b:zzzz", "", `a.yaml: line 6: steps.y.needs[0]: b has no step "zzzz"; it has x, y`},
		{"b:y", "", "a:x", "a.yaml: line 5: steps.x.needs[0]: the needs form a cycle: a:x needs b:y, which waits for b:x, which needs a:x;"},
		{"", "b:x", "a", "cycle"},
		{"{step: b, from: -6d}", "", "a", "cycle"},
		{"{step: b, to: -1h}", "", "a", "cycle"},
		{"{step: b, to: -1d}", "", "{step: a, to: +1d}", "cycle"},
		{"{step: b, from: -2000w}", "", "", "more than 10000 periods"},
	} {
		a := dailyPipeline(t, "a", c.ax, c.ay)
		err := CheckNeeds([]*Pipeline{a, dailyPipeline(t, "b", c.bx, "")})
		if c.want == "" {
			assert.NoError(t, err, c)
			assert.Empty(t, a.Warnings)
		} else {
			assert.ErrorContains(t, err, c.want, c)
		}
	}
}

func TestANeedThatTheFolderCannotMeetIsAWarning(t *testing.T) {
	t.Parallel()
	manual, err := parsePipeline("name: orders\nsteps: {x: {script: x}}")
	require.NoError(t, err)
	for need, want := range map[string]string{
		"order:x": `did you mean "orders"`, "orders.x": `did you mean "orders:x"`, "Previous": `did you mean "previous"`,
	} {
		a := dailyPipeline(t, "a", need, need)
		require.NoError(t, CheckNeeds([]*Pipeline{a, manual}))
		require.Len(t, a.Warnings, 1)
		assert.Contains(t, a.Warnings[0], want)
	}
	assert.ErrorContains(t, CheckNeeds([]*Pipeline{dailyPipeline(t, "a", "orders", ""), manual}), "has no periods", "a scheduler refuses it")
}

func TestTheCheckDoesNotWalkEveryPath(t *testing.T) {
	t.Parallel()
	const files = 200
	var folder []*Pipeline
	for i := 1; i < files; i++ {
		folder = append(folder, dailyPipeline(t, fmt.Sprint("p", i), fmt.Sprintf("{step: p%d, to: -1d}, p%[1]d", i+1), ""))
	}
	last := fmt.Sprint("p", files)
	require.NoError(t, CheckNeeds(append(folder, dailyPipeline(t, last, "{step: p1, to: -1d}", ""))))
	err := CheckNeeds(append(folder, dailyPipeline(t, last, "p1", "")))
	require.ErrorContains(t, err, "cycle")
	assert.Less(t, strings.Count(err.Error(), "which"), 20)
}
