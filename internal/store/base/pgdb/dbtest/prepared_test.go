package dbtest_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/tree"
)

// A pooler or DISCARD ALL drops prepared statements, and a schema change invalidates them.
func TestStoreSurvivesLostOrStalePreparedStatements(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	s := k.WithPoolSize(1)
	w := k.Worker()
	plan, err := tree.NewPlan(tree.New(storetest.Task{}).Add(tree.New(storetest.Task{}), tree.New(storetest.Task{}, tree.Group("g"))))
	require.NoError(t, err)
	runTree := func() {
		t.Helper()
		_, err := s.Insert(t.Context(), plan)
		require.NoError(t, err)
		for range 2 { // the children, and then their parent
			got, err := storetest.Claim(t.Context(), s, storetest.RandomClaimRequest(w, tree.DefaultQueue, 10))
			require.NoError(t, err)
			var outcomes []settle.Outcome
			for i := range got.Jobs {
				outcomes = append(outcomes, storetest.Completed(&got.Jobs[i]))
			}
			settled, err := settle.Settle(t.Context(), pgdb.Of(s), w, outcomes)
			require.NoError(t, err)
			require.Empty(t, settled.Lost)
		}
		held, err := lease.Heartbeat(t.Context(), pgdb.Of(s), w, k.StartedAt(w), time.Minute, false)
		require.NoError(t, err)
		require.True(t, held)
		require.Zero(t, k.QueryInt(`SELECT count(*) FROM coppice.jobs`))
	}
	runTree()
	_, err = s.Pool().Exec(t.Context(), "DISCARD ALL")
	require.NoError(t, err)
	runTree()
	for _, table := range []string{"jobs", "history", "results", "workers"} {
		k.Exec(`ALTER TABLE coppice.` + table + ` ADD COLUMN tenant text`)
	}
	runTree()
}
