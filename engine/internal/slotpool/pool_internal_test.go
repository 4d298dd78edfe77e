package slotpool

import (
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/tree"
)

// gatedPool is a Pool whose jobs wait until finish calls them. It must be used in a synctest bubble.
type gatedPool struct {
	*Pool
	gate chan func()
}

func newGatedPool(t *testing.T, limit int) gatedPool {
	t.Helper()
	var group sync.WaitGroup
	gate := make(chan func())
	p := New(limit, func(*claim.Claim) { (<-gate)() }, &group)
	t.Cleanup(func() {
		p.Close()
		group.Wait()
	})
	return gatedPool{p, gate}
}

func (p gatedPool) start(n int) {
	jobs := make([]*claim.Claim, n)
	for i := range jobs {
		jobs[i] = new(claim.Claim)
		jobs[i].ID = tree.ID(i + 1)
	}
	p.Add(jobs)
	synctest.Wait()
}

func (p gatedPool) finish(n int) {
	for range n {
		p.gate <- func() {}
	}
	synctest.Wait()
}

// after lets time pass, and returns the numbers of goroutines and of busy ones.
func (p gatedPool) after(d time.Duration) [2]int {
	time.Sleep(d)
	synctest.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	return [2]int{p.goroutines, p.busy}
}

func TestSlotGoroutinesAreReusedAndEndWhenIdle(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newGatedPool(t, 100)
		require.Equal(t, [2]int{0, 0}, p.after(0))
		for range 10 {
			p.start(60)
			p.finish(60)
			require.Equal(t, [2]int{60, 0}, p.after(slotIdleTime*7/10))
		}
		for range 10 {
			p.start(2)
			p.finish(2)
			p.after(slotIdleTime * 3 / 10)
		}
		require.Equal(t, [2]int{2, 0}, p.after(0), "a trickle does not keep the goroutines of a burst")
		require.Equal(t, [2]int{0, 0}, p.after(2*slotIdleTime))
		require.Nil(t, p.queue)
		require.Nil(t, p.trimmer)

		p.start(5)
		p.finish(4)
		require.Equal(t, [2]int{1, 1}, p.after(3*slotIdleTime), "nor does a long job")
		p.start(3)
		require.Equal(t, [2]int{4, 4}, p.after(0))
		p.finish(4)
	})
}

func TestSlotsRunNoMoreThanTheirLimit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newGatedPool(t, 3)
		p.start(6)
		require.Equal(t, [2]int{3, 3}, p.after(0))
		require.Equal(t, 3, p.Prefetched())

		p.gate <- runtime.Goexit
		require.Equal(t, [2]int{3, 3}, p.after(0))
		left := p.TakePrefetched()
		require.Len(t, left, 2)
		require.Equal(t, tree.ID(5), left[0].ID, "jobs start in order")
		p.finish(3)
		require.Equal(t, [2]int{3, 0}, p.after(0))
	})
}

func TestFairSlotsGiveUpOnlyJobsWithoutASlot(t *testing.T) {
	t.Parallel()
	var group sync.WaitGroup
	ran, end := make(chan int64), make(chan struct{})
	p := New(1, func(job *claim.Claim) { ran <- job.Share; <-end }, &group)
	p.Fair.Store(true)
	p.Add([]*claim.Claim{{Share: 1}, {Share: 1}, {Share: 2, TakenAt: time.Now()}})
	require.EqualValues(t, 1, <-ran)
	p.Fair.Store(false)
	p.Add([]*claim.Claim{{Share: 3}})
	overtaken := p.TakeOvertaken(time.Hour)
	require.Len(t, overtaken, 1)
	require.EqualValues(t, 1, overtaken[0].Share)
	require.Len(t, p.TakePrefetched(), 2)
	close(end)
	p.Close()
	group.Wait()
}
