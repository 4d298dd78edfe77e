package compat_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"
)

// The formats of an answer. A single line is both a document and JSON Lines.
const (
	oneDocument = "one JSON document"
	jsonLines   = "JSON Lines"
	oneLine     = "one line of JSON"
)

// describeAnswer returns the facts of the output of --json: its format, the type of each field, and the pinned values.
// Paths are those of jq. The elements of an array share a path, and so do the lines of JSON Lines.
func describeAnswer(output string, pins []string) facts {
	if output == "" {
		return facts{}
	}
	documents, format := []string{output}, oneDocument
	lines := strings.Split(strings.TrimSpace(output), "\n")
	if !json.Valid([]byte(output)) {
		documents, format = lines, jsonLines
	} else if len(lines) == 1 && lines[0] != "[]" {
		format = oneLine
	}
	kinds, values := map[string]map[string]bool{}, map[string][]string{}
	var visit func(path string, v any)
	visit = func(path string, v any) {
		kind, value := "null", "null"
		switch v := v.(type) {
		case map[string]any:
			kind, value = "object", "{}"
			for key, field := range v {
				visit(strings.TrimSuffix(path, ".")+"."+key, field)
			}
		case []any:
			kind, value = "array", fmt.Sprint(len(v))
			for _, element := range v {
				visit(path+"[]", element)
			}
		case string:
			kind, value = "string", fmt.Sprintf("%q", v)
			if at, err := time.Parse(time.RFC3339, v); err == nil {
				kind, value = "time", at.UTC().Format(time.RFC3339Nano)
			}
		case json.Number:
			kind, value = "number", v.String()
		case bool:
			kind, value = "boolean", fmt.Sprint(v)
		}
		if kinds[path] == nil {
			kinds[path] = map[string]bool{}
		}
		kinds[path][kind] = true
		if kind != "object" && slices.ContainsFunc(pins, func(pin string) bool {
			prefix, wild := strings.CutSuffix(pin, "*")
			return path == pin || wild && strings.HasPrefix(path, prefix)
		}) {
			values[path] = append(values[path], value)
		}
	}
	for _, document := range documents {
		var v any
		d := json.NewDecoder(strings.NewReader(document))
		d.UseNumber()
		if d.Decode(&v) != nil || d.More() {
			return facts{"format": "not JSON"}
		}
		visit(".", v)
	}
	f := facts{"format": format}
	for path, set := range kinds {
		f[path] = strings.Join(slices.Sorted(maps.Keys(set)), "|")
	}
	for path, all := range values {
		f["value "+path] = strings.Join(all, " ")
	}
	return f
}

// packAnswer returns the recorded lines of a step. The fields of an object share a line: "> fields .parent. a:number b:string".
func packAnswer(f facts) string {
	var b strings.Builder
	objects := facts{}
	for _, name := range f.names() {
		if !strings.HasPrefix(name, ".") {
			fmt.Fprintf(&b, "> %s: %s\n", name, f[name])
			continue
		}
		i := strings.LastIndex(name, ".") + 1
		objects[name[:i]] += " " + name[i:] + ":" + f[name]
	}
	for _, parent := range objects.names() {
		fmt.Fprintf(&b, "> fields %s%s\n", parent, objects[parent])
	}
	return b.String()
}

// unpackAnswer reads one line of packAnswer, without its marker.
func unpackAnswer(line string) facts {
	words := strings.Fields(line)
	if words[0] != "fields" {
		return parseFacts(line)
	}
	f := facts{}
	for _, word := range words[2:] {
		name, kind, _ := strings.Cut(word, ":")
		f[words[1]+name] = kind
	}
	return f
}

func TestAnswerComparerTellsBreaksFromAdditions(t *testing.T) {
	t.Parallel()
	const released = `{"jobs": [{"id": 1, "state": "dead", "at": "2026-01-31T15:04:05Z"}], "note": "text", "tags": [], "next": null}` + "\n"
	s := step{rest: "coppice job list --json", options: map[string]string{"pin": ".jobs[].state"}, recorded: facts{}}
	answer, _ := s.check(result{stdout: released})
	for line := range strings.Lines(packAnswer(answer)) {
		maps.Copy(s.recorded, unpackAnswer(strings.TrimPrefix(line, "> ")))
	}
	for _, c := range []struct {
		name, from, to string
		code           int
		want           string
	}{
		{"exit code", "", "", 1, "exit code: changed from 0 to 1"},
		{"renamed field", `"id"`, `"job"`, 0, ".jobs[].id: removed"},
		{"field type", `1,`, `"1",`, 0, ".jobs[].id: changed from number to string"},
		{"time format", "T15", " 15", 0, ".jobs[].at: changed from time to string"},
		{"null for an empty array", "[],", "null,", 0, ".tags: changed from array to null"},
		{"omitted null", `, "next": null`, "", 0, ".next: removed"},
		{"pinned value", "dead", "failed", 0, `value .jobs[].state: changed from "dead" to "failed"`},
		{"line spread over several", `"note"`, "\n\"note\"", 0, "format: changed"},
		{"text beside the answer", "null}", "null}\ndone", 0, "to not JSON"},

		{"added field", `"id"`, `"queue": "mail", "id"`, 0, ""},
		{"other text", "text", "words", 0, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			_, problems := s.check(result{code: c.code, stdout: strings.Replace(released, c.from, c.to, 1)})
			assertProblem(t, c.want, problems)
		})
	}
}
