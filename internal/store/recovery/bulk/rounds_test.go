package bulk_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/tree"
)

// pager has finalizers in the queue "pages" whose first round has died, and a worker that serves everything.
type pager struct {
	*storetest.Fixture
	w tree.WorkerID
}

func newPager(t *testing.T, trees int, options ...tree.Option) pager {
	t.Helper()
	k := storetest.New(t)
	p := pager{k, k.Worker()}
	k.Exec(`UPDATE coppice.workers SET queues = '{default,pages,rows}', kinds = '{task}', finalizes = '{task}'`)
	for range trees {
		k.MustInsert(storetest.ParentOf(1, "pages", options...))
	}
	k.Kill(p.w, tree.DefaultQueue, trees)
	return p
}

// nextRound completes a restored job, and lets its finalizer add n jobs to the queue "rows".
func (p pager) nextRound(n int) {
	p.CompleteNext(p.w, tree.DefaultQueue, 1)
	fanOutNext(p.Fixture, p.w, "pages", n, "rows")
}

func (p pager) requireOutcomes(id dlqtype.BulkID, want bulk.Outcomes) {
	p.T.Helper()
	b, err := bulk.CountOutcomes(p.T.Context(), pgdb.Of(p.Store), id)
	require.NoError(p.T, err)
	want.CountedAt = b.Outcomes.CountedAt
	require.Equal(p.T, want, *b.Outcomes)
}

func TestStopConditionCountsLaterRounds(t *testing.T) {
	t.Parallel()
	p := newPager(t, 2)
	spec := storetest.RetryAll()
	spec.Pace = 0.0001
	spec.Stop = &bulk.Stop{Share: 0.2, After: 4}
	id := p.MustStartBulk(spec).ID
	p.MustStepBulk(id)
	p.nextRound(3)
	p.Kill(p.w, "rows", 3)
	got := p.MustStepBulk(id)
	require.ErrorContains(t, got.Err(), "it stopped: 3 of 4 finished jobs died")
	want := bulk.Outcomes{Completed: 1, Died: 3, Live: 1, Stalled: 1}
	p.requireOutcomes(id, want)
	p.MustDeleteDead(tree.ID(p.QueryInt(`SELECT max(id) FROM coppice.dead_jobs`)))
	p.requireOutcomes(id, want)
}

func TestCanaryFailsWhenALaterRoundDiesAndTheNextRetryTakesOver(t *testing.T) {
	t.Parallel()
	p := newPager(t, 1)
	first := p.RunBulk(p.MustStartBulk(canary()).ID).ID
	p.nextRound(3)
	require.Equal(t, dlq.BulkCanary, p.MustStepBulk(first).State)
	p.Kill(p.w, "rows", 3)
	require.ErrorContains(t, p.MustStepBulk(first).Err(), "it stopped: canary failed")

	second := p.RunBulk(p.MustStartBulk(storetest.RetryAll()).ID).ID
	p.CompleteNext(p.w, "rows", 3)
	fanOutNext(p.Fixture, p.w, "pages", 5, "rows")
	p.CompleteNext(p.w, "rows", 5)
	p.CompleteNext(p.w, "pages", 1)
	p.requireOutcomes(first, bulk.Outcomes{Completed: 1, Died: 3, Final: true})
	p.requireOutcomes(second, bulk.Outcomes{Completed: 8, Final: true})
	require.Zero(t, p.QueryInt(`SELECT count(*) FROM coppice.bulk_children`))
}

func TestOutcomesCountLaterRoundsWithoutHistoryBelowATolerantFinalizer(t *testing.T) {
	t.Parallel()
	p := newPager(t, 1, tree.OnDead(tree.Proceed))
	id := p.RunBulk(p.MustStartBulk(canary()).ID).ID
	p.Exec(`INSERT INTO coppice.queues (name) VALUES ('rows'), ('cells'); UPDATE coppice.queues SET history_retention = '0'`)
	p.nextRound(3)
	advanceClock(p.Fixture, id, time.Second)
	p.MustStepBulk(id) // takes over the number of new jobs, which the cancellation must keep
	require.NoError(t, storetest.ErrorOf(bulk.Cancel(t.Context(), pgdb.Of(p), id, storetest.Actor())))
	fanOutNext(p.Fixture, p.w, "rows", 2, "cells")
	p.requireOutcomes(id, bulk.Outcomes{Completed: 1, Live: 6})
	p.Kill(p.w, "rows", 1)
	p.MustSettle(p.w, storetest.Outcome(&p.MustClaim(p.w, "rows", 1)[0], settle.Cancelled))
	p.CompleteNext(p.w, "cells", 2)
	p.CompleteNext(p.w, "rows", 1)
	p.CompleteNext(p.w, "pages", 1)
	p.requireOutcomes(id, bulk.Outcomes{Completed: 4, Died: 1, Cancelled: 1, Final: true})
}

func TestOutcomesStayOpenUntilTheFinalizerHasHadItsTurn(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	p := pager{k, k.Worker()}
	p.MustInsert(storetest.ParentOf(2, "pages"))
	p.Kill(p.w, tree.DefaultQueue, 1)
	sibling := &p.MustClaim(p.w, tree.DefaultQueue, 1)[0]
	id := p.RunBulk(p.MustStartBulk(storetest.RetryAll()).ID).ID
	p.CompleteNext(p.w, tree.DefaultQueue, 1)
	p.requireOutcomes(id, bulk.Outcomes{Completed: 1}) // no worker serves the finalizer, so a wait would end
	p.Exec(`UPDATE coppice.workers SET queues = '{default,pages}', kinds = '{task}', finalizes = '{task}'`)
	p.requireOutcomes(id, bulk.Outcomes{Completed: 1, Live: 1})
	p.MustSettle(p.w, storetest.Completed(sibling))
	fanOutNext(k, p.w, "pages", 2, "rows")
	p.Kill(p.w, "rows", 2)
	p.requireOutcomes(id, bulk.Outcomes{Completed: 1, Died: 2, Live: 1, Stalled: 1})
}

func TestAWaitOutlastsTheRestartOfAFinalizersWorker(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	p := pager{k, k.Worker()}
	p.MustInsert(storetest.ParentOf(1, "pages"))
	p.Kill(p.w, tree.DefaultQueue, 1)
	id := p.RunBulk(p.MustStartBulk(storetest.RetryAll()).ID).ID
	p.CompleteNext(p.w, tree.DefaultQueue, 1)
	p.requireOutcomes(id, bulk.Outcomes{Completed: 1})
	p.Exec(`UPDATE coppice.jobs SET lost = 1, started_at = NULL`) // as a rescue leaves a claim that had not started
	p.requireOutcomes(id, bulk.Outcomes{Completed: 1, Live: 1})
}

func TestOutcomesCountJobsThatAreAddedToAnOpenParent(t *testing.T) {
	t.Parallel()
	p := newPager(t, 1, tree.Open(time.Hour))
	id := p.RunBulk(p.MustStartBulk(storetest.RetryAll()).ID).ID
	root := tree.ID(p.QueryInt(`SELECT min(id) FROM coppice.jobs`))
	require.NoError(t, storetest.ErrorOf(enqueue.AddChildren(t.Context(), pgdb.Of(p), root, p.MustFanOut(storetest.Tasks(2)...))))
	p.requireOutcomes(id, bulk.Outcomes{Live: 3})
}
