package schedule_test

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	rows "github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

const wholeChain = "load1<sum1<mail1 sum1<copy1"

func TestDownstreamRepeatsWhatWasBuiltOnAStep(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	repairScenarios(t, map[string]func(*repairs){
		"through spans, previous periods and whole pipelines": func(r *repairs) {
			r.pipeline("a", "total s:load previous", "trend s:load:-1d", "other s:tidy")
			r.pipeline("b", "all s:")
			r.nights(1, 2, 3)
			r.repair(r.fromLoad(), "load1<total1<total2<total3 load1<trend1 load1<trend2 load1<all1")
		},
		"in a diamond of pipelines that need each other, with and without history": func(r *repairs) {
			r.pipeline("s", "fetch", "load fetch", "tidy a:join")
			r.pipeline("a", "left s:load", "join left b:right")
			r.pipeline("b", "right a:left s:load")
			r.nights(1)
			r.repair(r.fromLoad(), "load1<left1<right1<join1<tidy1")
			r.expire()
			r.repair(r.fromLoad(), "load1<left1<right1<join1<tidy1")
		},
		"for every day of a filter, and only once": func(r *repairs) {
			r.pipeline("a", "trend s:load:-1d")
			r.nights(1, 2)
			spec := store.DownstreamSpec{Where: []string{"schedule=s"}, FromKey: "load"}
			r.repair(spec, "load1<trend1 load1<trend2 load2<trend2")
			r.plan(spec, "")
		},
		"for a backfill with the current steps, and a period that never ran": func(r *repairs) {
			r.pipeline("a", "sum s:load")
			r.nights(1, 3)
			r.pipeline("s", "load", "check load")
			spec := ofDays("s", 1, 3)
			spec.Rerun = true
			r.repair(spec, "load1<check1<load2<check2<load3<check3 load1<sum1 load3<sum3")
		},
		"only what is outdated after a plain rerun": func(r *repairs) {
			r.chain()
			r.nights(1)
			spec := r.fromLoad()
			b, err := r.Backfill(r.t.Context(), "s", schedule.BackfillOptions{From: march(1, 0), To: march(2, 0), Rerun: true, DryRun: true}, ann())
			require.NoError(r.t, err)
			plain, err := r.client.Store().RerunTree(r.t.Context(), spec.Tree, store.RerunOptions{FromKey: "load"}, ann())
			require.NoError(r.t, err)
			require.Equal(r.t, []int64{3, 3}, []int64{b.Outdates, plain.Outdates})
			r.work()
			r.requireDone("load1")
			r.plan(ofDays("s", 1, 1), "sum1 mail1 copy1")
			r.plan(ofDays("report", 1, 1), "sum1 mail1 copy1")
			r.repair(spec, "sum1<mail1 sum1<copy1")
			r.plan(spec, "")
			spec.Again = true
			r.plan(spec, wholeChain)
		},
		"without the steps after a skipped one": func(r *repairs) {
			r.chain()
			r.nights(1)
			for skip, text := range map[string]string{
				"report:mial": "the steps are rates, sum, mail", "mail": "PIPELINE:STEP", "raport:mail": "no such pipeline", "load": "starts from",
			} {
				_, err := r.client.Store().PlanDownstream(r.t.Context(), r.fromLoad(skip))
				require.ErrorContains(r.t, err, text)
			}
			for range 2 {
				spec := r.fromLoad("report:sum")
				r.slow = "load1"
				r.finish(r.start(r.plan(spec, "load1")))
				r.requireDone("")
				r.settle(r.running)
				r.work()
				r.requireDone("load1")
				r.requireOutdated("sum1")
				r.plan(spec, "")
				r.expire()
			}
			r.repair(r.fromLoad("export:copy", "report:mail"), "load1<sum1", "copy1")
		},
		"with the steps whose results have expired": func(r *repairs) {
			r.results = []string{"rates", "fetch"}
			r.chain()
			r.pipeline("a", "quote report:rates")
			r.nights(1)
			r.plan(r.fromLoad(), wholeChain)
			r.expire()
			r.repair(store.DownstreamSpec{Tree: r.tree("s", 1), FromKey: "tidy"}, "tidy1")
			_, err := r.client.Store().RerunTree(r.t.Context(), r.tree("s", 1), store.RerunOptions{FromKey: "load"}, ann())
			require.ErrorContains(r.t, err, "has expired")
			skipping := r.fromLoad("fetch", "report:rates")
			stopped := r.plan(skipping, "").Findings()[0]
			require.True(r.t, stopped.Stops)
			require.Contains(r.t, stopped.Text, "would run without the result of fetch (skipped)")
			skipping.Allow = tree.Allow{tree.FindingAbsentInput}
			r.plan(skipping, wholeChain)
			plan := r.repair(r.fromLoad(), wholeChain+" fetch1<load1 rates1<sum1 rates1<quote1")
			require.Equal(r.t, store.DownstreamStep{Name: "fetch", Why: "input"}, plan.Runs[0].Steps[0])
		},
		"in runs that are older than their needs": func(r *repairs) {
			r.pipeline("a", "trend", "mail trend", "other")
			r.pipeline("b", "total")
			r.nights(1, 2, 3)
			r.pipeline("a", "trend s:load:-1d", "mail trend", "other s:tidy")
			r.pipeline("b", "total s:load previous")
			r.repair(r.fromLoad(), "load1<trend1<mail1 load1<trend2<mail2 load1<total1<total2<total3")
			r.repair(store.DownstreamSpec{Tree: r.tree("s", 1), FromKey: "tidy"}, "tidy1<other1")
		},
		"after the file has changed": func(r *repairs) {
			r.chain()
			r.nights(1)
			r.pipeline("report", "extra", "rates extra", "sum rates s:load", "send sum")
			require.Contains(r.t, r.plan(r.fromLoad(), "load1").LeftOut[0].Detail, `no longer has the step "mail"`)
			r.plan(r.fromLoad("report:mail"), "load1 sum1 copy1")
			r.expire()
			r.repair(r.fromLoad(), "load1<sum1<send1 sum1<copy1")
		},
	})
}

func TestDownstreamMeetsUnfinishedRuns(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	all := dlq.Decision{Filter: dlq.Filter{All: true}}
	repairScenarios(t, map[string]func(*repairs){
		"a running step ends before it is repeated, and releases nothing": func(r *repairs) {
			r.chain()
			r.slow = "sum1"
			r.nights(1)
			id := r.start(r.plan(r.fromLoad(), "load1 sum1 mail1"))
			require.Contains(r.t, r.finish(id).Why, "is in progress")
			r.settle(r.running)
			r.runDue(r.Scheduler)
			r.requireDone("load1 sum1")
			r.finish(id)
			r.requireDone("sum1<mail1 sum1<copy1")
			r.requireOutdated()
		},
		"a run that waits for the repair is replaced": func(r *repairs) {
			r.pipeline("a", "left s:load", "join b:right")
			r.pipeline("b", "right a:left")
			r.failing = "right1"
			r.nights(1)
			r.failing = ""
			plan := r.repair(r.fromLoad(), "load1<left1<right1<join1")
			require.Equal(r.t, 1, plan.Runs[2].CancelledDeadLetters)
		},
		"a cancelled run is left out until it is named": func(r *repairs) {
			r.chain()
			r.failing = "mail1"
			r.nights(1)
			r.failing = ""
			r.succeeds(r.client.Cancel(r.t.Context(), r.tree("report", 1), engine.ScopeTree, ann()))
			left := r.repair(r.fromLoad(), "load1", "sum1").LeftOut[0]
			require.Contains(r.t, left.Detail, "backfill report --period "+left.Period+" --downstream")
			r.repair(store.DownstreamSpec{Schedule: "report", Periods: left.Period}, "sum1<mail1 sum1<copy1")
		},
		"a replaced run is not missing, and an operator's hold delays it": func(r *repairs) {
			r.pipeline("a", "sum s:load", "later unknown:step")
			r.nights(1)
			old := r.tree("a", 1)
			r.succeeds(r.client.Hold(r.t.Context(), old, engine.ScopeTree, ann()))
			id := r.start(r.plan(r.fromLoad(), "load1 sum1 later1"))
			require.Contains(r.t, r.finish(id).Why, "is held")
			r.succeeds(r.client.Release(r.t.Context(), old, engine.ScopeTree, ann()))
			r.finish(id)
			r.requireDone("load1<sum1")
			require.Empty(r.t, column[string](r.fixture, `SELECT schedule FROM coppice.periods WHERE missing`))
		},
		"a skip does not hide a failed step": func(r *repairs) {
			r.chain()
			r.failing = "mail1"
			r.nights(1)
			r.failing = ""
			left := r.repair(r.fromLoad("report:mail"), "load1", "sum1").LeftOut[0]
			r.repair(store.DownstreamSpec{Schedule: "report", Periods: left.Period}, "sum1<mail1 sum1<copy1")
		},
		"a period that was given up is left out": func(r *repairs) {
			r.chain()
			r.failing = "mail1"
			r.nights(1)
			r.failing = ""
			r.succeeds(r.giveUp("report", rows.GiveUpOptions{Missing: true}, storetest.Actor()))
			left := r.repair(r.fromLoad(), "load1", "sum1").LeftOut[0]
			require.Equal(r.t, dlq.RefusedGivenUp, left.Because)
			r.repair(store.DownstreamSpec{Schedule: "report", Periods: left.Period, Rerun: true}, "rates1<sum1<mail1 sum1<copy1")
		},
		"an operator's work needs consent, and a dismissed step a skip": func(r *repairs) {
			r.chain()
			r.failing = "copy1"
			r.nights(1)
			letters := dlq.New(r.client.Store())
			r.succeeds(letters.Complete(r.t.Context(), storetest.Actor(), all, json.RawMessage(`1`)))
			r.failing = "mail2"
			r.nights(2)
			r.succeeds(letters.Dismiss(r.t.Context(), storetest.Actor(), all))
			r.work()
			for range 2 {
				spec := r.fromLoad()
				require.Equal(r.t, dlq.RefusedOnceOnly, r.plan(spec, "load1 sum1 mail1").LeftOut[0].Because)
				spec.RepeatOnceOnly = true
				r.plan(spec, wholeChain)
				r.expire()
			}
			spec := store.DownstreamSpec{Tree: r.tree("s", 2), FromKey: "load"}
			require.Equal(r.t, dlq.RefusedDismissed, r.plan(spec, "load2").LeftOut[0].Because)
			spec.Skip = []string{"report:mail"}
			r.repair(spec, "load2<sum2<copy2")
		},
		"a second failure is one dead letter, and new ticks wait for its retry": func(r *repairs) {
			r.pipeline("a", "total s:load previous")
			r.nights(1)
			r.failing = "load1"
			id := r.start(r.plan(r.fromLoad(), "load1 total1"))
			r.nights(2)
			r.finish(id)
			dead := column[tree.ID](r.fixture, `SELECT id FROM coppice.dead_jobs`)
			require.Len(r.t, dead, 1)
			r.failing = ""
			r.jobs.MustRestore(deadletter.RestoreOptions{}, dead...)
			r.work()
			r.requireDone("load1<total1<total2")
			r.requireOutdated()
		},
		"a step that starts after the plan stays outdated": func(r *repairs) {
			r.pipeline("a", "total s:load previous")
			r.nights(1)
			spec := r.fromLoad()
			plan := r.plan(spec, "load1 total1")
			r.nights(2)
			r.finish(r.start(plan))
			r.requireDone("load1<total1")
			r.requireOutdated("total2")
			r.repair(spec, "total2")
		},
		"a cancelled operation leaves its rest to the same request": func(r *repairs) {
			r.chain()
			r.nights(1)
			spec := r.fromLoad()
			id := r.start(r.plan(spec, wholeChain))
			r.advance(id)
			r.plan(spec, "")
			r.advance(id)
			r.succeeds(bulk.Cancel(r.t.Context(), pgdb.Of(r.client.Store()), id, ann()))
			r.requireDone("load1 sum1 mail1")
			r.repair(spec, "copy1")
		},
		"a stalled run that is older than its needs is left out until it is named": func(r *repairs) {
			r.pipeline("a", "sum", "mail sum")
			r.failing = "mail1"
			r.nights(1)
			r.failing = ""
			r.pipeline("a", "sum s:load", "mail sum")
			left := r.repair(r.fromLoad(), "load1").LeftOut[0]
			r.repair(store.DownstreamSpec{Schedule: "a", Periods: left.Period, Rerun: true}, "sum1<mail1")
		},
		"a repair passes over a step that one has repeated and another has reused": func(r *repairs) {
			r.pipeline("a", "sum s:load", "other")
			r.nights(1)
			first := r.start(r.plan(r.fromLoad(), "load1 sum1"))
			r.advance(first)
			for _, step := range []string{"sum", "other"} {
				r.finish(r.start(r.plan(store.DownstreamSpec{Tree: r.tree("a", 1), FromKey: step}, step+"1")))
			}
			r.finish(first)
			r.requireDone("load1<sum1<other1")
		},
		"two repairs share their work": func(r *repairs) {
			r.pipeline("a", "both s:load s:tidy", "one s:tidy", "last both")
			r.pipeline("b", "copy a:both")
			r.nights(1)
			first := r.start(r.plan(r.fromLoad(), "load1 both1 last1 copy1"))
			second := r.start(r.plan(store.DownstreamSpec{Tree: r.tree("s", 1), FromKey: "tidy"}, "tidy1 both1 one1 last1 copy1"))
			r.finish(first)
			r.advance(second)
			r.finish(second)
			r.requireDone("load1<both1<last1 tidy1<both1<copy1 tidy1<one1")
			r.requireOutdated()
		},
	})
}
