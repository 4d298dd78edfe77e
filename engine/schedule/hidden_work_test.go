package schedule_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func (b *backfills) claimKind(kind string) *claim.Claim {
	b.t.Helper()
	request := storetest.ClaimRequest(b.worker, "default", 1)
	request.WorkKinds = []string{kind}
	request.FinalizeKinds = []string{kind}
	claimed, err := storetest.Claim(b.t.Context(), b.jobs, request)
	require.NoError(b.t, err)
	require.Len(b.t, claimed.Jobs, 1)
	return &claimed.Jobs[0]
}

func (b *backfills) completeKinds(kinds ...string) {
	for _, kind := range kinds {
		b.jobs.MustSettle(b.worker, storetest.Completed(b.claimKind(kind)))
	}
}

func TestABackfillSeesWorkThatNoStepShows(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	backfillScenarios(t, map[string]func(*backfills){
		"the root had fanned out, and its jobs have expired": func(b *backfills) {
			b.redefine(func(def *schedule.Definition) { def.Document = []byte(`{"kind": "night"}`) })
			b.at(march(1, 4))
			children := b.jobs.MustFanOut(tree.New(note{}), tree.New(note{}))
			b.succeeds(enqueue.FanOut(b.t.Context(), pgdb.Of(b.jobs), b.worker, b.claimKind("night").Fence, children))
			b.completeKinds("note")
			b.endLast()
			b.at(march(2, 4))
			b.endLast()
			b.forgetJobs()
			plan := b.begin(schedule.BackfillOptions{Missing: true, DryRun: true})
			require.Equal(b.t, "2099-03-02", plan.Periods)
			require.Equal(b.t, "2099-03-01", plan.PartlyDone)
		},
		"a program without the keys inserted the run": func(b *backfills) {
			keyless := b.client.Inserter
			b.useKeys("a")
			b.redefine(func(def *schedule.Definition) {
				def.Document = atFour().Document
				def.Params = atFour().Params
			})
			b.at(march(2, 9))
			for day, region := range map[int]string{1: "eu", 2: "us", 3: "eu"} {
				b.insertRun(keyless, day, region, tree.DefaultQueue)
				b.completeKinds("s:load", "pipeline:s")
			}
			b.at(march(3, 9))
			b.at(march(4, 9))
			b.requireMissingDays("02", "03", "04")
		},
		"the encrypted trigger has no period, as after an upgrade": func(b *backfills) {
			b.useKeys("a")
			b.at(march(1, 9))
			b.triggerDay("01")
			b.completeKinds("load", "mail", "night")
			b.exec(`UPDATE coppice.period_runs SET kind = NULL, starts_at = NULL, position = NULL, value = NULL;
				UPDATE coppice.periods SET state = 'skipped', reason = 'missed', root_id = NULL`)
			require.Contains(b.t, fmt.Sprint(b.begin(schedule.BackfillOptions{Missing: true}).Findings()), "for 2099-03-01, which tree")
			require.Zero(b.t, b.runDue(b.Scheduler))
			b.requireMissingDays()
		},
	})
}
