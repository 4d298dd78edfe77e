//go:build unix

package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestRerunPrintsEachFindingOnceAndCanBeStrict(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFeeders(t)
	f.define("orders", "extract", "load extract")
	root := f.start("orders", 1).String()
	f.drain("orders")
	for _, selection := range []string{root, "--where schedule=orders", root + " --downstream"} {
		command := "tree rerun --skip extract --allow absent_input " + selection
		plan := f.runWords(command + " --dry-run")
		require.Equal(t, 1, strings.Count(plan.ok()+plan.err, "without the result"), plan.out)
		f.runWords(command+" --strict --yes").fails(exitFailed, "without the result of extract")
	}
	require.Zero(t, f.jobs.QueryInt(`SELECT count(*) FROM coppice.jobs`))
	f.schedule("pause orders --yes").ok()
	require.Contains(t, f.runWords("tree rerun --dry-run "+root).ok(), "coppice schedule resume orders")
}
