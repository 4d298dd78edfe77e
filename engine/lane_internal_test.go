package engine

import (
	"runtime"
	"strconv"
	"testing"
	"time"
	"weak"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestNoMoreIsClaimedAheadThanFitsIntoMemory(t *testing.T) {
	t.Parallel()
	c := claimer{lane: newLane(newTestFetcherSet(WorkerConfig{}), "default", 100)}
	c.work.run = func(*store.Claim) {}
	defer c.work.close()
	observe(&c.meanRun, int64(10*time.Microsecond))
	require.Equal(t, maxPrefetch, c.ahead())
	for i, size := range []int{1 << 20, 1 << 10} {
		claims := []store.Claim{claimOf(1, int64(i)), claimOf(2, int64(i))}
		for n := range claims {
			claims[n].Args = make([]byte, size)
		}
		c.handOut(claims)
		require.Equal(t, min(maxPrefetch, maxPrefetchBytes/size), c.ahead())
	}
	observe(&c.resultSize, 1<<20)
	require.Equal(t, 63, c.ahead(), "what jobs give counts like what they take")
}

// TestAJobThatRunsLongKeepsNoOtherInMemory is about those that were claimed with it.
func TestAJobThatRunsLongKeepsNoOtherInMemory(t *testing.T) {
	t.Parallel()
	c := claimer{lane: newLane(newTestFetcherSet(WorkerConfig{}), "default", 1)}
	started := make(chan *store.Claim)
	c.work.run = func(claim *store.Claim) { started <- claim }
	defer c.work.close()
	short, long := claimOf(1, 1), claimOf(2, 1)
	short.Args = make([]byte, 1<<20)
	args := weak.Make(&short.Args[0])
	c.handOut([]store.Claim{short, long})
	short.Args = nil
	<-started
	running := <-started
	runtime.GC()
	require.Nil(t, args.Value())
	runtime.KeepAlive(running)
}

// TestFullLanesAskLittle is about a worker with more work than slots: every insert wakes lanes that can only pass on room.
func TestFullLanesAskLittle(t *testing.T) {
	t.Parallel()
	for n, often := range map[int]time.Duration{1: passEvery, 100: time.Second} {
		w := newTestFetcherSet(WorkerConfig{PollInterval: time.Minute})
		for i := range n {
			w.lanes[strconv.Itoa(i)] = newLane(w, strconv.Itoa(i), 1)
		}
		c := claimer{lane: w.lanes["0"]}
		c.wake()
		require.Equal(t, often, c.passIn(0))
	}
}

func TestJobsThatNeverStartDoNotCountAsShortOnes(t *testing.T) {
	t.Parallel()
	w := newTestFetcherSet(WorkerConfig{})
	w.run = (&runner{workerEnv: w.workerEnv, ctx: t.Context(), handlers: handlerSet{work: map[string]*handler{"": {}}}}).run
	l := newLane(w, "default", 1)
	for _, paused := range []bool{true, false} { // released, then lost
		l.paused.Store(paused)
		l.runOne(&store.Claim{Backoff: &tree.Backoff{}})
		require.Zero(t, l.meanRun.Load(), "paused: %v", paused)
	}
}
