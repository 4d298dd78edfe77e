package schedule_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	rows "github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestRunsThatWaitForNeedsTakeTurns(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	tests := map[string]func(*neighbors){
		"a run whose needs are met keeps its turn": func(n *neighbors) {
			n.add("up", schedule.Definition{}, stepNamed("load"))
			n.add("s", schedule.Definition{}, stepNamed("first", needing("up", "load")), stepNamed("sum", `"after": ["first"]`, needing("up", "load")))
			n.runNights(1, 1, "load")
			n.succeeds(n.TriggerWith(n.t.Context(), "s", schedule.TriggerOptions{Overlap: schedule.OverlapAllow}, ann()))
			n.runScheduler()
			n.completeDead()
			n.runAll()
			require.Equal(n.t, []string{"load 1", "first 1", "sum 1", "first 1", "sum 1"}, n.done)
		},
		"the turn passes on without a step of the schedule": func(n *neighbors) {
			n.addReport(schedule.Definition{})
			n.runNights(1, 2, "load")
			n.completeDead()
			releaser := rows.Runner{DB: pgdb.Of(n.client.Store())}
			for more := true; more; more = n.runOne() {
				require.NoError(n.t, releaser.ReleaseNeeds(n.t.Context()))
			}
			n.requireDays("sum", "1 2")
		},
		"a late run that hangs is cancelled by its second tick": func(n *neighbors) {
			n.addReport(schedule.Definition{Overlap: schedule.OverlapCancel})
			n.runNights(1, 1, "load")
			n.completeDead()
			n.runScheduler()
			n.tickAt(march(2, 4))
			require.NotEmpty(n.t, n.hoursLeft(n.rootOf("s", 1)))
			n.runNights(3, 3)
			n.requireRuns("1 cancelled", "2 overlap", "3 completed")
		},
		"a tick right after a missed one that will wait": func(n *neighbors) {
			n.addReport(schedule.Definition{Missed: schedule.MissedAll, Window: 2 * day})
			n.tickAt(march(2, 4))
			n.requireRuns("1 running", "2 running")
		},
		"runs that the schedule has forgotten": func(n *neighbors) {
			n.addReport(schedule.Definition{})
			n.runNights(1, 3, "load")
			n.exec(`DELETE FROM coppice.schedule_runs`)
			n.completeDead()
			n.runAll()
			n.requireDays("sum", "1 2 3")
		},
		"only a timeout pauses, and its retries take turns": func(n *neighbors) {
			n.add("up", schedule.Definition{ContinueOnFailure: true}, stepNamed("load"))
			n.add("s", schedule.Definition{PauseOnFailure: true}, stepNamed("sum", `"needs": [{"schedule": "up", "timeout": "1h"}]`))
			n.runNights(1, 3, "load")
			n.requireNoPolling()
			require.Zero(n.t, n.get().PausedAt)
			n.exec(`DELETE FROM coppice.schedule_runs;
				UPDATE coppice.need_steps SET waiting_since = waiting_since - interval '2h', timeout_at = timeout_at - interval '2h'`)
			n.runScheduler()
			n.reap()
			n.runScheduler()
			require.NotZero(n.t, n.get().PausedAt)
			n.retryAll()
			n.runAll()
			n.requireDays("sum", "1 2 3")
			n.requireFinished()
		},
		"the undo job of a waiting run takes a turn": func(n *neighbors) {
			n.addReport(schedule.Definition{Document: []byte(`{"kind": "night", "on_failure": {"kind": "step"}, "on_failure_undoes": true,
				"on_failure_when": ["cancelled"], "children": [` + stepNamed("first") + `, ` + stepNamed("sum", needing("up", "load")) + `]}`)})
			n.runNights(1, 1, "load")
			n.tickAt(march(2, 4))
			n.succeeds(n.client.Cancel(n.t.Context(), n.rootOf("s", 1), engine.ScopeTree, ann()))
			n.runScheduler()
			require.Equal(n.t, []tree.ID{n.undoOf(n.rootOf("s", 1))}, column[tree.ID](n.fixture, `SELECT id FROM coppice.jobs WHERE held`))
			n.runAll()
			require.Empty(n.t, column[tree.ID](n.fixture, `SELECT id FROM coppice.jobs WHERE kind = 'step'`))
		},
		"a waiting step keeps no place in its group": func(n *neighbors) {
			const group = `"group": "database"`
			n.add("s", schedule.Definition{}, stepNamed("sum", group, needing("up", "load")), stepNamed("mail", group, `"after": ["sum"]`))
			n.add("up", schedule.Definition{Cron: "0 5 * * *", Params: []schedule.Param{{Name: "day", Date: "0d"}}},
				stepNamed("fetch"), stepNamed("load", group, `"after": ["fetch"]`), stepNamed("tidy", group, `"priority": -1`))
			n.tickAt(march(1, 4))
			n.tickAt(march(1, 5))
			n.runAll()
			require.Equal(n.t, []string{"fetch 1", "load 1"}, n.done[:2])
			n.requireFinished()
		},
	}
	for _, overlap := range []schedule.OverlapPolicy{schedule.OverlapSkip, schedule.OverlapQueue, schedule.OverlapWait, schedule.OverlapCancel} {
		for _, continues := range []bool{false, true} {
			tests[fmt.Sprintf("one retry under %s, continues: %t", overlap, continues)] = func(n *neighbors) {
				n.addReport(schedule.Definition{Overlap: overlap, ContinueOnFailure: continues})
				n.runNights(1, 2, "load")
				n.requireNoPolling()
				require.NotContains(n.t, n.status(), "starts nothing")
				n.age(day)
				n.completeDead()
				n.runScheduler()
				for day := 3; day <= 4; day++ { // one late run ends between two ticks
					n.tickAt(march(day, 4))
					for len(n.hoursLeft(n.rootOf("s", day-2))) > 0 && n.runOne() {
						n.runScheduler()
					}
					n.alter(func(def *schedule.Definition) { def.Pace-- })
				}
				n.runAll()
				n.requireDays("sum", "1 2 3 4")
				n.requireFinished()
			}
		}
	}
	neighborScenarios(t, tests)
}

func TestWaitingForNeedsUsesUpNoDeadline(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	neighborScenarios(t, map[string]func(*neighbors){
		"of an idle run": func(n *neighbors) {
			n.addReport(schedule.Definition{Overlap: schedule.OverlapAllow})
			n.runNights(1, 2, "load")
			require.Empty(n.t, n.hoursLeft(n.rootOf("s", 1)))
			n.age(day)
			n.completeDead()
			n.runScheduler()
			n.requireWorking(n.rootOf("s", 1), n.rootOf("s", 2))
			require.Equal(n.t, []int{6}, n.hoursLeft(n.rootOf("s", 1)))
		},
		"of a run with other work": func(n *neighbors) {
			n.add("up", schedule.Definition{}, stepNamed("load"))
			n.add("s", schedule.Definition{}, `{"kind": "slow"}`, stepNamed("sum", `"deadline": "2h"`, needing("up", "load")))
			n.runNights(1, 1, "load")
			n.age(5 * time.Hour)
			require.Equal(n.t, []int{1}, n.hoursLeft(n.rootOf("s", 1)))
			n.completeDead()
			n.runScheduler()
			require.Equal(n.t, []int{6, 2}, n.hoursLeft(n.rootOf("s", 1)))
		},
		"while no scheduler runs": func(n *neighbors) {
			n.add("up", schedule.Definition{}, stepNamed("load"))
			n.add("s", schedule.Definition{}, stepNamed("first"), stepNamed("sum", `"after": ["first"]`, needing("up", "load")))
			n.tickAt(march(1, 4))
			for range 3 {
				n.runOne()
			}
			n.age(day)
			n.tickAt(march(2, 4))
			require.Equal(n.t, []int{6}, n.hoursLeft(n.rootOf("s", 1)))
			n.runAll()
			n.requireDays("sum", "1 2")
		},
	})
}

// addPair adds two schedules in which the second step needs the first of the other.
func (n *neighbors) addPair(s, up schedule.Definition) {
	n.add("s", s, stepNamed("count"), stepNamed("sum", `"after": ["count"]`, needing("up", "load")))
	n.add("up", up, stepNamed("load", needing("s", "count")))
}

func TestTurnsDoNotDeadlockWithNeeds(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	inOrder := schedule.Definition{Overlap: schedule.OverlapWait, Missed: schedule.MissedSkip, ContinueOnFailure: true}
	twiceADay := inOrder
	twiceADay.Cron = "0 1,2 * * *"
	twiceADay.Params = []schedule.Param{{Name: "day", Time: "0h"}}
	tests := map[string]func(*neighbors){
		"wait keeps its order": func(n *neighbors) {
			n.addPair(inOrder, inOrder)
			n.runNights(1, 3, "load 1")
			n.requireDays("count", "1")
			n.requireNoPolling()
			n.retryAll()
			n.runAll()
			n.requireDays("sum", "1 2 3")
		},
		"a backfill keeps it too, but ticks go ahead": func(n *neighbors) {
			n.addPair(inOrder, inOrder)
			n.tickAt(march(2, 12))
			n.succeeds(n.Backfill(n.t.Context(), "s", ticksOfDays(1, 2), ann()))
			n.runAll()
			n.requireNoPolling()
			n.runNights(3, 3)
			n.requireDays("count", "1 3")
		},
		"hours need a day that needs them": func(n *neighbors) {
			n.addPair(twiceADay, inOrder)
			for hour := 1; hour <= 2; hour++ {
				n.travel(march(1, hour))
				n.runAll()
			}
			n.requireDays("count", "1T01 1T02")
			n.runNights(1, 1)
			n.requireDays("sum", "1T01 1T02")
		},
		"through a third schedule": func(n *neighbors) {
			n.add("s", twiceADay, stepNamed("count"), stepNamed("sum", `"after": ["count"]`, needing("up", "load")))
			n.add("up", inOrder, stepNamed("load", needing("third", "join")))
			n.add("third", inOrder, stepNamed("join", needing("s", "count")))
			for hour := 1; hour <= 2; hour++ {
				n.travel(march(1, hour))
				n.runAll()
			}
			n.tickAt(march(1, 4).Add(-time.Minute))
			n.runNights(1, 1)
			n.requireDays("sum", "1T01 1T02")
		},
		"an earlier night is retried, and one is made up": func(n *neighbors) {
			n.add("s", inOrder, stepNamed("sum", `"needs": [{"previous": true}]`))
			n.runNights(1, 1, "sum")
			n.runNights(3, 4)
			n.succeeds(n.Backfill(n.t.Context(), "s", ticksOfDays(2, 2), ann()))
			n.runAll()
			n.retryAll()
			n.runAll()
			n.requireDays("sum", "1 2 3 4")
		},
	}
	for _, overlap := range []schedule.OverlapPolicy{schedule.OverlapSkip, schedule.OverlapWait} {
		for _, names := range [][]string{{"s", "up"}, {"up", "s"}} {
			tests[fmt.Sprintf("backfills of %v under %s", names, overlap)] = func(n *neighbors) {
				hours := twiceADay
				hours.Overlap = overlap
				n.addPair(hours, schedule.Definition{Overlap: overlap, Missed: schedule.MissedSkip})
				n.tickAt(march(2, 12))
				for _, name := range names {
					n.succeeds(n.Backfill(n.t.Context(), name, ticksOfDays(1, 2), ann()))
					n.runAll()
					n.requireNoPolling()
				}
				n.requireDays("sum", "1T01 1T02 2T01 2T02")
				n.requireFinished()
			}
		}
	}
	neighborScenarios(t, tests)
}

// stepBulk alternates the steps of a bulk operation with all other work, until it ends or has had ten steps.
func (n *neighbors) stepBulk(id dlqtype.BulkID) (b bulk.Bulk) {
	for i := 0; i < 10 && !b.State.Ended(); i++ {
		step, err := bulk.Step(n.t.Context(), pgdb.Of(n.client.Store()), id)
		require.NoError(n.t, err)
		b = step.Bulk
		n.runAll()
	}
	return b
}

func (n *neighbors) startRetry(filter dlq.Filter, canary *dlq.Canary) dlqtype.BulkID {
	b, err := dlq.New(n.client.Store()).Start(n.t.Context(), ann(), dlq.BulkSpec{Kind: dlq.BulkRetry, Filter: filter, Canary: canary})
	require.NoError(n.t, err)
	return b.ID
}

// failBoth lets the waiting steps of two nights die, and then the steps that they need.
func (n *neighbors) failBoth() (waiting []tree.ID) {
	n.add("s", schedule.Definition{ContinueOnFailure: true}, stepNamed("sum", needing("up", "load")))
	n.add("up", schedule.Definition{Overlap: schedule.OverlapAllow, Cron: "0 5 * * *", Params: []schedule.Param{{Name: "day", Date: "0d"}}},
		stepNamed("load"))
	for day := 1; day <= 2; day++ {
		n.tickAt(march(day, 4))
		waiting = append(waiting, n.rootOf("s", day))
		n.kill(n.stepOf(n.rootOf("s", day), "step"))
		n.tickAt(march(day, 5))
		n.runAll("load")
	}
	return waiting
}

func TestBulkOperationsOfRunsThatWaitForNeeds(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	canary := &dlq.Canary{Trees: 1, Share: 1, Within: time.Hour}
	neighborScenarios(t, map[string]func(*neighbors){
		"a retry's canary grows to what it needs": func(n *neighbors) {
			n.failBoth()
			b := n.stepBulk(n.startRetry(dlq.Filter{All: true}, canary))
			require.True(n.t, b.CanaryPassed, b.Why)
			require.Len(n.t, b.CanaryTrees, 2)
			n.requireFinished()
		},
		"so does a rerun's": func(n *neighbors) {
			n.failBoth()
			started, err := n.client.Store().StartRerunBulk(n.t.Context(), store.RerunBulkSpec{Where: []string{"kind=night"}, Canary: canary, RerunOptions: store.RerunOptions{Replace: true}}, ann())
			require.NoError(n.t, err)
			b := n.stepBulk(started.ID)
			require.True(n.t, b.CanaryPassed, b.Why)
			n.requireFinished()
		},
		"a canary names the needs outside its selection": func(n *neighbors) {
			b := n.stepBulk(n.startRetry(dlq.Filter{RootIDs: n.failBoth()}, canary))
			require.Len(n.t, b.CanaryTrees, 1)
			require.Contains(n.t, b.Why, "the canary waits for the needs of job")
		},
		"a wait for the outcomes ends unless the needs are under way": func(n *neighbors) {
			id := n.startRetry(dlq.Filter{RootIDs: n.failBoth()}, nil)
			n.stepBulk(id)
			b, err := bulk.CountOutcomes(n.t.Context(), pgdb.Of(n.client.Store()), id)
			require.NoError(n.t, err)
			require.Equal(n.t, []int64{2, 2}, []int64{b.Outcomes.Live, b.Outcomes.Awaiting})
			n.retryAll()
			n.runScheduler()
			b, err = bulk.CountOutcomes(n.t.Context(), pgdb.Of(n.client.Store()), id)
			require.NoError(n.t, err)
			require.Equal(n.t, []int64{2, 0}, []int64{b.Outcomes.Live, b.Outcomes.Awaiting})
		},
	})
}
