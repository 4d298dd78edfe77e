package bulk_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// When only locked entries remain, a step returns without waiting, so that its caller can step other bulks.
func TestBulkDefersLockedEntries(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for name, spec := range map[string]func(ids []tree.ID) bulk.Spec{
		"filter": func([]tree.ID) bulk.Spec { return storetest.RetryAll() },
		"named":  func(ids []tree.ID) bulk.Spec { return bulk.Spec{Kind: dlq.BulkRetry, IDs: ids} },
		"delete": func([]tree.ID) bulk.Spec {
			return bulk.Spec{Kind: dlq.BulkDelete, Filter: deadletter.DeadFilter{Queue: tree.DefaultQueue}}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := storetest.New(t)
			w := k.Worker()
			first := k.InsertDead(w, 1)
			ids := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("parents")).Add(
				tree.New(storetest.Task{}), tree.New(storetest.Task{})))
			k.Kill(w, tree.DefaultQueue, 2)
			last := k.InsertDead(w, 1)
			b := k.MustStartBulk(spec(append(append(first, ids[1:]...), last...)))
			commit := k.Lock(`SELECT FROM coppice.jobs WHERE id = $1 FOR UPDATE`, int64(ids[0]))
			got := k.MustStepBulk(b.ID)
			for ; !got.Locked; got = k.MustStepBulk(b.ID) {
				require.False(t, got.State.Ended())
			}
			require.Positive(t, got.Wait)
			require.EqualValues(t, 2, got.Jobs, "all but the locked entries")
			require.Contains(t, got.Why, "waiting for locked rows, including rows of tree "+ids[0].String()+": job "+ids[0].String()+" is locked by the transaction that ")
			k.RequireState(tree.Dead, ids[1:]...)
			commit()
			got = k.RunBulk(b.ID)
			require.Equal(t, dlq.BulkDone, got.State)
			require.Equal(t, [3]int64{4, 0, 0}, [3]int64{got.Jobs, got.Refused, got.Failed})
			require.Empty(t, got.Why)
			require.Zero(t, got.Left())
		})
	}
}

// An entry that was locked briefly does not wait for one that is locked for hours.
func TestBulkBacksOffOnlyWhenAllRemainingEntriesAreLocked(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	ids := k.InsertDead(k.Worker(), 2)
	spec := storetest.RetryAll()
	spec.Pace = 5 // one entry per step
	b := k.MustStartBulk(spec)
	releaseLong := k.Lock(`SELECT FROM coppice.dead_jobs WHERE id = $1 FOR UPDATE`, int64(ids[0]))
	releaseShort := k.Lock(`SELECT FROM coppice.dead_jobs WHERE id = $1 FOR UPDATE`, int64(ids[1]))
	untilLocked := func() *bulk.StepResult {
		for {
			advanceClock(k, b.ID, time.Second)
			if got := k.MustStepBulk(b.ID); got.Locked {
				return got
			}
		}
	}
	for range 2 {
		advanceClock(k, b.ID, time.Second)
		require.False(t, k.MustStepBulk(b.ID).Locked)
	}
	releaseShort()
	require.EqualValues(t, 1, untilLocked().Jobs)
	before, err := bulk.Get(t.Context(), pgdb.Of(k), b.ID)
	require.NoError(t, err)
	require.Contains(t, before.Why, "rows of tree "+ids[0].String())
	untilLocked()
	after, err := bulk.Get(t.Context(), pgdb.Of(k), b.ID)
	require.NoError(t, err)
	require.Equal(t, before.SteppedAt, after.SteppedAt, "it did nothing")
	releaseLong()
	require.EqualValues(t, 2, runToEnd(k, b.ID).Jobs)
}

// A delete does not treat a tree as a unit.
func TestBulkDeleteRemovesSiblingsOfLockedEntry(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for _, named := range []bool{false, true} {
		k := storetest.New(t)
		ids := k.InsertDeadTree(k.Worker(), 4)[1:]
		spec := bulk.Spec{Kind: dlq.BulkDelete, Filter: deadletter.DeadFilter{Queue: tree.DefaultQueue}}
		if named {
			spec = bulk.Spec{Kind: dlq.BulkDelete, IDs: ids}
		}
		b := k.MustStartBulk(spec)
		commit := k.Lock(`SELECT FROM coppice.dead_jobs WHERE id = $1 FOR UPDATE`, int64(ids[0]))
		got := k.MustStepBulk(b.ID)
		for ; !got.Locked; got = k.MustStepBulk(b.ID) {
			require.False(t, got.State.Ended())
		}
		require.EqualValues(t, 3, got.Jobs)
		commit()
		got = k.RunBulk(b.ID)
		require.Equal(t, dlq.BulkDone, got.State)
		require.Equal(t, [3]int64{4, 4, 0}, [3]int64{got.Done, got.Jobs, got.Refused})
	}
}

// The entries are named, and the last one of a step belongs to another deferred tree.
func TestEntryRefusedBeforeItsTreeIsDeferredIsNotRetried(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	other := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("parents")).Add(
		tree.New(storetest.Task{}), tree.New(storetest.Task{}), tree.New(storetest.Task{}, tree.Queue("slow"))))
	ids := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("root")).Add(
		tree.New(storetest.Task{}, tree.Queue("middle"), tree.OnDead(tree.Proceed)).Add(
			tree.New(storetest.Task{}, tree.Queue("orphan"))), tree.New(storetest.Task{}, tree.Queue("last"))))
	k.Kill(w, tree.DefaultQueue, 2)
	for _, queue := range []string{"orphan", "slow", "last"} {
		k.Kill(w, queue, 1)
	}
	k.CompleteNext(w, "middle", 1)
	// two entries per step
	b := k.MustStartBulk(bulk.Spec{Kind: dlq.BulkRetry, IDs: []tree.ID{other[1], other[2], ids[2], other[3], ids[3]}, Pace: 20})
	commit := k.Lock(`SELECT FROM coppice.jobs WHERE id = $1 FOR UPDATE`, int64(other[0]))
	for k.MustStepBulk(b.ID).Refused == 0 {
		advanceClock(k, b.ID, time.Second)
	}
	again := k.Lock(`SELECT FROM coppice.jobs WHERE id = $1 FOR UPDATE`, int64(ids[0]))
	advanceClock(k, b.ID, time.Second)
	require.Zero(t, k.MustStepBulk(b.ID).Jobs)
	commit()
	again()
	got := runToEnd(k, b.ID)
	require.Equal(t, [2]int64{4, 1}, [2]int64{got.Jobs, got.Refused})
}

// An orphan of the first tree has become a tree of its own.
func TestEntryRefusedInDeferredTreeIsNotRetriedWithNextTree(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	k.Exec(`INSERT INTO coppice.dead_jobs (id, root_id, parent_id, state, kind, queue, reason, args, round, dead, restores, failed_at)
		SELECT i, 1, CASE i WHEN 2 THEN 1 ELSE 2 END, 'dead', 'task', 'default', 'fatal', '1', (i = 2)::int,
		CASE i WHEN 2 THEN 2 ELSE 0 END,
			CASE i WHEN 4 THEN $1::integer ELSE 0 END, now() - interval '1 minute' - (i = 3)::int * interval '1 minute'
			FROM generate_series(2, 4) i`, deadletter.MaxRestores)
	k.Exec(`INSERT INTO coppice.dead_jobs (id, root_id, state, kind, queue, reason, args, failed_at)
		VALUES (10, 10, 'dead', 'task', 'default', 'fatal', '1', now() - interval '90 seconds')`)
	k.Exec(`SELECT setval('coppice.job_ids', 1000000)`)
	spec := storetest.RetryAll()
	spec.Pace, spec.Options = 5, deadletter.RestoreOptions{Only: true, Detach: true}
	b := k.MustStartBulk(spec)
	commit := k.Lock(`SELECT FROM coppice.dead_jobs WHERE id IN (2, 10) FOR UPDATE`)
	for range 2 {
		advanceClock(k, b.ID, time.Second)
		require.Zero(t, k.MustStepBulk(b.ID).Taken)
	}
	commit()
	got := runToEnd(k, b.ID)
	require.Equal(t, [2]int64{3, 1}, [2]int64{got.Jobs, got.Refused})
}

// It skips any number of them, and takes them together once they are free.
func TestStepSkipsAllLockedTrees(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for _, kind := range []dlqtype.BulkKind{dlq.BulkRetry, dlq.BulkDelete} {
		k := storetest.New(t)
		ids := k.InsertDead(k.Worker(), 60)
		b := k.MustStartBulk(bulk.Spec{Kind: kind, Filter: deadletter.DeadFilter{All: true}})
		const locked = `SELECT FROM coppice.dead_jobs WHERE id = ANY ($1) AND id % 2 = $2 FOR UPDATE`
		odd, even := k.Lock(locked, ids[:40], 1), k.Lock(locked, ids[:40], 0)
		require.Equal(t, 20, k.MustStepBulk(b.ID).Taken)
		got := k.MustStepBulk(b.ID)
		require.True(t, got.Locked)
		require.Zero(t, got.Taken)
		require.Positive(t, got.Wait)
		even()
		require.Equal(t, 20, k.MustStepBulk(b.ID).Taken)
		require.True(t, k.MustStepBulk(b.ID).Locked)
		odd()
		got = k.MustStepBulk(b.ID)
		require.Equal(t, dlq.BulkDone, got.State)
		require.Equal(t, [3]int64{60, 60, 0}, [3]int64{got.Done, got.Jobs, got.Left()})
	}
}

// At the bound it goes no further until they are unlocked.
func TestBulkDefersBoundedNumberOfLockedTrees(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	const locked, free = 16_000, 10
	k.Exec(`INSERT INTO coppice.dead_jobs (id, root_id, state, kind, queue, reason, args, failed_at)
		SELECT i, i, 'dead', 'task', 'default', 'fatal', '1', now() - interval '1 day' + i * interval '1 ms'
		FROM generate_series(1, $1::integer) i`, locked+free)
	k.Exec(`SELECT setval('coppice.job_ids', 1000000)`)
	b := k.MustStartBulk(storetest.RetryAll())
	commit := k.Lock(`UPDATE coppice.dead_jobs SET priority = 1 WHERE id <= $1`, locked)
	got := k.MustStepBulk(b.ID)
	for ; !got.Locked; got = k.MustStepBulk(b.ID) {
	}
	require.Zero(t, got.Jobs, "the unlocked entries were not reached")
	require.Less(t, k.QueryInt(`SELECT json_array_length(sums -> 'later') FROM coppice.bulks`), locked)
	commit()
	got = k.RunBulk(b.ID)
	require.Equal(t, dlq.BulkDone, got.State)
	require.Equal(t, [3]int64{locked + free, locked + free, 0}, [3]int64{got.Done, got.Jobs, got.Left()})
}

// A table lock defers no entries.
func TestBulkWaitsForLockedTable(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	k.InsertDead(k.Worker(), 3)
	b := k.MustStartBulk(storetest.RetryAll())
	tx, err := k.DB.Pool.Begin(t.Context())
	require.NoError(t, err)
	defer func() { _ = tx.Rollback(context.Background()) }()
	_, err = tx.Exec(t.Context(), `LOCK TABLE coppice.dead_jobs IN SHARE MODE`)
	require.NoError(t, err)
	got := k.MustStepBulk(b.ID)
	require.True(t, got.Locked)
	require.Contains(t, got.Why, "a table that is locked")
	require.NoError(t, tx.Rollback(t.Context()))
	got = k.MustStepBulk(b.ID)
	require.Equal(t, dlq.BulkDone, got.State)
	require.EqualValues(t, 3, got.Jobs)
}

// It cannot check whether such a lock is still held.
func TestBulkBacksOffWhenLockedRowIsNotAJob(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for _, kind := range []dlqtype.BulkKind{dlq.BulkRetry, dlq.BulkDelete} {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			k := storetest.New(t)
			ids := k.InsertDead(k.Worker(), 3)
			k.Exec(`CREATE TABLE gate (id bigint); INSERT INTO gate SELECT id FROM coppice.dead_jobs;
				CREATE FUNCTION pass_gate() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM FROM gate
				WHERE id = old.id FOR UPDATE; RETURN old; END $$;
				CREATE TRIGGER pass_gate BEFORE DELETE ON coppice.dead_jobs FOR EACH ROW EXECUTE FUNCTION pass_gate()`)
			b := k.MustStartBulk(bulk.Spec{Kind: kind, Filter: deadletter.DeadFilter{All: true}})
			commit := k.Lock(`SELECT FROM gate WHERE id = $1 FOR UPDATE`, int64(ids[1]))
			got := k.MustStepBulk(b.ID)
			for ; !got.Locked; got = k.MustStepBulk(b.ID) {
			}
			require.EqualValues(t, 2, got.Jobs)
			require.Contains(t, got.Why, "waiting for rows that tree "+ids[1].String()+" needs")
			require.True(t, k.MustStepBulk(b.ID).Locked)
			commit()
			got = k.RunBulk(b.ID)
			require.Equal(t, dlq.BulkDone, got.State)
			require.Equal(t, [3]int64{3, 3, 0}, [3]int64{got.Done, got.Jobs, got.Failed})
		})
	}
}

// Dead letters and live parents are locked and unlocked at random between steps.
func TestBulkTakesEachEntryOnceAsLocksChange(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for name, spec := range map[string]bulk.Spec{
		"retry":  {Kind: dlq.BulkRetry},
		"only":   {Kind: dlq.BulkRetry, Options: deadletter.RestoreOptions{Only: true}},
		"paced":  {Kind: dlq.BulkRetry, Pace: 300},
		"delete": {Kind: dlq.BulkDelete},
	} {
		for _, named := range []bool{false, true} {
			t.Run(fmt.Sprint(name, " named ", named), func(t *testing.T) {
				t.Parallel()
				k := storetest.New(t)
				w := k.Worker()
				for range 10 {
					k.InsertDeadTree(w, 3)
					k.MustInsert(tree.New(storetest.Task{}, tree.Queue("live")).Add(tree.New(storetest.Task{}), tree.New(storetest.Task{})))
					k.Kill(w, tree.DefaultQueue, 2)
				}
				k.InsertDead(w, 40)
				countRestores(k)
				spec := spec
				spec.Filter = deadletter.DeadFilter{All: true}
				if named {
					ids, err := k.QueryIDs(`SELECT id FROM coppice.dead_jobs`)
					require.NoError(t, err)
					spec.Filter, spec.IDs = deadletter.DeadFilter{}, ids
				}
				b := k.MustStartBulk(spec)
				seed := rand.Uint64()
				t.Log("seed", seed)
				r := rand.New(rand.NewPCG(seed, 0))
				var locks []pgx.Tx
				release := func() {
					i := r.IntN(len(locks))
					require.NoError(t, locks[i].Rollback(t.Context()))
					locks = slices.Delete(locks, i, i+1)
				}
				got := &bulk.StepResult{}
				for n := 0; !got.State.Ended(); n++ {
					if n < 12 && len(locks) < 3 {
						tx, err := k.DB.Pool.Begin(t.Context())
						require.NoError(t, err)
						_, err = tx.Exec(t.Context(),
							`SELECT FROM coppice.`+[]string{"jobs", "dead_jobs"}[r.IntN(2)]+`
								WHERE id % 7 = $1 FOR UPDATE SKIP LOCKED`, r.IntN(7))
						require.NoError(t, err)
						locks = append(locks, tx)
					}
					if len(locks) > 0 && n > 0 && (n >= 12 || r.IntN(2) == 0) {
						release()
					}
					advanceClock(k, b.ID, time.Second)
					got = k.MustStepBulk(b.ID)
				}
				for len(locks) > 0 {
					release()
				}
				require.Equal(t, dlq.BulkDone, got.State)
				require.Equal(t, [3]int64{100, 0, 0}, [3]int64{got.Jobs, got.Refused, got.Failed})
				requireRestoredOnce(k, 100)
			})
		}
	}
}
