package api_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestRemoteFanOutsShareATransaction(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	w := newRemoteWorker(t, "q", f)
	f.MustInsert(storetest.Tasks(5, tree.Queue("q"))...)
	jobs := w.claim(5)
	f.MustCancel(jobs[3].ID, store.ScopeJob)
	var items []any
	for i, job := range jobs {
		child := object{"kind": "task", "queue": "q"}
		if i == 1 || i == 2 {
			child["dedup_key"] = "shared"
		}
		items = append(items, ending(job, "fan_out", "children", []any{child}))
	}
	require.Equal(t, []string{"recorded", "recorded", "recorded", "recorded", "recorded"}, w.settle(items...))
	f.RequireState(tree.Waiting, jobs[0].ID, jobs[1].ID, jobs[4].ID)
	require.Contains(t, f.QueryText(`SELECT error FROM coppice.job_errors WHERE job_id = $1`, int64(jobs[2].ID)), `dedup key "shared"`)
	f.RequireState(tree.Cancelled, jobs[3].ID)
	require.Equal(t, 1, f.QueryInt(`SELECT count(DISTINCT xmin::text) FROM coppice.jobs WHERE parent_id IS NOT NULL`))
}
