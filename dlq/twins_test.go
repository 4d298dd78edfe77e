package dlq_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"reflect"
	"strconv"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/store/inspect/summary"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/causes"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/recovery/decision"
	"github.com/coppicehq/coppice/internal/store/recovery/downstream"
	"github.com/coppicehq/coppice/internal/store/recovery/rerun"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestTwinsHaveTheSameFields(t *testing.T) {
	t.Parallel()
	for _, pair := range [][2]any{ // the others are part of these
		{dlq.Breakdown{}, causes.Report{}},
		{dlq.Bulk{}, bulk.Bulk{}},
		{dlq.BulkSpec{}, bulk.Spec{}},
		{dlq.CanaryPlan{}, bulk.CanaryPlan{}},
		{dlq.Decision{}, decision.Request{}},
		{dlq.Deleted{}, deadletter.Deleted{}},
		{dlq.Dismissal{}, decision.Dismissed{}},
		{dlq.Edited{}, deadletter.Edited{}},
		{dlq.EditSpec{}, deadletter.EditSpec{}},
		{dlq.RefusedError{}, deadletter.RefusedError{}},
		{dlq.Status{}, summary.Status{}},
		{store.DownstreamRefusal{}, downstream.LeftOut{}},
		{store.JobEditSpec{}, deadletter.LiveEditSpec{}},
	} {
		public := reflect.TypeOf(pair[0])
		assert.Equal(t, shape(public.Name(), public), shape(public.Name(), reflect.TypeOf(pair[1])))
	}
}

// shape lists all that can be reached from a type through exported fields, with kinds and JSON names.
func shape(path string, t reflect.Type) []string {
	lines := []string{path + " " + t.Kind().String()}
	switch t.Kind() {
	case reflect.Map:
		return append(append(lines, shape(path+"[key]", t.Key())...), shape(path+"[]", t.Elem())...)
	case reflect.Pointer, reflect.Slice:
		return append(lines, shape(path+"[]", t.Elem())...)
	case reflect.Struct:
		for field := range t.Fields() {
			if field.Anonymous {
				lines = append(lines, shape(path, field.Type)...)
			} else if field.IsExported() {
				lines = append(lines, shape(path+"."+field.Name+"("+field.Tag.Get("json")+")", field.Type)...)
			}
		}
	}
	return lines
}

func TestRefusalsHaveTheValuesOfTheProtocols(t *testing.T) {
	t.Parallel()
	values := func(name string) map[string]string {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
		require.NoError(t, err)
		found := map[string]string{}
		for node := range ast.Preorder(file) {
			if spec, ok := node.(*ast.ValueSpec); ok && spec.Type != nil && types.ExprString(spec.Type) == "RefusedBecause" {
				found[spec.Names[0].Name] = types.ExprString(spec.Values[0])
			}
		}
		return found
	}
	want := values("../internal/store/recovery/deadletter/refusal.go")
	want["RefusedCutShort"] = strconv.Quote(string(rerun.RefusedCutShort))
	want["RefusedAbsentInput"] = strconv.Quote(string(tree.FindingAbsentInput))
	assert.Equal(t, want, values("refusal.go"))
}
