package bulk_test

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
)

// Outside UTF-8, release 0.1.0 matches single bytes of such a text, and would delete other dead letters.
func TestFirstReleaseCannotContinueBulkWithTextItWouldMisread(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for _, encoding := range []string{"LATIN1", "UTF8"} {
		db := testdb.NewEncoded(t, encoding)
		s, err := store.New(db.Pool, db.Schema)
		require.NoError(t, err)
		k := &storetest.Fixture{Store: s, T: t, DB: db}
		for _, text := range []string{"ñ", "n"} {
			b := k.MustStartBulk(bulk.Spec{Kind: dlq.BulkDelete, Filter: deadletter.DeadFilter{Text: text}})
			require.Equal(t, text, b.Filter.Text)
			err := json.Unmarshal([]byte(k.QueryText(`SELECT filter::text FROM coppice.bulks WHERE id = $1`, int64(b.ID))),
				new(deadletter.DeadFilter))
			require.Equal(t, encoding == "LATIN1" && text == "ñ", err != nil, "%s in %s: %v", text, encoding, err)
		}
		testcheck.AssertInvariants(t, s)
	}
}
