package schedule_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/waits"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func (f *feeds) problemsOfType(problemType string, queues ...string) []dlq.StatusProblem {
	f.t.Helper()
	status, err := dlq.New(f.client.Store()).Status(f.t.Context(), dlq.StatusFilter{Queues: queues})
	require.NoError(f.t, err)
	return pgdb.Without(status.Problems, func(p dlq.StatusProblem) bool { return p.Type != problemType })
}

func (f *feeds) lastPeriodOfDown() schedule.Period {
	f.t.Helper()
	page, _, err := f.Periods(f.t.Context(), "down", schedule.PeriodOptions{})
	require.NoError(f.t, err)
	return page[0]
}

func (f *feeds) requirePossiblyOutdated(steps int) {
	f.t.Helper()
	require.Equal(f.t, steps, f.lastPeriodOfDown().PossiblyOutdated)
	var noted int64
	for _, p := range f.problemsOfType("possibly_outdated") {
		require.False(f.t, p.NeedsAttention)
		noted += p.Count.N
	}
	require.EqualValues(f.t, steps, noted)
}

func TestWhatWasBuiltOnAPeriodIsPossiblyOutdated(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	begin := func(f *feeds) {
		f.firstNight(sumOfLoad + `, {"kind": "draw", "after": ["sum"]}`)
		f.complete("load mail pipeline:s sum draw pipeline:down")
		f.trigger("", "us")
		f.requirePossiblyOutdated(0)
		f.complete("load mail pipeline:s")
		f.requirePossiblyOutdated(1)
	}
	feedScenarios(t, map[string]func(*feeds){
		"until the step runs again": func(f *feeds) {
			begin(f)
			f.rerun("down", store.RerunOptions{Skip: []string{"sum"}, Allow: tree.Allow{tree.FindingAbsentInput}})
			f.complete("draw pipeline:down")
			f.requirePossiblyOutdated(1)
			f.rerun("down", store.RerunOptions{})
			f.complete("sum")
			f.requirePossiblyOutdated(0)
		},
		"until it is accepted, and again after a later run": func(f *feeds) {
			begin(f)
			f.succeeds(f.applyWaiver(waits.WaiveOptions{Schedule: "s", Outdated: true}, store.By{Actor: "ann", Reason: "another region"}))
			f.rerun("s", store.RerunOptions{FromKey: "mail"})
			f.complete("mail pipeline:s")
			f.requirePossiblyOutdated(0)
			require.Zero(f.t, f.lastPeriodOfDown().Waived)
			f.rerun("s", store.RerunOptions{})
			f.complete("load")
			f.requirePossiblyOutdated(1)
		},
		"beyond the history, until the period's own run follows": func(f *feeds) {
			begin(f)
			f.exec(`DELETE FROM coppice.history; UPDATE coppice.period_runs SET due_at = now()`)
			f.reap()
			f.requirePossiblyOutdated(1)
			f.trigger("", "eu")
			f.requirePossiblyOutdated(0)
			f.requireOutdated("sum")
		},
		"a whole run, by an insert in queues that the reader may not see": func(f *feeds) {
			f.firstNight(`{"kind": "sum", "needs": [{"schedule": "s"}]}`)
			f.complete("load mail pipeline:s sum")
			f.insertRun(f.client.Inserter, 1, "us", tree.DefaultQueue)
			f.complete("s:load")
			f.alter(func(def *schedule.Definition) {
				def.Document = feedDocument("s", `{"kind": "load", "queue": "secret"}`)
			})
			require.Contains(f.t, f.problemsOfType("possibly_outdated", tree.DefaultQueue)[0].Text, "may have repeated a needed step;")
			require.Empty(f.t, f.problemsOfType("possibly_outdated", "secret"))
		},
	})
}

func TestAWaivedPeriodIsMarked(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	feedScenarios(t, map[string]func(*feeds){
		"the needed schedule was paused for a day": func(f *feeds) {
			f.alter(func(def *schedule.Definition) {
				def.Cron = "@hourly"
				def.Params = []schedule.Param{{Name: "hour", Time: "0h"}}
			})
			f.succeeds(f.Pause(f.t.Context(), "s", ann()))
			f.firstNight(sumOfLoad)
			f.travel(march(2, 1))
			f.succeeds(f.Resume(f.t.Context(), "s", ann()))
			problems := append(f.problemsOfType("blocked_steps"), f.problemsOfType("unmet_need")...)
			require.Contains(f.t, problems[0].Command, "backfill")

			f.succeeds(f.applyWaiver(waits.WaiveOptions{Schedule: "s"}, store.By{Actor: "ann", Reason: "closed"}))
			f.complete("sum pipeline:down")
			require.Equal(f.t, 1, f.lastPeriodOfDown().Waived)
			steps, err := waits.Reader{DB: pgdb.Of(f.client.Store())}.Runs(f.t.Context(), []tree.ID{f.newest("pipeline:down")}, waits.All)
			require.NoError(f.t, err)
			require.Len(f.t, steps[0].Needs, 24)
		},
	})
}
