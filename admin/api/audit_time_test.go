package api_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
)

func TestAuditFiltersByTime(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	f := serveFixture(t, k)
	k.Exec(`INSERT INTO coppice.audit (at, action, actor, detail)
		VALUES (now() - interval '3 hours', 'repair', 'ann', '{"rows": 1}'), (now(), 'repair', 'bob', '{"rows": 2}')`)
	for query, want := range map[string]string{"since=2h": "2 rows", "until=2h": "1 row"} {
		rows := decode[view.Audit](f.get("/audit?" + query)).Rows
		require.Len(t, rows, 1, query)
		require.Equal(t, want, rows[0].Summary)
	}
	require.Contains(t, f.get("/audit?since=yesterday").requireProblem(http.StatusUnprocessableEntity, "invalid-filter"), "ambiguous")
}
