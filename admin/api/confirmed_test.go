package api_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func TestAnActionIsLimitedToWhatItsDryRunCounted(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	for _, action := range []string{"delete", "retry", "edit", "keep", "cancel", "hold"} {
		path, table, add := "/dead-letters/"+action, "dead_jobs", func() tree.ID { return f.deadIn(action, `{}`, "timeout") }
		if action == "cancel" || action == "hold" {
			path, table = "/jobs/"+action, "jobs"
			add = func() tree.ID { return f.MustInsert(storetest.Tasks(1, tree.Queue(action))...)[0] }
		}
		row := func(id tree.ID) string {
			return f.QueryText(`SELECT coalesce(min(j::text), '') FROM coppice.`+table+` j WHERE id = $1`, int64(id))
		}
		body := object{"filter": object{"queue": action}, "dry_run": true}
		if action == "edit" {
			body["priority"] = 3
		}
		counted := add()
		plan := decode[object](f.post(path, body))
		late := add()
		countedBefore, lateBefore := row(counted), row(late)

		body["dry_run"], body["max_matched"] = false, plan["matched"]
		require.Contains(t, f.post(path, body).requireProblem(409, "too-many-matches"), "2 match now", path)
		require.Equal(t, countedBefore, row(counted), path)

		body["as_of"] = plan["as_of"]
		if got := decode[struct{ Bulk *view.Bulk }](f.post(path, body)); got.Bulk != nil {
			_, err := bulk.Run(t.Context(), pgdb.Of(f.Store), got.Bulk.ID, nil)
			require.NoError(t, err)
		}
		require.NotEqual(t, countedBefore, row(counted), path)
		require.Equal(t, lateBefore, row(late), path)

		body["as_of"] = "2999-01-01T00:00:00Z"
		require.Contains(t, f.post(path, body).requireProblem(422, "invalid-request"), "future")
		body["as_of"] = nil
		require.Contains(t, f.post(path, body).requireProblem(422, "invalid-request"), "null")
		f.post(path, object{"ids": []tree.ID{late}, "max_matched": 1}).requireProblem(422, "invalid-request")
	}

	f.Exec(`UPDATE coppice.jobs SET created_at = now() - interval '90 minutes'`)
	aged := object{"filter": object{"older_than": "1h"}, "dry_run": true}
	require.NotZero(t, decode[view.JobBulk](f.post("/jobs/cancel", aged)).Matched)
	aged["as_of"] = f.QueryText(`SELECT to_json(now() - interval '45 minutes') #>> '{}'`)
	require.Zero(t, decode[view.JobBulk](f.post("/jobs/cancel", aged)).Matched, "ages are measured from as_of")
}
