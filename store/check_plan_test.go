package store_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testspeed"
	"github.com/coppicehq/coppice/store"
)

// TestACheckIsPlannedForAllThatItCountsHoweverFewRowsItIsToName : a plan that is quick for the first rows alone took a minute for the thirty
// thousand that it went through.
func TestACheckIsPlannedForAllThatItCountsHoweverFewRowsItIsToName(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newSparseCrowd(t)
	k.crowd(1_000)
	k.exec(`ANALYZE`)
	shapes := map[int]map[string][]string{}
	for _, limit := range []int{1, store.MaxCheckRows} {
		s, r := k.recorded()
		_, err := s.Check(t.Context(), store.CheckOptions{Rows: limit, History: true})
		require.NoError(t, err)
		shapes[limit] = map[string][]string{}
		for sql, plan := range k.explainEach(r.sent) {
			plan.walk(func(n *node) { shapes[limit][sql] = append(shapes[limit][sql], n.Type+" "+n.Index) })
		}
	}
	require.Greater(t, len(shapes[1]), 15)
	require.Equal(t, shapes[store.MaxCheckRows], shapes[1])
}

// explainEach explains the statements with parameters, each as it is planned with them.
func (k *kit) explainEach(sent []statement) map[string]*node {
	k.t.Helper()
	plans := map[string]*node{}
	tx, err := k.db.Pool.Begin(k.t.Context())
	require.NoError(k.t, err)
	defer func() { require.NoError(k.t, tx.Rollback(k.t.Context())) }()
	_, err = tx.Exec(k.t.Context(), "SET LOCAL plan_cache_mode = force_custom_plan")
	require.NoError(k.t, err)
	for _, st := range sent {
		if len(st.args) > 0 {
			plans[st.sql] = explained(k.t, tx, st, "FORMAT JSON")
		}
	}
	return plans
}
