package outage

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testcheck"
	"github.com/coppicehq/coppice/internal/testdb"
	"github.com/coppicehq/coppice/internal/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestMain(m *testing.M) { testdb.Main(m) }

func TestRunPrintsEachStepOfTheRecovery(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	db := testdb.New(t)
	var out strings.Builder
	require.NoError(t, Run(t.Context(), db.Pool, db.Schema, &out))
	s := Server{}
	mistyped := tree.Fingerprint(s.Send(mistyped).Error())
	s.down.Store(true)
	refused := tree.Fingerprint(s.Send(corrected).Error())
	require.Equal(t, `2 mailings completed, 0 letters are dead
the mail server is down: 100 letters are dead, and 10 mailings are stalled
   99  outage.letter  attempts_spent  `+refused+`  letter to #: dial tcp #:#: connection refused
    1  outage.letter  fatal           `+mistyped+`  # is no address
the server is back: a retry would restore 99 letters of 10 mailings, and leave 1 dead
trial of one mailing: retrying one letter restored 10, and the mailing completed: 10 letters sent
bulk retry of the other 89: canary
  canary passed: running
  done: 89 letters restored, 0 refused, 0 died again
still dead (fatal): "ann.example.com" is no address; resending to ann@example.com
12 mailings completed, 0 letters are dead
`, out.String())
	st, err := store.New(db.Pool, db.Schema)
	require.NoError(t, err)
	testcheck.AssertInvariants(t, st)
	db.AssertNoDeadlocks(t)
}
