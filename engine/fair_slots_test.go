package engine_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/queues"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func (k *fixture) setFair(on bool) {
	k.t.Helper()
	_, err := queues.SetFair(k.t.Context(), pgdb.Of(k.Store()), tree.DefaultQueue, on, store.By{Actor: "me"})
	require.NoError(k.t, err)
}

// insertShare inserts n jobs with the same task.
func (k *fixture) insertShare(key string, n int, args task) {
	k.t.Helper()
	nodes := make([]*tree.Node, n)
	for i := range nodes {
		nodes[i] = tree.New(args, tree.Share(key))
	}
	_, err := k.InsertMany(k.t.Context(), nodes...)
	require.NoError(k.t, err)
}

func TestFairWorkerReturnsAFreeSlotToItsShare(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	started, end := make(chan int, 1_000), []chan struct{}{make(chan struct{}), make(chan struct{})}
	defer close(end[0])
	defer close(end[1])
	k.onTask(func(_ context.Context, job *engine.Job[task]) (any, error) {
		started <- job.Args.N
		<-end[job.Args.N]
		return nil, nil
	})
	k.insertShare("slow", 200, task{0})
	k.insertShare("quick", 200, task{1})
	k.setFair(true)
	k.work(withSlots(4))
	require.ElementsMatch(t, []int{0, 0, 1, 1}, []int{receive(t, started), receive(t, started), receive(t, started), receive(t, started)})
	for range 3 {
		end[1] <- struct{}{}
		require.Equal(t, 1, receive(t, started))
	}
}

// The slow jobs never end, so the other share stops for good if they get its slot. A very busy machine can cost it a kept slot, so the
// test allows three tries. Without kept slots, every try fails.
func TestShareAtItsLimitKeepsItsSlotBesideSlowJobs(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	const jobs = 6
	quick := func(options ...tree.Option) (nodes []*tree.Node) {
		for range jobs {
			nodes = append(nodes, tree.New(task{1}, options...))
		}
		return nodes
	}
	for name, nodes := range map[string][]*tree.Node{
		"group":  quick(tree.Group("g")),
		"limit":  quick(tree.Limit("l")),
		"urgent": quick(tree.Limit("l"), tree.Priority(-1)),
		"tree":   {tree.NewGroup(tree.MaxRunning(1)).Add(quick()...)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for range 3 {
				if keepsItsSlot(t, nodes, jobs) {
					return
				}
			}
			t.Error("the slow share took the slot")
		})
	}
}

// keepsItsSlot reports whether that many jobs of the nodes run without a fourth slow job starting.
func keepsItsSlot(t *testing.T, nodes []*tree.Node, jobs int) bool {
	t.Helper()
	k := newFixture(t)
	slow, ran, done := make(chan int, 20), make(chan int), make(chan struct{})
	defer close(done)
	k.onTask(func(_ context.Context, job *engine.Job[task]) (any, error) {
		if job.Args.N == 0 {
			slow <- 0
			<-done
		}
		select {
		case ran <- 0:
		case <-done:
		}
		return nil, nil
	})
	require.NoError(t, k.Store().SetLimit(t.Context(), "l", store.Limit{MaxRunning: 1}, store.By{Actor: "me"}))
	k.insertShare("slow", 20, task{0})
	_, err := k.InsertMany(t.Context(), nodes...)
	require.NoError(t, err)
	k.setFair(true)
	k.work(withSlots(4)).NeverTimeOutSlots()
	for range 3 {
		receive(t, slow)
	}
	for range jobs {
		select {
		case <-ran:
		case <-slow:
			return false
		case <-time.After(testTimeout):
			t.Fatal("no job starts")
		}
	}
	return true
}

func TestFairnessChangesWhileWorkersRun(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) { return nil, nil })
	k.work(engine.WorkerConfig{})
	k.work(engine.WorkerConfig{})
	for i := range 5 {
		k.insertShare("a", 1_000, task{})
		k.insertInGroups(100, 10)
		k.setFair(i%2 == 0)
		k.insertShare("b", 900, task{})
	}
	k.awaitNoJobs()
	require.Equal(t, 10_000, one[int](k, `SELECT count(*) FROM coppice.history WHERE attempt = 1`))
}
