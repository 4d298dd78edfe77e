package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestTreeLimitIsSetShownAndRemoved(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	ids := f.addSmallTree()
	id, child := ids[0].String(), ids[4].String()
	require.Equal(t, "tree "+id+" would run 2 jobs at a time instead of any number of jobs; no changes made\n",
		f.run("tree", "limit", id, "--max", "2", "--dry-run").ok())
	require.Equal(t, view.TreeLimit{Tree: ids[0], MaxRunning: 2, Changed: true},
		readJSON[view.TreeLimit](f.run("tree", "limit", child, "--max", "2", "--json")))
	require.Contains(t, f.run("tree", "limit", id, "--max", "2").ok(), "(unchanged)")
	require.Contains(t, f.run("tree", "show", child).ok(), "; at most 2 running\n")
	require.Regexp(t, `max running:? +2 jobs of the tree`, f.run("job", "show", id).ok())
	require.Empty(t, readJSON[view.Job](f.run("job", "show", child, "--json")).Limit)
	require.Equal(t, "tree "+id+" runs any number of jobs instead of 2 jobs at a time\n", f.run("tree", "limit", id, "--none").ok())
	require.NotContains(t, f.run("tree", "show", id).ok(), "at most")
	f.run("tree", "limit", id).fails(2, "--max N (at least 1) or --none")
	f.run("tree", "cancel", id, "--yes").ok()
	f.run("tree", "limit", id, "--max", "1").fails(1, "is live")
}
