package engine_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// insertLimited inserts tasks 0 to n-1: the even ones in a tree and the odd ones with a key, both with the given limit.
func (k *fixture) insertLimited(n, limit int) {
	k.t.Helper()
	require.NoError(k.t, k.Store().SetLimit(k.t.Context(), "l", store.Limit{MaxRunning: limit}, store.By{Actor: "test"}))
	engine.MustFinalize(k.reg, func(context.Context, *engine.Job[task], *engine.Children) (any, error) { return nil, nil })
	nodes := []*tree.Node{tree.New(task{}, tree.MaxRunning(limit))}
	for i := 0; i < n; i += 2 {
		nodes[0].Add(tree.New(task{i}, tree.WithBackoff(*fast())))
		nodes = append(nodes, tree.New(task{i + 1}, tree.Limit("l"), tree.WithBackoff(*fast())))
	}
	_, err := k.InsertMany(k.t.Context(), nodes...)
	require.NoError(k.t, err)
}

func TestHandoversKeepLimitsAcrossWorkers(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	k.onHandover(`NULL`)
	k.onTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		var running int
		err := k.Store().Pool().QueryRow(ctx,
			`SELECT count(*) FROM coppice.jobs WHERE state = 'running' GROUP BY limit_key ORDER BY 1 DESC LIMIT 1`).Scan(&running)
		if err != nil || running > 4 {
			t.Errorf("%d jobs of one limit are running; error: %v", running, err)
		}
		if job.Attempt == 1 && job.Args.N%13 == 0 {
			return nil, errBoom
		}
		return nil, nil
	})
	k.insertLimited(300, 4)
	for _, slots := range []int{2, 3, 10} {
		k.work(withSlots(slots))
	}
	k.awaitNoJobs()
	require.Positive(t, k.handovers())
}

func TestBusyLimitsStarveNoOtherJobs(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	const jobs, newcomer = 4_000, -1
	for _, slots := range []int{1, 4, 5} {
		t.Run(fmt.Sprint(slots, " slots"), func(t *testing.T) {
			t.Parallel()
			k := newFixture(t)
			started := make(chan int, jobs+1)
			k.onTask(func(ctx context.Context, job *engine.Job[task]) (_ any, err error) {
				started <- job.Args.N
				if job.Args.N == 40 {
					_, err = k.InsertMany(ctx, tree.New(task{newcomer}, tree.Priority(-1)))
				}
				return nil, err
			})
			k.insertLimited(jobs, 2)
			k.work(withSlots(slots))
			for n := 0; n != newcomer; n = receive(t, started) {
				require.Less(t, n, jobs-2, "a limit's jobs have ended first")
			}
		})
	}
}

func TestLoweredLimitAppliesToPrefetchedJobs(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for _, scope := range []string{"key", "tree", "queue"} {
		t.Run(scope, func(t *testing.T) {
			t.Parallel()
			testLoweredLimit(t, scope)
		})
	}
}

func testLoweredLimit(t *testing.T, scope string) {
	t.Helper()
	k := newFixture(t)
	const jobs, slots = 20, 2
	const running = `SELECT count(*) FROM coppice.jobs WHERE state = 'running'`
	started, resume := make(chan int, jobs), make(chan struct{})
	k.onTask(func(ctx context.Context, _ *engine.Job[task]) (any, error) {
		var n int
		err := k.Store().Pool().QueryRow(ctx, running).Scan(&n)
		started <- n
		<-resume
		return nil, err
	})
	engine.MustFinalize(k.reg, func(context.Context, *engine.Job[task], *engine.Children) (any, error) { return nil, nil })
	w := k.work(withSlots(slots))
	w.ForcePrefetch(tree.DefaultQueue)
	var ofRoot, ofChild []tree.Option
	switch scope {
	case "key":
		ofChild = append(ofChild, tree.Limit("l"))
	case "tree":
		ofRoot = append(ofRoot, tree.MaxRunning(jobs))
	}
	var nodes []*tree.Node
	for i := range jobs {
		nodes = append(nodes, tree.New(task{i}, ofChild...))
	}
	root, err := k.Insert(t.Context(), tree.New(task{}, ofRoot...).Add(nodes...))
	require.NoError(t, err)
	for range slots {
		receive(t, started)
	}
	k.eventually(func() bool { return one[int](k, running) == jobs }, "the jobs were not prefetched")

	by := store.By{Actor: "test"}
	switch scope {
	case "key":
		k.exec(`UPDATE coppice.jobs SET ahead = false`) // as after a handover
		err = k.Store().SetLimit(t.Context(), "l", store.Limit{MaxRunning: 1}, by)
	case "tree":
		_, err = k.Store().LimitTree(t.Context(), root.ID, 1, by)
	case "queue":
		_, err = k.Store().LimitQueue(t.Context(), tree.DefaultQueue, 1, by)
		k.eventually(func() bool { return w.SeesQueueLimit(tree.DefaultQueue) }, "no claim saw the limit")
	}
	require.NoError(t, err)
	close(resume)
	for range jobs - slots {
		require.Equal(t, 1, receive(t, started))
	}
	k.awaitNoJobs()
	require.Equal(t, jobs+1, one[int](k, `SELECT count(*) FROM coppice.history WHERE attempt = 1`))
}
