package schedule_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/waits"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
)

// requireNight compares the steps that run on a day, besides those of s.
func (r *repairs) requireNight(day int, want string) {
	r.t.Helper()
	r.done = nil
	r.at(march(day, 4))
	r.work()
	suffix := march(day, 4).Format("2 ")
	r.requireDone("fetch" + suffix + "load" + suffix + "tidy" + suffix + want)
}

// cancelRepair cancels a repair after its first run.
func (r *repairs) cancelRepair(spec store.DownstreamSpec, plan string) {
	r.t.Helper()
	id := r.start(r.plan(spec, plan))
	r.advance(id)
	r.succeeds(bulk.Cancel(r.t.Context(), pgdb.Of(r.client.Store()), id, ann()))
}

// cancelRepairOfTotals leaves three totals built on the old load of the first day, and the fourth waiting.
func (r *repairs) cancelRepairOfTotals() {
	r.t.Helper()
	r.pipeline("a", "total s:load previous")
	r.nights(1, 2, 3)
	r.cancelRepair(r.fromLoad(), "load1 total1 total2 total3")
	r.requireNight(4, "")
	r.requireAllOutdated("total1 total2 total3")
}

func TestOutdatedWorkDoesNotStopTheNextNight(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	rerun := func(r *repairs) {
		r.succeeds(r.client.Store().RerunTree(r.t.Context(), r.tree("s", 1), store.RerunOptions{}, ann()))
	}
	after := func(outdate func(*repairs)) func(*repairs) {
		return func(r *repairs) {
			r.pipeline("a", "total s:load previous")
			r.nights(1)
			outdate(r)
			r.work()
			r.requireNight(2, "total2")
			r.requireOutdated("total1")
			r.plan(ofDays("s", 1, 1), "total1 total2")
		}
	}
	repairScenarios(t, map[string]func(*repairs){
		"after a plain rerun": after(rerun),
		"after a repair skipped it": after(func(r *repairs) {
			r.finish(r.start(r.plan(r.fromLoad("a:total"), "load1")))
		}),
		"after a rerun that follows an accepted repair": after(func(r *repairs) {
			r.cancelRepair(r.fromLoad(), "load1 total1")
			r.work()
			r.succeeds(r.applyWaiver(waits.WaiveOptions{Schedule: "s", Outdated: true}, storetest.Actor()))
			rerun(r)
		}),
	})
}

// The load completes after the waiver, but meets no need, since its repair is pending. A release that did not note that load would
// be taken back by the next check, again and again.
func TestAWaivedStepStaysReleasedAlthoughNewerWorkMeetsNoNeed(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	repairScenarios(t, map[string]func(*repairs){
		"before a repair": func(r *repairs) {
			r.pipeline("a", "rates", "sum rates s:load")
			r.at(march(1, 4))
			r.succeeds(r.applyWaiver(waits.WaiveOptions{Schedule: "s"}, storetest.Actor()))
			r.slow = "rates1"
			r.work()
			id := r.start(r.plan(r.fromLoad(), "load1"))
			r.completeSlowStep()
			require.Contains(r.t, r.done, "sum1")
			r.finish(id)
			r.requireOutdated("sum1")
		},
	})
}

func TestWorkThatARepairLeftBehindMeetsNoNeed(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	repairScenarios(t, map[string]func(*repairs){
		"until a cancelled repair is repeated": func(r *repairs) {
			r.cancelRepairOfTotals()
			r.finish(r.start(r.plan(ofDays("s", 1, 1), "total1 total2 total3")))
			r.requireDone("total1<total2<total3<total4")
			r.requireOutdated()
		},
		"until it is accepted": func(r *repairs) {
			r.cancelRepairOfTotals()
			r.succeeds(r.applyWaiver(waits.WaiveOptions{Schedule: "s", Outdated: true}, storetest.Actor()))
			r.work()
			r.requireDone("total4")
			r.requireOutdated()
		},
		"unless the need is waived": func(r *repairs) {
			r.cancelRepairOfTotals()
			r.succeeds(r.applyWaiver(waits.WaiveOptions{Schedule: "a"}, storetest.Actor()))
			r.requireNight(5, "total4<total5")
			r.requireAllOutdated("total1 total2 total3")
		},
		"nor do the steps after it or its run, even without history": func(r *repairs) {
			r.pipeline("a", "rates", "sum rates s:load", "draw sum", "mail draw")
			r.pipeline("b", "copy a:mail:-1d", "all a::-1d", "quote a:rates:-1d")
			r.nights(1)
			r.cancelRepair(r.fromLoad(), "load1 sum1 draw1 mail1 copy1 all1")
			r.work()
			r.expire()
			r.requireNight(2, "rates2 sum2 draw2 mail2 quote2")
		},
		"until the rerun that outdated it is cancelled unstarted": func(r *repairs) {
			r.pipeline("a", "total s:load previous")
			r.nights(1)
			r.failing = "fetch1"
			r.cancelRepair(store.DownstreamSpec{Tree: r.tree("s", 1), FromKey: "fetch"}, "fetch1 load1 total1")
			r.work()
			r.requireNight(2, "")
			r.succeeds(r.client.Cancel(r.t.Context(), r.tree("s", 1), engine.ScopeTree, ann()))
			r.work()
			r.requireDone("total2")
		},
		"after a repair has refused runs": func(r *repairs) {
			r.pipeline("a", "sum s:load")
			r.pipeline("b", "copy a:sum")
			r.pipeline("c", "send b:copy")
			r.nights(1)
			id := r.start(r.plan(r.fromLoad(), "load1 sum1 copy1 send1"))
			r.exec(`UPDATE coppice.period_runs SET undo_failed = true WHERE schedule IN ('a', 'b')`)
			require.Len(r.t, r.finish(id).Refusals, 2)
			r.requireDone("load1")
			r.requireAllOutdated("sum1 copy1")
		},
	})
}
