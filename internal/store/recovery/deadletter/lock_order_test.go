package deadletter_test

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// A restore blocks halfway through its rows, and another operation then locks the first and the last of them. A deadlock in the
// server's log fails the test.
func TestOperationsLockDeadLettersInOneOrder(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	operations := map[string]func(*storetest.Fixture, []tree.ID) error{
		"keep": func(k *storetest.Fixture, ids []tree.ID) error {
			return storetest.RetryOnLockTimeout(func() error {
				_, err := deadletter.KeepDead(k.T.Context(), pgdb.Of(k), ids, true, storetest.Actor())
				return err
			})
		},
		"delete": func(k *storetest.Fixture, ids []tree.ID) error {
			_, err := deadletter.DeleteDead(k.T.Context(), pgdb.Of(k), ids, storetest.Actor())
			return err
		},
	}
	// Each setup returns the entries, the dead letter to block on, and one dead letter on each side of it.
	setups := map[string]func(*storetest.Fixture, tree.WorkerID) (o deadletter.RestoreOptions, entries []tree.ID, middle tree.ID, both []tree.ID){
		"a finalizer whose children completed": func(k *storetest.Fixture, w tree.WorkerID) (deadletter.RestoreOptions, []tree.ID, tree.ID, []tree.ID) {
			leaves := k.InsertDead(w, 2)
			top := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("parents")).Add(storetest.Tree()))[0]
			k.CompleteNext(w, tree.DefaultQueue, 1)
			k.Kill(w, "parents", 1)
			return deadletter.RestoreOptions{}, append(leaves, top), leaves[1], []tree.ID{leaves[0], top}
		},
		"a finalizer beside an entry that is detached alone": func(k *storetest.Fixture, w tree.WorkerID) (deadletter.RestoreOptions, []tree.ID, tree.ID, []tree.ID) {
			proceeds := tree.OnDead(tree.Proceed)
			ids := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("past"), proceeds).Add(
				tree.New(storetest.Task{}, tree.Queue("top"), proceeds).Add(
					storetest.Tree(), storetest.Tree(), tree.New(storetest.Task{}, tree.Queue("parents"), proceeds).Add(
						storetest.Tree()), storetest.Tree())))
			k.Kill(w, tree.DefaultQueue, 4)
			k.Kill(w, "parents", 1)
			k.Kill(w, "top", 1)
			k.CompleteNext(w, "past", 1)
			return deadletter.RestoreOptions{Only: true, Detach: true}, ids[6:], ids[3], []tree.ID{ids[2], ids[4]}
		},
	}
	for opName, do := range operations {
		for setupName, build := range setups {
			t.Run(opName+" "+setupName, func(t *testing.T) {
				t.Parallel()
				k := storetest.New(t)
				o, entries, middle, both := build(k, k.Worker())
				release := k.Lock(`SELECT FROM coppice.dead_jobs WHERE id = $1 FOR UPDATE`, int64(middle))
				done := make(chan error, 2)
				go func() {
					got, err := deadletter.Restore(t.Context(), pgdb.Of(k), entries, o, storetest.Actor())
					if err == nil && got.Trees == 0 {
						err = errors.New("nothing was restored")
					}
					done <- err
				}()
				k.WaitBlocked(1)
				go func() { done <- do(k, both) }()
				k.WaitBlocked(2)
				release()
				require.NoError(t, <-done)
				require.NoError(t, <-done)
			})
		}
	}
}

// Every operation locks a completed ancestor after dead parents and before the other dead letters.
func TestReopenSerializesWithDeleteOfDeadFinalizer(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	d := &forest{Fixture: k}
	first, h := withBreakpoint(k, "first")
	second := k.Session("second")
	for at, ended := 1, false; !ended; at++ {
		ids := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("past"), tree.OnDead(tree.Proceed)).Add(
			tree.New(storetest.Task{}, tree.Priority(-1)), tree.New(storetest.Task{}, tree.Queue("parents")).Add(storetest.Tree())))
		k.Kill(w, tree.DefaultQueue, 1)
		k.CompleteNext(w, tree.DefaultQueue, 1)
		k.Kill(w, "parents", 1)
		k.CompleteNext(w, "past", 1)
		ended = d.interleave(h, at, func() error {
			_, err := deadletter.Restore(t.Context(), pgdb.Of(first), ids[1:2], deadletter.RestoreOptions{Reopen: true}, storetest.Actor())
			return err
		}, func() error {
			_, err := deadletter.DeleteDead(t.Context(), pgdb.Of(second), ids[2:3], storetest.Actor())
			return err
		})
		k.RequireState(tree.Waiting, ids[0])
		k.Exec(`DELETE FROM coppice.jobs; DELETE FROM coppice.dead_jobs; DELETE FROM coppice.results`)
	}
}

// The orphan above the entry is detached between the read and the locks.
func TestRestoreFindsEntryMovedToAnotherTree(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	d := &forest{Fixture: k}
	first, h := withBreakpoint(k, "first")
	second := k.Session("second")
	proceeds := tree.OnDead(tree.Proceed)
	o := deadletter.RestoreOptions{Only: true, Detach: true}
	restore := func(s *store.Store, id tree.ID) func() error {
		return func() error {
			got, err := deadletter.Restore(t.Context(), pgdb.Of(s), []tree.ID{id}, o, storetest.Actor())
			if err == nil && got.Entries != 1 {
				err = errors.New("the entry was not restored")
			}
			return err
		}
	}
	for at, ended := 1, false; !ended; at++ {
		ids := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("past"), proceeds).Add(
			tree.New(storetest.Task{}, tree.Queue("top"), proceeds).Add(storetest.Tree(), storetest.Tree())))
		k.Kill(w, tree.DefaultQueue, 2)
		k.Kill(w, "top", 1)
		k.CompleteNext(w, "past", 1)
		ended = d.interleave(h, at, restore(first, ids[2]), restore(second, ids[3]))
		if !ended {
			require.Equal(t, []tree.State{tree.Completed, tree.Waiting, tree.Ready, tree.Ready}, k.States(ids...),
				"stopped before statement %d", at)
			require.Equal(t, ids[1], k.MustJob(ids[2]).RootID)
		}
		k.Exec(`DELETE FROM coppice.jobs; DELETE FROM coppice.dead_jobs; DELETE FROM coppice.results`)
	}
}

// An entry's ancestor is detached between the read and the locks. The other entry is restored either way.
func TestRestoreOfManyFindsEntryWhoseTreeWasSplit(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	detach := deadletter.RestoreOptions{Detach: true}
	for name, restore := range map[string]func(*storetest.Fixture, *store.Store, []tree.ID) error{
		"direct": func(k *storetest.Fixture, s *store.Store, ids []tree.ID) error {
			_, err := deadletter.Restore(k.T.Context(), pgdb.Of(s), ids, detach, storetest.Actor())
			return err
		},
		"bulk": func(k *storetest.Fixture, s *store.Store, ids []tree.ID) error {
			b := k.MustStartBulk(bulk.Spec{Kind: dlq.BulkRetry, IDs: ids, Options: deadletter.RestoreOptions{Detach: true, Only: true}})
			got, err := bulk.Step(k.T.Context(), pgdb.Of(s), b.ID)
			if err == nil && got.Failed > 0 {
				err = errors.New(got.Failures[0].Error)
			}
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := storetest.New(t)
			w := k.Worker()
			d := &forest{Fixture: k}
			first, h := withBreakpoint(k, "first")
			second := k.Session("second")
			proceeds := tree.OnDead(tree.Proceed)
			for at, ended := 1, false; !ended; at++ {
				ids := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("root")).Add(storetest.Tree(),
					tree.New(storetest.Task{}, tree.Queue("past"), proceeds).Add(
						tree.New(storetest.Task{}, tree.Queue("top"), proceeds).Add(storetest.Tree(), storetest.Tree()))))
				k.Kill(w, tree.DefaultQueue, 3)
				k.Kill(w, "top", 1)
				k.CompleteNext(w, "past", 1)
				ended = d.interleave(h, at, func() error { return restore(k, first, []tree.ID{ids[1], ids[4]}) }, func() error {
					_, err := deadletter.Restore(t.Context(), pgdb.Of(second), ids[5:], deadletter.RestoreOptions{Only: true, Detach: true}, storetest.Actor())
					return err
				})
				if !ended {
					require.Equal(t, []tree.State{tree.Ready, tree.Waiting, tree.Ready, tree.Ready},
						k.States(ids[1], ids[3], ids[4], ids[5]), "stopped before statement %d", at)
				}
				k.Exec(`DELETE FROM coppice.jobs; DELETE FROM coppice.dead_jobs; DELETE FROM coppice.results; DELETE FROM coppice.bulks`)
			}
		})
	}
}

// Another transaction that locks both entries already holds the first.
func TestDetachedOrphanIsLockedInIDOrder(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.InsertDead(w, 2)
	orphan := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("past"), tree.OnDead(tree.Proceed)).Add(storetest.Tree()))[1]
	k.Kill(w, tree.DefaultQueue, 1)
	k.CompleteNext(w, "past", 1)
	release := k.Lock(`SELECT FROM coppice.dead_jobs WHERE id = $1 FOR UPDATE`, int64(ids[1]))
	done := make(chan error, 2)
	go func() {
		_, err := k.DB.Pool.Exec(t.Context(), `SELECT FROM coppice.dead_jobs WHERE id = ANY ($1) ORDER BY id FOR UPDATE`,
			append(ids, orphan))
		done <- err
	}()
	k.WaitBlocked(1)
	go func() {
		_, err := deadletter.Restore(t.Context(), pgdb.Of(k), []tree.ID{ids[0], orphan}, deadletter.RestoreOptions{Detach: true}, storetest.Actor())
		done <- err
	}()
	k.WaitBlocked(2)
	release()
	require.NoError(t, <-done)
	require.NoError(t, <-done)
	k.RequireState(tree.Ready, ids[0], orphan)
}
