package api_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/engine/encryption"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// runOf returns the run of a pipeline, whose jobs are in the queue of the same name.
func runOf(name, day string, steps ...object) object {
	return object{"kind": "pipeline:" + name, "queue": name, "args": object{"day": day}, "children": steps}
}

func stepOf(queue, key string, after ...string) object {
	step := object{"kind": "task", "queue": queue, "key": key}
	if after != nil {
		step["after"] = after
	}
	return step
}

func withRows(step object, rows ...object) object {
	step["children"] = rows
	return step
}

func (f *fixture) insertRun(run object) tree.ID {
	f.t.Helper()
	return decode[struct{ ID tree.ID }](f.post("/trees", run)).ID
}

// finishRuns completes all that can run in a pipeline's queue.
func (f *fixture) finishRuns(name string) {
	f.t.Helper()
	w := f.Worker()
	request := storetest.ClaimRequest(w, name, 100)
	request.FinalizeKinds = append(request.FinalizeKinds, "pipeline:"+name)
	for {
		got, err := storetest.Claim(f.t.Context(), f, request)
		require.NoError(f.t, err)
		if len(got.Jobs) == 0 {
			return
		}
		for i := range got.Jobs {
			f.MustSettle(w, storetest.Completed(&got.Jobs[i]))
		}
	}
}

// gridLines returns a line for each run of a grid.
func gridLines(grid view.RunGrid) []string {
	return view.List(grid.Runs, func(r view.GridRun) string {
		words := []string{r.Cause, r.State, r.Run}
		if r.Rerun {
			words[0] = "rerun"
		}
		for _, c := range r.Cells {
			words = append(words, grid.Steps[c.Step]+":"+c.State)
		}
		return strings.Join(strings.Fields(strings.Join(words, " ")), " ")
	})
}

func (f *fixture) grid(path string) view.RunGrid {
	f.t.Helper()
	return decode[view.RunGrid](f.get(path))
}

func TestRunGrid(t *testing.T) { //nolint:tparallel // the subtests share a database
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	for name, test := range map[string]func(*testing.T, *fixture){
		"ticks, reruns and shapes": testGridOfPipeline, "expired history": testGridAfterExpiry, "rows and many steps": testGridBounds,
		"scopes and hidden data": testGridRights, "timeline": testLongestPath,
	} {
		t.Run(name, func(t *testing.T) { test(t, f.in(t)) })
	}
}

func testGridOfPipeline(t *testing.T, f *fixture) {
	t.Helper()
	const q = "sales"
	decode[object](f.post("/schedules", newSchedule(q, runOf(q, "1", stepOf(q, "list"), stepOf(q, "old", "list"), stepOf(q, "load", "old")), nil)))
	first := decode[view.ScheduleTrigger](f.post("/schedules/sales/trigger", object{})).Run.Job
	decode[object](f.post("/schedules/sales/trigger", object{}))
	f.finishRuns(q)
	f.insertRun(runOf(q, "2", withRows(stepOf(q, "list"), withRows(stepOf(q, "eu"), stepOf(q, "shop"))), stepOf(q, "load", "list")))
	f.Kill(f.Worker(), q, 1)
	decode[object](f.post(fmt.Sprint("/trees/", first, "/rerun"), object{"from": "load"}))
	f.finishRuns(q)

	want := []string{
		"insert stalled sales day=2 list:stalled load:blocked",
		"trigger skipped",
		"trigger completed sales day=1 list:completed old:completed load:completed",
		"rerun completed sales day=1 list:reused old:reused load:completed",
	}
	grid := f.as(api.RoleViewer).grid("/schedules/sales/grid")
	require.Equal(t, want, gridLines(grid))
	assert.Equal(t, []string{"list", "old", "load"}, grid.Steps)
	assert.Positive(t, *grid.Runs[2].Cells[0].Seconds)
	assert.Equal(t, grid, f.grid("/pipelines/sales/grid"))
	assert.Equal(t, want[1:2], gridLines(f.grid("/schedules/sales/grid?only=skipped")))

	var cursor string
	for _, line := range want {
		page := f.grid("/pipelines/sales/grid?limit=1" + cursor)
		require.Equal(t, []string{line}, gridLines(page))
		cursor = "&cursor=" + page.Next
	}
	assert.Equal(t, "&cursor=", cursor)
	f.get("/pipelines/sales/grid?cursor=1_2").requireProblem(422, "invalid-filter")

	decode[object](f.post("/schedules/sales/delete", object{}))
	f.get("/schedules/sales/grid").requireProblem(404, "not-found")
	assert.Equal(t, []string{want[0], want[2], want[3]}, gridLines(f.grid("/pipelines/sales/grid")))
}

func testGridAfterExpiry(t *testing.T, f *fixture) {
	t.Helper()
	const q = "expiring"
	decode[object](f.post("/schedules", newSchedule(q, withRows(object{"kind": "task", "queue": q}, stepOf(q, "a"), stepOf(q, "b", "a")),
		object{"overlap": "allow"})))
	first := decode[view.ScheduleTrigger](f.post("/schedules/expiring/trigger", object{})).Run.Job
	f.finishRuns(q)
	decode[object](f.post(fmt.Sprint("/trees/", first, "/rerun"), object{}))
	f.CompleteNext(f.Worker(), q, 1)
	f.Kill(f.Worker(), q, 1)
	f.Exec(`DELETE FROM coppice.history WHERE queue = $1`, q)

	grid := f.grid("/schedules/expiring/grid")
	require.Equal(t, []string{"trigger completed a:completed b:completed", "rerun stalled a:completed b:dead"}, gridLines(grid))
	assert.True(t, grid.Runs[0].Expired)
	assert.True(t, grid.Runs[1].Cells[0].Expired)
	assert.Empty(t, f.grid("/pipelines/expiring/grid").Runs, "the schedule is not that of a pipeline")
}

func testGridBounds(t *testing.T, f *fixture) {
	t.Helper()
	var many []object
	for i := range 310 {
		many = append(many, stepOf("wide", fmt.Sprint("s", i)))
	}
	f.insertRun(runOf("wide", "1", append(many, withRows(stepOf("wide", "last"), stepOf("rows", "a"), stepOf("rows", "b")))...))
	f.Kill(f.Worker(), "rows", 1)
	grid := f.grid("/pipelines/wide/grid")
	require.Len(t, grid.Steps, 300)
	last := grid.Runs[0].Cells[299]
	assert.Equal(t, []any{"last", 2, 1, 11}, []any{grid.Steps[last.Step], last.Rows, last.Failed, grid.Runs[0].Unlisted})

	decode[object](f.post("/schedules", newSchedule("customers", withRows(object{"kind": "task"}, append(many[:30], stepOf("odd", "x"))...), nil)))
	decode[object](f.post("/schedules/customers/trigger", object{}))
	dead := f.KillWithError(f.Worker(), "odd", "declined")
	grid = f.grid("/schedules/customers/grid")
	require.Equal(t, []string{"task"}, grid.Steps, "rows of data share a column")
	cell := grid.Runs[0].Cells[0]
	assert.Equal(t, []any{dead, 31, 1}, []any{cell.Job, cell.Rows, cell.Failed})
}

func testGridRights(t *testing.T, f *fixture) {
	t.Helper()
	const q = "wages"
	spanning := runOf(q, secret, stepOf("bank", "pay"))
	decode[object](f.post("/schedules", newSchedule(q, spanning, nil)))
	root := f.insertRun(spanning)
	f.Kill(f.Worker(), "bank", 1)
	f.insertRun(runOf(q, "1", stepOf(q, "sum")))

	limited := f.as(api.RoleViewer, q)
	limited.get("/schedules/wages/grid").requireProblem(403, "outside-queues")
	limited.get(fmt.Sprint("/trees/", root, "/timeline")).requireProblem(403, "outside-queues")
	limited.get("/pipelines/wages/grid").requireProblem(403, "outside-queues")
	decode[object](f.post("/schedules/wages/delete", object{}))
	grid := limited.grid("/pipelines/wages/grid")
	assert.Equal(t, []string{"insert running wages day=1 sum:ready"}, gridLines(grid))
	assert.Equal(t, []string{"sum"}, grid.Steps)
	assert.Empty(t, decode[view.DeadLetters](f.as(api.RoleViewer, "bank").get("/dead-letters")).Letters[0].Run)

	for _, label := range []string{"wages day=" + secret, "wages"} {
		for _, path := range []string{
			"/pipelines/wages/grid", "/trees?queue=wages", "/jobs?queue=wages", "/dead-letters?queue=bank", fmt.Sprint("/jobs/", root+1),
			fmt.Sprint("/trees/", root),
		} {
			assert.Contains(t, string(decode[json.RawMessage](f.get(path))), `"run":"`+label+`"`, path)
		}
		decode[object](f.post("/queues/wages/hide", object{}))
	}

	keyring, err := encryption.NewKeyring(encryption.Key{ID: "k", Secret: make([]byte, encryption.KeySize)})
	require.NoError(t, err)
	keyed := serveFixture(t, f.Fixture, func(c *api.Config) { c.Store = f.WithCodec(keyring) })
	keyed.insertRun(runOf("cards", secret, stepOf("cards", "charge")))
	assert.Equal(t, "cards", keyed.grid("/pipelines/cards/grid").Runs[0].Run)
}

func testLongestPath(t *testing.T, f *fixture) {
	t.Helper()
	const q = "diamond"
	root := f.insertRun(runOf(q, "1", stepOf(q, "a"), withRows(stepOf(q, "slow", "a"), stepOf(q, "row")), stepOf(q, "fast", "a"),
		stepOf(q, "z", "slow", "fast")))
	path := fmt.Sprint("/trees/", root, "/timeline")
	assert.Nil(t, decode[view.RunTimeline](f.get(path)).Steps[3].ReadyAt)
	f.finishRuns(q)
	f.Exec(`UPDATE coppice.history SET created_at = now(), started_at = now() + t.began * interval '1s', finished_at = now() + t.ended * interval '1s'
		FROM (VALUES ('a', 1, 3), ('row', 5, 19), ('slow', 19, 20), ('fast', 3, 4), ('z', 24, 25)) t (key, began, ended)
		WHERE queue = $1 AND child_key = t.key`, q)
	timeline := decode[view.RunTimeline](f.get(path))
	assert.Equal(t, view.LongestPath{Steps: 3, RunningSeconds: 2 + 15 + 1, WaitingSeconds: 1 + 2 + 4}, timeline.Path)
	assert.Equal(t, []bool{true, true, false, true}, view.List(timeline.Steps, func(s view.TimelineStep) bool { return s.OnPath }))
}
