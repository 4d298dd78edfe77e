package engine_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/internal/collector"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func TestBatchesStayFullBesideASlowerKind(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	const size, jobs = 20, 200
	k := newFixture(t)
	config := engine.BatchConfig{Size: size, Calls: 1}
	calls := k.onBatch(config, echoBatch)
	engine.MustWorkBatch(k.reg, config, func(_ context.Context, jobs []*engine.Job[roll]) (taskResults, error) {
		time.Sleep(100 * time.Millisecond) // longer than the wait for a batch to fill
		results := taskResults{}
		for _, job := range jobs {
			results[job.ID] = engine.BatchResult[any]{}
		}
		return results, nil
	})
	var nodes []*tree.Node
	for range jobs {
		nodes = append(nodes, tree.New(task{}), tree.New(roll{}))
	}
	_, err := k.InsertMany(t.Context(), nodes...)
	require.NoError(t, err)
	k.work(engine.WorkerConfig{Queues: map[string]engine.QueueConfig{tree.DefaultQueue: {MaxRunning: 4 * size}}})
	var sizes []int
	for done := 0; done < jobs; done += sizes[len(sizes)-1] {
		sizes = append(sizes, len(receive(t, calls)))
	}
	t.Log(sizes)
	require.LessOrEqual(t, len(sizes), 2*jobs/size, "a slow claim may leave a few batches short")
}

func TestTheWaitForAnotherHandlersSlotsIsBounded(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var full atomic.Bool
		config := collector.Config[int]{
			Wait: 50 * time.Millisecond, Neighbors: new(collector.Neighbors[int]), Admit: func(int) bool { return true }, Call: func([]int) {},
			Supply: func(string) collector.Supply { return collector.Supply{Full: full.Load()} },
		}
		fast := collector.New(config)
		config.Call = func([]int) { <-t.Context().Done() }
		go collector.New(config).Join(t.Context(), &collector.Job[int]{Key: collector.Key{Size: 1}})
		synctest.Wait()
		waited := func(noSlot bool) time.Duration {
			full.Store(noSlot)
			began := time.Now()
			fast.Join(t.Context(), &collector.Job[int]{Key: collector.Key{Size: 2}})
			return time.Since(began)
		}
		require.Equal(t, time.Millisecond, waited(true), "the handler has not been called lately")
		require.Equal(t, 50*time.Millisecond, waited(false))
		require.InDelta(t, 5, waited(true).Seconds(), 0.1)
		require.Equal(t, time.Millisecond, waited(true), "the other call is not about to end")
	})
}
