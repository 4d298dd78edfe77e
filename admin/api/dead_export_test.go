package api_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
)

func TestExportKeepsToTheCallersQueues(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.Exec(`INSERT INTO coppice.dead_jobs (id, root_id, queue, kind, args, state, reason, error)
		SELECT i, i, chr(96 + i), 'k', '"secret"', 'dead', 'fatal', 'job 2 died in queue "b": foreign' FROM generate_series(1, 2) i;
		INSERT INTO coppice.job_errors (job_id, root_id, attempt, round, outcome, error) SELECT id, id, 1, 0, 'error', error FROM coppice.dead_jobs`)
	var direct strings.Builder
	n, err := dlq.New(f.Store).Export(t.Context(), &direct, dlq.Filter{}, dlq.ExportOptions{CSV: true})
	require.NoError(t, err)
	require.EqualValues(t, 2, n)
	require.Equal(t, direct.String(), f.get("/dead-letters/export?format=csv").body)
	require.Empty(t, f.get("/dead-letters/export?dismissed=true").body)

	f.as(api.RoleViewer, "a").get("/dead-letters/export?queue=b").requireProblem(http.StatusForbidden, "outside-queues")
	own := f.as(api.RoleViewer, "a").get("/dead-letters/export").body
	require.Equal(t, 1, strings.Count(own, "secret"))
	require.NotContains(t, own, "foreign")
	require.NoError(t, storetest.ErrorOf(f.SetHidden(t.Context(), "b", true, storetest.Actor())))
	for _, path := range []string{"/dead-letters/export", "/dead-letters/export?id=2", "/jobs/search/export"} {
		require.Contains(t, f.get(path).requireProblem(http.StatusForbidden, "hidden-queue"), "--reveal")
	}
	require.Equal(t, own, f.as(api.RoleViewer, "a").get("/dead-letters/export").body)
	require.Contains(t, f.get("/jobs/search/export?queue=a").body, "secret")
}
