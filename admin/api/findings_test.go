package api_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/treedoc"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestFindingsOfAnInsertRevealOnlyWhatItsCallerMayRead(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	const kind = params.RootKindPrefix + "report"
	const run = `{"kind": "` + kind + `", "queue": "report", "args": {"day": "2025-03-02"}, "children": [{"kind": "task", "queue": "report"}]}`
	job := object{"kind": kind, "queue": "report", "children": []object{{"kind": "task", "queue": "secret"}}}
	decode[object](f.post("/schedules", newSchedule("report", job, object{"params": []object{{"name": "day", "date": "-1d"}}})))

	first := decode[view.Insert](f.send(f.keyed("/trees?strict=true", "k", run)))
	require.Equal(t, first, decode[view.Insert](f.send(f.keyed("/trees?strict=true", "k", run))), "a repeat is not refused because of its own run")

	named := fmt.Sprint("tree ", first.ID)
	require.Contains(t, decode[view.Insert](f.post("/trees?dry_run=true", run)).Findings[0].Text, named)
	for _, caller := range []*fixture{f.as(api.RoleProducer), f.as(api.RoleAdmin, "report")} {
		findings := decode[view.Insert](caller.post("/trees?dry_run=true", run)).Findings
		require.Equal(t, tree.FindingPending, findings[0].Code)
		require.NotContains(t, fmt.Sprint(findings), "report")
		refused := caller.post("/trees?strict=true", run)
		refused.requireProblem(409, "strict")
		require.NotContains(t, refused.body, named)
	}
	require.Equal(t, 2, f.QueryInt(`SELECT count(*) FROM coppice.jobs`))

	_, plan, err := treedoc.PlanJob([]byte(run))
	require.NoError(t, err)
	limited := f.WithRole(`GRANT USAGE ON SCHEMA coppice TO {role}; GRANT ALL ON ALL TABLES IN SCHEMA coppice TO {role};
		GRANT ALL ON ALL SEQUENCES IN SCHEMA coppice TO {role}; REVOKE ALL ON coppice.dismissed_jobs FROM {role}`)
	require.ErrorIs(t, storetest.ErrorOf(f.InsertWith(t.Context(), plan, store.InsertOptions{})), tree.ErrStopped)
	require.NoError(t, storetest.ErrorOf(limited.InsertWith(t.Context(), plan, store.InsertOptions{})))
	require.True(t, pgdb.IsForbidden(storetest.ErrorOf(limited.InsertWith(t.Context(), plan, store.InsertOptions{Strict: true}))))
}
