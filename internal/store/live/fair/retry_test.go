package fair_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func TestOutcomesOfARetryIncludeNewChildren(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for _, fairAtStart := range []bool{true, false} {
		w := newWorker(t, false)
		w.InsertDead(w.id, 3)
		w.Exec(`UPDATE coppice.queues SET fair = $1`, fairAtStart)
		id := w.MustStartBulk(storetest.RetryAll()).ID
		w.RunBulk(id)
		w.use(w.queue)
		jobs := w.fill(3)
		w.complete(jobs[1:]...)
		require.NoError(t, storetest.ErrorOf(enqueue.FanOut(t.Context(), pgdb.Of(w), w.id, jobs[0].Fence, w.MustFanOut(storetest.Tasks(5)...))))
		w.Kill(w.id, w.queue, 1)
		b, err := bulk.CountOutcomes(t.Context(), w.db, id)
		require.NoError(t, err)
		require.Equal(t, []int64{2, 5, 1}, []int64{b.Outcomes.Completed, b.Outcomes.Live, b.Outcomes.Died}, "completed, live, died")
		require.EqualValues(t, 1, b.Died)
	}
}

// One new child dies, which terminates its siblings and the restored parent.
func TestRetryCountsDeadChildrenWhetherOrNotItMonitors(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for name, tc := range map[string]struct {
		canary *bulk.Canary
		stop   *bulk.Stop
	}{
		"unmonitored":     {},
		"during a canary": {canary: &bulk.Canary{Trees: 1}},
		"after its end":   {stop: &bulk.Stop{}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorker(t, false)
			w.MustInsert(storetest.Tasks(2, tree.OnDead(tree.Fail))...)
			w.Kill(w.id, w.queue, 2)
			spec := storetest.RetryAll()
			spec.Canary, spec.Stop = tc.canary, tc.stop
			id := w.MustStartBulk(spec).ID
			w.RunBulk(id)
			parent := w.fill(2)[0]
			require.NoError(t, storetest.ErrorOf(enqueue.FanOut(t.Context(), pgdb.Of(w), w.id, parent.Fence, w.MustFanOut(storetest.Tasks(3)...))))
			w.Kill(w.id, w.queue, 1)
			require.NoError(t, storetest.ErrorOf(control.Cascade(t.Context(), w.db, parent.ID)))
			require.Equal(t, 4, w.QueryInt(`SELECT count(*) FROM coppice.dead_jobs WHERE root_id = $1`, parent.ID))
			b, err := bulk.Get(t.Context(), w.db, id)
			require.NoError(t, err)
			require.EqualValues(t, 4, b.Died)
		})
	}
}
