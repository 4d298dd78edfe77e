package schedule_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestABackfillPassesTheGate(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	strict := schedule.BackfillOptions{Periods: "2099-03-01..2099-03-02", Rerun: true, Strict: true}
	requireRefused := func(b *backfills, o schedule.BackfillOptions, want tree.FindingCode) {
		plan, err := b.Backfill(b.t.Context(), "s", o, ann())
		require.ErrorIs(b.t, err, tree.ErrStrict)
		require.Equal(b.t, []tree.FindingCode{want}, pgdb.Column(plan.Findings(), func(f tree.Finding) tree.FindingCode { return f.Code }))
		require.Nil(b.t, b.get().Backfill)
	}
	backfillScenarios(t, map[string]func(*backfills){
		"an ordinary one has no finding": func(b *backfills) {
			b.loseNight(1)
			b.at(march(2, 9))
			b.begin(schedule.BackfillOptions{Missing: true, Strict: true})
			b.requireWork("mail 01", "load 02", "mail 02")
			b.begin(strict)
			b.requireWork("load 01", "mail 01", "load 02", "mail 02")
		},
		"a run that is unfinished, and then cancelled": func(b *backfills) {
			b.at(march(1, 4))
			requireRefused(b, strict, tree.FindingPending)
			b.jobs.MustCancel(b.get().Last.JobID, engine.ScopeTree)
			requireRefused(b, strict, tree.FindingDecided)
		},
		"a skipped input": func(b *backfills) {
			b.runNight(1)
			o := strict
			o.Skip, o.Strict = "load", false
			_, err := b.Backfill(b.t.Context(), "s", o, ann())
			require.ErrorIs(b.t, err, tree.ErrStopped)
			o.Allow, o.Strict = "absent_input", true
			requireRefused(b, o, tree.FindingAbsentInput)
		},
		"a period is left out": func(b *backfills) {
			b.runNight(2, "mail")
			_, err := b.Backfill(b.t.Context(), "s", schedule.BackfillOptions{Missing: true, Strict: true}, ann())
			require.ErrorIs(b.t, err, tree.ErrStrict)
			require.ErrorContains(b.t, err, "left out: 2099-03-02; no changes made")
			_, err = b.client.Store().PlanDownstream(b.t.Context(), store.DownstreamSpec{Schedule: "s", Missing: true, Strict: true})
			require.ErrorContains(b.t, err, "left out: 2099-03-02; no changes made")
			b.requireWork()
		},
		"a strict trigger that is skipped leaves no record": func(b *backfills) {
			b.at(march(1, 4))
			b.at(march(2, 4))
			_, err := b.TriggerWith(b.t.Context(), "s", schedule.TriggerOptions{Strict: true}, ann())
			require.ErrorIs(b.t, err, tree.ErrStrict)
			require.ErrorContains(b.t, err, "skipped (overlap)")
			require.Zero(b.t, b.jobs.QueryInt(`SELECT count(*) FROM coppice.schedule_runs WHERE cause = 'trigger'`))
		},
		"a completed period is not left out": func(b *backfills) {
			b.runNight(2)
			b.begin(schedule.BackfillOptions{Periods: strict.Periods, Strict: true})
			b.requireWork("load 01", "mail 01")
		},
		"a missing period in another unit is": func(b *backfills) {
			b.at(march(1, 9))
			b.redefine(func(def *schedule.Definition) { def.Params = []schedule.Param{{Name: "hour", Time: "-1h"}} })
			_, err := b.Backfill(b.t.Context(), "s", schedule.BackfillOptions{Missing: true, Strict: true}, ann())
			require.ErrorContains(b.t, err, "left out: 1 missing period in another unit")
		},
		"a finding at a period's turn": func(b *backfills) {
			b.at(march(2, 9))
			b.begin(strict)
			b.jobs.MustCancel(b.triggerMarch("s", 2, "").JobID, engine.ScopeTree)
			b.requireWork("load 01", "mail 01")
			require.EqualValues(b.t, 1, b.get().Backfill.Omitted)
			require.Contains(b.t, b.get().Backfill.Warning, "the finding decided has stopped 2099-03-02 when it was to start")
		},
	})
}
