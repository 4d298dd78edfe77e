package retention

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testcheck"
	"github.com/coppicehq/coppice/internal/testdb"
	"github.com/coppicehq/coppice/internal/testspeed"
	"github.com/coppicehq/coppice/store"
)

func TestMain(m *testing.M) { testdb.Main(m) }

func TestRunPrintsWhatIsPurgedAndWhatIsKept(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	db := testdb.New(t)
	var out strings.Builder
	require.NoError(t, Run(t.Context(), db.Pool, db.Schema, &out))
	require.Equal(t, `all jobs have run; without a retention, dead letters are kept forever
  receipts   3 dead,  7 finished
  letters    1 dead,  9 finished
  issues     0 dead,  0 finished
receipts are purged after a second, except the kept one; the letters' history stays while their issue waits
  receipts   1 dead,  0 finished
  letters    1 dead,  9 finished
  issues     0 dead,  0 finished
the dead letter is purged, and the issue completes: 9 letters sent, 1 given up
  receipts   1 dead,  0 finished
  letters    0 dead,  9 finished
  issues     0 dead,  1 finished
the issue has no live or dead jobs left, so its history is purged
  receipts   1 dead,  0 finished
  letters    0 dead,  0 finished
  issues     0 dead,  0 finished
`, out.String())
	st, err := store.New(db.Pool, db.Schema)
	require.NoError(t, err)
	testcheck.AssertInvariants(t, st)
	db.AssertNoDeadlocks(t)
}
