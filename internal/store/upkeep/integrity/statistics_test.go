package integrity_test

import (
	"context"
	"strconv"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// insertBurst adds n trees with a completed, a dead and a ready child, and one tree with a chain of n steps.
func insertBurst(k *storetest.Fixture, n int) {
	k.T.Helper()
	in := func(queue string) *tree.Node { return tree.New(storetest.Task{}, tree.Queue(queue)) }
	chain := storetest.Tree(in("ready").With(tree.Key("0")))
	trees := []*tree.Node{chain}
	for i := range n {
		chain.Add(in("ready").With(tree.Key(strconv.Itoa(i+1)), tree.After(strconv.Itoa(i))))
		trees = append(trees, storetest.Tree(in("completed"), in("dead"), in("ready")))
	}
	k.MustInsert(trees...)
	w := k.Worker()
	k.CompleteNext(w, "completed", n)
	k.Kill(w, "dead", n)
}

func TestCheckAndRepairAreLinearWithStaleStatistics(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for name, prepare := range map[string]func(k *storetest.Fixture){
		"never analyzed": func(*storetest.Fixture) {},
		"analyzed without trees": func(k *storetest.Fixture) {
			k.MustInsert(storetest.Tasks(50)...)
			k.Exec(`ANALYZE coppice.jobs, coppice.dead_jobs, coppice.results`)
		},
		"vacuumed when empty": func(k *storetest.Fixture) {
			insertBurst(k, 50)
			k.Exec(`DELETE FROM coppice.jobs; DELETE FROM coppice.dead_jobs; DELETE FROM coppice.results`)
			k.Exec(`VACUUM (ANALYZE, TRUNCATE false) coppice.jobs, coppice.dead_jobs, coppice.results`)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const trees, rowsPerTree = 600, 300
			k := storetest.NewWithoutAutovacuum(t)
			prepare(k)
			insertBurst(k, trees)
			check := k.WorkOf(func(ctx context.Context, s *store.Store) error {
				return storetest.ErrorOf(s.Check(ctx, store.CheckOptions{History: true}))
			})
			repair := k.WorkOf(func(ctx context.Context, s *store.Store) error {
				return storetest.ErrorOf(s.Repair(ctx, storetest.Actor()))
			})
			t.Logf("rows read by the check: %.0f; by the repair: %.0f", check.Rows, repair.Rows)
			assert.Less(t, int(check.Rows), trees*rowsPerTree, "check")
			assert.Less(t, int(repair.Rows), trees*rowsPerTree, "repair")
		})
	}
}
