package store_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testdb"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// busyWorkers registers n workers that hold one job each.
func (k *kit) busyWorkers(n int) (workers []tree.WorkerID, jobs []tree.ID) {
	k.t.Helper()
	for range n {
		k.insert(tree.New(task{}))
		w := k.worker()
		workers, jobs = append(workers, w), append(jobs, k.claim(w, tree.DefaultQueue, 1)[0].ID)
	}
	return workers, jobs
}

func TestWorkersWithoutARowAreFoundBeforeBetweenAndAfterTheOthers(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	workers, jobs := k.busyWorkers(6)
	k.exec(`DELETE FROM coppice.workers WHERE id NOT IN ($1, $2)`, int64(workers[1]), int64(workers[4]))
	require.Equal(t, 4, k.rescue(10).Retried)
	require.Equal(t, []tree.State{tree.Ready, tree.Running, tree.Ready, tree.Ready, tree.Running, tree.Ready}, k.states(jobs...))
}

func TestDeadWorkersAreRescuedIfTheSearchForThoseWithoutARowIsCutOff(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	workers, jobs := k.busyWorkers(1)
	k.expire(workers[0])
	config := k.db.Pool.Config()
	config.ConnConfig.Tracer = testdb.Intercept(func(_ context.Context, sql string, _ []any) string {
		return map[string]string{"rowless": testdb.CutOff}[store.StatementName(k.Store, sql)]
	})
	s, _ := k.storeOn(config)
	got, err := s.Rescue(t.Context(), 10)
	require.True(t, store.IsStatementCancelled(err), "%v", err)
	require.Equal(t, []string{tree.DefaultQueue}, got.Woken)
	k.requireState(tree.Ready, jobs...)
	_, err = s.Rescue(t.Context(), 10)
	require.NoError(t, err, "the next pass does not repeat the search")
}

func TestPeriodicChecksSkipTheDeadEntriesOfALiveWorker(t *testing.T) {
	t.Parallel()
	k := newSparseCrowd(t)
	w := k.worker()
	k.comeDue(5_001, "1 hour")
	k.holdSnapshot()
	k.exec(`UPDATE coppice.jobs SET state = 'running', worker_id = $1`, int64(w))
	k.exec(`DELETE FROM coppice.jobs WHERE id <= 5000`)
	s, scribe := k.recorded()
	pages := func() (sum int) {
		for _, n := range k.pagesOf(scribe.sent) {
			sum += n
		}
		scribe.sent = nil
		return sum
	}
	mine, err := s.ClaimsOf(t.Context(), w)
	require.NoError(t, err)
	require.Len(t, mine, 1)
	require.Greater(t, pages(), 500, "a search of the worker's jobs")

	stale, gone := mine[0], mine[0]
	stale.Seq--
	gone.ID--
	held, err := s.StillHeld(t.Context(), w, []store.Holding{gone, stale, mine[0]})
	require.NoError(t, err)
	require.Equal(t, mine, held)
	held, err = s.StillHeld(t.Context(), w+1, mine)
	require.NoError(t, err)
	require.Empty(t, held)
	require.Less(t, pages(), 50, "a lookup of claims")

	_, err = s.Rescue(t.Context(), 10)
	require.NoError(t, err)
	require.Less(t, pages(), 50, "a rescue")
}
