package fair_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/bulk"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
)

func TestOutcomesOfARetryOmitNewChildren(t *testing.T) {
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
		require.NoError(t, storetest.ErrorOf(w.FanOut(t.Context(), w.id, jobs[0].Fence, w.MustFanOut(storetest.Tasks(5)...))))
		w.Kill(w.id, w.queue, 1)
		b, err := bulk.CountOutcomes(t.Context(), w.db, id)
		require.NoError(t, err)
		require.Equal(t, []int64{2, 1, 0}, []int64{b.Outcomes.Completed, b.Outcomes.Live, b.Outcomes.Died}, "completed, live, died")
	}
}
