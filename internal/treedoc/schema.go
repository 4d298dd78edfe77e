package treedoc

import (
	"encoding/json"
	"maps"
	"reflect"
	"strings"

	"github.com/coppicehq/coppice/internal/offset"
	"github.com/coppicehq/coppice/tree"
)

type schema = map[string]any

const schemaDescription = "A job, a tree of jobs, or a list of them. An insert also checks what a schema cannot: sizes in bytes, " +
	"durations and times in strings, how durations compare, and that keys are unique."

// JSONSchema returns the schema of a document, in draft 2020-12. It takes the fields from [Job], and the limits from package tree.
func JSONSchema() []byte {
	jobs := schema{"type": "array", "minItems": 1, "maxItems": tree.MaxNodes, "items": ref("root")}
	list := objectSchema(reflect.TypeFor[List](), "")
	maps.Copy(list["properties"].(schema)["jobs"].(schema), jobs)
	job := objectSchema(reflect.TypeFor[Job](), "")
	job["allOf"] = jobRules()
	out, _ := json.MarshalIndent(schema{ // maps of plain values always encode
		"$schema": "https://json-schema.org/draft/2020-12/schema", "title": "Coppice tree document", "description": schemaDescription,
		"if": schema{"type": "array"}, "then": jobs,
		"else": schema{"if": schema{"required": []string{"jobs"}}, "then": ref("list"), "else": ref("root")},
		"$defs": schema{
			"job": job, "list": list,
			"root": schema{"$ref": "#/$defs/job", "properties": schema{
				"key": schema{"type": "null"}, "after": schema{"maxItems": 0}, "needs": schema{"maxItems": 0},
			}},
			"failure_job": schema{"$ref": "#/$defs/root", "properties": absent("on_failure", "dedup_key")},
			"child": schema{"$ref": "#/$defs/job", "properties": schema{
				"max_running": schema{"enum": []any{0, nil}}, "on_duplicate": schema{"not": schema{"const": tree.Replace}},
				"on_failure": schema{"type": "null"},
			}},
		},
	}, "", "  ")
	return append(out, '\n')
}

func ref(name string) schema { return schema{"$ref": "#/$defs/" + name} }

// objectSchema describes a struct. prefix is the path of its fields within a job.
func objectSchema(t reflect.Type, prefix string) schema {
	properties, required, limits := schema{}, []string{}, fieldLimits()
	for f := range t.Fields() {
		name, options, _ := strings.Cut(f.Tag.Get("json"), ",")
		s := typeSchema(f.Type, prefix+name)
		if enum := f.Tag.Get("enum"); enum != "" {
			var values []any
			for value := range strings.SplitSeq(enum, ",") {
				values = append(values, value)
			}
			s["enum"] = append(values, nil)
		}
		if doc := f.Tag.Get("doc"); doc != "" {
			s["description"] = doc
		}
		if options == "" {
			required = append(required, name)
		} else if types, ok := s["type"].([]string); ok {
			s["type"] = append(types, "null")
		}
		maps.Copy(s, limits[prefix+name])
		properties[name] = s
	}
	return schema{"type": []string{"object"}, "properties": properties, "required": required, "additionalProperties": false}
}

func typeSchema(t reflect.Type, path string) schema {
	switch t {
	case reflect.TypeFor[json.RawMessage]():
		return schema{}
	case reflect.TypeFor[Duration]():
		return schema{"type": []string{"number", "string"}, "minimum": 0, "maximum": tree.MaxDuration.Seconds(), "pattern": "[0-9]"}
	case reflect.TypeFor[[]Need]():
		need := objectSchema(t.Elem(), path+".")
		need["if"] = schema{"required": []string{"previous"}, "properties": schema{"previous": schema{"const": true}}}
		need["then"] = schema{"properties": absent("schedule", "step", "from", "to")}
		need["else"] = schema{"required": []string{"schedule"}, "properties": schema{"schedule": schema{"type": "string"}}}
		return schema{"type": []string{"array"}, "maxItems": tree.MaxNeeds, "items": need}
	case reflect.TypeFor[*Job]():
		return schema{"if": schema{"type": "null"}, "else": ref("failure_job")}
	case reflect.TypeFor[[]*Job]():
		return schema{"type": []string{"array"}, "maxItems": tree.MaxNodes - 1, "items": ref("child")}
	}
	switch t.Kind() {
	case reflect.Pointer:
		return typeSchema(t.Elem(), path)
	case reflect.Struct:
		return objectSchema(t, path+".")
	}
	names := map[reflect.Kind]string{
		reflect.String: "string", reflect.Int: "integer", reflect.Float64: "number", reflect.Slice: "array", reflect.Map: "object",
		reflect.Bool: "boolean",
	}
	return schema{"type": []string{names[t.Kind()]}}
}

// fieldLimits returns the keywords that restrict fields further than their types do, by path.
func fieldLimits() map[string]schema {
	name := func(limit int) schema { return schema{"maxLength": limit, "pattern": `^[^\x00]*[^\x00\s][^\x00]*$`} }
	names := func(limit int) schema { return schema{"type": "string", "allOf": []schema{name(limit)}} }
	between := func(minimum, maximum int) schema { return schema{"minimum": minimum, "maximum": maximum} }
	key := name(tree.MaxKeyBytes)
	return map[string]schema{
		"kind": name(tree.MaxKindBytes), "queue": name(tree.MaxQueueBytes), "origin": name(tree.MaxKindBytes),
		"key": key, "group": key, "limit": key, "dedup_key": key, "subject": key, "share": key,
		"priority": between(tree.MinPriority, tree.MaxPriority), "max_running": between(0, tree.MaxRunningLimit),
		"max_attempts": between(1, tree.MaxAttemptLimit), "tolerate": between(0, tree.MaxNodes), "tolerate_ratio": between(0, 1),
		"run_at":           {"pattern": "[0-9]"},
		"timeout":          {"pattern": "[0-9]|^none$", "minimum": -1, "anyOf": []schema{{"enum": []int{-1, 0}}, {"minimum": 0.001}}},
		"backoff.factor":   {"maximum": 100, "anyOf": []schema{{"const": 0}, {"minimum": 1}}},
		"backoff.jitter":   between(0, 1),
		"wait_for.name":    name(tree.MaxSignalNameBytes),
		"wait_for.timeout": {"pattern": "[0-9]|^none$"},
		"wait_for.prompt":  {"maxLength": tree.MaxPromptBytes},
		"after":            {"maxItems": tree.MaxAfter, "items": names(tree.MaxKeyBytes)},
		"needs.schedule":   key,
		"needs.step":       {"maxLength": tree.MaxKeyBytes},
		"needs.from":       {"pattern": offset.Pattern},
		"needs.to":         {"pattern": offset.Pattern},
		"needs.timeout":    {"pattern": "[0-9]|^none$"},
		"on_failure_when":  {"items": schema{"enum": []any{tree.FailureDead, tree.FailureStalled, tree.FailureCancelled}}},
		"expect":           {"items": names(tree.MaxSignalNameBytes)},
		"tags":             {"maxItems": tree.MaxTags, "items": names(tree.MaxTagBytes)},
		"meta": {
			"propertyNames":        schema{"minLength": 1},
			"additionalProperties": schema{"type": []string{"string", "null"}, "maxLength": tree.MaxMetaBytes},
		},
	}
}

// jobRules returns the rules that span several fields of a job.
func jobRules() []schema {
	is := func(field string, value schema) schema {
		return schema{"required": []string{field}, "properties": schema{field: value}}
	}
	given := func(field string) schema { return is(field, schema{"not": schema{"type": "null"}}) }
	waits := absent("open", "timeout", "run_at")
	waits["kind"], waits["args"] = schema{"const": tree.SignalKind}, false
	waits["children"], waits["delay"] = schema{"maxItems": 0}, schema{"maximum": 0}
	standsAlone := absent("children", "wait_for")
	standsAlone["open"] = schema{"maximum": 0}
	return []schema{
		{"if": is("on_failure_when", schema{"type": "array", "minItems": 1}), "then": given("on_failure")},
		{"if": is("on_failure_undoes", schema{"const": true}), "then": given("on_failure")},
		{
			"if":   is("dedup_for", schema{"type": []string{"string", "number"}, "pattern": "[1-9]", "not": schema{"const": 0}}),
			"then": schema{"allOf": []schema{given("dedup_key")}, "properties": absent("wait_for")},
		},
		{
			"if":   is("once_for", schema{"type": []string{"string", "number"}, "pattern": "[1-9]", "not": schema{"const": 0}}),
			"then": schema{"allOf": []schema{given("dedup_key"), {"not": is("once", schema{"const": true})}}, "properties": absent("wait_for", "children", "open")},
		},
		{"if": is("once", schema{"const": true}), "then": schema{"properties": absent("wait_for", "children", "open")}},
		{"if": given("run_at"), "then": schema{"properties": absent("delay")}},
		{"if": is("on_duplicate", schema{"enum": []any{tree.Replace, tree.Skip}}), "then": given("dedup_key")},
		{"if": is("on_duplicate", schema{"const": tree.Replace}), "then": schema{"properties": standsAlone}},
		{
			"if": given("wait_for"), "then": schema{"properties": waits},
			"else": schema{"properties": schema{"kind": schema{"not": schema{"const": tree.SignalKind}}}},
		},
	}
}

// absent returns properties that must be null or missing.
func absent(fields ...string) schema {
	properties := schema{}
	for _, field := range fields {
		properties[field] = schema{"type": "null"}
	}
	return properties
}
