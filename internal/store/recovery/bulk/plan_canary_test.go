package bulk_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func TestACanaryRestoresAsManyJobsAsItsPlanSays(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	for name, c := range map[string]struct {
		policy         tree.Option
		only           bool
		jobs, withOnly int
	}{
		"whole trees":            {tree.OnDead(tree.Wait), false, 20, 2},
		"only":                   {tree.OnDead(tree.Wait), true, 2, 2},
		"tolerant":               {tree.OnDead(tree.Proceed), false, 20, 10},
		"tolerant and only":      {tree.OnDead(tree.Proceed), true, 10, 10},
		"tolerant after a while": {tree.Tolerate(8), true, 10, 10},
	} {
		k.Exec(`DELETE FROM coppice.jobs; DELETE FROM coppice.dead_jobs; DELETE FROM coppice.results`)
		for range 3 {
			k.MustInsert(storetest.ParentOf(10, "parents", c.policy))
			k.Kill(w, tree.DefaultQueue, 10)
		}
		spec := storetest.RetryAll()
		spec.Options.Only = c.only
		spec.Pace = 0.01
		spec.Canary = &bulk.Canary{Trees: 2, Within: 24 * time.Hour}
		plan, err := bulk.PlanCanary(t.Context(), pgdb.Of(k.Store), spec)
		require.NoError(t, err)
		require.Equal(t, []int{c.jobs, c.withOnly}, []int{plan.Jobs, plan.JobsWithOnly}, name)

		id := k.MustStartBulk(spec).ID
		restoredAnHourLater := func() int {
			advanceClock(k, id, time.Hour)
			return int(k.RunBulk(id).Jobs)
		}
		restoredAnHourLater()
		restoredAnHourLater()
		require.Equal(t, c.jobs, restoredAnHourLater(), name)
		if name == "only" {
			k.CompleteNext(w, tree.DefaultQueue, 2)
			require.Equal(t, 3, restoredAnHourLater(), "the rest of the tree follows at the pace")
		}
	}
}
