package schedule_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/waits"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/store/recovery/downstream"
	"github.com/coppicehq/coppice/internal/store/upkeep/integrity"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/internal/treedoc"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func (f *feeds) insertDown(args string, meta map[string]string) error {
	job, err := treedoc.Parse(feedDocument("down", sumOfLoad))
	require.NoError(f.t, err)
	job.Args = json.RawMessage(args)
	job.Meta = meta
	node, err := job.Node()
	require.NoError(f.t, err)
	return storetest.ErrorOf(f.client.Insert(f.t.Context(), node))
}

func (f *feeds) requireEdges(want ...string) {
	f.t.Helper()
	f.runDue(f.Scheduler)
	require.ElementsMatch(f.t, want, column[string](f.fixture, `SELECT coalesce(problem, value) FROM coppice.need_edges`))
}

func TestNothingBypassesANeed(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	feedScenarios(t, map[string]func(*feeds){
		"encrypted triggers, inserts and reruns, also with other params": func(f *feeds) {
			f.useKeys("a")
			f.firstNight(sumOfLoad)
			require.NoError(f.t, f.insertDown(`{"day": "2099-03-02", "region": "eu"}`, nil))
			require.NoError(f.t, f.insertDown(`{"day": "2099-03-03", "region": "us"}`, nil))
			f.jobs.MustCancel(f.newest("sum"), engine.ScopeTree)
			f.rerun("down", store.RerunOptions{})
			f.succeeds(f.TriggerWith(f.t.Context(), "down", schedule.TriggerOptions{Params: map[string]string{"day": "2099-03-04", "region": "us"}}, ann()))
			f.requireUnblocked()
			f.requireEdges("2099-03-01", "2099-03-02", "2099-03-03", "2099-03-04")
		},
		"a tree that no schedule knows": func(f *feeds) {
			require.ErrorContains(f.t, f.insertDown(`{}`, nil), "this tree belongs to none")
			require.NoError(f.t, f.insertDown(`{}`, map[string]string{"coppice.schedule": "down"}))
			f.runDue(f.Scheduler)
			f.jobs.RequireState(tree.Cancelled, f.newest("sum"))
		},
		"the step's own schedule is deleted": func(f *feeds) {
			f.firstNight(sumOfLoad + `, {"kind": "dies", ` + ofLoad + `}`)
			f.kill(f.newest("dies"))
			require.NoError(f.t, f.Delete(f.t.Context(), "down", ann()))
			f.requireEdges()
			f.retry(dlq.Options{}, f.newest("dies"))
			f.complete("pipeline:down")
			f.jobs.RequireState(tree.Cancelled, f.newest("sum"), f.newest("dies"))
			_, err := f.client.Store().RerunTree(f.t.Context(), f.newest("pipeline:down"), store.RerunOptions{}, ann())
			require.ErrorContains(f.t, err, "its schedule has been deleted")
		},
		"signals, seals and holds": func(f *feeds) {
			f.firstNight(`{"kind": "coppice.signal", "wait_for": {"name": "go"}, ` + ofLoad + `},
				{"kind": "sum", "needs": [{"schedule": "s", "step": "load", "timeout": "1h"}]}`)
			root := f.newest("pipeline:down")
			signal := func() error {
				return storetest.ErrorOf(f.client.SendSignal(f.t.Context(), root, engine.Delivery{Name: "go", Actor: "ann"}))
			}
			require.ErrorContains(f.t, signal(), "waits for its needs")
			_, _ = f.client.Store().SealJob(f.t.Context(), f.newest("sum"), ann())
			f.succeeds(f.client.Hold(f.t.Context(), root, engine.ScopeTree, ann()))
			f.passTimeouts()
			f.succeeds(f.client.Release(f.t.Context(), root, engine.ScopeTree, ann()))
			f.requireUnblocked()
			f.complete("load sum")
			require.NoError(f.t, signal())
		},
		"work that was undone": func(f *feeds) {
			f.alter(func(def *schedule.Definition) {
				def.Document = []byte(`{"kind": "pipeline:s", "on_failure_undoes": true, "on_failure": {"kind": "undo"},
					"children": [{"kind": "load"}, {"kind": "mail"}]}`)
			})
			f.firstNight(sumOfLoad)
			f.complete("load")
			f.jobs.MustCancel(f.newest("mail"), engine.ScopeTree)
			f.requireUnblocked()
			f.complete("undo")
			f.requireUnblocked()
			f.rerun("s", store.RerunOptions{})
			f.complete("load sum")
		},
		"a planned repeat": func(f *feeds) {
			f.firstNight(sumOfLoad)
			f.complete("load")
			db, run := pgdb.Of(f.client.Store()), downstream.Run{Schedule: "s", Steps: []downstream.Step{{Name: "load"}}}
			run.Period.Key = period.Key{Kind: period.ByDate, Start: march(1, 0)}
			require.NoError(f.t, pgdb.Pipeline(f.t.Context(), db, pgdb.AdHoc(), func(tx pgdb.Tx) error {
				return downstream.Mark(f.t.Context(), db, tx, 1, &downstream.Plan{Runs: []downstream.Run{run}})
			}))
			f.requireUnblocked()
			require.NoError(f.t, pgdb.Pipeline(f.t.Context(), db, pgdb.AdHoc(), func(tx pgdb.Tx) error {
				return downstream.Withdraw(f.t.Context(), db, tx, 1)
			}))
			f.complete("sum")
		},
		"a repair": func(f *feeds) {
			f.firstNight(sumOfLoad + `, {"kind": "early", "needs": [{"schedule": "s"}]}`)
			f.jobs.MustSettle(f.worker, storetest.Completed(f.claim("load")))
			f.exec(`DELETE FROM coppice.need_checks; UPDATE coppice.jobs SET state = 'ready', sealed = true, blocked_on = NULL, round = 0,
				claim_seq = claim_seq + 1 WHERE kind = 'early'`)
			found, err := f.client.Store().Check(f.t.Context(), store.CheckOptions{})
			require.NoError(f.t, err)
			require.Equal(f.t, integrity.StepNeeds, found.Findings[0].Invariant)
			require.EqualValues(f.t, 2, found.Findings[0].Total)
			f.succeeds(f.client.Store().Repair(f.t.Context(), ann()))
			f.complete("sum")
			f.requireUnblocked()
		},
	})
}

func TestNeedsFollowTheirUpstream(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	feedScenarios(t, map[string]func(*feeds){
		"it is deleted, created and redefined": func(f *feeds) {
			f.firstNight(sumOfLoad)
			require.NoError(f.t, f.Delete(f.t.Context(), "s", ann()))
			f.requireEdges("there is no schedule s")
			f.pipeline("s", `{"kind": "load"}`)
			f.requireEdges("2099-03-01")
			f.alter(func(def *schedule.Definition) { def.Cron = "0 4,16 * * *" })
			f.requireEdges("2099-03-01", "2099-03-01")
			f.requireUnblocked()
		},
		"its whole run is repeated, and cancelled before or after it begins": func(f *feeds) {
			f.firstNight(`{"kind": "sum", "needs": [{"schedule": "s"}]}`)
			f.complete("load mail pipeline:s sum")
			f.rerun("s", store.RerunOptions{})
			f.jobs.MustCancel(f.newest("mail"), engine.ScopeTree)
			f.requireOutdated()
			f.rerun("s", store.RerunOptions{})
			f.complete("load")
			f.jobs.MustCancel(f.newest("mail"), engine.ScopeTree)
			f.requireOutdated("sum")
		},
		"its step is renamed": func(f *feeds) {
			f.pipeline("down", sumOfLoad)
			f.alter(func(def *schedule.Definition) { def.Document = feedDocument("s", `{"kind": "read"}`) })
			f.at(march(1, 4))
			f.complete("read pipeline:s")
			f.requireUnblocked()
		},
		"its record has no room for the step": func(f *feeds) {
			f.alter(func(def *schedule.Definition) {
				def.Document = feedDocument("s", strings.Repeat(`{"kind": "task"}, `, 1000)+`{"kind": "load"}`)
			})
			f.firstNight(sumOfLoad)
			f.jobs.CompleteNext(f.worker, "default", 1000)
			f.complete("load pipeline:s sum")
		},
		"only a real repeat outdates a step, until that runs again or is accepted": func(f *feeds) {
			f.firstNight(sumOfLoad + `, {"kind": "other", "key": "other"}`)
			f.complete("load mail pipeline:s sum other pipeline:down")
			for _, o := range []store.RerunOptions{{FromKey: "mail"}, {Skip: []string{"load"}, Allow: tree.Allow{tree.FindingAbsentInput}}} {
				f.rerun("s", o)
				f.complete("mail pipeline:s")
				f.requireOutdated()
			}
			f.rerun("s", store.RerunOptions{})
			f.jobs.MustCancel(f.newest("load"), engine.ScopeTree)
			f.requireOutdated()
			f.rerun("s", store.RerunOptions{})
			for _, o := range []store.RerunOptions{{FromKey: "other"}, {Skip: []string{"sum"}, Allow: tree.Allow{tree.FindingAbsentInput}}} {
				f.rerun("down", o)
				f.complete("other pipeline:down")
				f.requireOutdated("sum")
			}
			f.succeeds(f.applyWaiver(waits.WaiveOptions{Job: f.newest("sum"), Outdated: true}, storetest.Actor()))
			f.complete("load mail pipeline:s")
			f.requireOutdated()
			f.rerun("s", store.RerunOptions{})
			f.requireOutdated("sum")
			f.rerun("down", store.RerunOptions{})
			f.requireUnblocked("other")
			f.complete("load sum")
			f.requireOutdated()
		},
	})
}
