package payload

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestAnObjectWithNoneOfTheFieldsDoesNotDecode(t *testing.T) {
	t.Parallel()
	type count struct {
		Rows    int `json:"rows,omitempty"`
		Skipped int `json:"-"`
	}
	type embedding struct {
		*count
		Name string
	}
	type raw struct{ json.RawMessage }
	for _, c := range []struct {
		json    string
		into    any
		refused bool
	}{
		{`{"total":5}`, new(count), true},
		{` {"Skipped":5}`, new(count), true},
		{`{"total":5}`, new(*count), true},
		{`{"total":5}`, &count{Rows: 3}, true},
		{`{"count":5}`, new(embedding), true},
		{`[{"total":5},{}]`, new([]*count), true},
		{`{"eu":{"total":5}}`, new(map[string]count), true},

		{`{"rows":5,"total":5}`, new(count), false},
		{`{"total":5,"ROWS":0}`, new(count), false},
		{`{"rows":null}`, new(*count), false},
		{`{"rows":3}`, &count{Rows: 3}, false},
		{`{"rows":0}`, &embedding{count: &count{}}, false},
		{`{"name":""}`, new(embedding), false},
		{`[{"total":5},{"rows":0}]`, new([]count), false},
		{`{"eu":{"total":5},"us":{"rows":0}}`, new(map[string]*count), false},
		{`{ }`, new(count), false},
		{`null`, new(count), false},
		{`[]`, new([]count), false},
		{`{"total":5}`, new(struct{}), false},
		{`{"total":0}`, new(map[string]int), false},
		{`{"total":5}`, new(any), false},
		{`{"total":5}`, new(raw), false},
		{`"0001-01-01T00:00:00Z"`, new(time.Time), false},
	} {
		err := Cipher{}.Unmarshal([]byte(c.json), c.into)
		if !c.refused {
			assert.NoError(t, err, "%s as %T", c.json, c.into)
		} else if assert.ErrorContains(t, err, "none of the fields", "%s as %T", c.json, c.into) {
			assert.NotContains(t, err.Error(), "total", "the value may be encrypted")
		}
	}
}
