package bulk_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
)

func TestCancelBulkClearsProgressStateAndKeepsTotals(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	ids := k.InsertDeadTree(k.Worker(), 1)
	for before, after := range map[string]string{
		`{}`: `{}`,
		`{"waiting": 2, "along": 3, "children": 4, "later": [{"root": 1}], "turn": {}}`: `{"waiting": 2, "along": 3, "children": 4}`,
	} {
		id := k.MustStartBulk(bulk.Spec{Kind: dlq.BulkRetry, IDs: ids}).ID
		k.Exec(`UPDATE coppice.bulks SET sums = $2::text::json WHERE id = $1`, int64(id), before)
		_, err := bulk.Cancel(t.Context(), pgdb.Of(k), id, storetest.Actor())
		require.NoError(t, err)
		require.JSONEq(t, after, k.QueryText(`SELECT sums::text FROM coppice.bulks WHERE id = $1`, int64(id)))
	}
}
