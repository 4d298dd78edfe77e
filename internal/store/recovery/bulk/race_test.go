package bulk_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// countRestores records every departure from the dead-letter queue.
func countRestores(k *storetest.Fixture) {
	k.T.Helper()
	k.Exec(`CREATE TABLE restored (id bigint NOT NULL);
		CREATE FUNCTION note_restored() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO restored
		VALUES (old.id); RETURN NULL; END $$;
		CREATE TRIGGER note_restored AFTER DELETE ON coppice.dead_jobs FOR EACH ROW EXECUTE FUNCTION note_restored()`)
}

// requireRestoredOnce expects that n dead letters left the queue, each once.
func requireRestoredOnce(k *storetest.Fixture, n int) {
	k.T.Helper()
	require.Equal(k.T, n, k.QueryInt(`SELECT count(*) FROM restored`))
	require.Equal(k.T, n, k.QueryInt(`SELECT count(DISTINCT id) FROM restored`))
}

func TestConcurrentStepsRestoreEachEntryOnce(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	for range 20 {
		k.InsertDeadTree(w, 3)
	}
	k.InsertDead(w, 400)
	countRestores(k)
	spec := storetest.RetryAll()
	spec.Pace = 300 // steps of 30
	b := k.MustStartBulk(spec)
	var wg sync.WaitGroup
	for range 10 {
		s := k.WithPoolSize(1)
		wg.Go(func() {
			for {
				got, err := bulk.Step(t.Context(), pgdb.Of(s), b.ID)
				if err != nil {
					t.Error(err)
					return
				}
				if got.State.Ended() {
					return
				}
				if got.Wait > 0 && !got.Busy {
					_, _ = k.Pool().Exec(t.Context(), `UPDATE coppice.bulks SET paced_at = paced_at - interval '50 milliseconds'`)
				}
			}
		})
	}
	wg.Wait()
	got, err := bulk.Get(t.Context(), pgdb.Of(k), b.ID)
	require.NoError(t, err)
	require.Equal(t, dlq.BulkDone, got.State)
	require.Equal(t, []int64{480, 420, 480}, []int64{got.Matched, got.Entries, got.Jobs})
	requireRestoredOnce(k, 480)
}

func TestBulkContinuesAfterProcessDiesMidStep(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	k.InsertDead(w, 2500)
	countRestores(k)
	b := k.MustStartBulk(storetest.RetryAll())
	require.Equal(t, 1000, k.MustStepBulk(b.ID).Taken)
	// The second step restores its entries and then waits for the table that its last statement writes to.
	k.Exec(`CREATE TABLE gate (open boolean); INSERT INTO gate VALUES (true);
		CREATE FUNCTION wait_at_gate() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			PERFORM set_config('lock_timeout', '0', true); PERFORM FROM gate FOR UPDATE; RETURN new; END $$;
		CREATE TRIGGER wait_at_gate BEFORE UPDATE ON coppice.bulks FOR EACH ROW WHEN (new.done > old.done) EXECUTE FUNCTION wait_at_gate()`)
	open := k.Lock(`UPDATE gate SET open = false`)
	crashing := k.WithPoolSize(1)
	died := make(chan error, 1)
	go func() {
		_, err := bulk.Step(context.Background(), pgdb.Of(crashing), b.ID)
		died <- err
	}()
	k.WaitBlocked(1)
	other := k.MustStepBulk(b.ID)
	require.True(t, other.Busy, "only one process steps a bulk at a time")
	require.NotZero(t, other.Wait)
	require.EqualValues(t, 1000, other.Done)
	k.KillBlocked()
	require.Error(t, <-died)
	open()
	require.False(t, k.MustStepBulk(b.ID).Busy)
	got := k.RunBulk(b.ID)
	require.Equal(t, dlq.BulkDone, got.State)
	require.Equal(t, []int64{2500, 2500, 2500}, []int64{got.Done, got.Entries, got.Jobs})
	requireRestoredOnce(k, 2500)
	require.Equal(t, 2500, k.QueryInt(`SELECT sum((detail ->> 'jobs')::integer) FROM coppice.audit WHERE action = 'restore'`))
}

func TestInterruptedStepIsRolledBack(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	k.InsertDead(w, 10)
	b := k.MustStartBulk(storetest.RetryAll())
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := bulk.Step(ctx, pgdb.Of(k), b.ID)
	require.ErrorIs(t, err, context.Canceled)
	require.EqualValues(t, 10, k.RunBulk(b.ID).Jobs)
}

func TestBulkRunsAlongsideOtherOperationsAndWorkers(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	var ids []tree.ID
	for range 30 {
		ids = append(ids, k.InsertDeadTree(w, 3)...)
	}
	single := k.InsertDead(w, 300)
	ids = append(ids, single...)
	k.AgeDead("2 hours")
	keep := k.InsertDead(w, 5)
	_, err := deadletter.KeepDead(t.Context(), pgdb.Of(k), keep, true, storetest.Actor())
	require.NoError(t, err)
	spec := storetest.RetryAll()
	spec.Pace, spec.Filter = 5000, deadletter.DeadFilter{Kept: new(false)}
	b := k.MustStartBulk(spec)
	require.EqualValues(t, len(ids), b.Matched)
	var wg sync.WaitGroup
	each := func(do func(i int) error) {
		wg.Go(func() {
			for i := range len(ids) / 5 {
				if err := do(i * 5); err != nil && !errors.Is(err, deadletter.ErrNotDead) {
					t.Error(err)
					return
				}
			}
		})
	}
	each(func(i int) error {
		_, err := deadletter.Restore(t.Context(), pgdb.Of(k), ids[i:i+1], deadletter.RestoreOptions{}, storetest.Actor())
		return err
	})
	each(func(i int) error {
		_, err := deadletter.DeleteDead(t.Context(), pgdb.Of(k), ids[i+1:i+2], storetest.Actor())
		return err
	})
	each(func(i int) error {
		return deadletter.EditDead(t.Context(), pgdb.Of(k), ids[i+2], deadletter.Edit{Priority: new(5)}, storetest.Actor())
	})
	k.MustSetDeadRetention(tree.DefaultQueue, time.Hour)
	each(func(int) error {
		_, err := deadletter.PurgeDead(t.Context(), pgdb.Of(k), tree.DefaultQueue, 3)
		return err
	})
	for range 2 {
		wg.Go(func() {
			for {
				got, err := bulk.Step(t.Context(), pgdb.Of(k), b.ID)
				if err != nil || got.State.Ended() {
					if err != nil {
						t.Error(err)
					}
					return
				}
				_, _ = k.Pool().Exec(t.Context(), `UPDATE coppice.bulks SET paced_at = paced_at - interval '1 second'`)
			}
		})
	}
	wg.Go(func() {
		for range 100 {
			got, err := storetest.Claim(t.Context(), k, storetest.Request{Request: claim.Request{
				WorkerID: w, Queue: tree.DefaultQueue, Limit: 5, WorkKinds: []string{"task"}, Promote: true,
			}})
			if err != nil {
				t.Error(err)
				return
			}
			var ends []settle.Outcome
			for i := range got.Jobs {
				e := storetest.Dead(&got.Jobs[i])
				if i%2 == 0 {
					e = storetest.Completed(&got.Jobs[i])
				}
				ends = append(ends, e)
			}
			if _, err := k.Settle(t.Context(), w, ends); err != nil {
				t.Error(err)
				return
			}
		}
	})
	wg.Wait()
	got, err := bulk.Get(t.Context(), pgdb.Of(k), b.ID)
	require.NoError(t, err)
	require.Equal(t, dlq.BulkDone, got.State)
	require.Zero(t, got.Failed)
	require.EqualValues(t, got.Jobs, k.QueryInt(`SELECT coalesce(sum((detail ->> 'jobs')::bigint), 0) FROM coppice.audit
		WHERE action = 'restore' AND detail ->> 'bulk' = '1'`),
		"the total matches the audit")
	require.Zero(t, k.QueryInt(`SELECT count(*) FROM coppice.dead_jobs d, coppice.bulks b WHERE NOT d.kept
		AND d.failed_at < b.started_at AND d.parent_id IS NULL
		AND NOT EXISTS (SELECT FROM coppice.audit a WHERE a.root_id = d.root_id)`), "no matching entry was skipped")
	k.RequireState(tree.Dead, keep...)
}

// It is stepped, paused, resumed and cancelled concurrently, during its canary and after it.
func TestBulkKeepsTotalsUnderManyConcurrentControls(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for _, cancelled := range []bool{false, true} {
		k := storetest.New(t)
		w := k.Worker()
		for range 10 {
			k.InsertDeadTree(w, 2)
		}
		k.InsertDead(w, 170)
		countRestores(k)
		spec := storetest.RetryAll()
		spec.Pace, spec.Canary, spec.Stop = 20, &bulk.Canary{Trees: 5, Share: 0.8}, &bulk.Stop{Share: 0.9}
		b := k.MustStartBulk(spec)
		var ended atomic.Bool
		var wg sync.WaitGroup
		spawn := func(do func() error) {
			wg.Go(func() {
				for !ended.Load() {
					if err := do(); err != nil {
						t.Error(err)
						ended.Store(true)
					}
				}
			})
		}
		for range 2 {
			spawn(func() error {
				got, err := bulk.Step(t.Context(), pgdb.Of(k), b.ID)
				if err == nil && got.State.Ended() {
					ended.Store(true)
				}
				return err
			})
		}
		spawn(func() error { // advance the clock until the bulk is cancelled
			_, err := k.Pool().Exec(t.Context(),
				`UPDATE coppice.bulks SET paced_at = paced_at - interval '1 second' WHERE NOT $1 OR done < 100`, cancelled)
			return err
		})
		for range 2 {
			spawn(func() error {
				_, err := bulk.Pause(t.Context(), pgdb.Of(k), b.ID, storetest.Actor())
				if err == nil {
					_, err = bulk.Resume(t.Context(), pgdb.Of(k), b.ID, storetest.Actor())
				}
				return err
			})
		}
		spawn(func() error {
			for _, queue := range []string{tree.DefaultQueue, "parents"} {
				got, err := storetest.Claim(t.Context(), k, storetest.ClaimRequest(w, queue, 20))
				if err != nil {
					return err
				}
				var ends []settle.Outcome
				for i := range got.Jobs {
					ends = append(ends, storetest.Completed(&got.Jobs[i]))
				}
				if _, err := k.Settle(t.Context(), w, ends); err != nil {
					return err
				}
			}
			if !cancelled || k.QueryInt(`SELECT done FROM coppice.bulks`) < 100 {
				return nil
			}
			_, err := bulk.Cancel(t.Context(), pgdb.Of(k), b.ID, storetest.Actor())
			return err
		})
		wg.Wait()
		got, err := bulk.Get(t.Context(), pgdb.Of(k), b.ID)
		require.NoError(t, err)
		require.True(t, got.CanaryPassed)
		want := map[bool]dlqtype.BulkState{false: dlq.BulkDone, true: dlq.BulkCancelled}[cancelled]
		require.Equal(t, want, got.State)
		if !cancelled {
			require.EqualValues(t, 200, got.Jobs)
		}
		requireRestoredOnce(k, int(got.Jobs))
		require.Zero(t, got.Refused+got.Failed+got.Died)
		require.Equal(t, 1, k.QueryInt(`SELECT count(*) FROM coppice.audit WHERE action IN ('bulk_done', 'bulk_stop', 'bulk_cancel')`))
		paused := k.QueryInt(`SELECT count(*) FROM coppice.audit WHERE action = 'bulk_pause'`)
		require.InDelta(t, paused, k.QueryInt(`SELECT count(*) FROM coppice.audit WHERE action = 'bulk_resume'`), 1)
	}
}

// The entry's latest death is after the start of the bulk.
func TestBulkSkipsEntryThatDiedAgainWhileLocked(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	ids := k.InsertDead(k.Worker(), 3)
	b := k.MustStartBulk(storetest.RetryAll())
	config := k.DB.Pool.Config()
	config.ConnConfig.DefaultQueryExecMode = pgx.QueryExecModeExec // as used by the command line, and behind an older PgBouncer
	s, _ := k.WithConfig(config)
	dies := k.Lock(`UPDATE coppice.dead_jobs SET failed_at = clock_timestamp(), claim_seq = claim_seq + 1 WHERE id = $1`, int64(ids[1]))
	ended := make(chan *bulk.StepResult, 1)
	go func() { ended <- runToEnd((&storetest.Fixture{Store: s, T: t, DB: k.DB}), b.ID) }()
	k.WaitBlocked(1)
	dies()
	require.Equal(t, dlq.BulkDone, (<-ended).State)
	k.RequireState(tree.Ready, ids[0], ids[2])
	k.RequireState(tree.Dead, ids[1])
}

// While the delete waits, an entry is restored and dies again, or is marked as kept.
func TestDeleteMatchingRechecksFilterAfterLock(t *testing.T) {
	t.Parallel()
	for name, spec := range map[string]bulk.Spec{
		"filter": {Filter: deadletter.DeadFilter{Kept: new(false)}},
		"named":  {},
		"chunk":  {},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := storetest.New(t)
			ids := k.InsertDeadTree(k.Worker(), 3)
			change := `UPDATE coppice.dead_jobs SET failed_at = clock_timestamp(), claim_seq = claim_seq + 1 WHERE id = $1`
			if spec.Kind = dlq.BulkDelete; name == "filter" {
				change = `UPDATE coppice.dead_jobs SET kept = true WHERE id = $1`
			} else {
				spec.IDs = ids
			}
			var act func() int
			if name == "chunk" { // of dlq.Letters.DeleteMatching
				now, err := deadletter.Now(t.Context(), pgdb.Of(k))
				require.NoError(t, err)
				act = func() int {
					got, err := deadletter.DeleteStillMatching(t.Context(), pgdb.Of(k), deadletter.DeadFilter{RootID: ids[0], FailedBefore: now}, ids,
						storetest.Actor(), &deadletter.Skipped{})
					require.NoError(t, err)
					require.Empty(t, got.Refused)
					return got.Entries
				}
			} else {
				b := k.MustStartBulk(spec)
				act = func() int {
					got := runToEnd(k, b.ID)
					require.Equal(t, dlq.BulkDone, got.State)
					require.Zero(t, got.Refused)
					return int(got.Jobs)
				}
			}
			commit := k.Lock(change, int64(ids[2]))
			ended := make(chan int, 1)
			go func() { ended <- act() }()
			k.WaitBlocked(1)
			commit()
			require.Equal(t, 3, <-ended)
			k.RequireState(tree.Dead, ids[2])
			require.Equal(t, 1, k.QueryInt(`SELECT count(*) FROM coppice.dead_jobs`))
		})
	}
}

// An operator who edits a dead letter may not want it restored. A tree's row is locked before anything is decided, and a single
// job's when it is moved.
func TestRetryMatchingRechecksFilterAfterLock(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := deadletter.DeadFilter{Tags: []string{"a"}}
	for name, act := range map[string]func(k *storetest.Fixture, ids []tree.ID) int{
		"bulk": func(k *storetest.Fixture, _ []tree.ID) int {
			return int(runToEnd(k, k.MustStartBulk(bulk.Spec{Kind: dlq.BulkRetry, Filter: f}).ID).Jobs)
		},
		"page": func(k *storetest.Fixture, ids []tree.ID) int { // of dlq.Letters.RetryMatching
			got, err := deadletter.RestoreMatching(k.T.Context(), pgdb.Of(k), f, ids, deadletter.RestoreOptions{}, storetest.Actor(), &deadletter.Skipped{})
			require.NoError(k.T, err)
			return got.Jobs
		},
	} {
		for i, want := range []int{3, 2} {
			t.Run(name+[]string{" job", " tree"}[i], func(t *testing.T) {
				t.Parallel()
				k := storetest.New(t)
				w := k.Worker()
				ids := k.InsertDead(w, 2, tree.Tags("a"))
				root := k.MustInsert(tree.New(storetest.Task{}, tree.Tags("a")).Add(tree.New(storetest.Task{})))[0]
				_, err := k.DeadLetter(t.Context(), root, store.ScopeTree, storetest.Actor(), nil)
				require.NoError(t, err)
				ids = append(ids, root)
				tx, err := k.DB.Pool.Begin(t.Context())
				require.NoError(t, err)
				defer func() { _ = tx.Rollback(context.Background()) }()
				require.NoError(t, deadletter.EditDeadTx(t.Context(), pgdb.Of(k), store.PgxTx(tx), ids[1+i],
					deadletter.Edit{Tags: &[]string{"do not run"}}, storetest.Actor()))
				ended := make(chan int, 1)
				go func() { ended <- act(k, ids) }()
				k.WaitBlocked(1)
				require.NoError(t, tx.Commit(t.Context()))
				require.Equal(t, want, <-ended)
				k.RequireState(tree.Dead, ids[1+i])
			})
		}
	}
}

// The retries name one dead letter, members of one tree, and branches of one live parent.
func TestManyConcurrentRetriesRestoreEachJobOnce(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	countRestores(k)
	one := k.InsertDead(w, 1)
	dead := k.InsertDeadTree(w, 4)
	live := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("top")).Add(
		storetest.Tree(storetest.Tree(), storetest.Tree()), storetest.Tree(storetest.Tree()), storetest.Tree()))
	_, err := k.DeadLetter(t.Context(), live[1], store.ScopeBranch, storetest.Actor(), nil)
	require.NoError(t, err)
	_, err = k.DeadLetter(t.Context(), live[4], store.ScopeBranch, storetest.Actor(), nil)
	require.NoError(t, err)
	entries := slices.Concat(one, dead, live[1:6])
	s := k.WithPoolSize(10)
	var back atomic.Int64
	g, ctx := errgroup.WithContext(t.Context())
	for i := range 10 * len(entries) {
		g.Go(func() error {
			got, err := deadletter.Restore(ctx, pgdb.Of(s), []tree.ID{entries[i%len(entries)]}, deadletter.RestoreOptions{Only: i%3 == 0}, storetest.Actor())
			back.Add(int64(got.Jobs))
			return err
		})
	}
	require.NoError(t, g.Wait())
	require.EqualValues(t, len(entries), back.Load())
	requireRestoredOnce(k, len(entries))
	require.Equal(t, [4]int{3, 0, 0, 0}, storetest.Counters(k.MustJob(live[0])))
}
