package treedoc_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/internal/treedoc"
	"github.com/coppicehq/coppice/tree"
)

func TestSchemaIsCurrent(t *testing.T) {
	t.Parallel()
	const file = "../../docs/tree.schema.json"
	if os.Getenv("UPDATE_DOCS") != "" {
		require.NoError(t, os.WriteFile(file, treedoc.JSONSchema(), 0o644))
	}
	published, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Equal(t, string(treedoc.JSONSchema()), string(published), "run make generate")
}

// samples returns values of each field of a job, on both sides of its limits. It has none that break only a rule which the
// schema's description leaves to the insert.
func samples() map[string][]string {
	name := func(limit int) []string {
		longest := `"` + strings.Repeat("x", limit)
		return []string{`"a"`, `"007"`, `"木 b"`, `""`, `" "`, `"a\u0000"`, longest + `"`, longest + `x"`}
	}
	between := func(low, high int) []string { return strings.Fields(fmt.Sprint(low, high, low-1, high+1, 1.5)) }
	each := func(format string, values ...string) (out []string) {
		for _, value := range values {
			out = append(out, fmt.Sprintf(format, value))
		}
		return out
	}
	duration := func(valid ...string) []string { return append(valid, "0", "-2", "315360001", `""`, `"soon"`) }
	short, long := duration("0.5", "60"), duration("315360000", `"1d"`, `"7200"`, `"none"`)
	tags := func(n int) string { return `[` + strings.Repeat(`"a",`, n-1) + `"a"]` }
	return map[string][]string{
		"kind": append(name(tree.MaxKindBytes), `"coppice.signal"`), "queue": name(tree.MaxQueueBytes), "origin": name(tree.MaxKindBytes),
		"key": name(tree.MaxKeyBytes), "group": name(tree.MaxKeyBytes), "limit": name(tree.MaxKeyBytes),
		"dedup_key": name(tree.MaxKeyBytes), "subject": name(tree.MaxKeyBytes), "share": name(tree.MaxKeyBytes),
		"args":     {`{"n": 12345678901234567890.10}`, `"text"`},
		"children": {`[{"kind": "c"}]`, `[null]`, `[{}]`},
		"priority": between(tree.MinPriority, tree.MaxPriority), "max_running": between(0, tree.MaxRunningLimit),
		"max_attempts": between(1, tree.MaxAttemptLimit), "tolerate": between(0, tree.MaxNodes),
		"tolerate_ratio": {"0", "0.5", "1", "1.01", "-0.1"},
		"delay":          short, "max_age": long, "deadline": long, "open": duration("60", "315360000"), "keep_for": long, "dedup_for": long,
		"timeout": slices.Concat(long, []string{"-1", "-0.5", "0.001", "0.0001"}),
		"run_at":  {`"2020-01-31T15:04:05Z"`, `"soon"`},
		"on_lost": {`"retry"`, `"dead_letter"`, `"x"`}, "on_dead": {`"wait"`, `"proceed"`, `"fail"`, `"Fail"`},
		"on_missing":   {`"proceed"`, `"cancel"`, `"x"`},
		"on_duplicate": {`"ignore"`, `"replace"`, `"skip"`, `"x"`},
		"backoff": slices.Concat(each(`{"base": %s}`, short...), each(`{"cap": %s}`, long...), []string{`{"x": 1}`},
			each(`{"factor": %s}`, "0", "0.5", "1", "100", "101", "null"), each(`{"jitter": %s}`, "0", "1", "1.1", "-1", `"1"`)),
		"wait_for": slices.Concat(each(`{"name": %s}`, name(tree.MaxSignalNameBytes)...), each(`{"name": "a", "timeout": %s}`, long...),
			each(`{"name": "a", "prompt": "%s"}`, "", strings.Repeat("x", tree.MaxPromptBytes), strings.Repeat("x", tree.MaxPromptBytes+1))),
		"after": {`["first"]`, `[""]`, `[1]`, `"first"`},
		"needs": each(`[%s]`, `{"schedule": "a"}`, `{"schedule": "a", "step": "b", "from": "-6d", "to": "0", "timeout": 5}`,
			`{"previous": true}`, `{"previous": true, "step": "b"}`, `{"step": "b"}`, `{"schedule": "a", "to": "1y"}`, `{"schedule": "a", "x": 1}`, `"a"`, `null`),
		"expect":  each(`[%s]`, name(tree.MaxSignalNameBytes)...),
		"tags":    append(each(`[%s]`, name(tree.MaxTagBytes)...), tags(tree.MaxTags), tags(tree.MaxTags+1), `[null]`, `[1]`),
		"meta":    {`{"a": "b"}`, `{"a": null}`, `{"a": 1}`, `{"": "b"}`},
		"$schema": {`"tree.schema.json"`},
		"on_failure": each(`{"kind": "f"%s}`, ``, `, "x": 1`, `, "key": "k"`, `, "dedup_key": "d"`, `, "on_failure": {"kind": "g"}`,
			`, "children": [{"kind": "c"}]`),
		"on_failure_when":   {`["dead"]`, `["stalled", "cancelled"]`, `["x"]`, `[null]`, `"dead"`},
		"on_failure_undoes": {`true`, `false`, `"true"`},
		"once":              {`true`, `false`, `"true"`},
		"once_for":          long,
	}
}

func TestSchemaAndParserAgree(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	source, err := jsonschema.UnmarshalJSON(bytes.NewReader(treedoc.JSONSchema()))
	require.NoError(t, err)
	compiler := jsonschema.NewCompiler()
	require.NoError(t, compiler.AddResource("tree.schema.json", source))
	schema, err := compiler.Compile("tree.schema.json") // which checks it against the draft
	require.NoError(t, err)

	verdicts, disagreements := map[bool]int{}, 0
	check := func(text string) bool {
		value, err := jsonschema.UnmarshalJSON(strings.NewReader(text))
		require.NoError(t, err, text)
		if treedoc.IsList([]byte(text)) {
			_, err = treedoc.PlanList([]byte(text))
		} else {
			_, err = plan(text)
		}
		if invalid := schema.Validate(value); (err == nil) != (invalid == nil) {
			assert.Fail(t, "they disagree", "%s\nparser: %v\nschema: %v", clip.String(text, 600), err, invalid)
			disagreements++
			require.Less(t, disagreements, 10)
		}
		verdicts[err == nil]++
		return err == nil
	}
	places := []string{`%s`, `{"kind": "r", "children": [{"kind": "k", "key": "first"}, %s]}`, `[%s]`, `{"$schema": "s", "jobs": [%s]}`}
	anywhere := func(job map[string]json.RawMessage, places ...string) (valid bool) {
		text, err := json.Marshal(job)
		require.NoError(t, err)
		for _, place := range places {
			valid = check(fmt.Sprintf(place, text)) || valid
		}
		return valid
	}
	for _, text := range []string{
		`[]`, `{}`, `7`, `null`, `{"jobs": []}`, `{"jobs": null}`, `{"kind": "a", "x": 1}`, `[[{"kind": "a"}]]`,
		`{"jobs": [{"kind": "a"}], "kind": "a"}`, `{"jobs": [{"kind": "a"}], "x": 1}`, `{"jobs": [{"kind": "a"}], "$schema": 1}`,
	} {
		check(text)
	}

	// Each value alone, then the valid ones in random combinations.
	bases := []map[string]json.RawMessage{
		{"kind": []byte(`"a"`)},
		{"kind": []byte(`"a"`), "on_failure": []byte(`{"kind": "f"}`)},
		{"kind": []byte(`"a"`), "dedup_key": []byte(`"d"`), "children": []byte(`[]`)},
		{"kind": []byte(`"a"`), "dedup_key": []byte(`"d"`)},
		{"kind": []byte(`"coppice.signal"`), "wait_for": []byte(`{"name": "go"}`)},
	}
	values, valid := samples(), map[string][]string{}
	require.Len(t, values, reflect.TypeFor[treedoc.Job]().NumField(), "every field needs samples")
	for field, texts := range values {
		for _, text := range append(texts, "null", "true", "[]", "{}") {
			for _, base := range bases {
				job := maps.Clone(base)
				if job[field] = []byte(text); anywhere(job, places[:2]...) && len(text) < 100 && !slices.Contains(valid[field], text) {
					valid[field] = append(valid[field], text)
				}
			}
		}
		require.NotEmpty(t, valid[field], field)
	}
	random, fields := rand.New(rand.NewPCG(1, 2)), slices.Sorted(maps.Keys(valid))
	for range 2000 {
		job := maps.Clone(bases[random.IntN(len(bases))])
		for range 1 + random.IntN(8) {
			field := fields[random.IntN(len(fields))]
			job[field] = []byte(valid[field][random.IntN(len(valid[field]))])
		}
		anywhere(job, places[random.IntN(len(places))])
	}
	require.Greater(t, min(verdicts[true], verdicts[false]), 1000)
}

func TestLineFindsThePathOfAnError(t *testing.T) {
	t.Parallel()
	const text = `
{"kind": "r", "args": {"children": [{"queue": 1}], "a.b": 2},
 "children": [
   {"kind": "a"},
   {"kind": "b",
    "backoff":
      {"base": 1,
       "cap": 2},
    "kind": "c"}]}`
	for path, want := range map[string]int{
		"": 2, "kind": 2, "queue": 2, "args.a.b": 2, "children": 3, "children[0].queue": 4, "children[1]": 5, "children[1].backoff": 6,
		"children[1].backoff.cap": 8, "children[1].kind": 9, "children[1].*.kind": 5, "children[10]": 3,
	} {
		for _, end := range []string{"\n", "\r\n", "\r"} {
			assert.Equal(t, want, treedoc.Line([]byte(strings.ReplaceAll(text, "\n", end)), path), path)
		}
	}
	assert.Equal(t, 3, treedoc.Line([]byte("[{},\n{\n\"kind\": 1}]"), "jobs[1].kind"))
}

func TestUnknownFieldsGetASuggestion(t *testing.T) {
	t.Parallel()
	for field, want := range map[string]string{
		`"maxAttempts": 1`: `did you mean "max_attempts"?`, `"childs": []`: `did you mean "children"?`, `"payload": 1`: `did you mean "args"?`,
		`"backoff": {"facter": 2}`: `did you mean "factor"?`, `"zzz": 1`: "expected one of kind, args,",
	} {
		_, err := plan(`{"kind": "a", ` + field + `}`)
		assert.ErrorContains(t, err, want)
	}
}
