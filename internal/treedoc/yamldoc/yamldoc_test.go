package yamldoc_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/internal/treedoc"
	"github.com/coppicehq/coppice/internal/treedoc/yamldoc"
)

const limit = 1 << 20

func compact(t *testing.T, text string) string {
	t.Helper()
	data, err := yamldoc.ToJSON(text, limit)
	require.NoError(t, err, text)
	var out bytes.Buffer
	require.NoError(t, json.Compact(&out, data), string(data))
	return out.String()
}

func TestValuesKeepTheirCharacters(t *testing.T) {
	t.Parallel()
	for value, want := range map[string]string{
		`123456789012345678901234567890`: `123456789012345678901234567890`, `1.10`: `1.10`, `-0`: `-0`, `1.0e+400`: `1.0e+400`,
		`"007"`: `"007"`, `!!str 007`: `"007"`, `!!float 1e3`: `1e3`, `'no'`: `"no"`, `y`: `"y"`, `True`: `true`, `~`: `null`, ``: `null`,
		`2026-01-31`: `"2026-01-31"`, `2026-01-31 15:04:05.10 +1`: `"2026-01-31 15:04:05.10 +1"`, `12:30`: `"12:30"`,
		`1.2.3`: `"1.2.3"`, `1,000`: `"1,000"`, `<a&b>`: `"<a&b>"`, `C:\new`: `"C:\\new"`, `<<`: `"<<"`, `# nothing`: `null`,
		"|\n  a\n  \tb\n": `"a\n\tb\n"`, `{200: a, on: b, 007: c, null: d, "<<": e}`: `{"200":"a","on":"b","007":"c","null":"d","<<":"e"}`,
		`{kind: 1, tags: [2]}`: `{"kind":1,"tags":[2]}`,
	} {
		assert.Equal(t, `{"args":`+want+`}`, compact(t, "args: "+value))
	}
}

func TestFieldsForTextTakeItAsWritten(t *testing.T) {
	t.Parallel()
	//nolint:testifylint // the exact text
	require.Equal(t, `{"queue":"no","group":null,"delay":90,"children":[{"key":"007","tags":["2026","1e3"],"meta":{"a":"true"}}]}`,
		compact(t, "queue: no\ngroup:\ndelay: 90\nchildren:\n- key: 007\n  tags: [2026, 1e3]\n  meta: {a: true}"))
}

func TestAnchorsMergesAndSeveralDocuments(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"a: &a {x: 1, y: 2}\nb: *a":                               `{"a":{"x":1,"y":2},"b":{"x":1,"y":2}}`,
		"a: &a {x: 1, y: 2}\nb:\n  <<: *a\n  x: 3":                `{"a":{"x":1,"y":2},"b":{"y":2,"x":3}}`,
		"a: &a {x: 1}\nb:\n  x: 3\n  <<: *a":                      `{"a":{"x":1},"b":{"x":3}}`,
		"a: &a {x: 1}\nb: &b {x: 2, y: 2}\nc: {<<: [*a, *b]}":     `{"a":{"x":1},"b":{"x":2,"y":2},"c":{"x":1,"y":2}}`,
		"a: &a {x: 1}\nb: &b {<<: *a}\nc: {<<: [*b, {x: 2}]}":     `{"a":{"x":1},"b":{"x":1},"c":{"x":1}}`,
		"---\nkind: a\n---\n# none\n---\nkind: 7\n...\n---\n":     `[{"kind":"a"},{"kind":"7"}]`,
		"%YAML 1.1\n---\nkind: a\r\nargs: |\r\n  b\r\n  c\r\n---": `{"kind":"a","args":"b\nc\n"}`,
	} {
		assert.Equal(t, want, compact(t, text))
	}
}

func TestErrorsNameTheLineThePathAndTheCause(t *testing.T) {
	t.Parallel()
	cases := map[string]string{
		"x: 007":                   `line 6: children[1].args.x: 007 is ambiguous: as a number, it would lose its leading zeros`,
		"x: [1, 0x1F]":             `line 6: children[1].args.x[1]: 0x1F is ambiguous: it may be text, or a number in another base`,
		"x: NO":                    `line 6: children[1].args.x: NO is ambiguous: YAML 1.1 reads it as false`,
		"x: #fff":                  `line 6: children[1].args.x: has no value, since # begins a comment`,
		"x: {a:1}":                 `line 6: children[1].args.x.a:1: has no value; within { }`,
		"x: {a: b, c}":             `line 6: children[1].args.x.c: has no value; within { }`,
		"x: {{ name }}":            `line 6: children[1].args.x: a key must be text`,
		"[a]: 1":                   `line 6: children[1].args: a key must be text`,
		"x: !!binary aGk=":         `line 6: children[1].args.x: the tag !!binary is not supported`,
		"x: [é, ! , b]":            `line 6: children[1].args.x[1]: YAML takes ! for a tag`,
		"x: ! grep a":              `line 6: children[1].args.x: YAML takes ! for a tag`,
		"x: &secret":               `line 6: children[1].args.x: has no value, since & begins an anchor`,
		"- #fff":                   `line 6: children[1].args[0]: has no value, since # begins a comment`,
		"x: !!int 0x1F":            `line 6: children[1].args.x: "0x1F" is not a !!int`,
		"1: a\n    \"1\": b":       `line 7: children[1].args.1: given more than once, first on line 6`,
		"x: &x [*x]":               `the alias *x is inside its own anchor`,
		"x: &x {<<: *x}":           `the alias *x is inside its own anchor`,
		"x:\u00a01":                "line 6: children[1].args: a non-breaking space",
		"\u00a0x: 1":               "line 6: children[1].args: a non-breaking space",
		"<<: 7":                    `line 6: children[1].args: << merges a mapping`,
		"x: 1\n\ty: 2":             `line 7: invalid YAML: indent with spaces, not tabs`,
		"x: 1\n    y: 2\n   z: 3":  `line 8: invalid YAML: did not find expected key; check the indentation`,
		"x: 1\n    y: a: b":        `line 7: invalid YAML: unexpected colon`,
		"x: 1\n    y: \"a\n    z:": `line 7: invalid YAML: a closing quote is missing`,
		"x: 1\n    y: *.csv":       `line 7: invalid YAML: did not find expected alphabetic or numeric character; put text`,
		"x: 1\n    y: *none":       `line 7: invalid YAML: unknown anchor 'none'`,
		"x: 1\n    y: \"C:\\dir\"": `line 7: invalid YAML: found unknown escape character; for a text with backslashes`,
		"x: 1\n    y: \x01":        `line 7: invalid YAML: control characters`,
	}
	for _, value := range strings.Fields("1e3 1234e56 1.5e3 0o17 0b1 1_000 +4930123 .5 1. .inf .NaN -01 08 on yes Off") {
		cases["x: "+value] = "line 6: children[1].args.x: " + value + " is ambiguous"
	}
	for args, want := range cases {
		_, err := yamldoc.ToJSON("kind: r\nchildren:\n- kind: a\n- kind: b\n  args:\n    "+args+"\n- kind: c\n", limit)
		assert.ErrorContains(t, err, want, args)
	}
	_, err := yamldoc.ToJSON("# nothing\n---\n", limit)
	assert.ErrorContains(t, err, "empty")
}

func TestJSONKeepsTheLines(t *testing.T) {
	t.Parallel()
	data, err := yamldoc.ToJSON(`# a comment
kind: r
args: |
  two
  lines
children:
  - &first
    kind: a
    queue: q

  - kind: b
    <<: *first
    tags:
      - t
  - *first
`, limit)
	require.NoError(t, err)
	for path, want := range map[string]int{
		"kind": 2, "children": 6, "children[0].queue": 9, "children[1]": 11, "children[1].queue": 12, "children[1].tags": 13,
		"children[2].kind": 15,
	} {
		assert.Equal(t, want, treedoc.Line(data, path), path)
	}
}

func TestExpansionIsBounded(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for _, level := range []string{"a%d: &a%[1]d [*a%d, *a%[2]d]\n", "a%d: &a%[1]d {<<: [*a%d, *a%[2]d]}\n"} { // the second writes nothing
		text := "a0: &a0 {}\n"
		for i := 1; i < 60; i++ {
			text += fmt.Sprintf(level, i, i-1)
		}
		_, err := yamldoc.ToJSON(text, limit)
		require.ErrorContains(t, err, "aliases expand the document")
	}
}

func FuzzToJSON(f *testing.F) {
	f.Add("kind: a\nargs: &a {x: [1, b], ? c}\nchildren:\n- <<: *a\n  key: 007\n---\n- !!str 1")
	f.Add("a: &a {x: 1}\nb:\n  x: 2\n  <<:\n    - *a\n    - {}\n")
	f.Fuzz(func(t *testing.T, text string) {
		if data, err := yamldoc.ToJSON(text, limit); err != nil {
			require.ErrorAs(t, err, new(*yamldoc.Error))
		} else {
			require.True(t, json.Valid(data), "%s", data)
		}
	})
}
