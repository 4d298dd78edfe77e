package membership

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
)

func TestMain(m *testing.M) { testdb.Main(m) }

func TestUnwrittenArchiveRecordsKeepANodeInService(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	db := pgdb.Of(k.Store)
	left := func() string {
		c, err := count(t.Context(), db, db.Pool())
		require.NoError(t, err)
		return c.Left()
	}
	require.Empty(t, left())
	k.Exec(`INSERT INTO coppice.archive_batches (queue, id, job_ids, records) VALUES ('q', 2, '{2,1}', '')`)
	require.Equal(t, "2 unwritten archive records", left())
}
