package sqlinsert_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/tree"
)

func TestOnceOnlyJobsAreTreatedAsInGo(t *testing.T) {
	t.Parallel()
	c := withHolders(t)
	accepted := []string{
		`"once": true`, `"once": true, "once_for": 0`, `"once": true, "dedup_key": "k"`, `"once": false, "children": []`,
		`"once_for": "1h", "dedup_key": "k"`, `"once_for": 90, "dedup_key": "k", "dedup_for": "2h"`, `"once_for": 0, "children": []`,
		`"children": [{"kind": "c", "key": "pay", "once": true}, {"kind": "c", "once_for": "1h", "dedup_key": "k"}]`,
		`"on_failure": {"kind":"f","args":{},"once":true}`,
	}
	refused := []string{
		`"once": "true"`, `"once": true, "children": []`, `"once": true, "open": "1h"`, `"once": true, "once_for": "1h", "dedup_key": "k"`,
		`"once_for": "1h"`, `"once_for": -1, "dedup_key": "k"`, `"once_for": "3651d", "dedup_key": "k"`,
		`"once_for": "1h", "dedup_key": "k", "children": [{"kind": "c"}]`,
		`"children": [{"kind": "coppice.signal", "wait_for": {"name": "go"}, "once": true}]`,
	}
	replacing := `"once_for": "1h", "dedup_key": "ready", "on_duplicate": "replace"`
	for _, fields := range slices.Concat(accepted, refused, []string{replacing}) {
		c.compareTree(`{"kind": "a", ` + fields + `}`)
	}
	require.Equal(t, map[string]int{"inserted": len(accepted), "invalid": len(refused), "replaced": 1}, c.outcomes)
}

func TestSiblingsForTheSameWorkAreTreatedAsInGo(t *testing.T) {
	t.Parallel()
	c := withHolders(t)
	c.MustInsert(tree.New(storetest.Task{}, tree.Dedup("paying"), tree.OnceFor(time.Hour)))
	const (
		pay  = `{"kind": "c", "once_for": "1h", "dedup_key": "k"}`
		skip = `{"kind": "c", "dedup_key": "k", "on_duplicate": "skip"}`
		paid = `{"kind": "c", "once_for": "1h", "dedup_key": "paying"}`
		row  = `{"kind": "c", "once": true, "args": {"a": 1, "b": 2}}`
	)
	step := func(key, children string) string {
		return `{"kind": "s", "key": "` + key + `", "children": [` + children + `]}`
	}
	accepted := []string{
		pay + "," + pay, skip + "," + skip, pay + "," + skip, paid + "," + pay,
		`{"kind": "s", "dedup_key": "ready", "on_duplicate": "skip", "children": [` + skip + `]},` + skip,
		step("a", row) + "," + step("b", row), `{"kind": "c", "key": "a", "once": true}, {"kind": "c", "key": "b", "once": true}`,
	}
	invalid := []string{skip + "," + pay, row + "," + row, step("a", row+`, {"kind": "c", "once": true, "key": "2", "args": {"b": 2, "a": 1}}`)}
	held := []string{paid, pay + `, {"kind": "c", "once_for": "1h", "dedup_key": "ready"}`}
	for _, children := range slices.Concat(accepted, invalid, held) {
		c.compareTree(`{"kind": "a", "children": [` + children + `]}`)
	}
	require.Equal(t, map[string]int{"inserted": len(accepted), "invalid": len(invalid), "held": len(held)}, c.outcomes)
}
