package api_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestBodiesAreRefusedByTheNumberOfTheirValues(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	ids := `{"ids":[` + strings.Repeat("0,", 60_000) + `0]}`
	for _, body := range []string{ids, "\xff\xfe" + strings.Join(strings.Split(ids, ""), "\x00") + "\x00"} {
		for _, path := range []string{"/dead-letters/plan", "/jobs/cancel", "/workers/1/heartbeat"} {
			require.Contains(t, f.post(path, body).requireProblem(422, "invalid-request"), "more than 50000 JSON values")
		}
	}
	f.as(api.RoleViewer).post("/dead-letters/plan", `{"ids":[1]`+strings.Repeat(" ", 2<<20)+`}`).requireProblem(413, "body-too-large")
}

func TestTheLargestValidBodiesAreAccepted(t *testing.T) {
	t.Parallel()
	testspeed.Slow(t)
	f := newFixture(t)
	args := make([]int, 500_000)
	f.insertTask("q", "args", args)
	decode[object](f.post("/dead-letters/edit", object{"filter": object{"queue": "q"}, "args": args}))
	decode[object](f.post("/schedules", object{"name": "s", "cron": "@daily", "job": object{"kind": "task", "args": args}}))
	newRemoteWorker(t, "q", f).heartbeat(make([]view.ClaimedJob, 10_000)...)
}

func TestADeepTreeIsRefusedByItsLimit(t *testing.T) {
	t.Parallel()
	testspeed.Slow(t)
	f := newFixture(t)
	chain := func(n int) string {
		return strings.Repeat(`{"kind":"a","children":[`, n-1) + `{"kind":"a"}` + strings.Repeat("]}", n-1)
	}
	require.Contains(t, f.post("/trees", chain(5_001)).requireProblem(422, "invalid-request"), "at most 5000 jobs deep")
	require.Equal(t, 5_000, decode[view.Insert](f.post("/trees", chain(5_000))).Inserted)
}
