package integration_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func (e *endings) planReruns(spec store.RerunBulkSpec) store.RerunBulkPlan {
	plan, err := e.PlanRerunBulk(e.T.Context(), spec)
	require.NoError(e.T, err)
	return plan
}

func TestBulkRerunReportsOutcomesAndRepeatsWhatDidNotComplete(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	e := newEndings(t)
	for range 5 {
		e.order()
		e.run("charge ship default")
	}
	spec := store.RerunBulkSpec{Where: []string{"parent=null"}, RerunOptions: store.RerunOptions{Skip: []string{"ship"}}}
	started, err := e.StartRerunBulk(t.Context(), spec, storetest.Actor())
	require.NoError(t, err)
	require.Zero(t, started.Pace)
	ended, err := bulk.Run(t.Context(), pgdb.Of(e.Store), started.ID, nil)
	require.NoError(t, err)
	require.Equal(t, dlqtype.RerunOutcomes{Live: 5}, ended.Rerun.Outcomes)
	outcomes := func() dlqtype.RerunOutcomes {
		b, err := bulk.Get(t.Context(), pgdb.Of(e), started.ID)
		require.NoError(t, err)
		return b.Rerun.Outcomes
	}

	completed := e.run("charge default")
	dead := e.run("charge !default")
	stalled := e.run("!charge") - 1
	cancelled := e.run("charge") - 1
	e.MustCancel(cancelled, store.ScopeTree)
	want := dlqtype.RerunOutcomes{Completed: 1, Failed: 2, Cancelled: 1, Live: 1}
	require.Equal(t, want, outcomes())
	plan := e.planReruns(spec)
	require.Equal(t, []tree.ID{dead}, plan.Trees, "the cancelled rerun has charged")
	require.Equal(t, map[dlq.RefusedBecause]int64{dlq.RefusedRerunBefore: 2, dlq.RefusedCutShort: 1, dlq.RefusedNotEnded: 1}, plan.RefusedBy)
	spec.Replace = true
	require.Equal(t, []tree.ID{dead, stalled}, e.planReruns(spec).Trees)

	e.complete(dead)
	want.Completed++
	want.Failed--
	for _, root := range []tree.ID{completed, dead, cancelled} {
		e.Exec(`UPDATE coppice.rerun_outcomes SET due_at = now()`)
		e.expire(root)
	}
	require.Equal(t, want, outcomes())
	require.Equal(t, []tree.ID{stalled}, e.planReruns(spec).Trees)

	e.next("the outcomes last as long as the operation")
	for _, n := range []int{5, 0} {
		e.Exec(`UPDATE coppice.rerun_outcomes SET due_at = now()`)
		e.expire(0)
		require.Equal(t, n, e.QueryInt(`SELECT count(*) FROM coppice.rerun_outcomes`))
		e.Exec(`DELETE FROM coppice.rerun_bulks`)
	}
}

func TestRetriesAndRerunsReadTheRecordOfAPeriod(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	e := newEndings(t)
	client, err := engine.NewClient(e.Pool(), engine.ClientConfig{})
	require.NoError(t, err)
	scheduler, err := schedule.New(client, schedule.Config{})
	require.NoError(t, err)
	definition := schedule.Definition{
		Name: "leap", Cron: "0 4 29 2 *", Zone: "Europe/Berlin", Overlap: schedule.OverlapAllow,
		Job: storetest.Tree(keyed("load"), keyed("mail load")).With(tree.OnMissing(tree.MissingCancel)),
	}
	e.must(scheduler.Create(t.Context(), definition, storetest.Actor()))
	definition.Name = "days"
	definition.Cron = "0 4 * * *"
	definition.Params = []schedule.Param{{Name: "day", Date: "-1d"}}
	e.must(scheduler.Create(t.Context(), definition, storetest.Actor()))
	trigger := func(day int) tree.ID {
		o := schedule.TriggerOptions{Params: map[string]string{"day": fmt.Sprintf("2024-03-%02d", day)}, Allow: tree.Allow{tree.FindingPending}}
		run, err := scheduler.TriggerWith(t.Context(), "days", o, storetest.Actor())
		require.NoError(t, err)
		return run.JobID
	}
	all := store.RerunBulkSpec{Where: []string{"parent=null"}, RerunOptions: store.RerunOptions{Replace: true}}

	e.next("plans go by period, and name ticks in the zone")
	third := trigger(3)
	first := trigger(1)
	tick := time.Date(2024, time.February, 29, 3, 0, 0, 0, time.UTC)
	e.must(scheduler.Backfill(t.Context(), "leap", schedule.BackfillOptions{From: tick, To: tick}, storetest.Actor()))
	e.must(scheduler.RunDue(t.Context()))
	leap := e.run("!load !load !load") - 1
	require.Equal(t, []tree.ID{first, third, leap}, e.planReruns(all).Trees)
	require.Equal(t, "2024-03-01", e.planReruns(all).First[0].Period)
	plan, _, err := deadletter.PreviewMatching(t.Context(), pgdb.Of(e), deadletter.DeadFilter{All: true}, deadletter.RestoreOptions{})
	require.NoError(t, err)
	require.Equal(t, []string{"schedule days: 2024-03-01, 2024-03-03", "schedule leap: 2024-02-29T04:00:00+01:00"},
		view.DescribeRuns(view.NewRetry(plan, nil, true).Periods))

	e.next("a trigger has made up the period")
	failed := trigger(4)
	e.run("!load")
	trigger(4)
	madeUp := e.run("load mail default")
	plan, _, err = deadletter.PreviewMatching(t.Context(), pgdb.Of(e), deadletter.DeadFilter{All: true}, deadletter.RestoreOptions{})
	require.NoError(t, err)
	require.NotContains(t, fmt.Sprint(view.NewRetry(plan, nil, true).Warnings), view.WarnLaterRun)
	e.expire(madeUp)
	e.retryAll(dlq.Options{}, 1, dlq.RefusedRerun)
	require.EqualValues(t, 1, e.planReruns(all).RefusedBy[dlq.RefusedRerun])
	require.Equal(t, 1, e.MustRestore(deadletter.RestoreOptions{Allow: tree.Allow{tree.FindingDoneElsewhere}}, failed+1).AlreadyRerun)

	e.next("of two failed runs of a period, one is retried; a cancelled run does not count")
	trigger(5)
	trigger(5)
	last := e.run("!load !load")
	e.MustCancel(trigger(5), store.ScopeTree)
	e.retryAll(dlq.Options{Allow: tree.Allow{tree.FindingDecided}}, 1, dlq.RefusedRerun)
	e.RequireState(tree.Ready, last)

	e.next("a period that was given up")
	failed = trigger(6)
	e.run("!load")
	e.giveUp(failed)
	e.retryAll(dlq.Options{}, 1, dlq.RefusedGivenUp)
	require.EqualValues(t, 1, e.planReruns(all).RefusedBy[dlq.RefusedGivenUp])
	require.Contains(t, e.rerun(failed, store.RerunOptions{Replace: true}).Warnings, "ann has given up its period 2024-03-06: no data")

	e.next("a decision in a later run outlasts the history")
	failed = trigger(7)
	trigger(7)
	e.complete(e.run("!load load !mail"))
	e.expire(e.run("default"))
	e.rerunRefused(failed, store.RerunOptions{Replace: true}, "an operator has dismissed or completed")

	e.next("so does one about a step that was skipped since")
	failed = trigger(8)
	e.complete(e.run("load !mail"))
	e.run("default")
	skipped := e.rerun(failed, skipping("mail"))
	require.Zero(t, skipped.OnceOnly)
	e.run("load default")
	e.expire(failed)
	require.Equal(t, 1, e.rerun(skipped.Tree, store.RerunOptions{DryRun: true}).OnceOnly)

	failed = trigger(9)
	e.dismiss(e.run("load !mail"))
	skipped = e.rerun(failed, skipping("mail"))
	e.run("load default")
	e.Exec(`DELETE FROM coppice.dismissed_jobs`)
	e.expire(failed)
	e.rerunRefused(skipped.Tree, store.RerunOptions{}, "an operator dismissed")
}

func (e *endings) giveUp(root tree.ID) {
	e.Exec(`UPDATE coppice.periods SET given_up_at = now(), given_up_by = 'ann', given_up_why = 'no data' WHERE root_id = $1`, root)
}
