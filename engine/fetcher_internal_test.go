package engine

import (
	"runtime"
	"strconv"
	"testing"
	"time"
	"weak"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine/internal/slotpool"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/tree"
)

func claimOf(id tree.ID, seq int64) claim.Claim {
	return claim.Claim{Fence: jobsql.Fence{ID: id, Seq: seq}}
}

func TestPrefetchingIsLimitedByMemory(t *testing.T) {
	t.Parallel()
	c := claimer{fetcher: newFetcher(newTestFetcherSet(WorkerConfig{}), "default", 100)}
	c.pool = slotpool.New(c.slotCount(), func(*claim.Claim) {}, &c.set.slots)
	defer c.pool.Close()
	updateMean(&c.prefetch.meanRun, int64(10*time.Microsecond))
	require.Equal(t, maxPrefetch, c.prefetchLimit())
	for i, size := range []int{1 << 20, 1 << 10} {
		claims := []claim.Claim{claimOf(1, int64(i)), claimOf(2, int64(i))}
		for n := range claims {
			claims[n].Args = make([]byte, size)
		}
		c.dispatch(claims)
		require.Equal(t, min(maxPrefetch, maxPrefetchBytes/size), c.prefetchLimit())
	}
	updateMean(&c.prefetch.resultSize, 1<<20)
	require.Equal(t, 63, c.prefetchLimit(), "results count like args")
}

func TestLongerJobsArePrefetchedOnlyUnderABacklog(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	for name, tc := range map[string]struct {
		slots, want        int
		run                time.Duration
		claims             []time.Duration
		drained, contended bool
		fair               bool
	}{
		"many slots":         {slots: 100, run: 100 * ms, claims: []time.Duration{3 * ms}, want: 50},
		"few slots":          {slots: 4, run: 100 * ms, claims: []time.Duration{3 * ms}, want: 2},
		"one slot":           {slots: 1, run: 100 * ms, claims: []time.Duration{3 * ms}},
		"slow jobs":          {slots: 20, run: 2 * time.Second, claims: []time.Duration{3 * ms}},
		"one for each slot":  {slots: 100, run: 20 * ms, claims: []time.Duration{3 * ms}, want: 100},
		"no backlog":         {slots: 100, run: 100 * ms, claims: []time.Duration{3 * ms}, drained: true},
		"a limit":            {slots: 100, run: 100 * ms, claims: []time.Duration{3 * ms}, contended: true},
		"a fair queue":       {slots: 100, run: 100 * ms, claims: []time.Duration{3 * ms}, fair: true, want: 12},
		"a slow first claim": {slots: 100, run: 20 * ms, claims: []time.Duration{time.Second, 6 * ms}, want: 120},
		"one slow claim":     {slots: 100, run: 20 * ms, claims: []time.Duration{6 * ms, 22 * ms}, want: 140},
		"a slow server":      {slots: 100, run: 20 * ms, claims: []time.Duration{time.Second}, want: 250},
		"short jobs":         {slots: 100, run: 5 * ms, claims: []time.Duration{ms}, drained: true, want: 1000},
	} {
		c := claimer{fetcher: newFetcher(newTestFetcherSet(WorkerConfig{}), "default", tc.slots), drained: tc.drained}
		c.lastClaim.contended.Store(tc.contended)
		c.pool.Fair.Store(tc.fair)
		updateMean(&c.prefetch.meanRun, int64(tc.run))
		for _, took := range tc.claims {
			c.timeClaim(took)
		}
		limit := c.prefetchLimit()
		require.Equal(t, tc.want, limit, name)
		require.Less(t, c.lowWater(limit), tc.slots+limit, "%s: a claim asks for at least one job", name)
		require.GreaterOrEqual(t, c.lowWater(limit), tc.slots-1, "%s: a free slot starts a claim", name)
	}
}

func TestLongerJobsAreNotPrefetchedBeforeThePeersHaveResponded(t *testing.T) {
	t.Parallel()
	c := claimer{fetcher: newFetcher(newTestFetcherSet(WorkerConfig{}), "default", 100)}
	c.turn.SetListening(true)
	c.turn.SetPeers(200, 200)
	updateMean(&c.prefetch.meanRun, int64(100*time.Millisecond))
	limitAfter := func(d time.Duration, drained bool) int {
		c.claimedAt, c.drained = c.claimedAt+d, drained
		c.timeClaim(3 * time.Millisecond)
		return c.prefetchLimit()
	}
	for range 2 {
		require.Zero(t, limitAfter(time.Hour, false))
		require.Zero(t, limitAfter(100*time.Millisecond, false))
		require.Equal(t, 50, limitAfter(100*time.Millisecond, false))
		require.Zero(t, limitAfter(time.Millisecond, true))
	}
}

// The jobs that make the slots stuck must not cause a claim and a release every second.
func TestNothingIsPrefetchedAfterARelease(t *testing.T) {
	t.Parallel()
	c := claimer{fetcher: newFetcher(newTestFetcherSet(WorkerConfig{}), "default", 1000)}
	updateMean(&c.prefetch.meanRun, int64(time.Millisecond))
	c.timeClaim(10 * time.Millisecond)
	c.pool = slotpool.New(0, nil, &c.set.slots)
	c.pool.Add([]*claim.Claim{{}})
	c.set.prefetchTimeout.Store(0)
	require.Positive(t, c.prefetchLimit())
	c.expirePrefetched()
	require.Zero(t, c.pool.Prefetched())
	require.Zero(t, c.prefetchLimit())
}

func TestLongJobDoesNotRetainTheRestOfItsBatch(t *testing.T) {
	t.Parallel()
	c := claimer{fetcher: newFetcher(newTestFetcherSet(WorkerConfig{}), "default", 1)}
	started := make(chan *claim.Claim)
	c.pool = slotpool.New(c.slotCount(), func(job *claim.Claim) { started <- job }, &c.set.slots)
	defer c.pool.Close()
	short, long := claimOf(1, 1), claimOf(2, 1)
	short.Args = make([]byte, 1<<20)
	args := weak.Make(&short.Args[0])
	c.dispatch([]claim.Claim{short, long})
	short.Args = nil
	<-started
	running := <-started
	runtime.GC()
	require.Nil(t, args.Value())
	runtime.KeepAlive(running)
}

// In a worker with more work than slots, every insert wakes fetchers that cannot claim.
func TestFullFetchersRateLimitTheirUnparkChecks(t *testing.T) {
	t.Parallel()
	for n, interval := range map[int]time.Duration{1: minUnparkInterval, 100: time.Second} {
		w := newTestFetcherSet(WorkerConfig{PollInterval: time.Minute})
		for i := range n {
			w.byQueue()[strconv.Itoa(i)] = newFetcher(w, strconv.Itoa(i), 1)
		}
		c := claimer{fetcher: w.byQueue()["0"]}
		c.wake()
		require.Equal(t, interval, c.unparkIn(0))
	}
}

func TestUnstartedJobsDoNotCountAsShortJobs(t *testing.T) {
	t.Parallel()
	w := newTestFetcherSet(WorkerConfig{})
	w.run = (&runner{workerEnv: w.workerEnv, ctx: t.Context()}).run
	w.assigned.Load().handlers = handlerSet{work: map[string]*handler{"": {}}}
	f := newFetcher(w, "default", 1)
	for _, paused := range []bool{true, false} { // released, then lost
		f.settings.paused.Store(paused)
		f.runOne(&claim.Claim{Backoff: &tree.Backoff{}})
		require.Zero(t, f.prefetch.meanRun.Load(), "paused: %v", paused)
	}
}

func TestClaimsLingerOnlyBehindAFastStream(t *testing.T) {
	t.Parallel()
	const took = 3 * time.Millisecond
	for name, tc := range map[string]struct {
		linger, want       time.Duration
		jobs               int
		backlog, contended bool
	}{
		"a fast stream":         {linger: time.Second, jobs: minStreamBatch, want: took},
		"a short linger":        {linger: time.Millisecond, jobs: minStreamBatch, want: time.Millisecond},
		"no linger":             {linger: -1, jobs: minStreamBatch},
		"a slow stream":         {linger: time.Second, jobs: minStreamBatch - 1},
		"more jobs are ready":   {linger: time.Second, jobs: minStreamBatch, backlog: true},
		"jobs wait for a limit": {linger: time.Second, jobs: minStreamBatch, contended: true},
	} {
		c := claimer{fetcher: newFetcher(newTestFetcherSet(WorkerConfig{Linger: tc.linger}), "default", 1), drained: !tc.backlog}
		require.Equal(t, tc.want, c.linger(&claim.Result{Jobs: make([]claim.Claim, tc.jobs), Contended: tc.contended}, took), name)
	}
}

func TestFetcherIsInTheFirstStateWhoseConditionHolds(t *testing.T) {
	t.Parallel()
	const now = time.Second
	c := claimer{fetcher: newFetcher(newTestFetcherSet(WorkerConfig{PollInterval: time.Minute}), "default", 8), claimedAt: now}
	c.set.byQueue()[c.queue] = c.fetcher
	var reserved, paused bool
	for _, step := range []struct { // each change adds to the earlier ones
		name   string
		change func()
		state  fetcherState
		want   int
	}{
		{"free slots", func() { c.held.Store(2) }, fetcherClaiming, 6},
		{"room in the window", func() { c.window = 3 }, fetcherClaiming, 3},
		{"little room", func() { c.window = 2 }, fetcherWindowFull, 0},
		{"drained", func() { c.drained = true }, fetcherIdle, 0},
		{"woken", c.wake, fetcherWindowFull, 0},
		{"the window has expired", func() { c.claimedAt -= prefetchWork }, fetcherClaiming, 6},
		{"backing off", func() { c.notBefore = now + 1 }, fetcherDelayed, 0},
		{"no free slot", func() { c.held.Store(8) }, fetcherFull, 0},
		{"paused", func() { paused = true }, fetcherPaused, 0},
		{"reserved", func() { reserved = true }, fetcherReserved, 0},
	} {
		step.change()
		state, want := c.chooseState(now, reserved, paused)
		require.Equal(t, step.state, state, step.name)
		require.Equal(t, step.want, want, step.name)
		require.Equal(t, state != fetcherIdle, c.handover.claimDue.Load(), step.name)
	}
}
