package deadletter_test

import (
	"math/rand/v2"
	"regexp"
	"slices"
	"testing"

	sq "github.com/Masterminds/squirrel"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/causes"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/internal/util/cause"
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
		_, err := causes.Read(t.Context(), pgdb.Of(f.Store), deadletter.DeadFilter{}, 0)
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
	sample, more, err := deadletter.RandomSample(t.Context(), pgdb.Of(f.Store), deadletter.DeadFilter{Text: "refused"}, 100)
	require.NoError(t, err)
	require.True(t, more)
	require.Len(t, sample.IDs, 100)
	require.Less(t, int(slices.Min(sample.IDs)), 100)
	testcheck.AssertInvariants(t, f.Store)
}

func TestStatusShortcutsAgreeWithThePatterns(t *testing.T) {
	t.Parallel()
	f := storetest.NewTables(t)
	before := append(cause.CommonStatusPrefixes(), "", " ", "x", "7", "line ", "SQLSTATE ", "HTTP/1.1 ", "status  : ")
	after := append(cause.CommonStatusPhrases(), "", " ", ".", ".5", "1", "P1", "ms", ": ", " Gone", " Bad")
	random := rand.New(rand.NewPCG(1, 1))
	pick := func(list ...string) string { return list[random.IntN(len(list))] }
	context, code := regexp.MustCompile(cause.StatusContext), regexp.MustCompile(cause.StatusCode)
	context.Longest()
	code.Longest()
	texts, want := make([]string, 3_000), make([]string, 3_000)
	for i := range texts {
		for range 1 + i%3 {
			texts[i] += pick(before...) + pick("404", "503", "429", "230") + pick(after...) + pick("", " ")
		}
		want[i] = code.FindString(context.FindString(texts[i]))
		require.Equal(t, want[i], cause.Status(texts[i]), texts[i])
	}
	query, args, err := sq.Select().Column(sq.ConcatExpr("array_agg(", deadletter.ErrorStatus(), ")")).
		Suffix("FROM unnest(?::text[]) AS d(error)", texts).PlaceholderFormat(sq.Dollar).ToSql()
	require.NoError(t, err)
	var got []string
	require.NoError(t, f.Store.Pool().QueryRow(t.Context(), query, args...).Scan(&got))
	for i, text := range texts {
		require.Equal(t, want[i], got[i], text)
	}
	testcheck.AssertInvariants(t, f.Store)
}

func TestStepsOfARequestShareCausesButNotCounts(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := storetest.NewTables(t)
	f.Exec(`INSERT INTO {s}.dead_jobs (id, root_id, state, kind, queue, reason, fingerprint, error, args)
		SELECT i, i, 'dead', 'k', 'q', 'fatal', 'f' || i, 'refused', '1' FROM generate_series(1, 6000) i`)
	ctx := deadletter.ClassifyOnce(t.Context())
	for _, total := range []int64{6_000, 100} {
		list, err := deadletter.DeadCauses(ctx, pgdb.Of(f.Store), deadletter.DeadFilter{}, 0)
		require.NoError(t, err)
		require.Equal(t, total, list.Total)
		require.Equal(t, "refused", list.Causes[0].Template)
		f.Exec(`DELETE FROM {s}.dead_jobs WHERE id > 100; UPDATE {s}.dead_jobs SET error = 'disk full'`)
	}
	testcheck.AssertInvariants(t, f.Store)
}
