package schedule_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func (f *feeds) moveCron(name, expression string) {
	f.t.Helper()
	f.succeeds(f.Update(f.t.Context(), name, func(def *schedule.Definition) error { def.Cron = expression; return nil }, ann()))
}

// failNext lets the next job of a kind die, and returns it.
func (f *feeds) failNext(kind string) tree.ID {
	f.t.Helper()
	job := f.claim(kind)
	f.jobs.MustSettle(f.worker, storetest.Dead(job))
	return job.ID
}

func (f *feeds) failUpload() tree.ID {
	f.t.Helper()
	f.insertRun(f.client.Inserter, 1, "eu", tree.DefaultQueue)
	return f.failNext("s:load")
}

func (f *feeds) retryQueue(o dlq.Options) {
	f.t.Helper()
	f.succeeds(dlq.New(f.client.Store()).RetryMatching(f.t.Context(), ann(), o, dlq.Filter{Queues: []string{tree.DefaultQueue}}, nil))
}

func (f *feeds) requireMaybeSame(day string, want ...tree.ID) {
	f.t.Helper()
	db := pgdb.Of(f.client.Store())
	runs, err := standing.ReadMaybeSame(f.t.Context(), db, db.Autocommit(), []standing.Value{{Schedule: "s", Value: "2099-03-" + day}})
	require.NoError(f.t, err)
	require.ElementsMatch(f.t, want, pgdb.Column(runs, func(r standing.MaybeRun) tree.ID { return r.Root }))
}

func TestARunThatOnlyMayBeTheSameWorkSupersedesNothing(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	feedScenarios(t, map[string]func(*feeds){
		"uploads, among triggers that supersede each other": func(f *feeds) {
			f.moveCron("s", schedule.Manual)
			f.travel(march(1, 9))
			first := f.failUpload()
			f.trigger("", "eu")
			replaced := f.failNext("load")
			f.trigger("", "eu")
			triggered := f.failNext("load")
			last := f.failUpload()
			f.requireMaybeSame("01", first-1, last-1)
			f.moveCron("s", "@daily") // they were classified when they were accepted
			f.retryQueue(dlq.Options{})
			f.jobs.RequireState(tree.Ready, first, triggered, last)
			f.jobs.RequireState(tree.Dead, replaced)
		},
		"a backfill of the day of failed uploads": func(f *feeds) {
			f.moveCron("s", schedule.Manual)
			f.travel(march(1, 9))
			f.trigger("", "eu")
			triggered := f.failNext("load")
			uploads := []tree.ID{f.failUpload(), f.failUpload()}
			f.succeeds(f.Backfill(f.t.Context(), "s", schedule.BackfillOptions{Periods: "2099-03-01", Rerun: true}, ann()))
			f.complete("load mail pipeline:s")
			f.retryQueue(dlq.Options{})
			f.jobs.RequireState(tree.Ready, uploads...)
			f.jobs.RequireState(tree.Dead, triggered)
		},
		"the same backfill with the option downstream": func(f *feeds) {
			f.moveCron("s", schedule.Manual)
			f.travel(march(1, 9))
			f.trigger("", "eu")
			triggered := f.failNext("load")
			uploads := []tree.ID{f.failUpload(), f.failUpload()}
			st := f.client.Store()
			plan, err := st.PlanDownstream(f.t.Context(), store.DownstreamSpec{Schedule: "s", Periods: "2099-03-01", Rerun: true})
			require.NoError(f.t, err)
			started, err := st.StartDownstream(f.t.Context(), plan, ann())
			require.NoError(f.t, err)
			f.succeeds(bulk.Run(f.t.Context(), pgdb.Of(st), started.ID, nil))
			f.complete("load mail pipeline:s")
			f.retryQueue(dlq.Options{})
			f.jobs.RequireState(tree.Ready, uploads...)
			f.jobs.RequireState(tree.Dead, triggered)
		},
		"uploads whose records lack maybe_same": func(f *feeds) {
			f.moveCron("s", schedule.Manual)
			uploads := []tree.ID{f.failUpload(), f.failUpload()}
			f.exec(`UPDATE coppice.period_runs SET maybe_same = NULL`)
			status, err := dlq.New(f.client.Store()).Status(f.t.Context(), dlq.StatusFilter{})
			require.NoError(f.t, err)
			require.Empty(f.t, status.SupersededTrees)
			f.retryQueue(dlq.Options{})
			f.jobs.RequireState(tree.Ready, uploads...)
		},
		"an upload meets needs, and its rerun supersedes no other": func(f *feeds) {
			f.moveCron("s", schedule.Manual)
			f.firstNight(`{"kind": "sum", "needs": [{"schedule": "s"}]}`)
			f.trigger("", "eu")
			failed := f.failNext("load")
			f.insertRun(f.client.Inserter, 1, "eu", tree.DefaultQueue)
			f.complete("s:load pipeline:s sum")
			f.rerun("s", store.RerunOptions{})
			f.moveCron("s", "@daily")
			f.retryQueue(dlq.Options{})
			f.jobs.RequireState(tree.Ready, failed)
		},
		"a day with several ticks": func(f *feeds) {
			f.moveCron("s", "@hourly")
			f.at(march(1, 0))
			failed := f.failNext("load")
			triggered := f.trigger("", "eu").JobID
			f.complete("load mail pipeline:s")
			f.requireMaybeSame("01", triggered, f.insertRun(f.client.Inserter, 1, "eu", tree.DefaultQueue))
			f.requireRecords("1 stalled!")
			f.retryQueue(dlq.Options{})
			f.jobs.RequireState(tree.Ready, failed)
		},
		"other params, even if they become the encrypted default": func(f *feeds) {
			f.useKeys("a")
			f.at(march(2, 4))
			root := f.insertRun(f.client.Inserter, 1, "us", tree.DefaultQueue)
			f.complete("s:load pipeline:s")
			f.alter(func(def *schedule.Definition) { def.Params[1].Default = new("us") })
			f.at(march(3, 4))
			f.requireMaybeSame("01", root)
			f.requireMaybeSame("02")
			f.exec(`UPDATE coppice.period_runs SET maybe_same = NULL, named_value = NULL`) // as 0.4.0 leaves it
			f.requireMaybeSame("01", root)
			f.requireMaybeSame("02")
		},
	})
}

func TestSupersededByEndsARunThatATriggerHasRepeated(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	repeat := func(f *feeds) tree.ID {
		f.at(march(1, 4))
		failed := f.failNext("load")
		f.trigger("", "eu")
		f.complete("load mail pipeline:s")
		return failed
	}
	feedScenarios(t, map[string]func(*feeds){
		"the dead letter has a newer job": func(f *feeds) {
			failed := repeat(f)
			f.retryQueue(dlq.Options{SupersededBy: "root.args"})
			f.jobs.RequireState(tree.Cancelled, failed)
			f.requireRecords("1 completed")
		},
		"it would run, because the newer job has expired": func(f *feeds) {
			failed := repeat(f)
			f.exec(`DELETE FROM coppice.history`)
			f.retryQueue(dlq.Options{SupersededBy: "root.args"})
			f.jobs.RequireState(tree.Dead, failed)
		},
	})
}
