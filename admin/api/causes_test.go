package api_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/tree"
)

func TestCausesAreListedAndServeAsFilters(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	a, b := f.deadIn("mail", `{}`, "status 503"), f.deadIn("pay", `{}`, "status 503")
	c := f.deadIn("pay", `{}`, "status 429")

	list := decode[view.DeadCauses](f.get("/dead-letters/causes"))
	require.Len(t, list.Causes, 2)
	require.Equal(t, []string{"mail", "pay"}, list.Causes[0].Queues)
	require.Equal(t, []tree.ID{b, a}, f.listedDead("cause="+list.Causes[0].ID))
	require.Equal(t, []tree.ID{c, b, a}, f.listedDead("cause="+list.Causes[0].ID+"&cause="+list.Causes[1].ID))
	require.Empty(t, f.listedDead("orphans=true"))
	require.True(t, decode[view.DeadCauses](f.get("/dead-letters/causes?limit=1")).More)
	require.Contains(t, f.get("/dead-letters/causes?cause=503").requireProblem(422, "invalid-filter"), "query.cause")

	limited := decode[view.DeadCauses](f.as(api.RoleViewer, "mail").get("/dead-letters/causes"))
	require.Equal(t, []any{int64(1), a, []string{"mail"}}, []any{limited.Total, limited.Causes[0].Sample, limited.Causes[0].Queues})
}
