package browse_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	sq "github.com/Masterminds/squirrel"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/idscan"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/browse"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestLongScans(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.NewWithoutAutovacuum(t)
	ctx, db := t.Context(), pgdb.Of(k.Store)
	// Job 1 is live. The first 100 others finished a day before the rest, and the last 300 have ids that are far apart.
	k.Exec(`CREATE TABLE coppice.history_20200101 PARTITION OF coppice.history FOR VALUES FROM ('2020-01-01Z') TO ('2020-01-02Z');
		INSERT INTO coppice.jobs (id, root_id, state, queue, kind, args) VALUES (1, 1, 'ready', 'q', 'moves', '{"n":0}');
		INSERT INTO coppice.history (id, root_id, state, queue, kind, args, finished_at)
		SELECT id, id, 'completed', 'q', 'k', json_build_object('n', CASE WHEN i % 100 = 0 THEN 0 ELSE i END),
			timestamptz '2020-01-01 23:59Z' + (i > 100)::integer * interval '1 minute'
		FROM generate_series(1, 15000) i, LATERAL (SELECT CASE WHEN i > 14700 THEN i * 10000000::bigint ELSE i + 1 END AS id) j;
		SELECT setval('coppice.job_ids', 150000000000)`)
	q, err := browse.Query(ctx, db, browse.Search{Where: []string{"args.n=0"}})
	require.NoError(t, err)

	var found []tree.ID
	require.NoError(t, idscan.Each(ctx, db, q, func(m idscan.Matches) error {
		assert.Zero(t, k.Store.Pool().Stat().AcquiredConns(), "no snapshot outlasts a step")
		k.Exec(`WITH j AS (DELETE FROM coppice.jobs RETURNING *)
			INSERT INTO coppice.history (id, root_id, state, queue, kind, args) SELECT id, id, 'completed', queue, kind, args FROM j`)
		found = append(found, m.IDs...)
		return nil
	}))
	assert.Len(t, found, 151, "a job that finishes during the scan is found once")
	assert.IsDecreasing(t, found)

	stopped, stop := context.WithCancel(ctx)
	defer stop()
	require.ErrorIs(t, idscan.Each(stopped, db, q, func(idscan.Matches) error { stop(); return nil }), context.Canceled)

	// The server cancels the second step once.
	k.Exec(`CREATE SEQUENCE public.calls; CREATE FUNCTION public.slow() RETURNS boolean LANGUAGE plpgsql
		AS 'BEGIN IF nextval(''public.calls'') = 1 THEN RAISE query_canceled; END IF; RETURN true; END'`)
	q.Before, q.Filter, found = 1_000, sq.Expr(`r.id <> 700 OR public.slow()`), nil
	require.NoError(t, idscan.Each(ctx, db, q, func(m idscan.Matches) error {
		found = append(found, m.IDs...)
		return nil
	}))
	assert.Len(t, found, 10)

	counts, err := browse.Count(ctx, db, browse.Search{}, "args.n")
	require.NoError(t, err)
	counts.Truncate(1)
	assert.Equal(t, []idscan.Count{{Value: []byte("0"), Count: 151, Where: "args.n=0"}}, counts.Values)
	assert.Equal(t, []int64{15_001, 14_850}, []int64{counts.Total, counts.Other})

	s, recorder := k.WithRecorder()
	page, err := s.SearchJobs(ctx, store.JobSearch{Where: []string{"finished=2020-01-01", "args.n=0"}})
	require.NoError(t, err)
	assert.Len(t, page.Jobs, 1)
	for _, mode := range []string{"force_generic_plan", "force_custom_plan"} {
		for statement, pages := range k.PagesWithMode(recorder.Sent, mode) {
			assert.LessOrEqual(t, pages, 60, "a search of one day reads only its partition: %s, %s", mode, statement)
		}
	}
}

func TestCountsOfTooManyValuesAreBoundedAndMarked(t *testing.T) {
	t.Parallel()
	var sum idscan.Counts
	for round := range 3 {
		part := idscan.Counts{Values: []idscan.Count{{Count: 2, Where: "frequent"}}, Total: 6_002}
		for i := range 6_000 {
			part.Values = append(part.Values, idscan.Count{Count: 1, Where: fmt.Sprint(round, i)})
		}
		sum.Add(part)
		assert.Equal(t, round == 2, sum.Approximate, "only a value that was dropped before can be counted too low")
	}
	assert.Len(t, sum.Values, idscan.MaxValues)
	assert.Equal(t, idscan.Count{Count: 6, Where: "frequent"}, sum.Values[0])
	assert.EqualValues(t, 18_000-idscan.MaxValues+1, sum.Other)
}

func TestACountEqualsWhatItsConditionSelects(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	insert := func(values string) {
		k.Exec(`INSERT INTO coppice.jobs (id, root_id, state, queue, kind, args) SELECT id, id, 'ready', 'q', 'k', json_build_object('n', v)
			FROM (SELECT nextval('coppice.job_ids') AS id, v FROM json_array_elements($1::text::json) v) j`, values)
	}
	insert(`[7, "7", 7.0, 70e-1, [3,7], [7,"7",7], [[3,7]], "7.0", "007", 70, 70.0, 0.50, "0.5", 0, -0.0, "-0", true, "true", "True",
		null, [null], "null", [], [[]], {"a":1}, [{"a":1.0}], {"a":"1.0"}, "x", ["x"]]`)
	counts, err := browse.Count(t.Context(), pgdb.Of(k), browse.Search{}, "args.n")
	require.NoError(t, err)
	assert.Equal(t, "args.n=7", counts.Values[0].Where)
	assert.Equal(t, []int64{6, 2, 29}, []int64{counts.Values[0].Count, counts.Other, counts.Total})
	assert.False(t, counts.Approximate)
	for _, v := range counts.Values {
		page, err := k.SearchJobs(t.Context(), store.JobSearch{Where: []string{v.Where}})
		require.NoError(t, err)
		assert.Len(t, page.Jobs, int(v.Count), v.Where)
	}

	insert(`[[7, "` + strings.Repeat("x", 1_000) + `"]]`)
	counts, err = browse.Count(t.Context(), pgdb.Of(k), browse.Search{}, "args.n")
	require.NoError(t, err)
	assert.True(t, counts.Approximate, "the elements of a long array are not counted")
}

func TestShortFormOfArgs(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	long := strings.Repeat("x", 3_000)
	for args, want := range map[string]string{
		`{}`:                                     "",
		`[1, 2]`:                                 "[1, 2]",
		`{"b": {"c": [1]}, "a": "", "n": null}`:  `b={"c":[1]} a="" n=null`,
		`{"path": "` + long[:50] + `/7.csv"}`:    "path=" + long[:15] + "…" + long[:10] + "/7.csv",
		`{"n": 1e999999, "s": "` + long + `"}`:   "n=1e999999 s=" + long[:31] + "…",
		`{"text": "a\nb\u001b[31m\u0000\ud800"}`: "text=a b\ufffd[31m\ufffd\ufffd",
	} {
		var id tree.ID
		require.NoError(t, k.Store.Pool().QueryRow(t.Context(), `INSERT INTO coppice.jobs (id, root_id, state, queue, kind, args)
			SELECT id, id, 'ready', 'q', 'k', $1::text::json FROM nextval('coppice.job_ids') id RETURNING id`, args).Scan(&id))
		columns, err := browse.ParseShown([]string{"args"}, nil)
		require.NoError(t, err)
		values, err := browse.ReadValues(t.Context(), pgdb.Of(k), []tree.ID{id}, columns)
		require.NoError(t, err)
		assert.Equal(t, want, values[id].ArgsPreview)
		assert.Less(t, len(values[id].Values["args"]), 1_100)
	}
}
