package deadletter_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/causes"
	"github.com/coppicehq/coppice/internal/store/deadletter"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
)

// sampleScans lists the ways in which a random sample may read dead letters.
func sampleScans() []string {
	return []string{"dead_jobs_sample", "bitmap heap scan of dead_jobs", "dead_jobs_group", "dead_jobs_pkey"}
}

func TestSampleOfLargeCauseReadsOnlyItsRows(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newDeadTables(t)
	for _, statistics := range []string{"never analyzed", "analyzed"} {
		f.Watch = "hashtextextended"
		_, err := causes.Read(t.Context(), pgdb.Of(f.Store), store.DeadFilter{}, 0)
		require.NoError(t, err)
		f.Watch = ""
		custom, generic := f.AnalyzeLast()
		for _, p := range []*storetest.Node{custom, generic} {
			require.Subset(t, sampleScans(), p.DeadScans(), statistics)
			require.Less(t, p.RowsRead(), 2_000, statistics)
		}
		f.Exec(analyzeAll)
	}
	testcheck.AssertInvariants(t, f.Store)
}

func TestRandomSampleIncludesOldMatches(t *testing.T) {
	t.Parallel()
	f := storetest.NewTables(t)
	f.Exec(`INSERT INTO {s}.dead_jobs (id, root_id, state, kind, queue, reason, fingerprint, error, args)
		SELECT i, i, 'dead', 'k', 'q', 'fatal', 'f', 'refused', '1' FROM generate_series(1, 1000) i`)
	sample, more, err := deadletter.RandomSample(t.Context(), pgdb.Of(f.Store), store.DeadFilter{Text: "refused"}, 100)
	require.NoError(t, err)
	require.True(t, more)
	require.Len(t, sample.IDs, 100)
	require.Less(t, int(slices.Min(sample.IDs)), 100)
	testcheck.AssertInvariants(t, f.Store)
}
