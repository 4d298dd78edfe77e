package api_test

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/tree"
)

func TestStatusOfFilesCountsOnlyLiveWorkersAndKeepsToTheCallersQueues(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	f := serveFixture(t, k)
	for _, name := range []string{"a", "b", "c", "d", "go", "payroll"} {
		job := json.RawMessage(fmt.Sprintf(`{"kind": "k", "queue": %q}`, name))
		_, err := schedule.ForStore(k.Store, nil).Create(t.Context(), schedule.Definition{Name: name, Cron: schedule.Manual, Document: job}, storetest.Actor())
		require.NoError(t, err)
	}
	// Worker 1 has restarted with the old files. 3 drains, 4 is dead, and 5 has no files.
	k.Exec(`UPDATE coppice.schedules SET owner = CASE name WHEN 'go' THEN 'shop' ELSE 'coppice work' END, file_digests = '{old,new}',
			seen_at = now() - interval '1 hour', lost_pause_of = CASE name WHEN 'a' THEN 'payroll' END, paused_at = CASE name WHEN 'payroll' THEN now() END;
		INSERT INTO coppice.workers (id, expires_at, stopping, pid, name, host, queues, kinds, pipelines, file_digests, files_loaded_at, reload_errors)
		SELECT id, now() + CASE id WHEN 4 THEN interval '-1 hour' ELSE '1 hour' END, id = 3, 7, '', 'myhost', '{a,b,c,d}', '{}',
			CASE WHEN id < 5 THEN '{a,b,c,d}'::text[] END, array_fill(digest, '{4}'), array_fill(now() - id * interval '1 hour', '{4}'),
			CASE WHEN id IN (1, 3, 4) THEN '{payroll.yaml: broken}'::text[] END
		FROM unnest('{old,new,x,y,NULL}'::text[]) WITH ORDINALITY AS u(digest, id)`)
	problems := func(s view.Status) []string {
		return view.List(s.Problems, func(p view.StatusProblem) string { return fmt.Sprint(p.Type, " ", p.Schedule, p.Workers, p.Errors) })
	}
	all := decode[view.Status](f.get("/status"))
	require.Equal(t, []string{
		"failed_reload [1] [payroll.yaml: broken]",
		"different_files a[1] []", "different_files b[1] []", "different_files c[1] []", "different_files d[1] []",
		"lost_pause a[] []", "undeclared_pipeline payroll[] []",
	}, problems(all))
	require.Contains(t, all.Problems[1].Text, "newer on worker 2 (myhost, pid 7) than on worker 1 (myhost, pid 7)")
	require.Contains(t, all.ProblemGroups[0].Text, "4 pipelines have different files (a, b, c, d); they are older or missing on worker 1;")

	limited := decode[view.Status](f.as(api.RoleViewer, "a", "b", "c", "d").get("/status"))
	require.Len(t, limited.Problems, 5)
	require.NotRegexp(t, `myhost|payroll|worker 1\b|\[1\]`, fmt.Sprint(limited))
	require.Empty(t, decode[view.Status](f.as(api.RoleViewer, "go").get("/status")).Problems)

	k.Exec(`UPDATE coppice.schedules SET seen_at = now(), lost_pause_of = NULL;
		UPDATE coppice.workers SET file_digests = '{old,old,old,old}', reload_errors = '{payroll.yaml: broken}' WHERE id = 2`)
	all = decode[view.Status](f.get("/status"))
	require.Len(t, all.Problems, 1)
	require.Equal(t, []tree.WorkerID{1, 2}, all.Problems[0].Workers)

	k.Exec(`DELETE FROM coppice.workers; UPDATE coppice.schedules SET seen_at = now() - interval '1 hour'`)
	all = decode[view.Status](f.get("/status"))
	require.Contains(t, all.ProblemGroups[0].Text, "5 pipelines are no longer declared")
	require.False(t, all.NeedsAttention)
}
