package bulk_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestBulkRetryReportsOutcomes(t *testing.T) { //nolint:tparallel // the subtests share a database, in order
	t.Parallel()
	k := storetest.New(t)
	w, db := k.Worker(), pgdb.Of(k.Store)
	withoutTime := func(b *bulk.Bulk, err error) bulk.Outcomes {
		require.NoError(t, err)
		require.NotNil(t, b.Outcomes)
		require.NotZero(t, b.Outcomes.CountedAt)
		b.Outcomes.CountedAt = time.Time{}
		return *b.Outcomes
	}
	count := func(id dlqtype.BulkID) bulk.Outcomes {
		return withoutTime(bulk.CountOutcomes(t.Context(), db, id))
	}
	retry := func(queue string) dlqtype.BulkID {
		return k.MustStartBulk(bulk.Spec{Kind: dlq.BulkRetry, Filter: deadletter.DeadFilter{Queue: queue}}).ID
	}

	t.Run("they are provisional until every job has ended", func(t *testing.T) {
		ids := k.MustInsert(storetest.Tasks(7, tree.Queue("a"))...)
		k.Kill(w, "a", 7)
		id := retry("a")
		require.Equal(t, bulk.Outcomes{}, count(id))
		k.RunBulk(id)
		require.Equal(t, bulk.Outcomes{Live: 7}, count(id))

		k.Kill(w, "a", 3)
		k.CompleteNext(w, "a", 2)
		k.MustCancel(ids[5], store.ScopeJob)
		require.NoError(t, storetest.ErrorOf(k.Hold(t.Context(), ids[6], store.ScopeJob, storetest.Actor())))
		// A death counts even if the job leaves the dead-letter queue before the next count.
		k.MustDeleteDead(ids[0])
		k.MustRestore(deadletter.RestoreOptions{}, ids[1])
		k.CompleteNext(w, "a", 1)
		want := bulk.Outcomes{Completed: 2, Died: 3, Cancelled: 1, Live: 1, Held: 1}
		require.Equal(t, want, withoutTime(bulk.WaitOutcomes(t.Context(), db, id, nil)))
		reader := k.WithRole(`GRANT USAGE ON SCHEMA coppice TO {role}; GRANT SELECT ON ALL TABLES IN SCHEMA coppice TO {role}`)
		require.Equal(t, want, withoutTime(bulk.CountOutcomes(t.Context(), pgdb.Of(reader), id)))

		k.MustCancel(ids[6], store.ScopeJob)
		require.Equal(t, want, withoutTime(bulk.Get(t.Context(), pgdb.Of(k), id)), "a read does not count")
		k.Exec(`UPDATE coppice.bulk_outcomes SET due_at = now()`)
		require.NoError(t, bulk.CountDueOutcomes(t.Context(), db))
		want = bulk.Outcomes{Completed: 2, Died: 3, Cancelled: 2, Final: true}
		require.Equal(t, want, withoutTime(bulk.Get(t.Context(), pgdb.Of(k), id)))

		k.MustDeleteDead(ids[2])
		k.Exec(`DELETE FROM coppice.history`)
		require.Equal(t, want, count(id), "final counts never change")
		require.Zero(t, k.QueryInt(`SELECT count(*) FROM coppice.bulk_deaths`))
	})

	t.Run("a wait continues while a job can run", func(t *testing.T) {
		k.MustInsert(storetest.Tasks(1, tree.Queue("w"))...)
		k.Kill(w, "w", 1)
		got := withoutTime(bulk.WaitOutcomes(t.Context(), db, retry("w"), func(b bulk.Bulk) {
			if b.Outcomes != nil && b.Outcomes.Live > 0 {
				k.CompleteNext(w, "w", 1)
			}
		}))
		require.Equal(t, bulk.Outcomes{Completed: 1, Final: true}, got)
	})

	t.Run("a job that died again and is then skipped counts once", func(t *testing.T) {
		ids := k.MustInsert(storetest.Tasks(2, tree.Queue("s"))...)
		k.Kill(w, "s", 2)
		id := k.RunBulk(retry("s")).ID
		k.Kill(w, "s", 1)
		k.CompleteNext(w, "s", 1)
		k.Exec(`UPDATE coppice.dead_jobs SET dropped_key = 'taken' WHERE id = $1`, int64(ids[0]))
		k.MustInsert(storetest.Deduped("taken"))
		k.MustRestore(deadletter.RestoreOptions{SkipSuperseded: true}, ids[0])
		k.RequireState(tree.Cancelled, ids[0])
		require.Equal(t, bulk.Outcomes{Completed: 1, Died: 1, Final: true}, count(id))
	})

	t.Run("new children are counted, and a stalled finalizer ends the wait", func(t *testing.T) {
		k.MustInsert(storetest.Tasks(1, tree.Queue("b"))...)
		k.Kill(w, "b", 1)
		k.MustInsert(storetest.Tasks(1, tree.Queue("b"))...)
		k.Kill(w, "b", 1)
		id := k.MustStartBulk(bulk.Spec{
			Kind: dlq.BulkRetry, Filter: deadletter.DeadFilter{Queue: "b"}, Pace: 0.001, Stop: &bulk.Stop{Share: 0.9},
		}).ID
		require.EqualValues(t, 1, k.MustStepBulk(id).Jobs)
		_, err := enqueue.FanOut(t.Context(), pgdb.Of(k), w, k.MustClaim(w, "b", 1)[0].Fence, k.MustFanOut(storetest.Tasks(3, tree.Queue("c"))...))
		require.NoError(t, err)
		require.Equal(t, 4, k.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE bulk_id = $1`, int64(id)))
		require.Equal(t, bulk.Outcomes{Live: 4}, count(id))
		k.Kill(w, "c", 3)
		require.NoError(t, storetest.ErrorOf(bulk.Cancel(t.Context(), pgdb.Of(k), id, storetest.Actor())))
		require.Equal(t, bulk.Outcomes{Died: 3, Live: 1, Stalled: 1}, withoutTime(bulk.WaitOutcomes(t.Context(), db, id, nil)))
	})
}
