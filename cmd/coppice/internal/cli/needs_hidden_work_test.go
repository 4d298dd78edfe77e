//go:build unix

package cli

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
)

func TestStatusReportsWhatAPausedRepairLeavesOutdated(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFeeders(t)
	f.define("orders", "load")
	f.define("report", "total orders:load")
	root := f.start("orders", 1)
	f.start("report", 1)
	f.drain("orders", "report")
	plan, err := f.store.PlanDownstream(t.Context(), store.DownstreamSpec{Tree: root})
	require.NoError(t, err)
	started, err := f.store.StartDownstream(t.Context(), plan, storetest.Actor())
	require.NoError(t, err)
	_, err = bulk.Step(t.Context(), pgdb.Of(f.store), started.ID)
	require.NoError(t, err)
	f.runWords(fmt.Sprint("bulk pause ", started.ID)).ok()
	problems := f.problems("outdated_steps")
	require.Len(t, problems, 1)
	f.run(problems[0].Command...).ok()
	require.Empty(t, f.problems("outdated_steps"))
}

func TestRetryOfAnOptionalStepOutdatesTheStepsThatWentOnWithoutIt(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	d := newServedDir(t, yearlyPeriodsHeader+`  extra: {optional: true, command: [sh, do, extra]}
  branch: {if: extra, needs: [previous], command: [sh, do, branch]}
  last: {after: extra, command: [sh, do, last]}
  other: {command: [sh, do, other]}
`)
	rerun := func() string { return "tree rerun --yes " + d.column("SELECT root_id FROM {s}.periods") }
	do := func(command, broken, ran, outdated string) {
		t.Helper()
		d.write("broken", broken)
		d.runWords(command).ok()
		d.serveFile()
		d.ran(ran)
		require.Equal(t, outdated, d.outdatedSteps(), command)
	}
	d.serveFile()
	do("schedule trigger p --param day=2025-01-01", "extra", "extra last other", "")
	do("dlq retry --all --yes", "", "extra", "branch last")
	do(rerun()+" --from other", "", "other", "branch last")
	do("schedule backfill p --period 2025-01-01 --downstream --yes", "", "branch last", "")

	do(rerun(), "extra", "extra last other", "branch")
	do(rerun()+" --from other", "", "extra other", "branch last")
	d.runWords("schedule waive p --outdated --why fine --yes").ok()
	do(rerun()+" --from other", "", "other", "")
}
