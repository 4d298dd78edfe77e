package cli

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/store"
)

func TestTreeListNamesTheHoldOfAStalledTree(t *testing.T) {
	t.Parallel()
	var r store.TreeRow
	r.StalledAt, r.StalledBy = new(time.Now()), 7
	require.NotContains(t, treeNote(r), "held")
	r.Held = true
	require.Regexp(t, `^held; stalled for \S+ by dead letter 7`, treeNote(r))
}
