package integrity_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/upkeep/integrity"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
)

// A check counts all violations. A plan optimized for the first rows is very slow at that.
func TestCheckPlanDoesNotDependOnRowLimit(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.NewSparse(t)
	k.SeedJobs(1_000)
	k.Exec(`ANALYZE`)
	shapes := map[int]map[string][]string{}
	for _, limit := range []int{1, integrity.MaxCheckRows} {
		s, r := k.WithRecorder()
		_, err := s.Check(t.Context(), store.CheckOptions{Rows: limit, History: true})
		require.NoError(t, err)
		shapes[limit] = map[string][]string{}
		for sql, plan := range explainEach(k, r.Sent) {
			plan.Walk(func(n *storetest.Node) { shapes[limit][sql] = append(shapes[limit][sql], n.Type+" "+n.Index) })
		}
	}
	require.Greater(t, len(shapes[1]), 15)
	require.Equal(t, shapes[integrity.MaxCheckRows], shapes[1])
}

// explainEach returns the custom plan of each statement that has parameters, with the join methods of a check.
func explainEach(k *storetest.Fixture, sent []storetest.Statement) map[string]*storetest.Node {
	k.T.Helper()
	plans := map[string]*storetest.Node{}
	tx, err := k.DB.Pool.Begin(k.T.Context())
	require.NoError(k.T, err)
	defer func() { require.NoError(k.T, tx.Rollback(k.T.Context())) }()
	_, err = tx.Exec(k.T.Context(), "SET LOCAL plan_cache_mode = force_custom_plan; SET LOCAL enable_nestloop = off")
	require.NoError(k.T, err)
	for _, st := range sent {
		if len(st.Args) > 0 {
			plans[st.SQL] = storetest.Explain(k.T, tx, st, "FORMAT JSON")
		}
	}
	return plans
}
