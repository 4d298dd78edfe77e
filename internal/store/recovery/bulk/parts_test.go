package bulk_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/summary"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// largeTree is a root in the queue "parents" with 45 dead children.
type largeTree struct {
	*storetest.Fixture
	w        tree.WorkerID
	root     tree.ID
	children []tree.ID
}

func newLargeTree(t *testing.T, options ...tree.Option) largeTree {
	t.Helper()
	k := storetest.New(t)
	ids, w := k.MustInsert(storetest.ParentOf(45, "parents", options...)), k.Worker()
	k.Kill(w, tree.DefaultQueue, 45)
	return largeTree{k, w, ids[0], ids[1:]}
}

// carefully returns a retry of everything with a canary of five, and then ten a second.
func carefully() bulk.Spec {
	spec := storetest.RetryAll()
	spec.Pace, spec.Canary = 10, &bulk.Canary{Trees: 5, Within: time.Hour}
	return spec
}

// second lets exactly one second of the pace pass, however long the test takes.
func (k largeTree) second(id dlqtype.BulkID) *bulk.StepResult {
	k.T.Helper()
	tokens := 10
	for {
		k.Exec(`UPDATE coppice.bulks SET tokens = $1::integer, paced_at = now() + interval '1 hour' WHERE id = $2::bigint`, tokens, id)
		got := k.MustStepBulk(id)
		tokens = k.QueryInt(`SELECT tokens::integer FROM coppice.bulks WHERE id = $1::bigint`, id)
		if got.State.Ended() || got.Wait > 0 {
			return got
		}
	}
}

func (k largeTree) readyChildren() int {
	return k.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE queue = 'default' AND state = 'ready'`)
}

func (k largeTree) requireNothingLeft() {
	k.T.Helper()
	require.Zero(k.T, k.QueryInt(`SELECT (SELECT count(*) FROM coppice.bulk_parts) + (SELECT count(*) FROM coppice.bulk_holds)
		+ (SELECT count(*) FROM coppice.bulk_trees)`))
}

func TestALargeTreeReturnsInPartsAndItsFinalizerWaits(t *testing.T) { //nolint:tparallel // it takes the functions of the map for subtests
	t.Parallel()
	for name, prepare := range map[string]func(*testing.T, *bulk.Spec) largeTree{
		"stalled":  func(t *testing.T, _ *bulk.Spec) largeTree { t.Helper(); return newLargeTree(t) },
		"tolerant": func(t *testing.T, _ *bulk.Spec) largeTree { t.Helper(); return newLargeTree(t, tree.Tolerate(42)) },
		"tolerant, with only": func(t *testing.T, spec *bulk.Spec) largeTree {
			t.Helper()
			spec.Options.Only = true
			return newLargeTree(t, tree.OnDead(tree.Proceed))
		},
		"reopened": func(t *testing.T, spec *bulk.Spec) largeTree {
			t.Helper()
			k := newLargeTree(t, tree.OnDead(tree.Proceed))
			k.CompleteNext(k.w, "parents", 1)
			spec.Options.Reopen = true
			return k
		},
		"a dead root, by id": func(t *testing.T, spec *bulk.Spec) largeTree {
			t.Helper()
			k := newLargeTree(t, tree.OnDead(tree.Proceed))
			k.Kill(k.w, "parents", 1)
			spec.Filter, spec.IDs = deadletter.DeadFilter{}, []tree.ID{k.root}
			return k
		},
		"all by id": func(t *testing.T, spec *bulk.Spec) largeTree {
			t.Helper()
			k := newLargeTree(t)
			spec.Filter, spec.IDs = deadletter.DeadFilter{}, k.children
			return k
		},
		"one is selected": func(t *testing.T, spec *bulk.Spec) largeTree {
			t.Helper()
			k := newLargeTree(t)
			spec.Filter = deadletter.DeadFilter{IDs: k.children[44:]}
			return k
		},
	} {
		t.Run(name, func(t *testing.T) {
			if name != "tolerant" {
				testspeed.Slow(t)
			}
			t.Parallel()
			spec := carefully()
			k := prepare(t, &spec)
			plan, err := bulk.PlanCanary(t.Context(), pgdb.Of(k), spec)
			require.NoError(t, err)
			require.Equal(t, 5, plan.Jobs)

			id := k.MustStartBulk(spec).ID
			k.second(id)
			got := k.second(id)
			require.Equal(t, []any{dlq.BulkCanary, 5, ""}, []any{got.State, got.Tried(), got.Why})
			for _, n := range []int{5, 10, 10, 10, 10} {
				require.Equal(t, n, k.readyChildren())
				k.CompleteNext(k.w, tree.DefaultQueue, n)
				if k.QueryInt(`SELECT count(*) FROM coppice.dead_jobs`) > 0 {
					require.Empty(t, k.MustClaim(k.w, "parents", 1))
				}
				got = k.second(id)
			}
			require.Equal(t, dlq.BulkDone, got.State)
			require.NoError(t, got.Err())
			require.Equal(t, []int64{1, got.Matched}, []int64{got.Trees, got.Done + got.Sums.Along})
			k.CompleteNext(k.w, "parents", 1)
			require.Equal(t, 45, k.MustJob(k.root).Completed)
			k.requireNothingLeft()
		})
	}
}

func TestATreeThatFailedFastReturnsInParts(t *testing.T) {
	t.Parallel()
	f := storetest.New(t)
	k := largeTree{Fixture: f, w: f.Worker()}
	k.root = k.MustInsert(storetest.ParentOf(45, "parents", tree.OnDead(tree.Fail)))[0]
	k.Kill(k.w, tree.DefaultQueue, 1)
	require.NoError(t, storetest.ErrorOf(control.Cascade(t.Context(), pgdb.Of(k), k.root)))
	require.Equal(t, 46, k.QueryInt(`SELECT count(*) FROM coppice.dead_jobs`))
	id := k.MustStartBulk(carefully()).ID
	k.second(id)
	require.Equal(t, 5, k.readyChildren())
	for !k.second(id).State.Ended() {
		k.FinishAll(k.w, tree.DefaultQueue, "parents")
	}
	k.FinishAll(k.w, tree.DefaultQueue, "parents")
	require.Equal(t, 45, k.MustJob(k.root).Completed)
	k.RequireState(tree.Completed, k.root)
}

func TestATreeReturnsAtOnceUnlessItIsTooLargeForTheCanaryOrThePace(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for name, c := range map[string]struct {
		dead, canary int
		pace         float64
		first        int
	}{
		"neither":                  {dead: 45, first: 45},
		"twenty":                   {dead: 20, canary: 1, pace: 1, first: 20},
		"twenty-one":               {dead: 21, canary: 1, first: 1},
		"within both":              {dead: 45, canary: 45, pace: 45, first: 45},
		"more than the pace alone": {dead: 45, canary: 45, pace: 44, first: 5},
	} {
		k := storetest.New(t)
		k.MustInsert(storetest.ParentOf(c.dead, "parents"))
		k.Kill(k.Worker(), tree.DefaultQueue, c.dead)
		spec := storetest.RetryAll()
		if spec.Pace = c.pace; c.canary > 0 {
			spec.Canary = &bulk.Canary{Trees: c.canary}
		}
		got := &bulk.StepResult{Bulk: *k.MustStartBulk(spec)}
		for got.Jobs == 0 {
			advanceClock(k, got.ID, time.Second)
			got = k.MustStepBulk(got.ID)
		}
		require.EqualValues(t, c.first, got.Jobs, name)
	}
}

func TestTheRestOfATreeStaysDeadIfItsRetryEnds(t *testing.T) {
	t.Parallel()
	for _, cancelled := range []bool{false, true} {
		k := newLargeTree(t, tree.OnDead(tree.Proceed))
		id := k.MustStartBulk(carefully()).ID
		k.second(id)
		k.Kill(k.w, tree.DefaultQueue, 5)
		require.Empty(t, k.MustClaim(k.w, "parents", 1))
		if cancelled {
			require.NoError(t, storetest.ErrorOf(bulk.Cancel(t.Context(), pgdb.Of(k), id, storetest.Actor())))
		} else {
			got := k.second(id)
			require.Equal(t, "canary failed: 0 of 5 dead letters succeeded (5 required); 5 failed, including a job of tree 1", got.Why)
			require.EqualValues(t, 40, got.Left())
		}
		require.Equal(t, 40, k.QueryInt(`SELECT count(*) FROM coppice.dead_jobs WHERE restores = 0`))
		k.CompleteNext(k.w, "parents", 1)
		k.requireNothingLeft()
	}
}

func TestAllPartsTogetherStartOneFailureJob(t *testing.T) {
	t.Parallel()
	k := newLargeTree(t, tree.OnFailure(tree.New(storetest.Rare{}, tree.Queue("alerts"))))
	spec := carefully()
	spec.Canary = nil
	for retries := 1; retries <= 2; retries++ {
		for id, ended := k.MustStartBulk(spec).ID, false; !ended; {
			if ended = k.second(id).State.Ended(); k.readyChildren() > 0 {
				k.Kill(k.w, tree.DefaultQueue, k.readyChildren())
			}
		}
		require.Equal(t, 1+retries, k.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE queue = 'alerts'`))
	}
}

func TestATreeHasNotStoppedBetweenItsParts(t *testing.T) {
	t.Parallel()
	k := newLargeTree(t)
	hasStopped := func() bool {
		stopped := k.QueryInt(pgdb.Of(k).SQL(`SELECT (`+control.HasStopped("$1::bigint")+`)::integer`), k.root) == 1
		stalls, err := view.StallsForWait(t.Context(), k.Store, k.root)
		require.NoError(t, err)
		require.Equal(t, stopped, stalls[k.root] != 0)
		return stopped
	}
	id := k.MustStartBulk(carefully()).ID
	require.True(t, hasStopped())
	k.second(id)
	k.FinishAll(k.w, tree.DefaultQueue)
	require.False(t, hasStopped())
	require.NoError(t, storetest.ErrorOf(bulk.Cancel(t.Context(), pgdb.Of(k), id, storetest.Actor())))
	require.True(t, hasStopped())
}

func TestTheStatusCallsATreeStalledOnlyWhileNoPartsAreComing(t *testing.T) {
	t.Parallel()
	k := newLargeTree(t)
	ctx, db := t.Context(), pgdb.Of(k)
	requireStalled := func(want int) {
		t.Helper()
		status, err := summary.Read(ctx, db, nil, summary.MaxRows)
		require.NoError(t, err)
		require.EqualValues(t, want, status.StalledTrees.N)
		gauges, err := summary.Gauges{DB: db, Limit: summary.MaxRows, Timeout: time.Minute}.Dead(ctx)
		require.NoError(t, err)
		require.Len(t, gauges.Stalled, want)
	}
	requireStalled(1)
	id := k.MustStartBulk(carefully()).ID
	k.second(id)
	requireStalled(0)
	require.NoError(t, storetest.ErrorOf(bulk.Pause(ctx, db, id, storetest.Actor())))
	requireStalled(1)
	require.NoError(t, storetest.ErrorOf(bulk.Resume(ctx, db, id, storetest.Actor())))
	requireStalled(0)
	require.NoError(t, storetest.ErrorOf(bulk.Cancel(ctx, db, id, storetest.Actor())))
	requireStalled(1)
}

func TestATreeWithAnUndoJobReturnsAtOnce(t *testing.T) {
	t.Parallel()
	k := newLargeTree(t, tree.OnDead(tree.Proceed), tree.UndoOnFailure(tree.New(storetest.Rare{}, tree.Queue("undo"))))
	k.second(k.MustStartBulk(carefully()).ID)
	require.Equal(t, 45, k.readyChildren())
}

func TestAnOperatorsReleaseKeepsTheHoldForTheParts(t *testing.T) {
	t.Parallel()
	k := newLargeTree(t, tree.OnDead(tree.Proceed))
	id := k.MustStartBulk(carefully()).ID
	k.second(id)
	k.FinishAll(k.w, tree.DefaultQueue)
	require.NoError(t, storetest.ErrorOf(k.Hold(t.Context(), k.root, store.ScopeTree, storetest.Actor())))
	require.NoError(t, storetest.ErrorOf(k.Release(t.Context(), k.root, store.ScopeTree, storetest.Actor())))
	require.Empty(t, k.MustClaim(k.w, "parents", 1))
	explained, err := k.Explain(t.Context(), k.root)
	require.NoError(t, err)
	require.Contains(t, fmt.Sprint(explained.Reasons), "bulk retry 1 releases it after the last part")
	require.Equal(t, dlq.BulkDone, runToEnd(k.Fixture, id).State)
	require.False(t, k.MustJob(k.root).Held)
}

func TestAFinalizerWaitsForThePartsWhenAnotherHolderLetsGo(t *testing.T) {
	t.Parallel()
	spec := carefully()
	spec.Canary = nil
	for holder, hold := range map[string]func(k largeTree) (letGo func() error){
		"another retry": func(k largeTree) func() error {
			id := k.MustStartBulk(spec).ID
			k.second(id)
			return func() error { return storetest.ErrorOf(bulk.Cancel(k.T.Context(), pgdb.Of(k), id, storetest.Actor())) }
		},
		"an operator": func(k largeTree) func() error {
			require.NoError(k.T, storetest.ErrorOf(k.Hold(k.T.Context(), k.root, store.ScopeTree, storetest.Actor())))
			return func() error {
				return storetest.ErrorOf(k.Release(k.T.Context(), k.root, store.ScopeTree, storetest.Actor()))
			}
		},
	} {
		k := newLargeTree(t, tree.OnDead(tree.Proceed))
		letGo := hold(k)
		id := k.MustStartBulk(spec).ID
		k.second(id)
		k.second(id)
		require.NoError(t, letGo())
		k.FinishAll(k.w, tree.DefaultQueue)
		require.Empty(t, k.MustClaim(k.w, "parents", 1), holder)
		require.Equal(t, dlq.BulkDone, runToEnd(k.Fixture, id).State)
		k.FinishAll(k.w, tree.DefaultQueue, "parents")
		require.Equal(t, 45, k.MustJob(k.root).Completed, holder)
		k.requireNothingLeft()
	}
}

func TestAnOperatorsHoldOutlastsTheParts(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for _, before := range []bool{true, false} {
		k := newLargeTree(t, tree.OnDead(tree.Proceed))
		hold := func() {
			require.NoError(t, storetest.ErrorOf(k.Hold(t.Context(), k.root, store.ScopeJob, storetest.Actor())))
		}
		if before {
			hold()
		}
		spec := carefully()
		spec.Canary = nil
		id := k.MustStartBulk(spec).ID
		k.second(id)
		hold()
		require.Equal(t, dlq.BulkDone, runToEnd(k.Fixture, id).State)
		require.True(t, k.MustJob(k.root).Held)
	}
}

func TestPartsRestoreWhatOneTransactionWould(t *testing.T) {
	t.Parallel()
	k := newLargeTree(t)
	undecided, answered, overLimit := k.children[0], k.children[1], k.children[2]
	k.Exec(`UPDATE coppice.dead_jobs SET effect = 'charge' WHERE id IN ($1, $2)`, undecided, answered)
	k.Exec(`UPDATE coppice.dead_jobs SET restores = $1::integer WHERE id = $2`, deadletter.MaxRestores, overLimit)
	spec := carefully()
	spec.Canary = nil
	spec.Filter = deadletter.DeadFilter{IDs: []tree.ID{answered, k.children[44]}}
	id := k.MustStartBulk(spec).ID
	k.second(id)
	k.RequireState(tree.Ready, answered, k.children[44], overLimit)
	k.Kill(k.w, tree.DefaultQueue, 10)
	got := runToEnd(k.Fixture, id)
	require.EqualValues(t, 44, got.Jobs, "those that died again are not restored twice")
	require.Zero(t, got.Refused)
	k.RequireState(tree.Dead, undecided)
}

func TestAnEntryThatNoPartRestoresIsReportedOnce(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newLargeTree(t)
	k.Exec(`UPDATE coppice.dead_jobs SET effect = 'charge' WHERE id = $1`, k.children[44])
	spec := carefully()
	spec.Canary = nil
	got := runToEnd(k.Fixture, k.MustStartBulk(spec).ID)
	require.EqualValues(t, 44, got.Jobs)
	require.Equal(t, map[deadletter.RefusedBecause]int64{deadletter.RefusedUndecided: 1}, got.RefusedBy)
}

func TestACanaryTakesSingleJobsAndThenPartOfATree(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	k.InsertDead(w, 2)
	k.InsertDeadTree(w, 30)
	k.InsertDead(w, 2)
	spec := carefully()
	spec.Pace = 0
	plan, err := bulk.PlanCanary(t.Context(), pgdb.Of(k), spec)
	require.NoError(t, err)
	require.Equal(t, 5, plan.Jobs)
	got := k.RunBulk(k.MustStartBulk(spec).ID)
	require.Equal(t, []int{5, 3}, []int{got.Tried(), len(got.CanaryTrees)})
	require.Len(t, k.MustClaim(w, tree.DefaultQueue, 10), 5)
}

func TestPartsWaitForALockedTree(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newLargeTree(t)
	spec := carefully()
	spec.Canary = nil
	id := k.MustStartBulk(spec).ID
	k.second(id)
	commit := k.Lock(`SELECT FROM coppice.jobs WHERE id = $1 FOR UPDATE`, k.root)
	got := k.second(id)
	require.Equal(t, []any{true, "waiting for locked rows of tree 1", int64(10)}, []any{got.Locked, got.Why, got.Jobs})
	commit()
	require.EqualValues(t, 45, runToEnd(k.Fixture, id).Jobs)
}

func TestEachDeadLetterOfATreeCountsForTheCanary(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		only                  bool
		died, cancelled, live int
		want                  dlqtype.BulkState
	}{
		"one dies":                 {only: true, died: 1, want: dlq.BulkDone},
		"one dies in a part":       {died: 1, want: dlq.BulkDone},
		"four are left or fail":    {died: 1, cancelled: 1, live: 2, want: dlq.BulkDone},
		"the fifth is still live":  {died: 4, live: 1, want: dlq.BulkCanary},
		"five die or are given up": {died: 3, cancelled: 2, want: dlq.BulkStopped},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := newLargeTree(t)
			spec := storetest.RetryAll()
			spec.Options.Only, spec.Canary = c.only, &bulk.Canary{Trees: 20, Share: 0.8}
			id := k.RunBulk(k.MustStartBulk(spec).ID).ID
			var outcomes []settle.Outcome
			for i, job := range k.MustClaim(k.w, tree.DefaultQueue, 20-c.live) {
				switch {
				case i < c.died:
					outcomes = append(outcomes, storetest.Dead(&job))
				case i < c.died+c.cancelled:
					outcomes = append(outcomes, storetest.Outcome(&job, settle.Cancelled))
				default:
					outcomes = append(outcomes, storetest.Completed(&job))
				}
			}
			k.MustSettle(k.w, outcomes...)
			require.Equal(t, c.want, k.RunBulk(id).State)
		})
	}
}

func TestCanaryOfAPagedTreePassesAfterTheNextPage(t *testing.T) {
	t.Parallel()
	for _, earlierPages := range []int{0, 3} {
		k := storetest.New(t)
		p := pager{k, k.Worker()}
		k.MustInsert(storetest.ParentOf(1, "pages"))
		for range earlierPages {
			k.CompleteNext(p.w, tree.DefaultQueue, 1)
			fanOutNext(k, p.w, "pages", 1, tree.DefaultQueue)
		}
		k.Kill(p.w, tree.DefaultQueue, 1)
		k.InsertDead(p.w, 1)
		spec := canary()
		spec.Canary.Trees = 1
		id := k.RunBulk(k.MustStartBulk(spec).ID).ID
		p.nextRound(3)
		k.CompleteNext(p.w, "rows", 2)
		require.Equal(t, dlq.BulkCanary, k.MustStepBulk(id).State)
		k.CompleteNext(p.w, "rows", 1)
		require.Equal(t, dlq.BulkCanary, k.MustStepBulk(id).State)
		fanOutNext(k, p.w, "pages", 3, "rows")
		require.Equal(t, dlq.BulkDone, k.RunBulk(id).State)
	}
}
