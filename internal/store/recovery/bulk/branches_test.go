package bulk_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestBulksOnBranches(t *testing.T) { //nolint:tparallel // the subtests share a database, in order
	t.Parallel()
	k := storetest.New(t)
	job := func(children ...*tree.Node) *tree.Node {
		if len(children) == 0 {
			return tree.New(storetest.Task{})
		}
		return tree.New(storetest.Task{}).Add(children...)
	}
	branches := func(kind dlqtype.BulkKind, ids ...tree.ID) store.JobBulkSpec {
		return store.JobBulkSpec{Kind: kind, Scope: store.ScopeBranch, IDs: ids}
	}

	t.Run("no finalizer between two cancelled jobs becomes ready", func(t *testing.T) {
		ids := k.MustInsert(job(job(job(job()))))
		k.Exec(`CREATE TABLE claimable (id bigint);
			CREATE FUNCTION record() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO public.claimable VALUES (NEW.id); RETURN NULL; END';
			CREATE TRIGGER record AFTER UPDATE ON coppice.jobs FOR EACH ROW
				WHEN (NEW.state = 'ready' AND NEW.closing IS NULL) EXECUTE FUNCTION record()`)
		defer k.Exec(`DROP FUNCTION record CASCADE`)
		got := finishJobBulk(k, startJobBulk(k, branches(store.BulkCancel, ids[0], ids[3])))
		require.Zero(t, k.QueryInt(`SELECT count(*) FROM claimable`))
		require.Equal(t, []int64{2, 1, 1}, []int64{got.Matched, got.Entries, got.Sums.Along})
		k.RequireState(tree.Cancelled, ids...)
	})

	// Two branches of five and two jobs, with another between them.
	ids := k.MustInsert(job(job(job(job(), job()), job()), job(job()), job(job())))
	named := []tree.ID{ids[1], ids[3], ids[8]}

	t.Run("descendants are counted once", func(t *testing.T) {
		n, err := bulk.CountJobBulk(t.Context(), pgdb.Of(k), bulk.JobBulkSpec(branches(store.BulkCancel, named...)))
		require.NoError(t, err)
		require.Equal(t, []int64{3, 7, 4, 3}, []int64{n.Matched, n.Jobs, n.Ready, n.Waiting})
	})

	t.Run("updates reach the branches and nothing else", func(t *testing.T) {
		for i, pace := range []float64{0, 0.001} { // the second changes one job per step
			run := func(kind dlqtype.BulkKind, priority int) {
				spec := branches(kind, named...)
				spec.Priority, spec.Pace = priority, pace
				require.Equal(t, []int64{3, 2, 2, 7}, totals(finishJobBulk(k, startJobBulk(k, spec))), kind)
			}
			run(store.BulkHold, 0)
			run(store.BulkPriority, i+1)
			require.Equal(t, 7, jobsWhere(k, `held AND hold_below AND priority > 0`))
			for _, outside := range []tree.ID{ids[0], ids[6], ids[7]} {
				require.False(t, k.MustJob(outside).Held)
			}
			run(store.BulkRelease, 0)
			require.Zero(t, jobsWhere(k, `held OR hold_below`))
		}
	})

	t.Run("a child that is added before its parent is locked is held too", func(t *testing.T) {
		parent := k.MustInsert(storetest.OpenParent())[0]
		id := startJobBulk(k, branches(store.BulkHold, parent))
		add := func() { k.MustAddChildren(parent, storetest.Tasks(2)...) }
		got, err := bulk.Step(t.Context(), pgdb.Of(k.WithHooks(storetest.Hook{Before: "hold_below = true", Do: add})), id)
		require.NoError(t, err)
		require.Equal(t, []int64{1, 1, 1, 3}, totals(got))
	})
}
