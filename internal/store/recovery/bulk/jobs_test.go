package bulk_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync/atomic"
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
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

func inQueue(kind dlqtype.BulkKind, scope store.Scope, queue string) store.JobBulkSpec {
	return store.JobBulkSpec{Kind: kind, Scope: scope, Filter: storetype.JobFilter{Queues: []string{queue}}}
}

func startJobBulk(k *storetest.Fixture, spec store.JobBulkSpec) dlqtype.BulkID {
	k.T.Helper()
	b, err := k.StartJobBulk(k.T.Context(), spec, storetest.Actor())
	require.NoError(k.T, err)
	return b.ID
}

// finishJobBulk steps an operation until it is done, without waiting for its pace.
func finishJobBulk(k *storetest.Fixture, id dlqtype.BulkID) *bulk.StepResult {
	k.T.Helper()
	for {
		refillTokens(k)
		if step := k.MustStepBulk(id); step.State.Ended() {
			require.Equal(k.T, dlq.BulkDone, step.State)
			require.Zero(k.T, k.QueryInt(`SELECT count(*) FROM coppice.job_bulk_entries WHERE bulk_id = $1`, int64(id)))
			return step
		}
	}
}

func refillTokens(k *storetest.Fixture) {
	k.Exec(`UPDATE coppice.job_bulks SET paced_at = paced_at - interval '1 hour'`)
}

func jobsWhere(k *storetest.Fixture, where string) int {
	return k.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE ` + where)
}

func totals(b *bulk.StepResult) []int64 { return []int64{b.Matched, b.Done, b.Entries, b.Jobs} }

func TestBulksOnLiveJobs(t *testing.T) { //nolint:tparallel // the subtests share a database, in order
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	run := func(spec store.JobBulkSpec) *bulk.StepResult { return finishJobBulk(k, startJobBulk(k, spec)) }

	t.Run("every action changes the jobs that matched at the start", func(t *testing.T) {
		ids := k.MustInsert(storetest.Tasks(3, tree.Queue("a"), tree.At(time.Now().Add(time.Hour)))...)
		id := startJobBulk(k, inQueue(store.BulkHold, store.ScopeJob, "a"))
		late := k.MustInsert(storetest.Tasks(1, tree.Queue("a"))...)[0]
		k.MustCancel(ids[0], store.ScopeJob)
		require.Equal(t, []int64{3, 3, 2, 2}, totals(finishJobBulk(k, id)))
		require.Equal(t, []bool{true, false}, []bool{k.MustJob(ids[1]).Held, k.MustJob(late).Held})
		require.Equal(t, "hold hold", k.QueryText(`SELECT string_agg(action, ' ') FROM coppice.audit
			WHERE job_id IS NOT NULL AND actor = 'me' AND queue = 'a' AND detail ->> 'bulk' = $1`, fmt.Sprint(id)))
		require.Equal(t, "bulk_start bulk_done", k.QueryText(`SELECT string_agg(action, ' ' ORDER BY id) FROM coppice.audit
			WHERE job_id IS NULL AND detail ->> 'bulk' = $1`, fmt.Sprint(id)))

		require.Equal(t, []int64{3, 3, 2, 2}, totals(run(inQueue(store.BulkRelease, store.ScopeJob, "a"))))
		require.Equal(t, []int64{3, 3, 2, 2}, totals(run(inQueue(store.BulkRunNow, store.ScopeJob, "a"))))
		spec := inQueue(store.BulkPriority, store.ScopeJob, "a")
		spec.Priority = -7
		require.Equal(t, -7, run(spec).Live.Priority)
		require.Equal(t, 3, jobsWhere(k, `queue = 'a' AND state = 'ready' AND NOT held AND priority = -7`))

		running := k.MustClaim(w, "a", 1)[0]
		require.Equal(t, []int64{3, 3, 3, 3}, totals(run(inQueue(store.BulkCancel, store.ScopeJob, "a"))))
		require.Equal(t, 1, jobsWhere(k, `queue = 'a'`))
		require.Equal(t, "cancelled", k.MustJob(running.ID).Closing)
	})

	t.Run("trees are named by any job, and ended ones are refused", func(t *testing.T) {
		live, ended := k.MustInsert(storetest.ParentOf(2, "b")), k.MustInsert(storetest.ParentOf(1, "b"))
		k.MustCancel(ended[0], store.ScopeTree)
		spec := store.JobBulkSpec{Kind: store.BulkHold, Scope: store.ScopeTree, IDs: []tree.ID{live[1], live[2], ended[1], math.MaxInt64}}
		n, err := bulk.CountJobBulk(t.Context(), pgdb.Of(k), bulk.JobBulkSpec(spec))
		require.NoError(t, err)
		require.Equal(t, []int64{1, 3, 2, 1, 0}, []int64{n.Matched, n.Jobs, n.Ready, n.Waiting, n.Held})
		require.Len(t, n.NotLive, 2)
		got := run(spec)
		require.Equal(t, []int64{1, 1, 1, 3}, totals(got))
		require.Equal(t, map[deadletter.RefusedBecause]int64{deadletter.RefusedNotLive: 2}, got.RefusedBy)

		spec.Kind = store.BulkCancel
		require.EqualValues(t, 1, run(spec).Trees)
		k.RequireState(tree.Cancelled, live...)
	})

	t.Run("a parent is cancelled only with its descendants, and never runs", func(t *testing.T) {
		ids := k.MustInsert(storetest.ParentOf(3, "c"))
		spec := store.JobBulkSpec{Kind: store.BulkCancel, Scope: store.ScopeJob, Filter: storetype.JobFilter{RootID: ids[0]}}
		_, err := k.StartJobBulk(t.Context(), spec, storetest.Actor())
		has, ok := errors.AsType[*storetype.HasChildrenError](err)
		require.True(t, ok, "%v", err)
		require.Equal(t, storetype.HasChildrenError{ID: ids[0], Children: 3}, *has)
		spec.Scope = store.ScopeBranch
		got := run(spec)
		require.Equal(t, []int64{4, 1, 3}, []int64{got.Matched, got.Entries, got.Sums.Along})
		k.RequireState(tree.Cancelled, ids...)
	})

	t.Run("a job that gets children after the start is refused", func(t *testing.T) {
		parent := k.MustInsert(storetest.OpenParent())[0]
		id := startJobBulk(k, store.JobBulkSpec{Kind: store.BulkCancel, Scope: store.ScopeJob, IDs: []tree.ID{parent}})
		k.MustAddChildren(parent, storetest.Tasks(1, tree.Queue("d"))...)
		require.Equal(t, []deadletter.Refusal{{ID: parent, Because: deadletter.RefusedHasChildren}}, finishJobBulk(k, id).Refusals)
		k.RequireState(tree.Waiting, parent)
	})

	t.Run("a paced tree is changed in parts, and can be paused and cancelled", func(t *testing.T) {
		root := k.MustInsert(storetest.ParentOf(9, "e"))[0]
		id := startJobBulk(k, store.JobBulkSpec{Kind: store.BulkHold, Scope: store.ScopeTree, IDs: []tree.ID{root}, Pace: 0.001})
		require.Equal(t, []int64{1, 0, 1, 1}, totals(k.MustStepBulk(id)))
		require.Greater(t, k.MustStepBulk(id).Wait, time.Minute)
		step := func(change func(context.Context, *pgdb.DB, dlqtype.BulkID, store.By) (bool, error)) int64 {
			changed, err := change(t.Context(), pgdb.Of(k), id, storetest.Actor())
			require.NoError(t, err)
			require.True(t, changed)
			refillTokens(k)
			return k.MustStepBulk(id).Jobs
		}
		require.Equal(t, []int64{1, 2, 2}, []int64{step(bulk.Pause), step(bulk.Resume), step(bulk.Cancel)})
		require.Equal(t, 2, jobsWhere(k, fmt.Sprintf(`held AND root_id = %d`, root)))
		require.Equal(t, 1, k.QueryInt(`SELECT count(*) FROM coppice.audit WHERE action = 'hold' AND root_id = $1`, int64(root)))
		require.Zero(t, k.QueryInt(`SELECT count(*) FROM coppice.job_bulk_entries`))
	})

	t.Run("a child that is added before its parent is locked is held too", func(t *testing.T) {
		parent := k.MustInsert(storetest.OpenParent())[0]
		id := startJobBulk(k, store.JobBulkSpec{Kind: store.BulkHold, Scope: store.ScopeTree, IDs: []tree.ID{parent}})
		add := func() { k.MustAddChildren(parent, storetest.Tasks(2, tree.Queue("f"))...) }
		s := k.WithHooks(storetest.Hook{Before: "hold_below = true", Do: add})
		got, err := bulk.Step(t.Context(), pgdb.Of(s), id)
		require.NoError(t, err)
		require.Equal(t, []int64{1, 1, 1, 3}, totals(got))
		require.Equal(t, 2, jobsWhere(k, `queue = 'f' AND held`))
	})

	t.Run("a job that the database rejects fails alone", func(t *testing.T) {
		ids := k.MustInsert(storetest.Tasks(5, tree.Queue("g"))...)
		k.Exec(fmt.Sprintf(`ALTER TABLE coppice.jobs ADD CHECK (NOT (held AND id = %d))`, ids[2]))
		got := run(inQueue(store.BulkHold, store.ScopeJob, "g"))
		require.Equal(t, []int64{5, 5, 4, 4}, totals(got))
		require.Equal(t, ids[2], got.Failures[0].ID)
	})

	t.Run("invalid operations are not stored", func(t *testing.T) {
		before, all := k.QueryInt(`SELECT count(*) FROM coppice.job_bulks`), storetype.JobFilter{All: true}
		for want, spec := range map[string]store.JobBulkSpec{
			"set All":         {Kind: store.BulkHold, Scope: store.ScopeJob},
			"no entries":      {Kind: store.BulkHold, Scope: store.ScopeJob, IDs: []tree.ID{}},
			"either a filter": {Kind: store.BulkHold, Scope: store.ScopeJob, IDs: []tree.ID{1}, Filter: all},
			"invalid kind":    {Kind: dlq.BulkRetry, Scope: store.ScopeJob, Filter: all},
			"invalid scope":   {Kind: store.BulkHold, Filter: all},
			"priority 99999":  {Kind: store.BulkPriority, Scope: store.ScopeJob, Filter: all, Priority: 99999},
			"pace of NaN":     {Kind: store.BulkHold, Scope: store.ScopeJob, Filter: all, Pace: math.NaN()},
			"invalid state":   {Kind: store.BulkHold, Scope: store.ScopeJob, Filter: storetype.JobFilter{States: []tree.State{tree.Dead}}},
			"contains NUL":    inQueue(store.BulkHold, store.ScopeJob, "\x00"),
		} {
			_, err := k.StartJobBulk(t.Context(), spec, storetest.Actor())
			require.ErrorContains(t, err, want)
		}
		require.Equal(t, before, k.QueryInt(`SELECT count(*) FROM coppice.job_bulks`))
		require.Zero(t, run(store.JobBulkSpec{Kind: store.BulkCancel, Scope: store.ScopeJob, Filter: storetype.JobFilter{Kinds: []string{}}}).Matched)
	})

	t.Run("all kinds share one list", func(t *testing.T) {
		retry := k.MustStartBulk(storetest.RetryAll()).ID
		hold := startJobBulk(k, inQueue(store.BulkHold, store.ScopeJob, "none"))
		list, err := k.Bulks(t.Context(), 0, 3)
		require.NoError(t, err)
		require.Equal(t, []dlqtype.BulkID{hold, retry, retry - 1}, []dlqtype.BulkID{list[0].ID, list[1].ID, list[2].ID})
		require.Equal(t, []string{"none"}, list[0].Live.Filter.Queues)
		open, err := bulk.ListOpen(t.Context(), pgdb.Of(k), 10)
		require.NoError(t, err)
		require.Equal(t, []dlqtype.BulkID{retry, hold}, open)
		require.Equal(t, 1, k.QueryInt(`SELECT count(*) FROM coppice.bulks`))

		k.RunBulk(retry)
		_, err = bulk.Purge(t.Context(), pgdb.Of(k), time.Microsecond)
		require.NoError(t, err)
		require.Equal(t, 1, k.QueryInt(`SELECT (SELECT count(*) FROM coppice.job_bulks) + (SELECT count(*) FROM coppice.bulk_outcomes)`))
	})
}

func TestFiltersSelectTheSameJobsAndTreesAsLists(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	stalled := k.MustInsert(storetest.ParentOf(0, "top").Add(storetest.ParentOf(1, "middle")))
	k.Kill(k.Worker(), tree.DefaultQueue, 1)
	held := k.MustInsert(storetest.ParentOf(2, "top", tree.Tags("x")))
	k.MustInsert(storetest.Tasks(1)...)
	_, err := k.Hold(t.Context(), held[0], store.ScopeTree, storetest.Actor())
	require.NoError(t, err)
	k.Exec(`UPDATE coppice.jobs SET created_at = now() - interval '1 day' WHERE root_id = $1`, int64(stalled[0]))
	hourAgo := time.Now().Add(-time.Hour)
	for _, c := range []struct {
		filter      storetype.JobFilter
		jobs, trees int
	}{
		{storetype.JobFilter{All: true}, 6, 2},
		{storetype.JobFilter{Held: true}, 3, 1},
		{storetype.JobFilter{Stalled: true}, 1, 1},
		{storetype.JobFilter{Stalled: true, Held: true}, 0, 0},
		{storetype.JobFilter{Tags: []string{"x"}, States: []tree.State{tree.Waiting}}, 1, 1},
		{storetype.JobFilter{States: []tree.State{tree.Ready}}, 3, 0},
		{storetype.JobFilter{CreatedBefore: hourAgo}, 2, 1},
		{storetype.JobFilter{CreatedAfter: hourAgo}, 4, 1},
	} {
		f := c.filter
		jobs, _, err := k.LiveJobs(t.Context(), store.LiveFilter{
			States: f.States, Tags: f.Tags, Held: f.Held, Stalled: f.Stalled, CreatedAfter: f.CreatedAfter, CreatedBefore: f.CreatedBefore,
		})
		require.NoError(t, err)
		require.Len(t, jobs, c.jobs, "%+v", f)
		trees, _, err := k.Trees(t.Context(), store.TreeFilter{
			OneOf: &store.TreeLists{States: f.States, Tags: f.Tags}, Held: f.Held, StalledOnly: f.Stalled,
			CreatedAfter: f.CreatedAfter, CreatedBefore: f.CreatedBefore,
		})
		require.NoError(t, err)
		require.Len(t, trees, c.trees, "%+v", f)
		for scope, want := range map[store.Scope]int{store.ScopeJob: c.jobs, store.ScopeTree: c.trees} {
			n, err := bulk.CountJobBulk(t.Context(), pgdb.Of(k), bulk.JobBulkSpec{Kind: store.BulkHold, Scope: scope, Filter: f})
			require.NoError(t, err)
			require.EqualValues(t, want, n.Matched, "%s: %+v", scope, f)
		}
	}
}

func TestLockedRowsDoNotStallABulkOnLiveJobs(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	for _, kind := range []dlqtype.BulkKind{store.BulkHold, store.BulkCancel} {
		var roots []tree.ID
		for range 3 {
			roots = append(roots, k.MustInsert(storetest.ParentOf(2, string(kind)))[0])
		}
		unlock := k.Lock(`SELECT FROM coppice.jobs WHERE id = $1 FOR UPDATE`, int64(roots[0]))
		id := startJobBulk(k, store.JobBulkSpec{Kind: kind, Scope: store.ScopeTree, IDs: roots})
		require.Equal(t, 2, k.MustStepBulk(id).Taken)
		waiting := k.MustStepBulk(id)
		require.True(t, waiting.Locked)
		require.NotZero(t, waiting.Wait)
		require.Contains(t, waiting.Why, fmt.Sprintf("job %d is locked", roots[0]))
		untouched := fmt.Sprintf(`NOT held AND root_id >= %d`, roots[0])
		require.Equal(t, 3, jobsWhere(k, untouched))
		unlock()
		got := finishJobBulk(k, id)
		require.EqualValues(t, 3, got.Trees)
		require.Empty(t, got.Why)
		require.Zero(t, jobsWhere(k, untouched))
	}
}

func TestBulkOnALargeTreeContinuesAfterAKillAndALock(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.NewWithoutAutovacuum(t)
	large, small := k.MustInsert(storetest.ParentOf(10_500, "large")), k.MustInsert(storetest.ParentOf(2, "small"))
	id := startJobBulk(k, store.JobBulkSpec{Kind: store.BulkHold, Scope: store.ScopeTree, Filter: storetype.JobFilter{All: true}})
	require.EqualValues(t, 5_000, k.MustStepBulk(id).Jobs)

	// The second step changes its jobs, and then waits to save the operation.
	k.Exec(`CREATE TABLE gate (open boolean); INSERT INTO gate VALUES (true);
		CREATE FUNCTION wait_at_gate() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			PERFORM set_config('lock_timeout', '0', true); PERFORM FROM gate FOR UPDATE; RETURN new; END $$;
		CREATE TRIGGER wait_at_gate BEFORE UPDATE ON coppice.job_bulks FOR EACH ROW EXECUTE FUNCTION wait_at_gate()`)
	open, crashing, died := k.Lock(`UPDATE gate SET open = false`), k.WithPoolSize(1), make(chan error, 1)
	go func() { died <- storetest.ErrorOf(bulk.Step(context.Background(), pgdb.Of(crashing), id)) }()
	k.WaitBlocked(1)
	require.True(t, k.MustStepBulk(id).Busy)
	k.KillBlocked()
	require.Error(t, <-died)
	open()
	require.Equal(t, 5_000, jobsWhere(k, `held`))

	unlock := k.Lock(`SELECT FROM coppice.jobs WHERE id = $1 FOR UPDATE`, int64(large[7_000]))
	require.Equal(t, []int64{2, 1, 2, 5_003}, totals(k.MustStepBulk(id)))
	require.True(t, k.MustJob(small[2]).Held)
	unlock()
	_, err := k.Release(t.Context(), large[1], store.ScopeJob, storetest.Actor())
	require.NoError(t, err)
	require.EqualValues(t, 10_003, k.MustStepBulk(id).Jobs)
	require.False(t, k.MustJob(large[1]).Held, "a deferred tree continues where it was")

	s, r := k.WithRecorder()
	got, err := bulk.Step(t.Context(), pgdb.Of(s), id)
	require.NoError(t, err)
	require.Equal(t, []int64{2, 2, 2, 10_504}, totals(got))
	lists := slices.DeleteFunc(r.Sent, func(st storetest.Statement) bool { return !strings.Contains(st.SQL, "after_parent") })
	require.NotEmpty(t, lists)
	for _, pages := range k.PagesOf(lists) {
		require.Less(t, pages, k.QueryInt(`SELECT pg_relation_size('coppice.jobs') / 8192`)/4, "the last step does not reread the tree")
	}
}

func TestTwoProcessesStepABulkWhileWorkersRun(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for _, kind := range []dlqtype.BulkKind{store.BulkHold, store.BulkCancel} {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			k := storetest.New(t)
			const trees = 40
			for range trees {
				k.MustInsert(storetest.ParentOf(8, tree.DefaultQueue).Add(storetest.OpenParent())) // so that no tree can complete
			}
			id := startJobBulk(k, store.JobBulkSpec{Kind: kind, Scope: store.ScopeTree, Filter: storetype.JobFilter{All: true}, Pace: 50})
			stores := []*store.Store{k.WithPoolSize(1), k.WithPoolSize(1)}
			workers := []tree.WorkerID{k.Worker(), k.Worker()}
			var ended atomic.Bool
			storetest.Concurrently(t, 4, func(i int) error {
				defer ended.Store(true)
				for !ended.Load() {
					if i >= 2 {
						if err := claimAndSettle(k, workers[i-2]); err != nil {
							return err
						}
						continue
					}
					step, err := bulk.Step(t.Context(), pgdb.Of(stores[i]), id)
					if err != nil || step.State.Ended() {
						return err
					}
					if step.Wait > 0 && !step.Busy {
						refillTokens(k)
					}
				}
				return nil
			})
			got := finishJobBulk(k, id)
			require.Equal(t, []int64{trees, trees, trees}, totals(got)[:3])
			require.Equal(t, trees, k.QueryInt(`SELECT count(*) FROM coppice.audit WHERE action = $1`, string(kind)))
			roots, err := k.QueryIDs(`SELECT DISTINCT root_id FROM coppice.jobs WHERE closing IS NOT NULL`)
			require.NoError(t, err)
			for _, root := range roots { // as a reaper does once running jobs have stopped
				require.NoError(t, storetest.ErrorOf(control.Cascade(t.Context(), pgdb.Of(k), root)))
			}
			require.Zero(t, jobsWhere(k, `NOT held`))
		})
	}
}

// claimAndSettle completes one job and makes another fan out. Completing that one takes effect only if its fan-out was refused.
func claimAndSettle(k *storetest.Fixture, w tree.WorkerID) error {
	claims := k.MustClaim(w, tree.DefaultQueue, 2)
	for i := range claims {
		if c := &claims[i]; i == 1 && c.Round == 0 {
			if _, err := enqueue.FanOut(k.T.Context(), pgdb.Of(k), w, c.Fence, k.MustFanOut(storetest.Tasks(2)...)); err != nil {
				return err
			}
		}
		if _, err := k.Settle(k.T.Context(), w, []settle.Outcome{storetest.Completed(&claims[i])}); err != nil {
			return err
		}
	}
	return nil
}
