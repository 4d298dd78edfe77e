package deadletter

import (
	"encoding/json"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// eachNewField calls check with a T for each exported field that release 0.1.0 lacks, in which only that field is set.
func eachNewField[T any](t *testing.T, check func(name string, value T)) {
	t.Helper()
	released, err := os.ReadFile("../../../tests/compat/testdata/0.1.0/api.txt")
	require.NoError(t, err)
	for field := range reflect.TypeFor[T]().Fields() {
		if !field.IsExported() || strings.Contains(string(released), "store."+reflect.TypeFor[T]().Name()+"."+field.Name+": field") {
			continue
		}
		var value T
		target := reflect.ValueOf(&value).Elem().FieldByIndex(field.Index)
		require.True(t, slices.ContainsFunc([]string{`true`, `1`, `"2020-01-01T00:00:00Z"`, `[1]`, `["a"]`}, func(sample string) bool {
			return json.Unmarshal([]byte(sample), target.Addr().Interface()) == nil
		}), "add a sample for %s", field.Name)
		check(field.Name, value)
	}
}

func TestEveryFilterFieldThatTheFirstReleaseLacksIsGuarded(t *testing.T) {
	t.Parallel()
	assert.False(t, (&DeadFilter{Queue: "q", Tags: []string{"t"}, All: true}).hasNewFields())
	eachNewField(t, func(name string, f DeadFilter) {
		assert.True(t, f.hasNewFields(), "release 0.1.0 would ignore %s, and delete too much", name)
		field, _ := reflect.TypeFor[DeadFilter]().FieldByName(name)
		if field.Type.Kind() == reflect.Slice && strings.HasSuffix(field.Tag.Get("json"), "omitzero") {
			reflect.ValueOf(&f).Elem().FieldByName(name).SetLen(0)
			assert.True(t, f.hasNewFields(), "an empty %s matches nothing", name)
		}
	})
}

func TestEveryOptionThatTheFirstReleaseLacksIsGuarded(t *testing.T) {
	t.Parallel()
	eachNewField(t, func(name string, o RestoreOptions) {
		if o.AllowUndone || o.Strict || o.SupersededBy != "" { // package bulk reserves the operation instead
			return
		}
		stored, err := EncodeOptions(o)
		require.NoError(t, err)
		assert.Error(t, json.Unmarshal(stored, new(RestoreOptions)), "release 0.1.0 would ignore %s", name)
	})
}
