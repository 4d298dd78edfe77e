package fair_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// claimDue inserts jobs that are due but not yet ready, and makes one claim for n jobs.
func (w *worker) claimDue(n int, due ...[]*tree.Node) counts {
	w.Exec(`UPDATE coppice.jobs SET state = 'scheduled' WHERE id = ANY ($1)`, pgdb.Bigints(w.MustInsert(slices.Concat(due...)...)))
	r := w.request(n)
	r.Promote = true
	return count(w.start(len(w.claim(r).Jobs)))
}

func TestDueJobsKeepTheirPriorityAndShare(t *testing.T) {
	t.Parallel()
	inBothStates(t, func(r *require.Assertions, w *worker) {
		w.MustInsert(jobsOf("backlog", 50)...)
		w.complete(w.fill(1)...)
		r.Equal(counts{"urgent": 2, "backlog": 4, "due": 4}, w.claimDue(10, jobsOf("urgent", 2, tree.Priority(-1)), jobsOf("due", 10)))
	})
}

func TestManyDueJobsOfOneShareDelayNoOther(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	require.Equal(t, counts{"a": 5, "b": 5}, newWorker(t, false).claimDue(10, jobsOf("a", 2_500), jobsOf("b", 10)))
}

func TestDueJobsShareTheLimitOfTheQueue(t *testing.T) {
	t.Parallel()
	w := newWorker(t, false)
	w.Exec(`UPDATE coppice.queues SET max_running = 4`)
	require.Equal(t, counts{"a": 2, "b": 2}, w.claimDue(10, jobsOf("a", 10), jobsOf("b", 10, tree.Limit("api"))))
}
