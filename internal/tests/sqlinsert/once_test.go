package sqlinsert_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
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
