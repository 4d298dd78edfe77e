package api_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/tree"
)

// pages follows a list to its end, one row at a time, and returns one field of each row.
func (f *fixture) pages(path, list, field string) (values []any) {
	f.t.Helper()
	for cursor := ""; ; {
		page := decode[object](f.get(path + "?limit=1&cursor=" + cursor))
		for _, row := range page[list].([]any) {
			values = append(values, row.(object)[field])
		}
		if cursor = fmt.Sprint(page["next"]); cursor == "" || cursor == "0" {
			return values
		}
	}
}

func TestJobAndTreeRoutes(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t).as(api.RoleOperator)
	ids := f.MustInsert(storetest.Tree(tree.New(storetest.Task{}), tree.New(storetest.Task{}, tree.Delay(time.Hour), tree.Tags("x"))))
	root, child, later := ids[0], ids[1], ids[2]
	job := func(id tree.ID, rest string) string { return fmt.Sprint("/jobs/", id, rest) }
	whole := func(rest string) string { return fmt.Sprint("/trees/", child, rest) }
	changed := func(path string, body any) int { return decode[view.JobAction](f.post(path, body)).Changed }

	require.Equal(t, []any{float64(root), float64(child), float64(later)}, f.pages("/jobs", "jobs", "id"))
	require.Equal(t, []any{float64(child), float64(later)}, f.pages(job(root, "/children"), "children", "id"))
	require.Equal(t, []any{float64(root)}, f.pages("/trees", "trees", "id"))
	require.Len(t, decode[view.Jobs](f.get("/jobs?state=scheduled&tag=x")).Jobs, 1)
	require.Equal(t, 2, decode[view.Job](f.get(job(root, ""))).Children.Pending)
	require.Len(t, decode[view.TreeDetail](f.get(fmt.Sprint("/trees/", root, "?children=1"))).Job.Children, 1)
	require.NotEmpty(t, decode[view.Explanation](f.get(job(later, "/explain"))).Reasons)
	require.Equal(t, root, decode[view.TreeExplanation](f.get(whole("/explain"))).Tree)
	f.get(job(999, "")).requireProblem(404, "not-found")
	f.post(job(999, "/hold"), nil).requireProblem(404, "not-found")
	f.get(fmt.Sprint("/dead-letters/", root)).requireProblem(404, "not-a-dead-letter")

	plan := decode[view.JobAction](f.post(whole("/cancel"), object{"dry_run": true}))
	require.Equal(t, view.Reach{Jobs: 3, Ready: 1, Scheduled: 1, Waiting: 1}, plan.Reached)
	require.Equal(t, 3, changed(whole("/hold"), object{"reason": "wait"}))
	require.Equal(t, 3, changed(whole("/release"), nil))
	require.Equal(t, 3, changed(job(root, "/hold"), object{"below": true}))
	require.Equal(t, 3, changed(job(root, "/release"), object{"below": true}))
	require.True(t, decode[view.TreeLimit](f.post(whole("/limit"), object{"max_running": 2})).Changed)
	require.Equal(t, 2, decode[view.TreeDetail](f.get(whole(""))).MaxRunning)
	require.Equal(t, 3, changed(whole("/priority"), object{"priority": 5}))
	require.Equal(t, 1, changed(job(child, "/priority"), object{"priority": -5}))
	require.Equal(t, []int{-5, 5}, []int{f.MustJob(child).Priority, f.MustJob(later).Priority})
	require.Zero(t, changed(job(child, "/run-now"), nil))
	require.Equal(t, 1, changed(whole("/run-now"), nil))

	f.post(job(child, "/rescue"), nil).requireProblem(409, "job-not-running")
	f.MustClaim(f.Worker(), "default", 1)
	require.Equal(t, 1, changed(job(child, "/rescue"), nil))
	f.post(job(root, "/cancel"), object{"dry_run": true}).requireProblem(409, "job-has-children")
	require.Equal(t, 1, changed(job(later, "/dead-letter"), object{"reason": "bad input"}))
	require.Equal(t, "bad input", decode[view.Job](f.get(fmt.Sprint("/dead-letters/", later))).Error)
	require.Equal(t, 1, changed(job(child, "/cancel"), nil))
	f.post(job(child, "/hold"), nil).requireProblem(409, "job-not-live")
	require.Equal(t, 1, changed(whole("/dead-letter"), nil))
	f.RequireState(tree.Dead, root, later)

	open := f.MustInsert(storetest.OpenParent())[0]
	require.Equal(t, 1, changed(job(open, "/seal"), nil))
	require.Equal(t, 1, changed(fmt.Sprint("/trees/", open, "/cancel"), nil))
	f.RequireState(tree.Cancelled, open)

	holds := decode[view.Audit](f.get(fmt.Sprint("/audit?after=0&action=hold&tree=", later))).Rows
	require.Len(t, holds, 2)
	require.Equal(t, []string{"ann", "wait"}, []string{holds[0].Actor, holds[0].Reason})
	require.Len(t, f.pages("/audit", "rows", "id"), f.QueryInt(`SELECT count(*) FROM coppice.audit`))
}

func TestQueueLimitWorkerAndReaperRoutes(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.deadIn("a/b", `{}`, "failed")
	f.AgeDead("2 days")
	f.MustInsert(storetest.Tasks(2, tree.Limit("api"))...)
	queue := func() view.Queue { return decode[view.Queue](f.get("/queues/default")) }

	require.Equal(t, []any{"a/b", "default"}, f.pages("/queues", "queues", "name"))
	f.get("/queues/none").requireProblem(404, "not-found")
	paused := view.QueuePause{Queue: "default", Paused: true, Changed: true, Ready: 2}
	require.Equal(t, paused, decode[view.QueuePause](f.post("/queues/default/pause", object{"dry_run": true})))
	require.Nil(t, queue().PausedAt)
	require.Equal(t, paused, decode[view.QueuePause](f.post("/queues/default/pause", nil)))
	require.True(t, decode[view.QueueLimit](f.post("/queues/default/limit", object{"max_running": 3})).Changed)
	require.True(t, decode[view.QueueHide](f.post("/queues/default/hide", nil)).Changed)
	q := queue()
	require.Equal(t, []any{"ann", 3, true}, []any{q.PausedBy, q.MaxRunning, q.Hidden})
	require.True(t, decode[view.QueuePause](f.post("/queues/default/resume", nil)).Changed)
	require.True(t, decode[view.QueueHide](f.post("/queues/default/unhide", nil)).Changed)

	const retention = "/queues/a%2Fb/retention"
	require.EqualValues(t, 1, decode[object](f.post(retention, object{"dead": "1d", "dry_run": true}))["expired"])
	require.Nil(t, decode[view.Retention](f.get(retention)).DeadSeconds)
	require.EqualValues(t, 0, decode[object](f.post(retention, object{"dead": "30d", "dead_floor": "1h", "history": "none", "confirm": true}))["expired"])
	require.Equal(t, view.Retention{Queue: "a/b", Archive: "none", DeadSeconds: new(30 * 86400.0), FloorSeconds: new(3600.0)},
		decode[view.Retention](f.get(retention)))
	f.post(retention, object{"dead": "1min"}).requireProblem(409, "below-retention-floor")
	f.post(retention, object{"dead": 0}).requireProblem(422, "invalid-request")
	require.True(t, decode[view.Retention](f.post(retention, object{"dead": "forever", "dead_floor": "none", "history": "default"})).Changed)
	require.Equal(t, view.Retention{Queue: "a/b", Archive: "none", HistorySeconds: 7 * 86400, HistoryDefault: true},
		decode[view.Retention](f.get(retention)))

	require.Equal(t, view.Limit{Key: "api", Rate: 0.5, Burst: 1}, decode[view.Limit](f.post("/limits/api", object{"rate": "30/min"})))
	decode[view.Limit](f.post("/limits/db", object{"max_running": 2}))
	decode[view.Limit](f.post("/limits/other", object{"max_running": 2, "dry_run": true}))
	require.Equal(t, []any{"api", "db"}, f.pages("/limits", "limits", "key"))
	require.True(t, decode[view.LimitRemoval](f.post("/limits/db/delete", object{"dry_run": true})).Changed)
	require.True(t, decode[view.LimitRemoval](f.post("/limits/db/delete", nil)).Changed)
	require.False(t, decode[view.LimitRemoval](f.post("/limits/db/delete", nil)).Changed)

	f.openCircuit("down", "default")
	require.Len(t, f.pages("/workers", "workers", "id"), 2)
	circuit := decode[map[string][]object](f.get("/workers/circuits"))["circuits"][0]
	require.Equal(t, []any{"default", "open", "down"}, []any{circuit["queue"], circuit["state"], circuit["error"]})
	r, err := reaper.New(f.Store, reaper.Config{})
	require.NoError(t, err)
	require.NoError(t, r.Pass(t.Context()))
	require.Len(t, decode[map[string][]view.Pass](f.get("/reaper?pass=history"))["passes"], 1)
}

// openCircuit registers a worker that reports an open circuit.
func (f *fixture) openCircuit(text string, queues ...string) {
	f.t.Helper()
	circuits := []object{{"name": "smtp", "state": "open", "for_ms": 60_000, "queues": queues, "error": text}}
	f.Exec(`UPDATE coppice.workers SET circuits = $2::text::json WHERE id = $1`, int64(f.Worker()), string(mustJSON(f.t, circuits)))
}
