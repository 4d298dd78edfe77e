package enginetest_test

import (
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine/enginetest"
	"github.com/coppicehq/coppice/tree"
)

// A new field of tree.Spec fails this until read.go reads its column.
func TestEveryFieldOfASpecIsReadFromTheStoredJob(t *testing.T) {
	t.Parallel()
	env := enginetest.New(t, nil, enginetest.Config{})
	samples := map[reflect.Type]any{}
	for _, v := range []any{
		true, 3, 0.5, "word", time.Hour, new(time.Hour), time.Now().Add(time.Hour), new(tree.Backoff{}.WithDefaults()),
		[]string{"tag"},
		map[string]string{"key": "value"},
		tree.Proceed, tree.LostDeadLetter,
	} {
		samples[reflect.TypeOf(v)] = v
	}
	noStoredOption := []string{"Parent", "Root", "Depth", "Children", "Finalizes", "Kind", "Args", "OnDuplicate"}
	for field := range reflect.TypeFor[tree.Spec]().Fields() {
		if !field.IsExported() || slices.Contains(noStoredOption, field.Name) {
			continue
		}
		if field.Name == "SkipOnTimeout" { // only a signal step may have it
			step := env.Insert(t, tree.WaitFor("ok", time.Hour, tree.SkipOnTimeout()))
			require.True(t, env.Tree(t, step).Options.SkipOnTimeout)
			continue
		}
		require.Contains(t, samples, field.Type, "add a sample for %s", field.Name)
		option := func(s *tree.Spec) {
			reflect.ValueOf(s).Elem().FieldByIndex(field.Index).Set(reflect.ValueOf(samples[field.Type]))
		}
		args := task{field.Index[0]}
		node := tree.New(args, option)
		if field.Name == "ChildKey" {
			node = tree.New(Album{}).Add(node)
		}
		if field.Name == "DedupFor" || field.Name == "OnceFor" {
			node = node.With(tree.DedupByArgs())
		}
		env.Insert(t, node)
		env.Jobs(t).RequireOne(t, enginetest.Like(args, option))
	}
}
