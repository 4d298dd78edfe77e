package store_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// TestABulkGoesOnPastWhatOthersHaveLocked, and comes back to it. While nothing else is left it does not wait, so that whoever steps it can step others.
func TestABulkGoesOnPastWhatOthersHaveLocked(t *testing.T) {
	t.Parallel()
	for name, spec := range map[string]func(ids []tree.ID) store.BulkSpec{
		"filter": func([]tree.ID) store.BulkSpec { return every() },
		"named":  func(ids []tree.ID) store.BulkSpec { return store.BulkSpec{Kind: store.BulkRetry, IDs: ids} },
		"delete": func([]tree.ID) store.BulkSpec {
			return store.BulkSpec{Kind: store.BulkDelete, Filter: store.DeadFilter{Queue: tree.DefaultQueue}}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := newKit(t)
			w := k.worker()
			first := k.corpses(w, 1)
			ids := k.insert(tree.New(task{}, tree.Queue("parents")).Add(tree.New(task{}), tree.New(task{})))
			k.kill(w, tree.DefaultQueue, 2)
			last := k.corpses(w, 1)
			b := k.bulk(spec(append(append(first, ids[1:]...), last...)))
			commit := k.lock(`SELECT FROM coppice.jobs WHERE id = $1 FOR UPDATE`, int64(ids[0]))
			got := k.step(b.ID)
			for ; !got.Locked; got = k.step(b.ID) {
				require.False(t, got.State.Ended())
			}
			require.Positive(t, got.Wait)
			require.EqualValues(t, 2, got.Jobs, "all but what is locked")
			require.Contains(t, got.Why, "waiting for locked rows, including rows of tree "+ids[0].String()+": job "+ids[0].String()+" is locked by the transaction that ")
			k.requireState(tree.Dead, ids[1:]...)
			commit()
			got = k.carry(b.ID)
			require.Equal(t, store.BulkDone, got.State)
			require.Equal(t, [3]int64{4, 0, 0}, [3]int64{got.Jobs, got.Refused, got.Failed})
			require.Empty(t, got.Why)
			require.Zero(t, got.Left())
		})
	}
}

// TestABulkRestsOnlyWhenAllThatIsLeftIsLocked : what was locked for a moment does not wait for what is locked for hours.
func TestABulkRestsOnlyWhenAllThatIsLeftIsLocked(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newKit(t)
	ids := k.corpses(k.worker(), 2)
	spec := every()
	spec.Pace = 5 // one a step
	b := k.bulk(spec)
	hours := k.lock(`SELECT FROM coppice.dead_jobs WHERE id = $1 FOR UPDATE`, int64(ids[0]))
	moment := k.lock(`SELECT FROM coppice.dead_jobs WHERE id = $1 FOR UPDATE`, int64(ids[1]))
	untilLocked := func() *store.BulkStep {
		for {
			k.pass(b.ID, time.Second)
			if got := k.step(b.ID); got.Locked {
				return got
			}
		}
	}
	for range 2 {
		k.pass(b.ID, time.Second)
		require.False(t, k.step(b.ID).Locked)
	}
	moment()
	require.EqualValues(t, 1, untilLocked().Jobs)
	before, err := k.Bulk(t.Context(), b.ID)
	require.NoError(t, err)
	require.Contains(t, before.Why, "rows of tree "+ids[0].String())
	untilLocked()
	after, err := k.Bulk(t.Context(), b.ID)
	require.NoError(t, err)
	require.Equal(t, before.SteppedAt, after.SteppedAt, "it did nothing")
	hours()
	require.EqualValues(t, 2, k.carryOn(b.ID).Jobs)
}

// TestABulkDeleteTakesTheOthersOfATreeOfWhichOneIsLocked : a tree is no unit of it.
func TestABulkDeleteTakesTheOthersOfATreeOfWhichOneIsLocked(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for _, named := range []bool{false, true} {
		k := newKit(t)
		ids := k.deadTree(k.worker(), 4)[1:]
		spec := store.BulkSpec{Kind: store.BulkDelete, Filter: store.DeadFilter{Queue: tree.DefaultQueue}}
		if named {
			spec = store.BulkSpec{Kind: store.BulkDelete, IDs: ids}
		}
		b := k.bulk(spec)
		commit := k.lock(`SELECT FROM coppice.dead_jobs WHERE id = $1 FOR UPDATE`, int64(ids[0]))
		got := k.step(b.ID)
		for ; !got.Locked; got = k.step(b.ID) {
			require.False(t, got.State.Ended())
		}
		require.EqualValues(t, 3, got.Jobs)
		commit()
		got = k.carry(b.ID)
		require.Equal(t, store.BulkDone, got.State)
		require.Equal(t, [3]int64{4, 4, 0}, [3]int64{got.Done, got.Jobs, got.Refused})
	}
}

// TestWhatWasRefusedBeforeItsTreeWasPutOffHasNoOtherTurn, of named entries, the last of which in a step is of another tree that is put off.
func TestWhatWasRefusedBeforeItsTreeWasPutOffHasNoOtherTurn(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	other := k.insert(tree.New(task{}, tree.Queue("parents")).Add(tree.New(task{}), tree.New(task{}), tree.New(task{}, tree.Queue("slow"))))
	ids := k.insert(tree.New(task{}, tree.Queue("root")).Add(
		tree.New(task{}, tree.Queue("middle"), tree.OnDead(tree.Proceed)).Add(tree.New(task{}, tree.Queue("orphan"))), tree.New(task{}, tree.Queue("last"))))
	k.kill(w, tree.DefaultQueue, 2)
	for _, queue := range []string{"orphan", "slow", "last"} {
		k.kill(w, queue, 1)
	}
	k.finish(w, "middle", 1)
	b := k.bulk(store.BulkSpec{Kind: store.BulkRetry, IDs: []tree.ID{other[1], other[2], ids[2], other[3], ids[3]}, Pace: 20}) // two a step
	commit := k.lock(`SELECT FROM coppice.jobs WHERE id = $1 FOR UPDATE`, int64(other[0]))
	for k.step(b.ID).Refused == 0 {
		k.pass(b.ID, time.Second)
	}
	again := k.lock(`SELECT FROM coppice.jobs WHERE id = $1 FOR UPDATE`, int64(ids[0]))
	k.pass(b.ID, time.Second)
	require.Zero(t, k.step(b.ID).Jobs)
	commit()
	again()
	got := k.carryOn(b.ID)
	require.Equal(t, [2]int64{4, 1}, [2]int64{got.Jobs, got.Refused})
}

// TestWhatWasRefusedInATreeThatWasPutOffHasNoTurnWithTheNext : an orphan of the first became a tree of its own.
func TestWhatWasRefusedInATreeThatWasPutOffHasNoTurnWithTheNext(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newKit(t)
	k.exec(`INSERT INTO coppice.dead_jobs (id, root_id, parent_id, state, kind, queue, reason, args, round, dead, restores, failed_at)
		SELECT i, 1, CASE i WHEN 2 THEN 1 ELSE 2 END, 'dead', 'task', 'default', 'fatal', '1', (i = 2)::int, CASE i WHEN 2 THEN 2 ELSE 0 END,
			CASE i WHEN 4 THEN $1::integer ELSE 0 END, now() - interval '1 minute' - (i = 3)::int * interval '1 minute' FROM generate_series(2, 4) i`, store.MaxRestores)
	k.exec(`INSERT INTO coppice.dead_jobs (id, root_id, state, kind, queue, reason, args, failed_at)
		VALUES (10, 10, 'dead', 'task', 'default', 'fatal', '1', now() - interval '90 seconds')`)
	k.exec(`SELECT setval('coppice.job_ids', 1000000)`)
	spec := every()
	spec.Pace, spec.Options = 5, store.RestoreOptions{Only: true, Detach: true}
	b := k.bulk(spec)
	commit := k.lock(`SELECT FROM coppice.dead_jobs WHERE id IN (2, 10) FOR UPDATE`)
	for range 2 {
		k.pass(b.ID, time.Second)
		require.Zero(t, k.step(b.ID).Taken)
	}
	commit()
	got := k.carryOn(b.ID)
	require.Equal(t, [2]int64{3, 1}, [2]int64{got.Jobs, got.Refused})
}

// TestAStepGoesPastAllThatOthersHaveLocked, however many trees that is, and takes them together when they are free.
func TestAStepGoesPastAllThatOthersHaveLocked(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for _, kind := range []store.BulkKind{store.BulkRetry, store.BulkDelete} {
		k := newKit(t)
		ids := k.corpses(k.worker(), 60)
		b := k.bulk(store.BulkSpec{Kind: kind, Filter: store.DeadFilter{All: true}})
		const locked = `SELECT FROM coppice.dead_jobs WHERE id = ANY ($1) AND id % 2 = $2 FOR UPDATE`
		odd, even := k.lock(locked, ids[:40], 1), k.lock(locked, ids[:40], 0)
		require.Equal(t, 20, k.step(b.ID).Taken)
		got := k.step(b.ID)
		require.True(t, got.Locked)
		require.Zero(t, got.Taken)
		require.Positive(t, got.Wait)
		even()
		require.Equal(t, 20, k.step(b.ID).Taken)
		require.True(t, k.step(b.ID).Locked)
		odd()
		got = k.step(b.ID)
		require.Equal(t, store.BulkDone, got.State)
		require.Equal(t, [3]int64{60, 60, 0}, [3]int64{got.Done, got.Jobs, got.Left()})
	}
}

// TestABulkRemembersABoundedNumberOfLockedTrees and goes no further while they are locked.
func TestABulkRemembersABoundedNumberOfLockedTrees(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newKit(t)
	const locked, free = 16_000, 10
	k.exec(`INSERT INTO coppice.dead_jobs (id, root_id, state, kind, queue, reason, args, failed_at)
		SELECT i, i, 'dead', 'task', 'default', 'fatal', '1', now() - interval '1 day' + i * interval '1 ms' FROM generate_series(1, $1::integer) i`, locked+free)
	k.exec(`SELECT setval('coppice.job_ids', 1000000)`)
	b := k.bulk(every())
	commit := k.lock(`UPDATE coppice.dead_jobs SET priority = 1 WHERE id <= $1`, locked)
	got := k.step(b.ID)
	for ; !got.Locked; got = k.step(b.ID) {
	}
	require.Zero(t, got.Jobs, "it did not come to those that are free")
	require.Less(t, k.number(`SELECT json_array_length(sums -> 'later') FROM coppice.bulks`), locked)
	commit()
	got = k.carry(b.ID)
	require.Equal(t, store.BulkDone, got.State)
	require.Equal(t, [3]int64{locked + free, locked + free, 0}, [3]int64{got.Done, got.Jobs, got.Left()})
}

// TestABulkWaitsForATableThatIsLocked and puts nothing off for that.
func TestABulkWaitsForATableThatIsLocked(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	k.corpses(k.worker(), 3)
	b := k.bulk(every())
	tx, err := k.db.Pool.Begin(t.Context())
	require.NoError(t, err)
	defer func() { _ = tx.Rollback(context.Background()) }()
	_, err = tx.Exec(t.Context(), `LOCK TABLE coppice.dead_jobs IN SHARE MODE`)
	require.NoError(t, err)
	got := k.step(b.ID)
	require.True(t, got.Locked)
	require.Contains(t, got.Why, "a table that is locked")
	require.NoError(t, tx.Rollback(t.Context()))
	got = k.step(b.ID)
	require.Equal(t, store.BulkDone, got.State)
	require.EqualValues(t, 3, got.Jobs)
}

// TestABulkRestsWhereWhatIsLockedIsNoJob : of such a lock it does not know whether it is still there.
func TestABulkRestsWhereWhatIsLockedIsNoJob(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for _, kind := range []store.BulkKind{store.BulkRetry, store.BulkDelete} {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			k := newKit(t)
			ids := k.corpses(k.worker(), 3)
			k.exec(`CREATE TABLE gate (id bigint); INSERT INTO gate SELECT id FROM coppice.dead_jobs;
				CREATE FUNCTION pass_gate() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM FROM gate WHERE id = old.id FOR UPDATE; RETURN old; END $$;
				CREATE TRIGGER pass_gate BEFORE DELETE ON coppice.dead_jobs FOR EACH ROW EXECUTE FUNCTION pass_gate()`)
			b := k.bulk(store.BulkSpec{Kind: kind, Filter: store.DeadFilter{All: true}})
			commit := k.lock(`SELECT FROM gate WHERE id = $1 FOR UPDATE`, int64(ids[1]))
			got := k.step(b.ID)
			for ; !got.Locked; got = k.step(b.ID) {
			}
			require.EqualValues(t, 2, got.Jobs)
			require.Contains(t, got.Why, "waiting for rows that tree "+ids[1].String()+" needs")
			require.True(t, k.step(b.ID).Locked)
			commit()
			got = k.carry(b.ID)
			require.Equal(t, store.BulkDone, got.State)
			require.Equal(t, [3]int64{3, 3, 0}, [3]int64{got.Done, got.Jobs, got.Failed})
		})
	}
}

// TestABulkAmongLocksThatComeAndGoTakesEverythingOnce lets locks on some of the dead letters, and on live parents, come and go between its steps.
func TestABulkAmongLocksThatComeAndGoTakesEverythingOnce(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for name, spec := range map[string]store.BulkSpec{
		"retry":  {Kind: store.BulkRetry},
		"only":   {Kind: store.BulkRetry, Options: store.RestoreOptions{Only: true}},
		"paced":  {Kind: store.BulkRetry, Pace: 300},
		"delete": {Kind: store.BulkDelete},
	} {
		for _, named := range []bool{false, true} {
			t.Run(fmt.Sprint(name, " named ", named), func(t *testing.T) {
				t.Parallel()
				k := newKit(t)
				w := k.worker()
				for range 10 {
					k.deadTree(w, 3)
					k.insert(tree.New(task{}, tree.Queue("live")).Add(tree.New(task{}), tree.New(task{})))
					k.kill(w, tree.DefaultQueue, 2)
				}
				k.corpses(w, 40)
				k.countRestores()
				spec := spec
				spec.Filter = store.DeadFilter{All: true}
				if named {
					ids, err := k.ids(`SELECT id FROM coppice.dead_jobs`)
					require.NoError(t, err)
					spec.Filter, spec.IDs = store.DeadFilter{}, ids
				}
				b := k.bulk(spec)
				seed := rand.Uint64()
				t.Log("seed", seed)
				r := rand.New(rand.NewPCG(seed, 0))
				var locks []pgx.Tx
				letGo := func() {
					i := r.IntN(len(locks))
					require.NoError(t, locks[i].Rollback(t.Context()))
					locks = slices.Delete(locks, i, i+1)
				}
				got := &store.BulkStep{}
				for n := 0; !got.State.Ended(); n++ {
					if n < 12 && len(locks) < 3 {
						tx, err := k.db.Pool.Begin(t.Context())
						require.NoError(t, err)
						_, err = tx.Exec(t.Context(), `SELECT FROM coppice.`+[]string{"jobs", "dead_jobs"}[r.IntN(2)]+` WHERE id % 7 = $1 FOR UPDATE SKIP LOCKED`, r.IntN(7))
						require.NoError(t, err)
						locks = append(locks, tx)
					}
					if len(locks) > 0 && n > 0 && (n >= 12 || r.IntN(2) == 0) {
						letGo()
					}
					k.pass(b.ID, time.Second)
					got = k.step(b.ID)
				}
				for len(locks) > 0 {
					letGo()
				}
				require.Equal(t, store.BulkDone, got.State)
				require.Equal(t, [3]int64{100, 0, 0}, [3]int64{got.Jobs, got.Refused, got.Failed})
				k.requireRestoredOnce(100)
			})
		}
	}
}
