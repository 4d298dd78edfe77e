package engine_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/queues"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func TestShareIsReadFromMetadataThatTheDatabaseCannotDecode(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	db := testdb.NewEncoded(t, "SQL_ASCII")
	k := newFixtureOn(t, db, db.Pool)
	started := k.starts()
	k.insert(tree.New(task{1}, tree.Share("menu2028"), tree.Meta("text", "\u2028 \\u2028 \\\u2029")))
	k.setFair(true)
	got, err := queues.CountShares(t.Context(), pgdb.Of(k.Store()), tree.DefaultQueue, 0)
	require.NoError(t, err)
	require.Equal(t, "menu2028", got.Shares[0].Key)
	k.work(withSlots(1))
	require.Equal(t, 1, receive(t, started))
}
