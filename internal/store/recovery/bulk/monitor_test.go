package bulk_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// canary returns a bulk retry of everything that continues if half of three trees succeed within an hour.
func canary() bulk.Spec {
	spec := storetest.RetryAll()
	spec.Canary = &bulk.Canary{Trees: 3, Share: 0.5, Within: time.Hour}
	return spec
}

func TestBulkContinuesWhenCanarySucceeds(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	for range 3 {
		k.InsertDeadTree(w, 2)
	}
	k.InsertDead(w, 5)
	b := k.MustStartBulk(canary())
	require.Equal(t, dlq.BulkCanary, b.State)
	got := k.RunBulk(b.ID)
	require.Equal(t, dlq.BulkCanary, got.State)
	require.Len(t, got.CanaryTrees, 3)
	require.EqualValues(t, 9, got.Jobs)
	require.NotZero(t, got.Wait)
	require.Equal(t, 0, k.MustStepBulk(b.ID).Taken, "it waits for its canary")

	k.CompleteNext(w, tree.DefaultQueue, 6)
	require.Equal(t, dlq.BulkCanary, k.MustStepBulk(b.ID).State, "their finalizers are still to run")
	k.CompleteNext(w, "parents", 2)
	got = k.RunBulk(b.ID)
	require.Equal(t, dlq.BulkDone, got.State)
	require.True(t, got.CanaryPassed)
	require.EqualValues(t, 14, got.Jobs)
}

func TestBulkStopsWhenCanaryFails(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.InsertDead(w, 5)
	b := k.MustStartBulk(canary())
	k.RunBulk(b.ID)
	k.Kill(w, tree.DefaultQueue, 1)
	require.Equal(t, dlq.BulkCanary, k.MustStepBulk(b.ID).State, "two can still succeed")
	k.Kill(w, tree.DefaultQueue, 1)
	got := k.MustStepBulk(b.ID)
	require.Equal(t, dlq.BulkStopped, got.State)
	require.Equal(t, "canary failed: 0 of 3 trees succeeded (2 required); 2 failed, including tree "+ids[0].String(), got.Why)
	require.Zero(t, got.Wait)
	require.EqualValues(t, 3, got.Jobs)
	require.Equal(t, got.Why, k.QueryText(`SELECT reason FROM coppice.audit WHERE action = 'bulk_stop'`))
	require.Equal(t, dlq.BulkStopped, k.MustStepBulk(b.ID).State)
	changed, err := bulk.Resume(t.Context(), pgdb.Of(k), b.ID, storetest.Actor())
	require.NoError(t, err)
	require.False(t, changed, "a stopped bulk cannot be resumed")
}

func TestBulkStopsWhenCanaryTimesOut(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.InsertDead(w, 5)
	b := k.MustStartBulk(canary())
	k.RunBulk(b.ID)
	k.CompleteNext(w, tree.DefaultQueue, 1)
	advanceClock(k, b.ID, 30*time.Minute)
	require.Equal(t, dlq.BulkCanary, k.MustStepBulk(b.ID).State)
	advanceClock(k, b.ID, 31*time.Minute)
	got := k.MustStepBulk(b.ID)
	require.Equal(t, dlq.BulkStopped, got.State)
	require.Equal(t, "canary timed out after 1h0m0s: 1 of 3 trees succeeded (2 required); 2 unfinished, including tree "+ids[1].String(),
		got.Why)
}

func TestCanaryTreeCancelledOrDeletedByOperatorFails(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.InsertDead(w, 4)
	b := k.MustStartBulk(canary())
	k.RunBulk(b.ID)
	_, err := k.Cancel(t.Context(), ids[0], store.ScopeJob, storetest.Actor())
	require.NoError(t, err)
	require.Equal(t, dlq.BulkCanary, k.MustStepBulk(b.ID).State)
	k.Kill(w, tree.DefaultQueue, 1)
	_, err = deadletter.DeleteDead(t.Context(), pgdb.Of(k), []tree.ID{ids[1]}, storetest.Actor())
	require.NoError(t, err)
	require.Equal(t, dlq.BulkStopped, k.MustStepBulk(b.ID).State)
}

func TestCanaryTreeCancelledAtDeadlineFails(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	root := tree.New(storetest.Task{}, tree.Queue("parents"), tree.Deadline(time.Hour)).Add(tree.New(storetest.Task{}))
	ids := k.MustInsert(root)
	w := k.Worker()
	k.Kill(w, tree.DefaultQueue, 1)
	k.InsertDead(w, 1)
	spec := canary()
	spec.Canary.Trees = 1
	b := k.MustStartBulk(spec)
	k.RunBulk(b.ID)
	k.RequireState(tree.Ready, ids[1])
	k.Exec(`UPDATE coppice.jobs SET deadline_at = now() WHERE deadline_at IS NOT NULL`)
	_, err := control.TerminateOverdue(t.Context(), pgdb.Of(k), 10)
	require.NoError(t, err)
	_, err = control.Cascade(t.Context(), pgdb.Of(k), ids[0])
	require.NoError(t, err)
	k.RequireState(tree.Cancelled, ids...)
	require.Equal(t, dlq.BulkStopped, k.MustStepBulk(b.ID).State)
}

// Such jobs are gone for good, and the rest of the bulk would be too.
func TestCanaryTreeWithSelfCancelledJobFails(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	k.InsertDeadTree(w, 2)
	ids := k.InsertDead(w, 4)
	b := k.MustStartBulk(canary())
	k.RunBulk(b.ID)
	claims := k.MustClaim(w, tree.DefaultQueue, 4)
	require.Len(t, claims, 4)
	k.MustSettle(w, storetest.Completed(&claims[0]), storetest.Outcome(&claims[1], settle.Cancelled),
		storetest.Outcome(&claims[2], settle.Cancelled), storetest.Completed(&claims[3]))
	require.Equal(t, dlq.BulkCanary, k.MustStepBulk(b.ID).State, "a finalizer is still to run")
	k.CompleteNext(w, "parents", 1)
	require.Equal(t, dlq.BulkStopped, k.MustStepBulk(b.ID).State)
	k.RequireState(tree.Dead, ids[2:]...)
}

func TestBulkStopsWhenTooMuchDiesAgain(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	k.InsertDead(w, 40) // more than the bulk restores on the slowest machine
	spec := storetest.RetryAll()
	spec.Pace, spec.Stop = 50, &bulk.Stop{Share: 0.25, After: 6}
	b := k.MustStartBulk(spec)
	k.MustStepBulk(b.ID)
	advanceClock(k, b.ID, 10*time.Second)
	for range 2 {
		require.Equal(t, 5, k.MustStepBulk(b.ID).Taken)
	}
	k.CompleteNext(w, tree.DefaultQueue, 3)
	k.Kill(w, tree.DefaultQueue, 2)
	advanceClock(k, b.ID, time.Second)
	require.Equal(t, 5, k.MustStepBulk(b.ID).Taken, "five finished jobs are too few to evaluate")
	k.CompleteNext(w, tree.DefaultQueue, 3)
	advanceClock(k, b.ID, time.Second)
	got := k.MustStepBulk(b.ID)
	require.Equal(t, dlq.BulkRunning, got.State, "two of eight are not above a quarter")
	require.EqualValues(t, 2, got.Died)
	k.Kill(w, tree.DefaultQueue, 1)
	require.Equal(t, dlq.BulkStopped, runToEnd(k, b.ID).State, "three of nine are")
}

func TestStopConditionCountsOnlyFinishedJobs(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	k.InsertDead(w, 1500)
	spec := storetest.RetryAll()
	spec.Stop = &bulk.Stop{Share: 0.5, After: 10}
	b := k.MustStartBulk(spec)
	require.Equal(t, 1000, k.MustStepBulk(b.ID).Taken)
	k.Kill(w, tree.DefaultQueue, 9)
	k.CompleteNext(w, tree.DefaultQueue, 1)
	advanceClock(k, b.ID, time.Second)
	got := k.MustStepBulk(b.ID)
	require.Equal(t, dlq.BulkStopped, got.State)
	require.Equal(t, "9 of 10 finished jobs died again after the retry; the limit is 50%", got.Why)
	require.EqualValues(t, 9, got.Died)
	require.EqualValues(t, 1000, got.Jobs)
}

func TestPaceFollowsDatabaseClock(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	k.InsertDead(w, 1000)
	spec := storetest.RetryAll()
	spec.Pace = 40
	b := k.MustStartBulk(spec)
	taken := 0
	for range 20 { // 20 times 250 ms are five seconds
		advanceClock(k, b.ID, 250*time.Millisecond)
		got := k.RunBulk(b.ID)
		if got.State.Ended() { // the machine is so slow that all were restored
			return
		}
		require.LessOrEqual(t, got.Wait, 110*time.Millisecond)
		require.Zero(t, k.QueryInt(`SELECT count(*) FROM coppice.bulks WHERE tokens < -0.001 OR tokens > 40`))
		require.Zero(t, int(got.Done)%4, "a step takes a tenth of a second's worth")
		taken = int(got.Done)
	}
	require.GreaterOrEqual(t, taken, 196, "of 200 that fit into the time that passed")
	spent := k.QueryInt(`SELECT (extract(epoch FROM clock_timestamp() - started_at) * 40)::integer FROM coppice.bulks`)
	require.LessOrEqual(t, taken, 200+1+spent, "plus those that fit into the test's own duration")

	advanceClock(k, b.ID, time.Hour)
	before := taken
	got := k.RunBulk(b.ID)
	spent = k.QueryInt(`SELECT (extract(epoch FROM clock_timestamp() - started_at) * 40)::integer FROM coppice.bulks`)
	require.LessOrEqual(t, int(got.Done)-before, 40+spent, "missed time is not made up")
}

func TestPaceCountsJobsRestoredWithEntry(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	for range 3 {
		k.InsertDeadTree(w, 19) // and its finalizer
	}
	spec := storetest.RetryAll()
	spec.Pace = 5
	b := k.MustStartBulk(spec)
	for jobs := 20; jobs <= 60; jobs += 20 {
		got := k.RunBulk(b.ID)
		require.EqualValues(t, jobs, got.Jobs)
		if jobs < 60 {
			require.Greater(t, got.Wait, 2*time.Second, "20 dead letters are four seconds' worth")
			advanceClock(k, b.ID, 4*time.Second)
		}
	}
}

func TestBulkCanBePausedResumedAndCancelled(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	k.InsertDead(w, 4000)
	b := k.MustStartBulk(storetest.RetryAll())
	act := func(want bool, do func() (bool, error)) {
		t.Helper()
		got, err := do()
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
	ann := store.By{Actor: "ann", Reason: "too hot"}
	pause := func() (bool, error) { return bulk.Pause(t.Context(), pgdb.Of(k), b.ID, ann) }
	resume := func() (bool, error) { return bulk.Resume(t.Context(), pgdb.Of(k), b.ID, ann) }
	cancel := func() (bool, error) { return bulk.Cancel(t.Context(), pgdb.Of(k), b.ID, ann) }
	k.MustStepBulk(b.ID)
	act(false, resume)
	act(true, pause)
	act(false, pause)
	got := k.MustStepBulk(b.ID)
	require.Equal(t, dlq.BulkPaused, got.State)
	require.NotZero(t, got.Wait)
	require.EqualValues(t, 1000, got.Done)
	open, err := bulk.ListOpen(t.Context(), pgdb.Of(k), 10)
	require.NoError(t, err)
	require.Empty(t, open)
	act(true, resume)
	open, err = bulk.ListOpen(t.Context(), pgdb.Of(k), 10)
	require.NoError(t, err)
	require.Equal(t, []dlqtype.BulkID{b.ID}, open)
	require.EqualValues(t, 3000, k.MustStepBulk(b.ID).Done)
	act(true, cancel)
	act(false, cancel)
	act(false, pause)
	got = k.MustStepBulk(b.ID)
	require.Equal(t, dlq.BulkCancelled, got.State)
	require.EqualValues(t, 3000, got.Jobs)
	require.Equal(t, 1000, k.QueryInt(`SELECT count(*) FROM coppice.dead_jobs`))
	require.Equal(t, "bulk_pause too hot 1000, bulk_resume too hot 1000, bulk_cancel too hot 3000",
		k.QueryText(`SELECT string_agg(action || ' ' || reason || ' ' || (detail ->> 'done'), ', ' ORDER BY id) FROM coppice.audit
			WHERE reason = 'too hot'`))
}

func TestPausedCanaryResumesAsCanary(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	k.InsertDead(w, 5)
	b := k.MustStartBulk(canary())
	k.RunBulk(b.ID)
	_, err := bulk.Pause(t.Context(), pgdb.Of(k), b.ID, storetest.Actor())
	require.NoError(t, err)
	k.CompleteNext(w, tree.DefaultQueue, 3)
	require.Equal(t, dlq.BulkPaused, k.MustStepBulk(b.ID).State)
	_, err = bulk.Resume(t.Context(), pgdb.Of(k), b.ID, storetest.Actor())
	require.NoError(t, err)
	require.Equal(t, dlq.BulkDone, k.RunBulk(b.ID).State)
	list, err := k.Bulks(t.Context(), 0, 0)
	require.NoError(t, err)
	require.Len(t, list, 1)
	require.True(t, list[0].CanaryPassed)
	list, err = k.Bulks(t.Context(), b.ID, 0)
	require.NoError(t, err)
	require.Empty(t, list)
}

// The oldest trees are restored first, so the dead letters left in them are the next to be purged.
func TestPurgeOfOlderDeadLettersDoesNotFailCanary(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	k.MustInsert(tree.New(storetest.Task{}, tree.Queue("parents")).Add(
		tree.New(storetest.Task{}, tree.Tags("a")), tree.New(storetest.Task{})))
	k.Kill(w, tree.DefaultQueue, 2)
	k.AgeDead("2 hours")
	k.InsertDead(w, 1, tree.Tags("a"))
	spec := storetest.RetryAll()
	spec.Filter, spec.Options.Only = deadletter.DeadFilter{Tags: []string{"a"}}, true
	spec.Canary = &bulk.Canary{Trees: 1}
	b := k.MustStartBulk(spec)
	require.Equal(t, dlq.BulkCanary, k.RunBulk(b.ID).State)
	k.MustSetDeadRetention(tree.DefaultQueue, time.Hour)
	k.Exec(`UPDATE coppice.bulks SET stepped_at = now() - interval '8 days'`) // until then, retention spares the tree
	require.Equal(t, 1, k.MustPurgeDead(tree.DefaultQueue))
	k.CompleteNext(w, tree.DefaultQueue, 1)
	k.CompleteNext(w, "parents", 1)
	require.Equal(t, dlq.BulkDone, k.RunBulk(b.ID).State)
}

func TestCanaryTreeThatDiedAgainAndWasPurgedFails(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	k.InsertDead(w, 2)
	spec := storetest.RetryAll()
	spec.Canary = &bulk.Canary{Trees: 1}
	b := k.MustStartBulk(spec)
	k.RunBulk(b.ID)
	k.Kill(w, tree.DefaultQueue, 1)
	k.Exec(`UPDATE coppice.bulks SET started_at = started_at - interval '1 hour'`)
	k.AgeDead("10 minutes")
	k.MustSetDeadRetention(tree.DefaultQueue, time.Minute)
	require.Equal(t, 1, k.MustPurgeDead(tree.DefaultQueue), "the other still waits for its retry")
	require.Equal(t, dlq.BulkStopped, k.MustStepBulk(b.ID).State)
}

// The finalizers above its entries wait for those jobs, or for entries that the bulk has yet to restore.
func TestCanaryWithOnlyDoesNotWaitForJobsLeftDead(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	above := func(below ...*tree.Node) *tree.Node {
		return tree.New(storetest.Task{}, tree.Queue("parents"), tree.OnDead(tree.Fail)).Add(below...)
	}
	ids := k.MustInsert(above(above(tree.New(storetest.Task{}), tree.New(storetest.Task{}))))
	k.Kill(w, tree.DefaultQueue, 1)
	_, err := control.Cascade(t.Context(), pgdb.Of(k), ids[0])
	require.NoError(t, err)
	k.RequireState(tree.Dead, ids...)
	spec := storetest.RetryAll()
	spec.Filter, spec.Options.Only = deadletter.DeadFilter{Queue: tree.DefaultQueue}, true
	spec.Canary = &bulk.Canary{Trees: 1}
	b := k.MustStartBulk(spec)
	require.EqualValues(t, 3, k.RunBulk(b.ID).Jobs)
	require.Equal(t, dlq.BulkCanary, k.MustStepBulk(b.ID).State, "its job is still to run")
	k.CompleteNext(w, tree.DefaultQueue, 1)
	got := k.RunBulk(b.ID)
	require.Equal(t, dlq.BulkDone, got.State)
	require.EqualValues(t, 4, got.Jobs)
}

// With Only, the size of a canary counts dead letters, not trees.
func TestCanaryWithOnlyCountsManyEntriesOfOneTree(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	root := tree.New(storetest.Task{}, tree.Queue("parents"))
	for range 6 {
		root.Add(tree.New(storetest.Task{}))
	}
	k.MustInsert(root)
	k.Kill(w, tree.DefaultQueue, 6)
	spec := canary()
	spec.Options.Only = true
	b := k.MustStartBulk(spec)
	got := k.RunBulk(b.ID)
	require.Equal(t, dlq.BulkCanary, got.State)
	require.EqualValues(t, 3, got.Jobs)
	require.Equal(t, 3, got.Tried())
	require.Len(t, got.CanaryTrees, 1)
	k.CompleteNext(w, tree.DefaultQueue, 3)
	got = k.RunBulk(b.ID)
	require.Equal(t, dlq.BulkDone, got.State)
	require.EqualValues(t, 6, got.Jobs)
}

// It skips them as fast as other bulks do, and restores no more trees than requested.
func TestCanarySkipsRefusedEntries(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	k.InsertDead(w, 50)
	k.Exec(`UPDATE coppice.dead_jobs SET restores = $1::integer`, deadletter.MaxRestores)
	root := tree.New(storetest.Task{}, tree.Queue("parents"), tree.OnDead(tree.Proceed))
	for range 20 {
		root.Add(tree.New(storetest.Task{}))
	}
	k.MustInsert(root)
	k.Kill(w, tree.DefaultQueue, 20)
	k.CompleteNext(w, "parents", 1)
	k.InsertDead(w, 5)
	b := k.MustStartBulk(canary())
	got := k.MustStepBulk(b.ID)
	require.Equal(t, map[deadletter.RefusedBecause]int64{deadletter.RefusedOften: 50, deadletter.RefusedOrphan: 20}, got.RefusedBy)
	require.Len(t, got.CanaryTrees, 2, "the orphans' tree might have been restored, so it used a slot")
	got = k.MustStepBulk(b.ID)
	require.Len(t, got.CanaryTrees, 3)
	require.EqualValues(t, 3, got.Jobs)
	k.CompleteNext(w, tree.DefaultQueue, 3)
	require.EqualValues(t, 5, k.RunBulk(b.ID).Jobs)
}

// These include finalizers that wait for nothing else, and jobs that fanned out.
func TestCanaryWithOnlyWaitsForRunnableJobs(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	k.InsertDeadTree(w, 1)
	k.InsertDead(w, 2)
	spec := storetest.RetryAll()
	spec.Filter, spec.Options.Only = deadletter.DeadFilter{Queue: tree.DefaultQueue}, true
	spec.Canary = &bulk.Canary{Trees: 2}
	b := k.MustStartBulk(spec)
	k.RunBulk(b.ID)
	k.CompleteNext(w, tree.DefaultQueue, 1)
	claims := k.MustClaim(w, tree.DefaultQueue, 1)
	require.Len(t, claims, 1)
	_, err := enqueue.FanOut(t.Context(), pgdb.Of(k), w, claims[0].Fence, storetest.FanOutOf(t, tree.New(storetest.Task{})))
	require.NoError(t, err)
	require.Equal(t, dlq.BulkCanary, k.MustStepBulk(b.ID).State, "a finalizer is ready, and a job waits for its child")
	k.CompleteNext(w, "parents", 1)
	require.Equal(t, dlq.BulkCanary, k.MustStepBulk(b.ID).State, "a job waits for its child")
	k.CompleteNext(w, tree.DefaultQueue, 1)
	k.CompleteNext(w, tree.DefaultQueue, 1)
	require.Equal(t, dlq.BulkDone, k.RunBulk(b.ID).State)
}

// The history may be too long to read at every evaluation.
func TestCanaryReadsTreeHistoryOnce(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	k.InsertDeadTree(w, 2)
	k.InsertDead(w, 5)
	spec := canary()
	spec.Canary.Share = 1
	b := k.MustStartBulk(spec)
	k.RunBulk(b.ID)
	k.CompleteNext(w, tree.DefaultQueue, 3)
	k.CompleteNext(w, "parents", 1)
	k.Exec(`INSERT INTO coppice.history (id, root_id, parent_id, state, kind, queue, args)
		SELECT 100000 + i, r.id, r.id, 'completed', 'task', 'crowd', '{}' FROM generate_series(1, 20000) i,
			(SELECT min(root_id) AS id FROM coppice.history WHERE parent_id IS NOT NULL) r`)
	s, r := k.WithRecorder()
	pages := func() int {
		r.Sent = nil
		got, err := bulk.Step(t.Context(), pgdb.Of(s), b.ID)
		require.NoError(t, err)
		require.Equal(t, dlq.BulkCanary, got.State)
		for sql, n := range k.PagesOf(slices.DeleteFunc(r.Sent, func(st storetest.Statement) bool {
			return strings.Contains(strings.ToLower(st.SQL), "savepoint")
		})) {
			if strings.Contains(sql, "died_again AS") {
				return n
			}
		}
		require.Fail(t, "the canary was not evaluated")
		return 0
	}
	require.Greater(t, pages(), 200)
	require.Less(t, pages(), 100)
}

// Its trees may be too large to read within statement_timeout.
func TestCanaryTimesOutWhenEvaluationIsCancelled(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	k.InsertDead(w, 5)
	b := k.MustStartBulk(canary())
	k.RunBulk(b.ID)
	k.CompleteNext(w, tree.DefaultQueue, 1)
	k.Exec(`ALTER TABLE coppice.history RENAME TO past;
		CREATE FUNCTION slow() RETURNS boolean LANGUAGE plpgsql AS $$ BEGIN
			RAISE 'canceling statement due to statement timeout' USING ERRCODE = 'query_canceled'; END $$;
		CREATE VIEW coppice.history AS SELECT * FROM coppice.past WHERE slow() OFFSET 0`)
	_, err := bulk.Step(t.Context(), pgdb.Of(k), b.ID)
	require.True(t, pgdb.IsStatementCancelled(err))
	advanceClock(k, b.ID, canary().Canary.Within)
	got := k.MustStepBulk(b.ID)
	require.Equal(t, dlq.BulkStopped, got.State)
	require.Contains(t, got.Why, "canceling statement due to statement timeout")
	k.Exec(`DROP VIEW coppice.history; ALTER TABLE coppice.past RENAME TO history`)
}

// That timeout also closes the connection, which could then record nothing.
func TestCanaryTimesOutWhenEvaluationExceedsTransactionTimeout(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	if k.QueryInt(`SELECT current_setting('server_version_num')::integer`) < 170000 {
		t.Skip("only PostgreSQL 17 and later have a transaction_timeout")
	}
	w := k.Worker()
	k.InsertDead(w, 5)
	b := k.MustStartBulk(canary())
	k.RunBulk(b.ID)
	k.CompleteNext(w, tree.DefaultQueue, 1)
	k.Exec(`ALTER TABLE coppice.history RENAME TO past;
		CREATE VIEW coppice.history AS SELECT * FROM coppice.past WHERE pg_sleep(60) IS NOT NULL OFFSET 0`)
	s := k.WithSetting("transaction_timeout", "1s")
	_, err := bulk.Step(t.Context(), pgdb.Of(s), b.ID)
	require.True(t, pgdb.IsStatementCancelled(err), err)
	advanceClock(k, b.ID, canary().Canary.Within)
	got, err := bulk.Step(t.Context(), pgdb.Of(s), b.ID)
	require.NoError(t, err)
	require.Equal(t, dlq.BulkStopped, got.State)
	k.Exec(`DROP VIEW coppice.history; ALTER TABLE coppice.past RENAME TO history`)
}
