package jsonedit_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/coppicehq/coppice/internal/util/jsonedit"
)

func TestUndoneNamesWhatAStaleReplacementRestores(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		versions    []string // oldest first; the last is current
		replacement string
		want        []string
	}{
		"never edited":              {[]string{`{"a":1,"b":1}`}, `{"a":1,"b":2}`, nil},
		"another field":             {[]string{`{"a":1,"b":1}`, `{"a":2,"b":1}`}, `{"a":1,"b":2}`, []string{"a"}},
		"from the current version":  {[]string{`{"a":1,"b":1}`, `{"a":2,"b":1}`}, `{"a":2,"b":2}`, nil},
		"the same field again":      {[]string{`{"a":1}`, `{"a":2}`}, `{"a":3}`, nil},
		"a way back":                {[]string{`{"a":1,"b":1}`, `{"a":2,"b":1}`}, `{ "b": 1, "a": 1 }`, nil},
		"a way back by two":         {[]string{`{"a":1,"b":1}`, `{"a":1,"b":2}`, `{"a":2,"b":2}`}, `{"a":1,"b":1}`, nil},
		"a part of an edit is kept": {[]string{`{"a":1,"b":1}`, `{"a":2,"b":2}`}, `{"a":1,"b":2,"c":1}`, nil},
		"an added field":            {[]string{`{"a":1}`, `{"a":1,"b":1}`}, `{"a":2}`, []string{"b"}},
		"a removed field":           {[]string{`{"a":1,"b":1}`, `{"a":1}`}, `{"a":2,"b":1}`, []string{"b"}},
		"two edits behind":          {[]string{`{"a":1,"b":1}`, `{"a":2,"b":1}`, `{"a":2,"b":2}`}, `{"a":1,"b":1,"c":1}`, []string{"a", "b"}},
		"nested, with other escapes": {
			[]string{`{"u":{"n":"\u00e9","m":1}}`, `{"u":{"n":"x","m":1}}`}, `{"u":{"n":"é","m":2}}`, []string{"u.n"},
		},
		"another shape": {[]string{`{"a":1}`, `{"a":2}`}, `[1]`, nil},
		"scalars":       {[]string{`1`, `2`}, `3`, nil},
	} {
		var versions [][]byte
		for _, v := range c.versions {
			versions = append(versions, []byte(v))
		}
		last := len(versions) - 1
		assert.Equal(t, c.want, jsonedit.Undone(versions[:last], versions[last], []byte(c.replacement)), name)
	}
}
