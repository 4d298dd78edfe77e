package workconfig

import (
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
)

const repository = "../../../../../"

func compileSchema(t *testing.T, pointer string) *jsonschema.Schema {
	t.Helper()
	schema, err := jsonschema.NewCompiler().Compile(repository + "docs/pipeline.schema.json#" + pointer)
	require.NoError(t, err)
	return schema
}

// check validates YAML against the schema, as an editor does.
func check(t *testing.T, schema *jsonschema.Schema, text string) error {
	t.Helper()
	var document any
	require.NoError(t, yaml.Unmarshal([]byte(text), &document), text)
	encoded, err := json.Marshal(document)
	require.NoError(t, err, text)
	require.NoError(t, json.Unmarshal(encoded, &document))
	return schema.Validate(document)
}

func TestTheSchemaAndTheManualHaveTheFieldsOfTheParser(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile(repository + "docs/reference/pipeline-file.md")
	require.NoError(t, err)
	for definition, text := range map[string]string{
		"": "OBJECT", "param": "params: {p: OBJECT}", "schedule": "schedule: OBJECT", "step": "steps: {s: OBJECT}",
		"each": "steps: {s: {each: OBJECT}}", "wait_for": "steps: {s: {wait_for: OBJECT}}", "backoff": "steps: {s: {backoff: OBJECT}}",
		"on_failure": "on_failure: OBJECT", "kind": "kinds: {k: OBJECT}\nparams: {p: x}", "circuit": "kinds: {k: {circuit: OBJECT}}",
		"inner_step": "steps: {s: {each: [a], steps: {i: OBJECT}}}",
		"need":       "steps: {s: {needs: {step: a, <<: OBJECT}}}",
		"webhook":    "kinds: {k: {webhook: OBJECT}}", "source": "kinds: {k: {webhook: {url: OBJECT}}}", "defaults": "defaults: OBJECT",
	} {
		err := newPipelineLoader("", os.Getenv).parse(strings.Replace(text, "OBJECT", "{zzzzzzzz: 1}", 1), false)
		require.Error(t, err)
		_, known, _ := strings.Cut(err.Error(), "expected one of ")
		schema := compileSchema(t, strings.TrimSuffix("/$defs/"+definition, "/$defs/"))
		assert.Equal(t, strings.Split(known, ", "), slices.Sorted(maps.Keys(schema.Properties)), definition)
		assert.Equal(t, false, schema.AdditionalProperties, definition)
		for name, field := range schema.Properties {
			assert.True(t, field.Description != "" || field.Ref != nil && field.Ref.Description != "", "%s has no description", name)
			if !strings.HasPrefix(text, "kinds") { // other pages describe those
				assert.True(t, regexp.MustCompile("[`{ \"]"+regexp.QuoteMeta(name)+"[`:\"]").Match(page), "the manual lacks %s", name)
			}
		}
	}
}

func TestTheSchemaAndTheParserAgreeOnValues(t *testing.T) {
	t.Parallel()
	schema := compileSchema(t, "")
	const top, step = "steps: {s: {script: x}}\n", "steps:\n s:\n  script: x\n  each: [a]\n  "
	for _, c := range []struct{ start, valid, invalid string }{
		{top + "name: ", "a.b-c|2026", "run|a b|-a|[a]"},
		{top + "concurrency: ", "1|10000", "0|10001|1.5"},
		{top + "deadline: ", "60|6h", "-1|[1]"},
		{top + "params: ", "{a: 1.10}|{a: {required: true}}|{a: {date: 0d}}", "[a]|{a: }|{a: {}}|{1a: x}|{a: [x]}"},
		{top + "name: n\nschedule: ", "'@daily'|{cron: '@daily', overlap: queue}", "{}|[a]|{cron: '@daily', missed: some}"},
		{"steps: ", "{s: {wait_for: x}}|{s: {command: [true, 1]}}", "{}|{s: {}}|{s: {command: x}}|{s: {command: []}}|{s: {script: x, command: [x]}}"},
		{step + "priority: ", "-32768|32767", "-32769|32768"},
		{step + "max_running: ", "1|1000000", "0|1000001"},
		{step + "max_attempts: ", "1|10000", "0|10001"},
		{step + "tolerate: ", "0|1000000", "-1|1000001|5%"},
		{step + "tolerate_ratio: ", "0.5|5%", "-0.1|1.5"},
		{step + "fatal_codes: ", "1|[]|[2, 255]", "0|[256]"},
		{step + "allow_options: ", "true|no", "1|maybe"},
		{step + "once: ", "true|no", "1|maybe"},
	} {
		for valid, values := range map[bool]string{true: c.valid, false: c.invalid} {
			for value := range strings.SplitSeq(values, "|") {
				_, err := parsePipeline(c.start + value)
				assert.Equal(t, valid, err == nil, "the parser: %s: %v", c.start+value, err)
				assert.Equal(t, valid, check(t, schema, c.start+value) == nil, "the schema: %s", c.start+value)
			}
		}
	}
}

func TestTheSchemaAndTheParserAcceptTheExamples(t *testing.T) {
	t.Parallel()
	schema, block := compileSchema(t, ""), regexp.MustCompile("(?s)```yaml\n(.*?)```")
	examples := []string{fullPipeline}
	for _, pattern := range []string{"README.md", "docs/*.md", "docs/*/*.md", "examples/*/*.yaml"} {
		paths, _ := filepath.Glob(repository + pattern)
		for _, path := range paths {
			text, err := os.ReadFile(path)
			require.NoError(t, err)
			if filepath.Ext(path) == ".yaml" {
				examples = append(examples, string(text))
			}
			for _, match := range block.FindAllSubmatch(text, -1) {
				examples = append(examples, string(match[1]))
			}
		}
	}
	examples = slices.DeleteFunc(examples, func(text string) bool { return !stepsField.MatchString(text) })
	require.Greater(t, len(examples), 5)
	for _, text := range examples {
		p, err := parsePipeline(text)
		assert.NoError(t, err, text)
		assert.NoError(t, check(t, schema, text), text)
		assert.Empty(t, p.Warnings, text)
	}
}

func TestTheSchemaLetsAStepDeclineAnyDefaultWithNull(t *testing.T) {
	t.Parallel()
	schema := compileSchema(t, "")
	for field := range strings.FieldsSeq(defaultFields) {
		text := "steps: {s: {script: x, " + field + ": null}}"
		_, err := parsePipeline(text)
		assert.NoError(t, err, field)
		assert.NoError(t, check(t, schema, text), field)
	}
}
