package reaper_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/tree"
)

func TestPassesPageThroughTerminatingTreesAndThenStartOver(t *testing.T) {
	t.Parallel()
	s, db := newStore(t)
	w := claimAll(t, s, db, tree.New(job{}))
	insertTree := func() int64 {
		plan, err := tree.NewPlan(tree.New(job{}).Add(tree.New(job{})))
		require.NoError(t, err)
		rows, err := s.Insert(t.Context(), plan)
		require.NoError(t, err)
		return int64(rows[0].ID)
	}
	first := insertTree()
	// These wait for their handlers to stop, so they fill pages that have nothing to cascade to.
	exec(t, db, `INSERT INTO coppice.jobs (id, root_id, state, kind, queue, args, worker_id, closing)
		SELECT i, i, 'running', 'job', 'default', '{}', $1, 'cancelled'
		FROM (SELECT nextval('coppice.job_ids') AS i FROM generate_series(1, $2::integer)) ids`, int64(w), reaper.TerminatingTreesPerPass)
	last := insertTree()
	r := newReaper(t, s, reaper.Config{})
	pass := func() []int {
		require.NoError(t, r.Pass(t.Context()))
		const live = `SELECT count(*) FROM coppice.jobs WHERE root_id = $1`
		return []int{queryInt(t, db, live, first), queryInt(t, db, live, last)}
	}

	const cancel = `UPDATE coppice.jobs SET closing = 'cancelled' WHERE id = $1`
	exec(t, db, cancel, last)
	require.Equal(t, []int{2, 2}, pass(), "the work of a pass is bounded")
	exec(t, db, cancel, first)
	require.Equal(t, []int{2, 0}, pass(), "the second continues where the first stopped")
	require.Equal(t, []int{0, 0}, pass(), "the third starts over")
}
