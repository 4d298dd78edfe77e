package browse_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/browse"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestMain(m *testing.M) { testdb.Main(m) }

func TestReadsOfALargeTreeAreBounded(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.NewWithoutAutovacuum(t)
	// Job 1 has the children 2 to 60,001. Of the first 40,000, every 1,000th is dead and the others have completed.
	k.Exec(`INSERT INTO coppice.jobs (id, root_id, state, queue, kind, args, round, pending, completed, dead, on_dead)
		VALUES (1, 1, 'waiting', 'q', 'k', '{}', 1, 20000, 39960, 40, 'proceed')`)
	const columns, values = ` (id, root_id, parent_id, queue, kind, args, state`, `) SELECT i, 1, 1, 'q', 'k', json_build_object('n', i), `
	k.Exec(`INSERT INTO coppice.history` + columns + values + `'completed' FROM generate_series(2, 40001) i WHERE i % 1000 <> 0`)
	k.Exec(`INSERT INTO coppice.jobs` + columns + values + `'ready' FROM generate_series(40002, 60001) i`)
	k.Exec(`INSERT INTO coppice.dead_jobs` + columns + `, reason` + values + `'dead', 'by_hand' FROM generate_series(1000, 40000, 1000) i`)
	k.Exec(`SELECT setval('coppice.job_ids', 60001)`)
	ctx := t.Context()

	for _, c := range []struct {
		state           tree.State
		position, total int64
		first           tree.ID
	}{
		{"", 0, 60_000, 2},
		{"", 9_999, 60_000, 10_001},
		{"", 10_000, 60_000, 10_002},
		{"", 39_998, 60_000, 40_000},
		{"", 59_999, 60_000, 60_001},
		{tree.Dead, 30, 40, 31_000},
		{tree.Ready, 15_000, 20_000, 55_002},
		{tree.Completed, 39_959, 39_960, 40_001},
	} {
		page, err := browse.Children(ctx, pgdb.Of(k), 1, browse.ChildFilter{State: c.state, Position: c.position, Limit: 5})
		require.NoError(t, err)
		assert.Equal(t, c.total, page.Total, c)
		assert.Equal(t, c.first, page.IDs[0], c)
		assert.Equal(t, c.state == tree.Ready || c.state == tree.Completed, page.Estimated, c)
	}
	page, err := browse.Children(ctx, pgdb.Of(k), 1, browse.ChildFilter{State: tree.Cancelled})
	require.NoError(t, err)
	assert.Empty(t, page.IDs)
	assert.EqualValues(t, 10_011, page.Next, "the scan stops, and says where")

	// With ten parents, each gets a tenth of the rows.
	groups, err := browse.Groups(ctx, pgdb.Of(k.Store), 1, []tree.ID{1, 2, 3, 4, 5, 6, 7, 8, 9, 10})
	require.NoError(t, err)
	assert.Equal(t, []int64{5_000, 5_000, 40}, pgdb.Column(groups, func(g browse.Group) int64 { return g.Jobs }))

	var found []tree.ID
	search, examined := store.JobSearch{Args: []string{"n=3000"}}, 0
	for more := true; more; more = search.Before != 0 {
		result, err := k.SearchJobs(ctx, search)
		require.NoError(t, err)
		for _, j := range result.Jobs {
			found = append(found, j.ID)
		}
		search.Before, examined = result.Next, examined+result.Examined
	}
	assert.Equal(t, []tree.ID{3_000}, found)
	assert.Equal(t, 60_001, examined, "each job is examined once")

	for _, c := range []struct {
		name  string
		pages int
		read  func(*store.Store) error
	}{
		{"seek", 700, func(s *store.Store) error {
			return storetest.ErrorOf(browse.Children(ctx, pgdb.Of(s), 1, browse.ChildFilter{Position: 30_000, Limit: 5}))
		}},
		{"search", 100, func(s *store.Store) error { return storetest.ErrorOf(s.SearchJobs(ctx, store.JobSearch{Limit: 5})) }},
		{"path", 100, func(s *store.Store) error { return storetest.ErrorOf(s.Path(ctx, 30_001)) }},
		{"dead", 100, func(s *store.Store) error { return storetest.ErrorOf(browse.NextDead(ctx, pgdb.Of(s), 30_001, true)) }},
		{"subtrees", 100, func(s *store.Store) error {
			return storetest.ErrorOf(browse.Subtrees(ctx, pgdb.Of(s), 1, 1, []tree.ID{1}))
		}},
	} {
		s, recorder := k.WithRecorder()
		require.NoError(t, c.read(s))
		for _, mode := range []string{"force_generic_plan", "force_custom_plan"} {
			for statement, pages := range k.PagesWithMode(recorder.Sent, mode) {
				assert.LessOrEqual(t, pages, c.pages, "%s, %s: %s", c.name, mode, statement)
			}
		}
	}
}

func TestSubtreeTotalsAreLowerBoundsPastTheLimitOfParents(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	for parents, more := range map[int]bool{1_999: false, 2_100: true} {
		root := k.MustInsert(storetest.Tree(storetest.ParentsOfTwo(parents)...))[0]
		totals, err := browse.Subtrees(t.Context(), pgdb.Of(k.Store), root, root, []tree.ID{root})
		require.NoError(t, err)
		assert.Equal(t, more, totals[root].More)
		assert.Equal(t, more, totals[root].Live < int64(3*parents))
		assert.LessOrEqual(t, totals[root].Live, int64(3*parents))
	}
}
