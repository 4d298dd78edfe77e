package integration_test

import (
	"context"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestServerWorkIsLinearInTreeSize(t *testing.T) {
	testspeed.Long(t)
	t.Parallel()
	const small, factor = 25, 4
	for _, c := range []struct {
		shape    storetest.TreeShape
		analyzed string // when the tables were analyzed
	}{{storetest.ChainShape(), "never"}, {combShape(), "empty"}, {fanShape(), "full"}} {
		t.Run(c.shape.Name+", analyzed "+c.analyzed, func(t *testing.T) {
			t.Parallel()
			k := storetest.New(t)
			// As a worker does. PostgreSQL 18 ignores enable_seqscan on a table with one partition, and scans it while it is small.
			require.NoError(t, storetest.ErrorOf(retention.EnsurePartitions(t.Context(), pgdb.Of(k))))
			work := func(op treeOperation, size int) storetest.ServerWork {
				f := newScaleTree(k, c.shape, size)
				analyze := func(when string) {
					if c.analyzed == when {
						k.Exec(`ANALYZE coppice.jobs, coppice.dead_jobs, coppice.history, coppice.results, coppice.job_errors`)
					}
				}
				analyze("empty")
				run := op.prepare(f)
				analyze("full")
				return k.WorkOf(run)
			}
			for _, op := range slices.Concat(treeChanges(), restoreVariants(), treeReads()) {
				less, more := work(op, small), work(op, factor*small)
				t.Logf("%s: %+v, then %+v", op.name, less, more)
				assert.LessOrEqual(t, more.Rows, 1.5*factor*less.Rows, "%s: rows", op.name)
				if op.name == "run" { // each level has to wait for the one below
					assert.LessOrEqual(t, more.Statements, factor*less.Statements, "%s: statements", op.name)
				} else {
					assert.LessOrEqual(t, more.Statements, 2*less.Statements, "%s: statements", op.name)
				}
			}
		})
	}
}

func TestCascadeWithPlansCachedOnEmptyQueueReadsNoOtherJobs(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	const others = 3_000
	k := storetest.New(t)
	w := k.Worker()
	k.Exec(`ALTER TABLE coppice.jobs SET (autovacuum_enabled = false); ANALYZE coppice.jobs, coppice.dead_jobs, coppice.results`)
	closeTwo := func(ctx context.Context, s *store.Store) error {
		ids := k.MustInsert(combShape().Build(3, tree.OnDead(tree.Fail)))
		k.KillWithError(w, tree.DefaultQueue, "no such file")
		require.NoError(t, storetest.ErrorOf(control.Cascade(ctx, pgdb.Of(s), ids[0])))
		return storetest.ErrorOf(s.Cancel(ctx, k.MustInsert(combShape().Build(3))[0], store.ScopeBranch, storetest.Actor()))
	}
	fill := func(context.Context, *store.Store) error {
		wide := tree.New(storetest.Task{})
		for range others {
			wide.Add(tree.New(storetest.Task{}, tree.Queue("other")))
		}
		k.MustInsert(wide)
		return nil
	}
	work := k.WorkOf(closeTwo, append(slices.Repeat([]storetest.ScaleRun{closeTwo}, 6), fill)...)
	require.Less(t, work.Rows, float64(others))
}

func TestCancellingChainCostsLessThanTenRestores(t *testing.T) {
	testspeed.Long(t)
	t.Parallel()
	const depth = 150
	k := storetest.New(t)
	ops := treeChanges()
	work := func(name string) storetest.ServerWork {
		op := ops[slices.IndexFunc(ops, func(op treeOperation) bool { return op.name == name })]
		return k.WorkOf(op.prepare(newScaleTree(k, storetest.ChainShape(), depth)))
	}
	restore := work("restore")
	for _, name := range []string{"cancel-tree", "fail-fast"} {
		closing := work(name)
		assert.Less(t, closing.Rows, 10*restore.Rows, "%s: rows", name)
		assert.Less(t, closing.Statements, 10*restore.Statements, "%s: statements", name)
	}
}
