//go:build unix

package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func TestDownstreamRunsOnTheHomeNodeOfACluster(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	c := newActionCluster(t)
	home := c.nodes[0]
	scheduler := schedule.ForStore(home.Store, nil)
	run := func(format string, args ...any) result { return c.run(strings.Fields(fmt.Sprintf(format, args...))...) }
	work := func() {
		for range 2 {
			_, err := scheduler.RunDue(t.Context())
			require.NoError(t, err)
			home.FinishAll(home.Worker(), tree.DefaultQueue)
		}
	}
	for name, options := range map[string][]tree.Option{"up": nil, "down": {tree.Needs(tree.Need{Schedule: "up", Step: "a"})}} {
		job := tree.New(storetest.Task{}).Add(tree.New(storetest.Task{}, tree.Key("a")).With(options...),
			tree.New(storetest.Task{}, tree.Key("b"), tree.After("a")), tree.New(storetest.Task{}, tree.Key("c"), tree.After("a")))
		def := schedule.Definition{Name: name, Cron: "@daily", Job: job, Params: []schedule.Param{{Name: "day", Date: "-1d"}}}
		_, err := scheduler.Create(t.Context(), def, storetest.Actor())
		require.NoError(t, err)
		run("schedule pause %s --yes", name).ok()
		run("schedule trigger %s --param day=2025-03-02", name).ok()
	}
	work()
	const backfill = "schedule backfill up --period 2025-03-02 --downstream"
	root := readJSON[view.Downstream](run(backfill + " --rerun --dry-run --json")).Runs[0].Tree
	require.Contains(t, run("schedule backfill up --period 2025-04-01..2025-04-30 --downstream --dry-run").ok(), "In all: 90 steps in 30 runs")
	plain := run("tree rerun %d --skip b,c --dry-run", root).ok()
	require.Contains(t, plain, "It skips b, c.")
	require.Contains(t, plain, "outdates 3 steps of other runs; --downstream")
	require.Contains(t, run("tree rerun %d --downstream --skip down:b,down:c --allow paused --dry-run", root).ok(), "down 2025-03-02: a; skips b, c")
	for _, flags := range []string{"", "--yes --canary 1", "--yes --skip down:d", "--yes --skip b,"} {
		require.Equal(t, 2, run("tree rerun %d --downstream %s", root, flags).code, flags)
	}

	for _, command := range []string{fmt.Sprintf("tree rerun %d --from a --downstream", root), backfill + " --rerun"} {
		done := readJSON[view.Downstream](run("%s --allow paused --yes --json", command))
		require.EqualValues(t, 6, done.Steps)
		work()
		require.Contains(t, run("bulk show %d", done.Bulk.ID).ok(), "2 completed")
		require.Contains(t, run(backfill).ok(), "nothing to repeat")
	}
}
