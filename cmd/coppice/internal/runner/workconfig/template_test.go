//go:build unix

package workconfig

import (
	"encoding/json"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const awkward = "it's \"$(echo x)\" `y` {} {p} *\n; \\é"

// runStep runs the step "s" of a pipeline, and returns its output.
func runStep(t *testing.T, text string, v Values) (string, error) {
	t.Helper()
	p, err := LoadPipeline(writePipeline(t, text), os.Getenv)
	require.NoError(t, err)
	c, err := p.Step("s").CommandFor(v)
	if err != nil {
		return "", err
	}
	output, err := (&exec.Cmd{Path: c.Work.Path, Args: c.Work.Args, Dir: c.Dir, Env: append(os.Environ(), c.Env...)}).Output()
	return string(output), err
}

func asJSON(v any) json.RawMessage {
	text, _ := json.Marshal(v)
	return text
}

func TestAScriptStopsAtItsFirstError(t *testing.T) {
	t.Parallel()
	for _, line := range []string{"false", "false | cat", "x=$(false | cat)"} {
		output, err := runStep(t, "steps:\r\n  s:\r\n    script: |\r\n      #!/bin/sh\r\n      echo a\r\n      "+line+"\r\n      echo b\r\n", Values{})
		assert.EqualError(t, err, "exit status 1", line)
		assert.Equal(t, "a\n", output, line)
	}
}

func TestAScriptGetsItsValuesAsText(t *testing.T) {
	t.Parallel()
	const text = `params: {p: x}
steps:
  s:
    after: [a-b, n, skipped, PATH, long]
    each: [x]
    script: printf '%s|' "$1" "$p" "${a_b}" $((n + 1)) "$skipped" "$undeclared" {} {p} PATH long | cat
  a-b: &a {script: x}
  n: *a
  skipped: *a
  PATH: *a
  long: *a`
	long := asJSON(strings.Repeat("x", 200_000))
	v := Values{
		Params: map[string]string{"p": awkward, "undeclared": "x"}, Row: asJSON(map[string]string{"line": "-" + awkward}),
		Inputs: map[string]json.RawMessage{"a-b": asJSON(awkward), "n": asJSON(41), "skipped": nil, "PATH": asJSON("/none"), "long": long},
	}
	output, err := runStep(t, text, v)
	require.NoError(t, err)
	assert.Equal(t, "-"+strings.Repeat(awkward+"|", 3)+"42|||{}|{p}|PATH|long|", output)

	v.Row = []byte(`{"a":1,"b":2}`)
	output, _ = runStep(t, text, v)
	assert.Contains(t, output, `{"a":1,"b":2}|`)

	for want, result := range map[string]json.RawMessage{"COPPICE_INPUTS_FILE": long, "could run as code": asJSON("a[$(date)]")} {
		v.Inputs["a-b"] = result
		_, err = runStep(t, text, v)
		assert.ErrorContains(t, err, want)
	}
	delete(v.Inputs, "a-b")
	_, err = runStep(t, text, v)
	assert.ErrorContains(t, err, `result of "a-b" cannot be`)
}

func TestPlaceholdersInAScriptGetAWarning(t *testing.T) {
	t.Parallel()
	p, err := parsePipeline("params: {a: x, b: x}\nsteps: {s: {each: [x], script: 'echo {} {a} ${b}'}}")
	require.NoError(t, err)
	require.Len(t, p.Warnings, 2)
	assert.Contains(t, p.Warnings[1], `line 2: steps.s: a script has no placeholders, so {a} stays text; for the value, write "$a"`)
}

func TestParamsFillEveryCommand(t *testing.T) {
	t.Parallel()
	p, err := parsePipeline(`params: {p: x, added: new, unused: {required: true}}
steps:
  plain: {command: [find, "{p}", "{added}", "{{p}}", "{}", "%{code}", awk, "{print}"], env: {V: "{p}{q}"}}
  rows: {each: ["{p}"], command: [x, "{}", "{p}"], finalizer: [y, "{p}", "{}"]}
  file: {each: "/in/{p}.csv", command: [x, "{unused}"]}
kinds: {k: {command: [z, "{p}"]}}`)
	require.NoError(t, err)
	v := Values{Params: map[string]string{"p": awkward}}
	c, err := p.Step("plain").CommandFor(v)
	require.NoError(t, err)
	assert.Equal(t, []string{"find", awkward, "new", "{p}", "{}", "%{code}", "awk", "{print}"}, c.Work.Args)
	assert.Subset(t, c.Env, []string{"p=" + awkward, "added=new", "V=" + awkward + "{q}"})
	c, err = p.Step("rows").CommandFor(v)
	require.NoError(t, err)
	assert.Equal(t, []string{"y", awkward, "{}"}, c.Finalize.Args)
	c, err = p.Kinds[0].CommandFor(v)
	require.NoError(t, err)
	assert.Equal(t, []string{"z", awkward}, c.Work.Args)
	assert.Equal(t, []string{"z", "{p}"}, p.Kinds[0].Command.Work.Args, "the next job has other params")
	each, err := p.Step("rows").EachFor(v.Params)
	require.NoError(t, err)
	assert.Equal(t, []string{awkward}, each.List)
	each, err = p.Step("file").EachFor(map[string]string{"unused": ""})
	require.NoError(t, err)
	assert.Equal(t, "/in/x.csv", each.File)

	v.Row = []byte(`{"line": "{p}"}`)
	args, err := p.Step("rows").Fill(v)
	require.NoError(t, err)
	assert.Equal(t, []string{"x", "{p}", awkward}, args)
	_, err = p.Step("file").Fill(v)
	assert.ErrorContains(t, err, `no value for the param "unused"`)
	_, err = p.Step("rows").Fill(Values{Row: []byte(`{"p": "other"}`)})
	assert.ErrorContains(t, err, "both a param and a column")
}

func TestParamsHaveTheGuardsOfRows(t *testing.T) {
	t.Parallel()
	const other = "steps: {a: {script: x}}\n"
	for _, place := range []string{
		"steps: {a: {command: ARGS}}", "steps: {a: {command: ARGS, each: rows.csv}}", "steps: {a: {script: x, finalizer: ARGS}}",
		other + "on_failure: {command: ARGS}", other + "kinds: {k: {command: ARGS}}",
	} {
		for _, c := range []struct{ args, value, want string }{
			{`[ls, "{p}"]`, "-l", "read as an option"},
			{`[ls, "out/{p}"]`, "", "another path"},
			{`[psql, -c, "SELECT '{p}'"]`, "O'Brien", "run as code"},
		} {
			p, err := parsePipeline("params: {p: x}\n" + strings.Replace(place, "ARGS", c.args, 1))
			require.NoError(t, err)
			assert.NoError(t, p.CheckValues(map[string]string{"p": "2026-03-10"}), place)
			assert.ErrorContains(t, p.CheckValues(map[string]string{"p": c.value}), c.want, place)
		}
	}
}

func TestAStepWithoutParamsOrRowsKeepsItsBracesAndItsDefinition(t *testing.T) {
	t.Parallel()
	const text = `steps: {s: {command: [echo, "{a}", "{{a}}", "{}"], env: {B: "{a}", A: 1}, pass_env: PATH, dir: .}}`
	output, err := runStep(t, text, Values{Params: map[string]string{"a": "x"}})
	require.NoError(t, err)
	assert.Equal(t, "{a} {{a}} {}\n", output)
	p, err := LoadPipeline(writePipeline(t, text), os.Getenv)
	require.NoError(t, err)
	assert.Equal(t, [][]string{{"echo", "{a}", "{{a}}", "{}"}, nil, {"."}, {"A=1", "B={a}"}}, p.StepOf("run:s").Definition, "stored runs have its digest")
}
