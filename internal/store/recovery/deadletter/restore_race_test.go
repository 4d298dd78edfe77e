package deadletter_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// Random dead letters of trees that span two queues and two groups are restored in every way. Meanwhile workers claim and
// settle from both queues in opposite orders, and other goroutines insert, hold, delete, purge, cancel, dead-letter, rescue and
// pause.
func TestConcurrentRestoresAndWorkersLoseNoJob(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	const goroutines = 8
	s := k.WithPoolSize(goroutines)
	w := [2]tree.WorkerID{k.Worker(), k.Worker()}
	queues := [2]string{"a", "b"}
	newNode := func(r *rand.Rand, inner bool) *tree.Node {
		policies := []tree.DeadPolicy{tree.Wait, tree.Proceed, tree.Proceed, tree.Fail}
		n := tree.New(storetest.Task{}, tree.Queue(queues[r.IntN(2)]), tree.OnDead(policies[r.IntN(4)]),
			tree.Priority(map[bool]int{true: -1}[inner]))
		if r.IntN(8) == 0 {
			return n.With(tree.Group(fmt.Sprint(r.IntN(2))))
		}
		return n
	}
	build := func(r *rand.Rand) *tree.Node {
		root := newNode(r, true)
		for range 2 + r.IntN(2) {
			mid := newNode(r, true)
			for range 1 + r.IntN(3) {
				mid.Add(newNode(r, false))
			}
			root.Add(mid)
		}
		return root
	}
	var mu sync.Mutex
	var all []tree.ID
	known := func(r *rand.Rand, n int) []tree.ID {
		mu.Lock()
		defer mu.Unlock()
		var ids []tree.ID
		for range min(n, len(all)) {
			ids = append(ids, all[r.IntN(len(all))])
		}
		return ids
	}
	gone := map[tree.ID]bool{} // deleted or purged, by the audit
	restored := 0
	ctx, cancel := context.WithTimeout(t.Context(), 5*storetest.Timeout)
	defer cancel()
	g, ctx := errgroup.WithContext(ctx)
	n := storetest.Rounds(t, 300)
	spawn := func(seed uint64, rounds int, f func(*rand.Rand) error) {
		g.Go(func() error {
			r := rand.New(rand.NewPCG(seed, 1))
			for range rounds {
				if err := f(r); err != nil {
					return err
				}
			}
			return nil
		})
	}
	insert := func(r *rand.Rand) error {
		plan, err := tree.NewPlan(build(r), build(r))
		if err != nil {
			return err
		}
		rows, err := s.Insert(ctx, plan)
		mu.Lock()
		defer mu.Unlock()
		for _, row := range rows {
			all = append(all, row.ID)
		}
		return err
	}
	work := func(worker tree.WorkerID, r *rand.Rand, queue string, fails bool) error {
		claims, err := storetest.Claim(ctx, s, storetest.ClaimRequest(worker, queue, 20))
		if store.IsLockedOut(err) { // like a worker, try again later
			return nil
		}
		if err != nil {
			return err
		}
		var ends []settle.Outcome
		for i := range claims.Jobs {
			c := &claims.Jobs[i]
			if e := storetest.Completed(c); fails && r.IntN(2) == 0 {
				ends = append(ends, storetest.Dead(c))
			} else {
				ends = append(ends, e)
			}
		}
		if len(ends) == 0 {
			return nil
		}
		got, err := storetest.RetryingStore{Store: s}.Settle(ctx, worker, ends)
		if err != nil {
			return err
		}
		for _, root := range got.Closing {
			if _, err := control.Cascade(ctx, pgdb.Of(s), root); err != nil {
				return err
			}
		}
		return nil
	}
	require.NoError(t, insert(rand.New(rand.NewPCG(0, 0))))
	k.Exec(`INSERT INTO coppice.queues (name, dead_retention) VALUES ('a', interval '1 second'), ('b', interval '1 second')`)
	spawn(1, n/3, insert)
	for i := range w {
		spawn(uint64(2+i), n, func(r *rand.Rand) error {
			if err := work(w[i], r, queues[i], true); err != nil {
				return err
			}
			return work(w[i], r, queues[1-i], true)
		})
	}
	for i := range 2 {
		spawn(uint64(4+i), n, func(r *rand.Rand) error {
			o := deadletter.RestoreOptions{Only: r.IntN(2) == 0, Detach: r.IntN(8) == 0, Reopen: r.IntN(3) == 0}
			got, err := deadletter.Restore(ctx, pgdb.Of(s), known(r, 1+r.IntN(6)), o, storetest.Actor())
			if err != nil {
				return fmt.Errorf("%+v: %w", o, err)
			}
			mu.Lock()
			restored += got.Jobs
			mu.Unlock()
			return nil
		})
	}
	spawn(6, n/2, func(r *rand.Rand) error {
		if _, err := deadletter.DeleteDead(ctx, pgdb.Of(s), known(r, 3), storetest.Actor()); err != nil {
			return err
		}
		_, err := deadletter.PurgeDead(ctx, pgdb.Of(s), queues[r.IntN(2)], 3)
		return err
	})
	spawn(7, n/2, func(r *rand.Rand) error {
		for _, id := range known(r, 1) {
			act := s.Hold
			if r.IntN(2) == 0 {
				act = s.Release
			}
			if _, err := act(ctx, id, store.ScopeTree, storetest.Actor()); !storetest.IsNilOrLostRace(err) {
				return err
			}
		}
		return nil
	})
	spawn(8, n/3, func(r *rand.Rand) error {
		return storetest.RetryOnLockTimeout(func() error { return randomOperation(ctx, k, s, r, known(r, 1)[0]) })
	})
	require.NoError(t, g.Wait())
	ctx = t.Context()
	t.Log(len(all), "jobs,", restored, "restored")
	require.Positive(t, restored)

	// Drain the queues. Afterwards every job is completed, dead or deleted.
	k.Exec(`UPDATE coppice.jobs SET held = false, hold_below = false, parked = false; UPDATE coppice.queues SET paused_at = NULL`)
	r := rand.New(rand.NewPCG(9, 9))
	for turn := 0; k.QueryInt(`SELECT count(*) FROM coppice.jobs
		WHERE state IN ('ready', 'scheduled') OR closing IS NOT NULL`) > 0; turn++ {
		require.Less(t, turn, len(all), "some job can neither run nor end")
		closing, _, err := control.TerminatingTrees(ctx, pgdb.Of(s), 0, 100)
		require.NoError(t, err)
		for _, root := range closing {
			_, err := control.Cascade(ctx, pgdb.Of(s), root)
			require.NoError(t, err)
		}
		for i := range w {
			require.NoError(t, work(w[i], r, queues[i], false))
		}
	}
	ids, err := k.QueryIDs(`SELECT (j.value::text)::bigint FROM coppice.audit, json_array_elements(detail->'jobs') j
		WHERE action IN ('delete', 'purge')`)
	require.NoError(t, err)
	for _, id := range ids {
		gone[id] = true
	}
	places := map[tree.ID]int{}
	ids, err = k.QueryIDs(`SELECT id FROM coppice.jobs UNION ALL SELECT id FROM coppice.dead_jobs UNION ALL SELECT id FROM coppice.history`)
	require.NoError(t, err)
	for _, id := range ids {
		places[id]++
	}
	for _, id := range all {
		if gone[id] {
			require.Zero(t, places[id], "job %d was deleted", id)
		} else {
			require.Equal(t, 1, places[id], "job %d", id)
		}
	}
	require.Zero(t, k.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE state <> 'waiting' OR pending = 0 AND stalled_at IS NULL`),
		"every live job waits for a dead letter")
}

// randomOperation cancels or dead-letters a branch, rescues a running job, or briefly pauses a queue. Losing a race is not an
// error.
func randomOperation(ctx context.Context, k *storetest.Fixture, s *store.Store, r *rand.Rand, id tree.ID) (err error) {
	switch r.IntN(4) {
	case 0:
		_, err = s.Cancel(ctx, id, store.ScopeBranch, storetest.Actor())
	case 1:
		_, err = s.DeadLetter(ctx, id, store.ScopeBranch, storetest.Actor(), nil)
	case 2:
		var running []tree.ID
		if running, err = k.QueryIDs(`SELECT id FROM coppice.jobs WHERE state = 'running' LIMIT 1`); len(running) > 0 {
			_, err = s.RescueJob(ctx, running[0], storetest.Actor())
		}
	default:
		if _, err = s.PauseQueue(ctx, "a", storetest.Actor()); err == nil {
			_, err = s.ResumeQueue(ctx, "a", storetest.Actor())
		}
	}
	var settled *storetype.NotRunningError
	if storetest.IsNilOrLostRace(err) || errors.As(err, &settled) || errors.Is(err, store.ErrNotFound) {
		return nil
	}
	return err
}
