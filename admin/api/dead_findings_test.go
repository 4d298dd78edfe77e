package api_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestRetryReportsFindingsAndReleasesWithinTheQueues(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for _, name := range []string{"source", "report"} {
		step := object{"kind": "task", "key": "step", "queue": name}
		if name == "report" {
			step["needs"] = []object{{"schedule": "source", "step": "step"}}
		}
		settings := object{"start": "2025-01-01", "params": []object{{"name": "day", "date": "-1d"}}}
		decode[object](f.post("/schedules", newSchedule(name, object{"kind": "task", "queue": name, "children": []object{step}}, settings)))
		decode[object](f.post("/schedules/"+name+"/trigger", object{"params": object{"day": "2025-03-05"}}))
	}
	ids := []tree.ID{f.KillWithError(f.Worker(), "source", "failed")}
	_, err := schedule.ForStore(f.Store, nil).RunDue(t.Context())
	require.NoError(t, err)

	complete := object{"ids": ids, "result": 1, "dry_run": true, "strict": true}
	require.Equal(t, "report:step for 2025-03-05", decode[view.Decision](f.post("/dead-letters/complete", complete)).Releases[0].String())
	limited := decode[view.Retry](f.as(api.RoleOperator, "source").post("/dead-letters/plan", object{"ids": ids}))
	require.Equal(t, []tree.StepRef{{Schedule: "(hidden)"}}, limited.Releases)

	decode[object](f.post("/schedules/source/pause", object{}))
	all := object{"all": true}
	plan := decode[view.Retry](f.post("/dead-letters/plan", object{"filter": all}))
	require.Equal(t, tree.FindingPaused, plan.Findings[0].Code)
	f.post("/dead-letters/retry", object{"filter": all, "strict": true}).requireProblem(409, "strict")
	f.post("/dead-letters/edit", object{"ids": ids, "priority": 3, "retry": object{"strict": true}}).requireProblem(409, "strict")
	require.Equal(t, plan.Outlook, decode[view.Retry](f.post("/dead-letters/retry", object{"filter": all})).Outlook)
}

func TestStrictActionsWithARemoteWorkerAndALimit(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	require.NoError(t, f.SetLimit(t.Context(), "bank", store.Limit{MaxRunning: 1}, storetest.Actor()))
	step := object{"kind": "task", "key": "pay", "queue": "pay", "limit": "bank"}
	job := object{"kind": params.RootKindPrefix + "pay", "queue": "pay", "children": []object{step}}
	settings := object{"start": "2025-01-01", "overlap": "allow", "params": []object{{"name": "day", "date": "-1d"}}}
	decode[object](f.post("/schedules", newSchedule("pay", job, settings)))
	const trigger = "/schedules/pay/trigger"
	monday := object{"params": object{"day": "2025-03-03"}, "strict": true}
	tuesday := object{"params": object{"day": "2025-03-04"}, "strict": true}
	refuses := func(path string, request object, code tree.FindingCode) {
		t.Helper()
		got := f.post(path, request)
		got.requireProblem(409, "strict")
		require.Contains(t, got.body, `"`+string(code)+`"`)
	}
	w := newRemoteWorker(t, "pay", f)
	decode[object](f.post(trigger, monday))
	first := w.claimOne()

	// A full limit is no finding, and a run that it holds back is unfinished.
	decode[object](f.post(trigger, tuesday))
	require.Empty(t, w.claim(1))
	refuses(trigger, tuesday, tree.FindingPending)
	w.settle(ending(first, "fatal"))
	second := w.claimOne()
	retry := object{"ids": []tree.ID{first.ID}, "strict": true}
	require.Equal(t, 1, decode[view.Retry](f.post("/dead-letters/retry", retry)).Jobs)
	require.Empty(t, w.claim(1))

	// What the worker reports counts as the period's work.
	w.settle(ending(second, "complete"))
	refuses(trigger, tuesday, tree.FindingDoneElsewhere)
	w.settle(ending(w.claimOne(), "fatal"))
	monday["strict"] = false
	f.post(trigger, monday).requireProblem(409, "stopped")
	monday["allow"] = []string{"pending"}
	decode[object](f.post(trigger, monday))
	w.settle(ending(w.claimOne(), "complete"))
	refuses("/dead-letters/retry", retry, tree.FindingDoneElsewhere)
	require.Empty(t, w.claim(1))
	testcheck.AssertInvariants(t, f.Store)
}
