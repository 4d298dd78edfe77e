//go:build unix

package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestAStepThatNeedsOutdatedWorkHasAWayOut(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFeeders(t)
	f.define("orders", "load")
	f.define("report", "total orders:load", "draw total")
	f.define("mail", "send report:draw")
	for i, way := range []func() []string{
		func() []string { return f.problems("unmet_need")[0].Command },
		func() []string {
			p := f.problems("unmet_need", "--queue", "report", "--queue", "mail")[0]
			require.NotContains(t, fmt.Sprint(p), "orders")
			return p.Command
		},
		func() []string { return strings.Fields(strings.Split(f.problems("unmet_need")[0].Text, `"`)[1])[1:] },
	} {
		orders := f.start("orders", i+1)
		f.start("report", i+1)
		f.drain("orders", "report")
		plan, err := f.store.PlanDownstream(t.Context(), store.DownstreamSpec{Tree: orders})
		require.NoError(t, err)
		started, err := f.store.StartDownstream(t.Context(), plan, storetest.Actor())
		require.NoError(t, err)
		_, err = bulk.Step(t.Context(), pgdb.Of(f.store), started.ID)
		require.NoError(t, err)
		cancelled := f.runWords(fmt.Sprint("bulk cancel --yes ", started.ID))
		cancelled.ok()
		require.Contains(t, cancelled.err, "Later runs then wait")
		mail := f.start("mail", i+1)
		f.drain("orders", "mail")
		require.Contains(t, f.needsOf(mail+1).Cause.Text, "was built on an old run of orders for 2025-03-0")
		f.follow(way())
		f.drain("report", "mail")
		require.Equal(t, tree.Completed, f.shownJob(mail.String()).State)
	}
}

func TestARunWithOtherParamsIsOutdatedAndRepaired(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFeeders(t)
	f.define("orders", "load")
	f.define("report", "total orders:load", "draw total", "other")
	_, err := schedule.ForStore(f.store, nil).Update(t.Context(), "report", func(def *schedule.Definition) error {
		def.Params = append(def.Params, schedule.Param{Name: "region", Default: new("all")})
		return nil
	}, storetest.Actor())
	require.NoError(t, err)
	orders := f.start("orders", 1)
	first := readJSON[view.ScheduleTrigger](f.schedule("trigger report --param day=2025-03-01 --param region=eu --yes --json")).Run.Job
	f.drain("orders", "report")
	rerun := fmt.Sprint("tree rerun --yes ", orders)
	for _, way := range []func() []string{
		func() []string { return f.needsOf(first + 1).Repair },
		func() []string { return f.problems("outdated_steps")[0].Command },
		func() []string { return f.problems("outdated_steps", "--queue", "report")[0].Command },
		func() []string { return strings.Fields("schedule waive orders --outdated --why fine") },
	} {
		require.Contains(t, f.runWords(rerun+" --dry-run").ok(), "outdates 2 steps")
		f.runWords(rerun).ok()
		f.drain("orders")
		require.Len(t, f.problems("outdated_steps"), 1)
		f.follow(way())
		f.drain("report")
		require.Empty(t, f.problems("outdated_steps"))
	}
	require.Equal(t, "eu eu eu eu", f.jobs.QueryText(`SELECT string_agg(args ->> 'region', ' ') FROM coppice.history WHERE queue = 'report' AND id = root_id`))
	plan := rerun + " --downstream --again --dry-run"
	require.Contains(t, f.runWords(plan).ok(), "with other params): total, draw\n")
	f.exec(`DELETE FROM {s}.history WHERE child_key = 'other'`)
	require.Contains(t, f.runWords(plan).ok(), "trigger it again with the same params")
}
