package schedule_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/waits"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	rows "github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func (f *fixture) triggerMarch(name string, day int, overlap schedule.OverlapPolicy) schedule.Run {
	f.t.Helper()
	o := schedule.TriggerOptions{Overlap: overlap, Params: map[string]string{"day": march(day, 0).Format(time.DateOnly)}, Allow: tree.Allow{tree.FindingPending}}
	run, err := f.TriggerWith(f.t.Context(), name, o, ann())
	require.NoError(f.t, err)
	return run
}

func (f *fixture) repeatMarch(name string, first, last int, skip string) {
	f.t.Helper()
	o := schedule.BackfillOptions{From: march(first, 0), To: march(last, 12), Rerun: true, Pace: 1000, Skip: skip, Allow: "pending"}
	f.succeeds(f.Backfill(f.t.Context(), name, o, ann()))
}

func (f *fixture) requirePendingWork(name string, day int, want ...standing.PendingSource) {
	f.t.Helper()
	db := pgdb.Of(f.client.Store())
	p := period.Named(period.ByDate, march(day, 0).Format(time.DateOnly))
	found, err := standing.ReadPending(f.t.Context(), db, db.Autocommit(), []string{name}, []period.Period{p})
	require.NoError(f.t, err)
	require.ElementsMatch(f.t, want, pgdb.Column(found[0], func(w standing.PendingWork) standing.PendingSource { return w.Source }))
}

func TestAWaitingRunIsInProgressForItsOwnPeriod(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	tests := map[string]func(*neighbors){
		"a queued trigger holds back neither ticks nor the backfill that the run needs": func(n *neighbors) {
			n.add("s", schedule.Definition{Missed: schedule.MissedSkip}, stepNamed("sum", `"needs": [{"previous": true}]`), stepNamed("other"))
			n.runNights(1, 1)
			n.runNights(3, 3)
			waiting, err := rows.WaitingRunsOf(n.t.Context(), pgdb.Of(n.client.Store()), "s", nil)
			require.NoError(n.t, err)
			require.Equal(n.t, []tree.ID{n.rootOf("s", 3)}, waiting)
			n.triggerMarch("s", 3, schedule.OverlapQueue)
			n.requirePendingWork("s", 3, standing.PendingRun, standing.PendingTrigger)
			n.runNights(4, 4)
			n.repeatMarch("s", 2, 2, "")
			n.runAll()
			n.requireDays("other", "1 3 4 2 3")
			n.requireFinished()
		},
		"it stops a backfill at that period's turn": func(n *neighbors) {
			n.addReport(schedule.Definition{Missed: schedule.MissedSkip})
			n.tickAt(march(1, 12))
			n.succeeds(n.Backfill(n.t.Context(), "s", schedule.BackfillOptions{Periods: "2099-03-01", Rerun: true}, ann()))
			n.triggerMarch("s", 1, "")
			n.runAll()
			require.EqualValues(n.t, 1, n.get().RunsStarted)
			require.Contains(n.t, n.get().Backfill.Warning, "the finding pending has stopped 2099-03-01 when it was to start")
		},
		"a tick is skipped for a trigger, unless that came too early": func(n *neighbors) {
			n.addReport(schedule.Definition{})
			n.travel(march(1, 1))
			for day := 1; day <= 2; day++ {
				n.triggerMarch("s", day, "")
				n.runScheduler()
			}
			n.runNights(1, 2)
			n.requireDays("sum", "1 2 2")
		},
		"other params are other work": func(n *neighbors) {
			n.addReport(schedule.Definition{Cron: "0 4 * * *", Params: []schedule.Param{{Name: "day", Date: "0d"}, {Name: "region", Default: new("eu")}}})
			n.runNights(1, 1, "load")
			var states []scheduletype.RunState
			for _, region := range []string{"us", "asia", "us"} {
				run, err := n.TriggerWith(n.t.Context(), "s", schedule.TriggerOptions{Params: map[string]string{"region": region}}, ann())
				require.NoError(n.t, err)
				states = append(states, run.State)
				n.runScheduler()
			}
			require.Equal(n.t, []scheduletype.RunState{schedule.RunRunning, schedule.RunRunning, schedule.RunSkipped}, states)
		},
		"without a date param": func(n *neighbors) {
			n.addReport(schedule.Definition{Cron: "0 4 * * *"})
			n.runNights(1, 2, "load")
			run, err := n.TriggerWith(n.t.Context(), "s", schedule.TriggerOptions{}, ann())
			require.NoError(n.t, err)
			require.Equal(n.t, schedule.SkipOverlap, run.Reason)
			require.EqualValues(n.t, 2, n.get().RunsStarted)
		},
	}
	for overlap, sums := range map[schedule.OverlapPolicy]string{
		schedule.OverlapSkip: "1", schedule.OverlapCancel: "1", schedule.OverlapQueue: "1 1", schedule.OverlapWait: "1 1 1", schedule.OverlapAllow: "1 1 1",
	} {
		tests["two triggers under "+string(overlap)] = func(n *neighbors) {
			n.addReport(schedule.Definition{Overlap: overlap})
			n.runNights(1, 1, "load")
			for range 2 {
				run := n.triggerMarch("s", 1, "")
				require.Equal(n.t, overlap == schedule.OverlapAllow, run.State == schedule.RunRunning)
				n.runAll()
			}
			n.completeDead()
			n.runAll()
			n.requireDays("sum", sums)
			n.requireFinished()
		}
	}
	neighborScenarios(t, tests)
}

// addOverlapping adds a pipeline with the step sum, whose runs do not wait for each other.
func (r *repairs) addOverlapping(name, need string) {
	r.pipeline(name, "sum")
	r.succeeds(r.Update(r.t.Context(), name, func(def *schedule.Definition) error {
		def.Overlap = schedule.OverlapAllow
		def.Document = feedDocument("p", stepNamed("sum", need))
		return nil
	}, ann()))
}

// repeatSlowly runs two nights of s and a report, and begins to repeat those of s. The first load stays running.
func (r *repairs) repeatSlowly(need string) {
	r.addOverlapping("report", need)
	r.nights(1, 2)
	r.slow = "load1"
	r.repeatMarch("s", 1, 2, "tidy")
	r.work()
	r.done = nil
}

func (r *repairs) completeSlowStep() {
	r.settle(r.running)
	r.work()
}

func (r *repairs) requireWaitOfReport(day int, want string) {
	r.t.Helper()
	steps, err := waits.Reader{DB: pgdb.Of(r.client.Store())}.Runs(r.t.Context(), []tree.ID{r.tree("report", day)}, waits.All)
	require.NoError(r.t, err)
	require.NotNil(r.t, steps[0].Cause)
	require.Equal(r.t, want, fmt.Sprint(steps[0].Cause.Text, " ", steps[0].Cause.Command[:2]))
}

func (r *repairs) startRerunOfS(from string) dlqtype.BulkID {
	b, err := r.client.Store().StartRerunBulk(r.t.Context(), store.RerunBulkSpec{Where: []string{"schedule=s"}, RerunOptions: store.RerunOptions{FromKey: from}}, ann())
	require.NoError(r.t, err)
	return b.ID
}

func TestLaterRepairsWaitForPendingWork(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	repairScenarios(t, map[string]func(*repairs){
		"a backfill": func(r *repairs) {
			r.repeatSlowly(ofLoad)
			r.requirePendingWork("s", 1, standing.PendingRun)
			r.requirePendingWork("s", 2, standing.PendingBackfill)
			r.repeatMarch("report", 1, 2, "")
			r.work()
			r.requireWaitOfReport(2, "s:load for 2099-03-02 is to be repeated by a backfill [schedule show]")
			r.succeeds(r.Pause(r.t.Context(), "s", ann()))
			r.requireWaitOfReport(2, "s for 2099-03-02 is to be run by a backfill, which is paused with its schedule [schedule resume]")
			r.succeeds(r.Resume(r.t.Context(), "s", ann()))
			r.completeSlowStep()
			r.requireDone("load1<sum1 fetch2<load2<sum2")
			r.requireOutdated()
		},
		"until it is cancelled": func(r *repairs) {
			r.repeatSlowly(ofLoad)
			r.triggerMarch("report", 2, "")
			r.work()
			r.requireDone("")
			r.succeeds(r.CancelBackfill(r.t.Context(), "s", ann()))
			r.work()
			r.requireDone("sum2")
		},
		"also if it ends in a way that wakes nobody": func(r *repairs) {
			r.repeatSlowly(ofLoad)
			r.triggerMarch("report", 2, "")
			r.work()
			r.requireDone("")
			r.exec(`UPDATE coppice.schedules SET backfill = NULL; UPDATE coppice.need_checks SET due_at = due_at - interval '30 seconds'`)
			r.work()
			r.requireDone("sum2")
		},
		"but not for a step that it skips": func(r *repairs) {
			r.repeatSlowly(needing("s", "tidy"))
			r.triggerMarch("report", 2, "")
			r.work()
			r.requireDone("sum2")
		},
		"a regular tick uses what stands": func(r *repairs) {
			r.repeatSlowly(`"needs": [{"schedule": "s", "step": "load", "from": "-1d", "to": "-1d"}]`)
			r.at(march(3, 4))
			r.work()
			r.requireDone("sum3")
		},
		"a queued trigger": func(r *repairs) {
			r.repeatSlowly(ofLoad)
			r.succeeds(r.CancelBackfill(r.t.Context(), "s", ann()))
			r.triggerMarch("s", 2, "")
			r.repeatMarch("report", 2, 2, "")
			r.work()
			r.requireWaitOfReport(2, "s:load for 2099-03-02 is to be repeated by a trigger [schedule show]")
			r.completeSlowStep()
			r.requireDone("load1 tidy2 fetch2<load2<sum2")
		},
		"a bulk rerun, for the steps that it repeats": func(r *repairs) {
			r.pipeline("report", "sum s:load", "other s:tidy")
			r.nights(1, 2)
			id := r.startRerunOfS("fetch")
			r.requirePendingWork("s", 2, standing.PendingBulkRerun)
			r.repeatMarch("report", 1, 2, "")
			r.work()
			r.requireDone("other1")
			r.advance(id)
			r.requireDone("fetch1<load1<sum1 other2")
			r.succeeds(bulk.Cancel(r.t.Context(), pgdb.Of(r.client.Store()), id, ann()))
			r.work()
			r.requireDone("sum2")
		},
	})
}

func TestRepairsThatNeedEachOtherDoNotDeadlock(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	// The run of s waits for a period of up that was skipped, and that needs s in turn.
	lateRun := func(n *neighbors, def schedule.Definition) {
		n.addPair(def, schedule.Definition{})
		n.succeeds(n.Pause(n.t.Context(), "up", ann()))
		n.runNights(1, 1)
	}
	tests := map[string]func(*neighbors){
		"a trigger behind a waiting run": func(n *neighbors) {
			lateRun(n, schedule.Definition{})
			n.triggerMarch("s", 1, schedule.OverlapQueue)
			n.repeatMarch("up", 1, 1, "")
			n.runAll()
			n.requireDays("sum", "1 1")
		},
		"a backfill behind a waiting run that may be undone": func(n *neighbors) {
			lateRun(n, schedule.Definition{Document: []byte(`{"kind": "night", "on_failure": {"kind": "step"}, "on_failure_undoes": true,
				"children": [` + stepNamed("count") + `, ` + stepNamed("sum", needing("up", "load")) + `]}`)})
			n.repeatMarch("s", 1, 1, "")
			n.repeatMarch("up", 1, 1, "")
			n.runAll()
			n.requireDays("sum", "1 1")
		},
	}
	for _, names := range [][]string{{"s", "up"}, {"up", "s"}} {
		tests[fmt.Sprint("backfills of ", names)] = func(n *neighbors) {
			days := schedule.Definition{Overlap: schedule.OverlapWait}
			hours := schedule.Definition{Overlap: schedule.OverlapWait, Cron: "0 1,2 * * *", Params: []schedule.Param{{Name: "day", Time: "0h"}}}
			n.addPair(hours, days)
			n.runNights(1, 1)
			n.done = nil
			for _, name := range names {
				n.repeatMarch(name, 1, 1, "")
			}
			n.runAll()
			require.Equal(n.t, []string{"count 1T01", "count 1T02", "load 1", "sum 1T01", "sum 1T02"}, n.done)
		}
	}
	neighborScenarios(t, tests)
}

// passMinutes ages what decides the timeouts of needs, and returns the days of the steps that have timed out so far.
func (r *repairs) passMinutes(n int) []string {
	r.exec(fmt.Sprintf(`UPDATE coppice.need_steps SET waiting_since = waiting_since - %[1]s, timeout_at = timeout_at - %[1]s;
		UPDATE coppice.jobs SET started_at = started_at - %[1]s; UPDATE coppice.periods SET changed_at = changed_at - %[1]s;
		UPDATE coppice.period_runs SET started_at = started_at - %[1]s; UPDATE coppice.rerun_bulks SET started_at = started_at - %[1]s;
		UPDATE coppice.schedules SET clock_offset_us = clock_offset_us + 1e6 * extract(epoch FROM %[1]s)`, fmt.Sprintf("interval '%d minutes'", n)))
	r.work()
	return column[string](r.fixture, `SELECT schedule || right(value, 1) FROM coppice.audit JOIN coppice.period_runs USING (root_id)
		WHERE action = 'need_timeout' ORDER BY 1`)
}

func TestATimeoutCountsFromWhenARepairReachesThePeriod(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	tests := map[string]func(*repairs){}
	for name, start := range map[string]func(*repairs){
		"backfills": func(r *repairs) {
			for _, name := range []string{"s", "report", "export"} {
				r.repeatMarch(name, 1, 3, "")
			}
			r.work()
		},
		"downstream": func(r *repairs) {
			plan, err := r.client.Store().PlanDownstream(r.t.Context(), store.DownstreamSpec{Where: []string{"schedule=s"}})
			require.NoError(r.t, err)
			r.finish(r.start(plan))
		},
	} {
		tests[name] = func(r *repairs) {
			r.addOverlapping("report", `"needs": [{"schedule": "s", "step": "load", "timeout": "1h"}]`)
			r.addOverlapping("export", `"needs": [{"schedule": "report", "timeout": "1h"}]`)
			r.nights(1, 2, 3)
			r.slow = "load1"
			start(r)
			for _, next := range []string{"load2", "load3"} {
				require.Empty(r.t, r.passMinutes(40))
				r.slow = next
				r.completeSlowStep()
			}
			require.Empty(r.t, r.passMinutes(50))
			require.Equal(r.t, []string{"export3", "report3"}, r.passMinutes(20), "the last day takes too long itself")
		}
	}
	repairScenarios(t, tests)
}

func TestPeriodsStayWhileAStepNeedsThem(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	repairScenarios(t, map[string]func(*repairs){"a window of two days": func(r *repairs) {
		purge := func() []string {
			r.exec(`UPDATE coppice.periods SET changed_at = now() - interval '31 days'`)
			_, _, err := period.Purge(r.t.Context(), pgdb.Of(r.client.Store()), 30*day)
			require.NoError(r.t, err)
			return column[string](r.fixture, `SELECT right(value, 1) FROM coppice.periods WHERE schedule = 's' ORDER BY 1`)
		}
		r.pipeline("report", "sum s:load:-1d")
		r.slow = "load3"
		r.nights(1, 2, 3)
		require.Equal(r.t, []string{"2", "3"}, purge())
		r.jobs.MustSettle(r.worker, storetest.Completed(r.running))
		r.work()
		r.requireDone("sum3")
		require.Empty(r.t, purge())
	}})
}

func TestOutdatedWorkDoesNotExpire(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	const records = `SELECT schedule || right(value, 1) FROM coppice.periods ORDER BY 1`
	outdate := func(r *repairs) {
		r.pipeline("prices", "list")
		r.chain()
		r.pipeline("export", "copy report:sum prices:list")
		r.nights(1, 2)
		r.rerunDay("s", "load")
		r.work()
		r.done = nil
		r.expirePeriods(`true`)
		require.Equal(r.t, []string{"export1", "prices1", "report1", "s1"}, column[string](r.fixture, records))
		r.requireAllOutdated("sum1 mail1 copy1")
	}
	repairScenarios(t, map[string]func(*repairs){
		"until it is repaired": func(r *repairs) {
			outdate(r)
			r.repair(ofDays("s", 1, 1), "sum1<mail1 sum1<copy1")
			r.expirePeriods(`true`)
			require.Empty(r.t, column[string](r.fixture, records))
		},
		"or accepted": func(r *repairs) {
			outdate(r)
			r.accept(waits.WaiveOptions{Schedule: "s"})
			r.expirePeriods(`true`)
			require.Empty(r.t, column[string](r.fixture, records))
		},
	})
}
