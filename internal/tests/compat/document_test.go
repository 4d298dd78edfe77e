package compat_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/tests/compat"
)

// documentBreaks lists where the current JSON Schema may refuse a document that the released one accepts. A change that
// it cannot prove harmless counts.
func documentBreaks(t testing.TB, released, current string) []string {
	t.Helper()
	var was, is map[string]any
	require.NoError(t, json.Unmarshal([]byte(released), &was))
	require.NoError(t, json.Unmarshal([]byte(current), &is))
	require.NotEmpty(t, was["$defs"], "the released schema defines nothing")
	return schemaComparer(released).narrowed("", was, is)
}

// schemaComparer is the text of a released schema.
type schemaComparer string

// isNew reports whether no released document has a field of this name.
func (c schemaComparer) isNew(field any) bool {
	return !strings.Contains(string(c), fmt.Sprintf("%q:", field))
}

func asObject(v any) map[string]any {
	object, _ := v.(map[string]any)
	return object
}

func asList(v any) []any {
	if list, ok := v.([]any); ok || v == nil {
		return list
	}
	return []any{v}
}

func isSubset(some, all any) bool {
	return !slices.ContainsFunc(asList(some), func(v any) bool { return !slices.Contains(asList(all), v) })
}

func (c schemaComparer) narrowed(path string, released, current any) (problems []string) {
	if current == false && released != false {
		return []string{path + ": now refused"}
	}
	if released == false {
		return nil
	}
	for _, keyword := range slices.Sorted(maps.Keys(asObject(current))) {
		was, is, at := asObject(released)[keyword], asObject(current)[keyword], path+"/"+keyword
		kept := true
		switch keyword {
		case "title", "description", "examples", "default", "deprecated":
		case "type", "enum":
			kept = was != nil && isSubset(was, is)
		case "required":
			kept = isSubset(is, was)
		case "maximum", "maxLength", "maxItems", "maxProperties":
			kept = was != nil && is.(float64) >= was.(float64)
		case "minimum", "minLength", "minItems", "minProperties":
			kept = was != nil && is.(float64) <= was.(float64)
		case "items", "then", "else", "additionalProperties", "propertyNames":
			problems = append(problems, c.narrowed(at, was, is)...)
		case "properties", "$defs":
			closed := keyword == "$defs" || asObject(released)["additionalProperties"] == false
			for name := range asObject(was) {
				if closed && asObject(is)[name] == nil {
					problems = append(problems, at+"/"+name+": removed")
				}
			}
			for name, field := range asObject(is) {
				if old := asObject(was)[name]; old != nil || !closed && !c.isNew(name) {
					problems = append(problems, c.narrowed(at+"/"+name, old, field)...)
				}
			}
		case "anyOf":
			acceptsAll := func(choice any) bool { return len(c.narrowed("", released, choice)) == 0 }
			kept = reflect.DeepEqual(was, is) || slices.ContainsFunc(asList(is), acceptsAll)
		case "oneOf": // no released document matches a choice that requires a field which was refused
			wasRefused := func(field any) bool {
				return asObject(released)["additionalProperties"] == false && asObject(asObject(released)["properties"])[field.(string)] == nil
			}
			kept = reflect.DeepEqual(asList(was), slices.DeleteFunc(slices.Clone(asList(is)), func(choice any) bool {
				return slices.ContainsFunc(asList(asObject(choice)["required"]), wasRefused)
			}))
		case "allOf":
			for i, rule := range asList(is) {
				implies := func(old any) bool { return len(c.narrowed("", old, rule)) == 0 }
				triggers := asList(asObject(asObject(rule)["if"])["required"])
				forNewField := slices.ContainsFunc(triggers, c.isNew) && asObject(rule)["else"] == nil
				if !forNewField && !slices.ContainsFunc(asList(was), implies) {
					problems = append(problems, fmt.Sprintf("%s/%d: a new or stricter rule", at, i))
				}
			}
		default:
			kept = reflect.DeepEqual(was, is)
		}
		if !kept {
			problems = append(problems, fmt.Sprintf("%s: changed from %v to %v", at, was, is))
		}
	}
	return problems
}

func TestReleasedSchemasAreKept(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"tree.schema.json", "pipeline.schema.json"} {
		report(t, name, documentBreaks(t, recorded(t, name), readFile(t, filepath.Join(compat.Root(t), "docs", name))))
	}
}

func TestDocumentComparerTellsBreaksFromAdditions(t *testing.T) {
	t.Parallel()
	released := strings.Join(strings.Fields(recorded(t, "tree.schema.json")), "")
	for _, c := range []struct{ from, to, want string }{
		{`"keep_for":`, `"retain":`, "keep_for: removed"},
		{`"proceed",`, ``, "on_dead/enum: changed"},
		{`["number","string",`, `["number",`, "delay/type: changed"},
		{`"maxItems":64`, `"maxItems":32`, "tags/maxItems: changed"},
		{`"maxItems":64`, `"anyOf":[{"maxItems":32},{"type":"null"}]`, "tags/anyOf: changed"},
		{`"minimum":-32768`, `"minimum":0`, "priority/minimum: changed"},
		{`"required":["kind"]`, `"required":["kind","queue"]`, "job/required: changed"},
		{`|^none$`, ``, "timeout/pattern: changed"},
		{`"args":false`, `"args":false,"tags":false`, "a new or stricter rule"},
		{`"allOf":[`, `"allOf":[{"if":{"required":["group"]},"then":false},`, "a new or stricter rule"},

		{`"keep_for":`, `"color":{"type":"string"},"keep_for":`, ""},
		{`"proceed",`, `"proceed","ask",`, ""},
		{`"maxItems":64`, `"maxItems":128`, ""},
		{`"maxItems":64`, `"anyOf":[{"maxItems":64},{"type":"null"}]`, ""},
		{`"args":false`, `"args":false,"color":false`, ""},
		{`"allOf":[`, `"allOf":[{"if":{"required":["color"]},"then":false},`, ""},
	} {
		current := strings.ReplaceAll(released, c.from, c.to)
		require.NotEqual(t, released, current, c.from)
		assertProblem(t, c.want, documentBreaks(t, released, current))
	}
}
