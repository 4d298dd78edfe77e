package treedoc_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/treedoc"
)

// property is the part of a JSON Schema that the types of the clients express.
type property struct {
	Type       []string
	Enum       []*string
	Required   []string
	Properties map[string]property
}

// clientTypes returns the type of a field in each client.
func (p property) clientTypes(t *testing.T, field string) (python, typeScript string) {
	t.Helper()
	var values []string
	for _, value := range p.Enum {
		if value != nil {
			values = append(values, `"`+*value+`"`)
		}
	}
	switch {
	case values != nil:
		return "Literal[" + strings.Join(values, ", ") + "]", strings.Join(values, " | ")
	case p.Properties != nil:
		return typeName(field), typeName(field)
	case field == "children":
		return "Sequence[JobDocument]", "readonly JobDocument[]"
	case field == "on_failure":
		return "JobDocument", "JobDocument"
	case field == "run_at":
		return "str", "string | Date"
	}
	types, ok := map[string][2]string{
		"": {"Any", "unknown"}, "string": {"str", "string"}, "integer": {"int", "number"}, "number": {"float", "number"},
		"boolean":       {"bool", "boolean"},
		"number string": {"Duration", "Duration"},
		"array":         {"Sequence[str]", "readonly string[]"},
		"object":        {"Mapping[str, str]", "Readonly<Record<string, string>>"},
	}[strings.TrimSuffix(strings.Join(p.Type, " "), " null")]
	require.True(t, ok, "the clients have no type for %s, which is %v", field, p.Type)
	return types[0], types[1]
}

// typeName converts wait_for to WaitFor.
func typeName(field string) (name string) {
	for word := range strings.SplitSeq(field, "_") {
		name += strings.ToUpper(word[:1]) + word[1:]
	}
	return name
}

func TestDocumentTypesOfTheClientsAreCurrent(t *testing.T) {
	t.Parallel()
	var schema struct {
		Defs struct{ Job property } `json:"$defs"`
	}
	require.NoError(t, json.Unmarshal(treedoc.JSONSchema(), &schema))
	delete(schema.Defs.Job.Properties, "$schema") // only for files
	checkClientType(t, "JobDocument", schema.Defs.Job)
}

// checkClientType checks the declarations of an object, and of those within it, in both clients.
func checkClientType(t *testing.T, name string, object property) {
	t.Helper()
	const pythonFile, typeScriptFile = "clients/python/src/coppice/_document.py", "clients/typescript/src/document.ts"
	var required, optional struct{ python, typeScript string }
	for _, field := range slices.Sorted(maps.Keys(object.Properties)) {
		p := object.Properties[field]
		if p.Properties != nil {
			checkClientType(t, typeName(field), p)
		}
		fields, mark := &optional, "?"
		if slices.Contains(object.Required, field) {
			fields, mark = &required, ""
		}
		python, typeScript := p.clientTypes(t, field)
		fields.python += fmt.Sprintf("    %s: %s\n", field, python)
		fields.typeScript += fmt.Sprintf("  %s%s: %s;\n", field, mark, typeScript)
	}
	checkGenerated(t, typeScriptFile, `export interface `+name+` \{\n([^}]*)`, required.typeScript+optional.typeScript)
	checkGenerated(t, pythonFile, `class `+name+`\(\w+, total=False\):\n.*\n\n((?:\n?    .*\n)*)`, optional.python)
	if required.python != "" { // they are in a base class, which precedes it
		checkGenerated(t, pythonFile, `\(TypedDict\):\n((?:    .*\n)*)\n\nclass `+name+`\(_`, required.python)
	}
}

// checkGenerated compares the part of a file that the pattern captures. Under "make generate" it replaces it instead.
func checkGenerated(t *testing.T, file, pattern, want string) {
	t.Helper()
	text := readFiles(t, file)
	at := regexp.MustCompile(pattern).FindStringSubmatchIndex(text)
	require.NotNil(t, at, "%s needs a declaration that matches %s", file, pattern)
	if os.Getenv("UPDATE_DOCS") != "" {
		require.NoError(t, os.WriteFile("../../"+file, []byte(text[:at[2]]+want+text[at[3]:]), 0o644))
		return
	}
	assert.Equal(t, want, text[at[2]:at[3]], "%s is out of date; run make generate", file)
}
