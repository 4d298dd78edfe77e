package jsonedit_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/util/jsonedit"
)

func TestApplyLeavesOtherBytesAlone(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ doc, path, value, want string }{
		{"{ \"z\": 12345678901234567890,\n \"to\" : \"a\" }", "to", `"b"`, "{ \"z\": 12345678901234567890,\n \"to\" : \"b\" }"},
		{`{"a": [1, {"b": 1e999}, 3]}`, ".a[1].b", `2`, `{"a": [1, {"b": 2}, 3]}`},
		{`{"a": [1]}`, "a.1", `2`, `{"a": [1,2]}`},
		{`{"a": 1}`, "$.a", `2`, `{"a": 2}`},
		{`{"a": 1}`, `\$.a`, `2`, `{"a": 1,"$":{"a":2}}`},
		{`[ ]`, "[0]", `2`, `[2 ]`},
		{`{"a": 1.0 }`, `b.c\.d`, `true`, `{"a": 1.0,"b":{"c.d":true} }`},
		{`null`, "a", `1`, `{"a":1}`},
		{`{"zip": "1"}`, "zip", `20095`, `{"zip": "20095"}`},
		{`{"\u0061": 1, "b": 2, "a": 3}`, "a", `40`, `{"\u0061": 40, "b": 2, "a": 40}`},
		{`{"a": 1, "a": 2, "b": 3}`, "a", ``, `{"b": 3}`},
		{`{"a": 1, "b": 2 }`, "b", ``, `{"a": 1 }`},
		{`{"a": [1, 2, 3]}`, "a[0]", ``, `{"a": [2, 3]}`},
		{`{"a": 1}`, "a.b", ``, `{"a": 1}`},
		{`{"a": 1}`, "a.b", `2`, `cannot set a.b: a is not an object or array`},
		{`{"a": [1]}`, "a.5", `2`, `cannot set a.5: a is an array; expected an index from 0 to 1`},
	} {
		path, err := jsonedit.ParsePath(c.path)
		require.NoError(t, err)
		op := jsonedit.Op{Path: path, KeepString: true}
		if c.value != "" {
			op.Value = []byte(c.value)
		}
		got, err := jsonedit.Apply([]byte(c.doc), []jsonedit.Op{op})
		if err != nil {
			got = []byte(err.Error())
		}
		require.Equal(t, c.want, string(got))
	}
	for _, bad := range []string{"", "a..b", "a.", "a[", "a[x]", "a[0]b", "a]", `a\`, strings.Repeat("a.", 40) + "a"} {
		_, err := jsonedit.ParsePath(bad)
		require.Error(t, err, bad)
	}
}

// merge is the definition of a merge patch, on decoded values.
func merge(doc, patch any) any {
	fields, isObject := patch.(map[string]any)
	if !isObject {
		return patch
	}
	out, isObject := doc.(map[string]any)
	if !isObject {
		out = map[string]any{}
	}
	for key, value := range fields {
		if out[key] = merge(out[key], value); value == nil {
			delete(out, key)
		}
	}
	return out
}

func FuzzMergePatch(f *testing.F) {
	f.Add(`{"a": {"b": 1, "c": [2]}, "d": 3}`, `{"a": {"b": null, "c": {"0": 1, "x": null}}, "d": {}, "": [null]}`)
	f.Add(` [1] `, `{"a": {"b": {"c": null}}}`)
	f.Fuzz(func(t *testing.T, doc, patch string) {
		var a, b, got any
		if json.Unmarshal([]byte(doc), &a) != nil || json.Unmarshal([]byte(patch), &b) != nil {
			return
		}
		unique, err := json.Marshal(b) // the meaning of repeated keys is not defined
		require.NoError(t, err)
		ops, err := jsonedit.MergePatch(unique)
		if err != nil {
			return
		}
		out, err := jsonedit.Apply([]byte(doc), ops)
		require.NoError(t, err)
		require.NoError(t, json.Unmarshal(out, &got))
		require.Equal(t, merge(a, b), got)
	})
}

func TestDiffListsTheChangedFields(t *testing.T) {
	t.Parallel()
	var got []string
	jsonedit.Diff(jsonedit.Path{"args"}, []byte(`{"a": 1, "b": [1, 2], "c": {"d": 9007199254740993}, "e": [1]}`),
		[]byte(`{"f": null, "e": [1, 2], "c": {"d":9007199254740992}, "b": [1,2]}`),
		func(path jsonedit.Path, before, after string) { got = append(got, path.String()+" "+before+" "+after) })
	require.Equal(t, []string{"args.a 1 ", "args.c.d 9007199254740993 9007199254740992", "args.e [1] [1,2]", "args.f  null"}, got)
}
