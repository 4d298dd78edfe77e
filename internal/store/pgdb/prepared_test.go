package pgdb_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/storetest"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// TestWorkGoesOnThoughPreparedStatementsAreLostOrOld has a connection forget them, as a pooler or a DISCARD ALL makes it, and the tables change under them.
func TestWorkGoesOnThoughPreparedStatementsAreLostOrOld(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	s := k.WithPoolSize(1)
	w := k.Worker()
	plan, err := tree.NewPlan(tree.New(storetest.Task{}).Add(tree.New(storetest.Task{}), tree.New(storetest.Task{}, tree.Group("g"))))
	require.NoError(t, err)
	live := func() {
		t.Helper()
		_, err := s.Insert(t.Context(), plan)
		require.NoError(t, err)
		for range 2 { // the children, and then their parent
			got, err := s.Claim(t.Context(), storetest.RandomClaimRequest(w, tree.DefaultQueue, 10))
			require.NoError(t, err)
			var ends []store.Ending
			for i := range got.Jobs {
				ends = append(ends, storetest.Completed(&got.Jobs[i]))
			}
			settled, err := s.Settle(t.Context(), w, ends)
			require.NoError(t, err)
			require.Empty(t, settled.Lost)
		}
		held, err := s.Beat(t.Context(), w, k.StartedAt(w), time.Minute, false)
		require.NoError(t, err)
		require.True(t, held)
		require.Zero(t, k.QueryInt(`SELECT count(*) FROM coppice.jobs`))
	}
	live()
	_, err = s.Pool().Exec(t.Context(), "DISCARD ALL")
	require.NoError(t, err)
	live()
	for _, table := range []string{"jobs", "history", "results", "workers"} {
		k.Exec(`ALTER TABLE coppice.` + table + ` ADD COLUMN tenant text`)
	}
	live()
}
