package integration_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestABulkRetryFollowsTheStepsThatItUnblocks(t *testing.T) { //nolint:tparallel // the subtests share a database, in order
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	retryOf := func(queue string) bulk.Spec {
		return bulk.Spec{Kind: dlq.BulkRetry, Filter: deadletter.DeadFilter{Queue: queue}}
	}
	count := func(id dlqtype.BulkID) bulk.Outcomes {
		b, err := bulk.CountOutcomes(t.Context(), pgdb.Of(k.Store), id)
		require.NoError(t, err)
		b.Outcomes.CountedAt = time.Time{}
		return *b.Outcomes
	}

	t.Run("it stops if they die, however many complete first", func(t *testing.T) {
		for range 3 {
			k.MustInsert(storetest.Tree(keyed("fetch"), keyed("clean fetch"), keyed("load clean")))
		}
		k.Kill(w, "fetch", 3)
		spec := retryOf("fetch")
		spec.Pace, spec.Stop = 0.001, &bulk.Stop{Share: 0.5, After: 1}
		id := k.MustStartBulk(spec).ID
		require.EqualValues(t, 1, k.MustStepBulk(id).Jobs)
		k.CompleteNext(w, "fetch", 1)
		require.Equal(t, bulk.Outcomes{Completed: 1, Live: 2}, count(id))
		k.CompleteNext(w, "clean", 1)
		k.Kill(w, "load", 1)
		require.Equal(t, dlq.BulkStopped, k.MustStepBulk(id).State)
		require.Equal(t, bulk.Outcomes{Completed: 2, Died: 1, Final: true}, count(id))
	})

	t.Run("it stops if a finalizer dies, and counts none that completes", func(t *testing.T) {
		for range 3 {
			k.MustInsert(storetest.Tree(keyed("sum").Add(keyed("part"))).With(tree.Queue("report")))
		}
		k.Kill(w, "part", 3)
		spec := retryOf("part")
		spec.Pace, spec.Stop = 0.001, &bulk.Stop{Share: 0.5, After: 1}
		id := k.MustStartBulk(spec).ID
		require.EqualValues(t, 1, k.MustStepBulk(id).Jobs)
		require.Equal(t, bulk.Outcomes{Live: 1}, count(id))
		k.CompleteNext(w, "part", 1)
		require.Equal(t, bulk.Outcomes{Completed: 1}, count(id), "no worker serves the finalizer")
		k.Exec(`UPDATE coppice.workers SET queues = '{sum,report}', finalizes = ARRAY(SELECT DISTINCT kind FROM coppice.jobs)`)
		k.CompleteNext(w, "sum", 1)
		require.Equal(t, bulk.Outcomes{Completed: 1, Live: 1}, count(id))
		k.Kill(w, "report", 1)
		require.Equal(t, dlq.BulkStopped, k.MustStepBulk(id).State)
		require.Equal(t, bulk.Outcomes{Completed: 1, Died: 1, Final: true}, count(id))

		id = k.RunBulk(k.MustStartBulk(retryOf("part")).ID).ID
		for _, queue := range []string{"part", "sum", "report"} {
			require.False(t, count(id).Final, queue)
			k.CompleteNext(w, queue, 2)
		}
		require.Equal(t, bulk.Outcomes{Completed: 2, Final: true}, count(id))
		require.Zero(t, k.QueryInt(`SELECT count(*) FROM coppice.bulk_finalizers`))
	})

	t.Run("they run in its share, and other steps do not", func(t *testing.T) {
		for _, only := range []bool{false, true} {
			k.MustInsert(storetest.Tree(keyed("map").Add(keyed("item")), keyed("p map").Add(keyed("q")), keyed("x"), keyed("y x")))
			k.Kill(w, "item", 1)
			spec := retryOf("item")
			spec.Options.Only = only
			id := k.RunBulk(k.MustStartBulk(spec).ID).ID
			require.Equal(t, "map item p q",
				k.QueryText(`SELECT string_agg(queue, ' ' ORDER BY id) FROM coppice.jobs j WHERE `+jobsql.Share+` = $1`, -int64(id)))
			k.CompleteNext(w, "item", 1)
		}
	})

	t.Run("a later retry takes them over, and a hold ends its wait", func(t *testing.T) {
		ids := k.MustInsert(storetest.Tree(keyed("a"), keyed("b a")))
		k.Kill(w, "a", 1)
		first := k.RunBulk(k.MustStartBulk(retryOf("a")).ID).ID
		k.Kill(w, "a", 1)
		require.Equal(t, bulk.Outcomes{Died: 1, Live: 1, Stalled: 1}, count(first))
		second := k.RunBulk(k.MustStartBulk(retryOf("a")).ID).ID
		require.Equal(t, bulk.Outcomes{Died: 1, Final: true}, count(first))
		require.NoError(t, storetest.ErrorOf(k.Hold(t.Context(), ids[1], store.ScopeJob, storetest.Actor())))
		require.Equal(t, bulk.Outcomes{Live: 2, Held: 2}, count(second))
		k.MustCancel(ids[1], store.ScopeJob)
		k.RequireState(tree.Cancelled, ids[2])
		require.Equal(t, bulk.Outcomes{Cancelled: 2}, count(second), "the root may yet add a round")
		k.MustCancel(ids[0], store.ScopeTree)
		require.Equal(t, bulk.Outcomes{Cancelled: 2, Final: true}, count(second))
	})
}
