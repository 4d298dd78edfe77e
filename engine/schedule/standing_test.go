package schedule_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/waits"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// requireAllOutdated compares the outdated steps, including those that inherit.
func (r *repairs) requireAllOutdated(want string) {
	r.t.Helper()
	db := pgdb.Of(r.client.Store())
	found, err := standing.ReadOutdated(r.t.Context(), db, db.Autocommit())
	require.NoError(r.t, err)
	require.ElementsMatch(r.t, strings.Fields(want), pgdb.Column(found.Steps, func(s *standing.OutdatedStep) string { return s.Step + s.Period[9:] }))
}

// rerunDay reruns the first day of a schedule, and returns how many steps that outdates.
func (r *repairs) rerunDay(name, from string, skip ...string) int64 {
	r.t.Helper()
	out, err := r.client.Store().RerunTree(r.t.Context(), r.tree(name, 1), store.RerunOptions{FromKey: from, Skip: skip}, ann())
	require.NoError(r.t, err)
	return out.Outdates
}

func (r *repairs) cancelDay(name string) {
	r.t.Helper()
	r.succeeds(r.client.Cancel(r.t.Context(), r.tree(name, 1), engine.ScopeTree, ann()))
}

// accept returns how many steps it has accepted.
func (r *repairs) accept(o waits.WaiveOptions) int {
	r.t.Helper()
	o.Outdated = true
	out, err := r.applyWaiver(o, storetest.Actor())
	require.NoError(r.t, err)
	return out.Steps.Steps
}

func (r *repairs) jobOfStep(name, step string) tree.ID {
	return column[tree.ID](r.fixture, `SELECT job_id FROM coppice.period_steps WHERE root_id = $1 AND name = $2`, int64(r.tree(name, 1)), step)[0]
}

// expireRuns removes the history, and then the records that nothing needs.
func (r *repairs) expireRuns() {
	r.t.Helper()
	r.expire()
	r.exec(`UPDATE coppice.period_runs SET due_at = now()`)
	_, _, err := period.Purge(r.t.Context(), pgdb.Of(r.client.Store()), 0)
	require.NoError(r.t, err)
}

func TestAStepThatAnOldTreeLacksStands(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	// The first day runs again after s has gained two steps, and then its first tree is rerun.
	rerunOldTree := func(r *repairs, steps ...string) {
		r.pipeline("rates", "list")
		r.nights(1)
		old := r.tree("s", 1)
		r.pipeline("s", "fetch", "load fetch", "tidy", "check load", "convert rates:list")
		r.repeatMarch("s", 1, 1, "")
		r.work()
		r.pipeline("s", steps...)
		r.done = nil
		r.succeeds(r.client.Store().RerunTree(r.t.Context(), old, store.RerunOptions{}, ann()))
		r.work()
		r.requireDone("fetch1<load1 tidy1")
	}
	all := []string{"fetch", "load fetch", "tidy", "check load", "convert rates:list"}
	repairScenarios(t, map[string]func(*repairs){
		"and is outdated by its inputs": func(r *repairs) {
			rerunOldTree(r, all...)
			r.requireAllOutdated("check1")
			r.rerunDay("rates", "")
			r.work()
			r.requireDone("list1")
			r.requireAllOutdated("check1 convert1")
			r.repair(ofDays("s", 1, 1), "check1 convert1")
			r.requireAllOutdated("")
		},
		"also after another rerun, until it is accepted": func(r *repairs) {
			rerunOldTree(r, all...)
			r.rerunDay("s", "tidy")
			r.work()
			r.requireAllOutdated("check1")
			require.Equal(r.t, 1, r.accept(waits.WaiveOptions{Job: r.jobOfStep("s", "check")}))
			r.requireAllOutdated("")
		},
		"unless the definition has lost it again": func(r *repairs) {
			rerunOldTree(r, all[:3]...)
			r.requireAllOutdated("")
		},
	})
}

func TestTheLastRealCompletionStands(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	const state = `SELECT state || ' ' || missing FROM coppice.periods WHERE schedule = 's'`
	repairScenarios(t, map[string]func(*repairs){
		"when a rerun is cancelled before it starts": func(r *repairs) {
			r.pipeline("a", "week s:load:-1d", "all s::-1d")
			r.nights(1)
			good := r.tree("s", 1)
			for _, from := range []string{"", "load"} {
				r.rerunDay("s", from)
				r.requireAllOutdated("week1 all1")
				r.cancelDay("s")
				r.requireAllOutdated("")
				require.Equal(r.t, good, r.tree("s", 1))
				require.Equal(r.t, "completed false", r.jobs.QueryText(state))
			}
			r.requireNight(2, "week2 all2")
			r.repair(r.fromLoad(), "load1 week1 all1 week2 all2")
		},
		"but not for the rest of a repair": func(r *repairs) {
			r.chain()
			r.nights(1)
			id := r.start(r.plan(r.fromLoad(), "load1 sum1 mail1 copy1"))
			for range 3 {
				r.succeeds(bulk.Step(r.t.Context(), pgdb.Of(r.client.Store()), id))
			}
			r.cancelDay("export")
			r.cancelDay("s")
			r.work()
			r.requireDone("")
			require.Equal(r.t, "cancelled true", r.jobs.QueryText(state))
		},
		"but not after a repeat has failed": func(r *repairs) {
			r.pipeline("a", "week s:load:-1d", "other s:tidy:-1d")
			r.nights(1)
			r.failing = "fetch1"
			r.rerunDay("s", "fetch")
			r.work()
			r.cancelDay("s")
			require.Equal(r.t, "cancelled true", r.jobs.QueryText(state))
			r.requireAllOutdated("load1 week1")
			r.requireNight(2, "other2")
		},
		"and a copy does not remove the doubt": func(r *repairs) {
			r.pipeline("a", "week s:load:-1d")
			r.nights(1)
			good := r.tree("s", 1)
			r.failing = "load1"
			r.rerunDay("s", "load")
			r.work()
			r.cancelDay("s")
			r.succeeds(r.client.Store().RerunTree(r.t.Context(), good, store.RerunOptions{FromKey: "tidy"}, ann()))
			r.work()
			r.requireAllOutdated("week1")
			r.requireNight(2, "")
		},
		"when it is skipped, also without history": func(r *repairs) {
			r.chain()
			r.nights(1)
			r.rerunDay("report", "", "sum", "rates")
			r.work()
			r.expireRuns()
			r.requireAllOutdated("")
			r.succeeds(r.TriggerWith(r.t.Context(), "s", schedule.TriggerOptions{}, ann()))
			r.work()
			r.requireAllOutdated("sum1 mail1 copy1")
		},
	})
}

func TestOutdatedSpreads(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	repairScenarios(t, map[string]func(*repairs){
		"through after, needs, whole runs and previous": func(r *repairs) {
			r.chain()
			r.pipeline("books", "total report: previous")
			r.nights(1, 2)
			require.EqualValues(r.t, 5, r.rerunDay("s", "load"))
			r.nights(3)
			const all = "sum1 mail1 copy1 total1 total2 total3"
			r.requireAllOutdated(all)
			r.repair(ofDays("s", 1, 1), all)
			r.requireAllOutdated("")
		},
		"until its origin is accepted, which covers the repeat in progress": func(r *repairs) {
			r.chain()
			r.nights(1)
			r.rerunDay("s", "load")
			require.Zero(r.t, r.accept(waits.WaiveOptions{Schedule: "report"}))
			require.Equal(r.t, 3, r.accept(waits.WaiveOptions{Schedule: "s"}))
			r.work()
			r.rerunDay("s", "tidy")
			r.work()
			r.requireAllOutdated("")
			r.rerunDay("s", "load")
			r.requireAllOutdated("sum1 mail1 copy1")
		},
		"but not to a step that is accepted": func(r *repairs) {
			r.chain()
			r.nights(1)
			r.rerunDay("s", "load")
			r.work()
			r.accept(waits.WaiveOptions{Job: r.jobOfStep("report", "mail")})
			r.requireAllOutdated("sum1 copy1")
			r.accept(waits.WaiveOptions{Job: r.jobOfStep("export", "copy")})
			r.requireAllOutdated("sum1")
		},
		"from a skipped step, which no repair repeats unasked": func(r *repairs) {
			r.chain()
			r.nights(1)
			require.EqualValues(r.t, 3, r.rerunDay("s", "fetch", "load"))
			r.work()
			r.requireAllOutdated("load1 sum1 mail1 copy1")
			r.plan(ofDays("s", 1, 1), "")
			r.accept(waits.WaiveOptions{Schedule: "s"})
			r.rerunDay("s", "tidy", "load")
			r.work()
			r.requireAllOutdated("")
		},
	})
}
