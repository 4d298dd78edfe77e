package workconfig

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAStepWithDefaultsEqualsOneThatIsWrittenOut(t *testing.T) {
	t.Parallel()
	const options = "max_attempts: 3, timeout: 5m, backoff: {base: 2s}, queue: q, priority: 2, limit: api, dir: .., fatal_codes: 2, allow_options: true"
	const zeros = "max_attempts: 1, timeout: none, backoff: {cap: 1h}, queue: r, priority: 0, limit: null, dir: ., fatal_codes: [], allow_options: false"
	const forRows = "tolerate_ratio: 5%, max_running: 2"
	const variables = "env: {A: a, B: b}, pass_env: [C, D]"
	const step = "steps: {s: {command: [go], %s}}"
	for _, c := range []struct{ file, defaults, own, want string }{
		{step, options, "", options},
		{step, options, zeros, zeros},
		{step, "priority: 2, queue: null", "<<: {priority: 0}", ""},
		{step, "optional: true", "", "optional: true"},
		{step, "optional: true", "optional: false", ""},
		{"steps: {s: {wait_for: x, %s}}", "optional: true", "", ""},
		{step, forRows, "", "max_running: 2"},
		{step, forRows, "each: [a]", "each: [a], " + forRows},
		{step, forRows, "each: [a], tolerate: 0, max_running: null", "each: [a]"},
		{step + "\nkinds: {k: {command: [go]}}", forRows, "", forRows},
		{step, variables, "", variables},
		{step, variables, "env: {A: '', C: c}, pass_env: B", "env: {A: '', C: c}, pass_env: [D, B]"},
		{step, variables, "env: {E: e}, pass_env: []", "env: {A: a, B: b, E: e}"},
		{step, variables, "env: {}", "pass_env: [C, D]"},
		{step, "", "description: text", ""},
		{"steps: {s: {wait_for: x, %s}}", options + ", " + forRows + ", " + variables, "description: text", ""},
		{"steps: {s: {wait_for: x}}\non_failure: {command: [go], %s}", options + ", " + forRows, "", options},
	} {
		read := func(text string) []any {
			l := newPipelineLoader("p.yaml", func(string) string { return "passed" })
			l.dir = "."
			require.NoError(t, l.parse(text, false), text)
			s := l.Steps[0]
			if l.OnFailure != nil {
				s = l.OnFailure
			}
			return []any{s.Job, s.Kind, s.MaxRunning, s.AllowOptions, s.Definition, l.Kinds}
		}
		assert.Equal(t, read(fmt.Sprintf(c.file, c.want)), read(fmt.Sprintf(c.file, c.own)+"\ndefaults: {"+c.defaults+"}"), "%v", c)
	}
}

func TestMistakesInDefaultsAndDescriptionsNameTheirLine(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"defaults: [a]":                           "defaults: expected an object",
		"defaults: {max_attempts: 0}":             "defaults.max_attempts: 0 is outside",
		"defaults: {retries: 2}":                  `defaults.retries: unknown field; use "max_attempts"`,
		"defaults: {after: s}":                    "defaults.after: cannot have a default",
		"defaults: {queue: ''}":                   "defaults.queue: ",
		"defaults: {tolerate_ratio: 2}":           "defaults.tolerate_ratio: ",
		"defaults: {fatal_codes: [0]}":            "defaults.fatal_codes[0]: ",
		"defaults: {env: {p: x}}\nparams: {p: x}": "defaults.env.p: is already set by the param",
		"default_args: {}":                        `default_args: unknown field; did you mean "defaults"?`,
		"description: [a]":                        "description: expected a string",
		"params: {p: {description: x}}":           "params.p: expected exactly one of",

		"description: " + strings.Repeat("é", 8193): "description: it has 16386 bytes",
	} {
		_, err := parsePipeline("steps: {s: {wait_for: x}}\n" + text)
		assert.ErrorContains(t, err, "line 2: "+want)
	}

	const steps = "params: {day: x}\nsteps: {a: {command: [go], env: {B: b}, pass_env: SET}, b: {command: [go]}}\n"
	p, err := parsePipeline(steps + "defaults: {env: {A: $day, B: c}}")
	require.NoError(t, err)
	require.Len(t, p.MistakesWith(nil), 1)
	require.ErrorContains(t, p.CheckWith(nil), "line 3: defaults.env.A: no shell reads this")
	_, err = LoadPipeline(writePipeline(t, steps+"defaults: {pass_env: UNSET}"), func(name string) string { return strings.TrimPrefix(name, "UNSET") })
	assert.ErrorContains(t, err, "line 3: defaults.pass_env: ")
}
