package turns_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine/internal/turns"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

const ms = time.Millisecond

// peer is a simulated fetcher, whose jobs never end.
type peer struct {
	turns.Turn
	free      int
	killed    bool
	woken     bool
	drained   bool
	checkedAt time.Duration
	claim     *turns.Claim  // in flight
	endsAt    time.Duration // of that claim
	outbox    []message
}

// message is an announcement, or a wake-up if id is 0.
type message struct {
	at      time.Duration
	id      uint64
	nextDue time.Duration
}

// cluster simulates one queue and its peers in steps of a millisecond.
type cluster struct {
	rand    *rand.Rand
	peers   []*peer
	poll    time.Duration
	latency int // the most milliseconds that a claim or a notification takes

	now           time.Duration
	ready         int
	dueAt         time.Duration // of one scheduled job; 0: none
	claims, sent  int
	claimedAt     time.Duration
	longestSilent time.Duration // between two claims
}

func newCluster(seed uint64, n, slots int, poll time.Duration) *cluster {
	c := &cluster{rand: rand.New(rand.NewPCG(seed, 0)), poll: poll, latency: 3}
	for range n {
		p := &peer{free: slots}
		p.SetListening(true)
		p.SetPeers(n, n)
		c.peers = append(c.peers, p)
	}
	c.run(3 * time.Second)
	c.insert(0)
	c.run(time.Second)
	c.claims, c.sent, c.longestSilent = 0, 0, 0
	return c
}

func (c *cluster) later() time.Duration { return c.now + time.Duration(1+c.rand.IntN(c.latency))*ms }

func (c *cluster) insert(n int) {
	c.ready += n
	c.deliver(message{})
}

func (c *cluster) deliver(m message) {
	for _, p := range c.peers {
		if m.id != 0 {
			p.Hear(c.now, m.id, m.nextDue)
		} else if p.Wake(c.now, p.free == 0) {
			p.woken = true
		}
	}
}

func (c *cluster) run(d time.Duration) {
	for end := c.now + d; c.now < end; {
		c.now += ms
		for _, p := range c.peers {
			if !p.killed {
				c.step(p)
			}
		}
	}
}

func (c *cluster) step(p *peer) {
	if len(p.outbox) > 0 && p.outbox[0].at <= c.now {
		c.sent++
		c.deliver(p.outbox[0])
		p.outbox = p.outbox[1:]
	}
	switch {
	case p.claim != nil && p.endsAt <= c.now:
		if next := p.End(c.now, *p.claim); next.Wake || next.Announce != 0 {
			p.outbox = append(p.outbox, message{at: c.later(), id: next.Announce, nextDue: p.claim.NextDue})
		}
		p.claim, p.drained, p.checkedAt = nil, p.claim.Drained, c.now
	case p.claim == nil && p.free > 0 && (!p.drained || p.woken || p.NextCheck(p.checkedAt, c.poll) <= c.now):
		p.woken = false
		p.Begin(c.now, p.checkedAt, c.poll, true)
		if c.dueAt != 0 && c.dueAt <= c.now {
			c.ready, c.dueAt = c.ready+1, 0
		}
		n := min(c.ready, p.free)
		p.claim, p.endsAt = &turns.Claim{Jobs: n, Drained: n < p.free, Typical: true, NextDue: c.dueAt - c.now}, c.later()
		c.ready, p.free = c.ready-n, p.free-n
		c.claims, c.longestSilent, c.claimedAt = c.claims+1, max(c.longestSilent, c.now-c.claimedAt), c.now
	}
}

func TestFewPeersDoNotTakeTurns(t *testing.T) {
	t.Parallel()
	c := newCluster(1, turns.MaxAlone, 1, time.Hour)
	c.insert(0)
	c.run(ms)
	require.Equal(t, turns.MaxAlone, c.claims)
	c.run(time.Second)
	require.Zero(t, c.sent)

	var minority, deaf turns.Turn
	minority.SetListening(true)
	minority.SetPeers(10, 200)
	deaf.SetPeers(200, 200)
	for _, turn := range []*turns.Turn{&minority, &deaf} {
		require.False(t, turn.Hear(ms, 1, -1))
		require.True(t, turn.Wake(ms, false))
		require.Equal(t, ms+time.Second, turn.NextCheck(ms, time.Second))
	}
}

func TestClaimsDoNotGrowWithThePeers(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for _, n := range []int{20, 200} {
		c := newCluster(1, n, 100, time.Second)
		c.run(10 * time.Second)
		require.Less(t, c.claims, 40, "polls of %d peers", n)

		c = newCluster(1, n, 100, time.Hour)
		for range 20 {
			c.insert(1)
			c.run(ms)
			require.Zero(t, c.ready, "the watcher claims at once")
			c.run(200 * ms)
		}
		require.Less(t, c.claims, 20*6, "wake-ups of %d peers", n)

		c.claims, c.dueAt = 0, c.now+500*ms
		c.insert(0)
		c.run(500*ms + time.Duration(c.latency)*ms)
		require.Zero(t, c.dueAt+time.Duration(c.ready), "the watcher claims when the job is due")
		c.run(500 * ms)
		require.Less(t, c.claims, 20, "a due time of %d peers", n)
	}
}

func TestLastPeerKeepsThePollInterval(t *testing.T) {
	t.Parallel()
	for _, poll := range []time.Duration{50 * ms, time.Second} {
		c := newCluster(1, 50, 1, poll)
		for i, p := range c.peers[1:] {
			if p.killed = i%2 == 0; !p.killed {
				p.free = 0
			}
			c.run(100 * ms)
		}
		c.run(3 * time.Second)
		require.LessOrEqual(t, c.longestSilent, poll+time.Duration(2*c.latency+1)*ms)
	}
}

func TestAnnouncementsDoNotStopPollsForever(t *testing.T) {
	t.Parallel()
	var turn turns.Turn
	turn.SetListening(true)
	turn.SetPeers(10, 10)
	require.True(t, turn.Hear(time.Hour, 1, -1))
	require.Equal(t, 101*time.Second, turn.NextCheck(time.Second, time.Second))
}

// Inserts race with announcements here, which then cancel wake-ups for jobs that their claims did not see.
func TestNoJobWaitsForAPollWhileAPeerIsFree(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for seed := range uint64(150) {
		c := newCluster(seed, 8, 1+int(seed%3), time.Hour)
		c.latency = 1 + c.rand.IntN(40)
		for range 1 + c.rand.IntN(6) {
			c.insert(c.rand.IntN(2))
			c.run(time.Duration(c.rand.IntN(2*c.latency)) * ms)
		}
		c.insert(c.rand.IntN(30))
		c.run(time.Second)
		free := 0
		for _, p := range c.peers {
			free += p.free
		}
		require.Zero(t, min(free, c.ready), "seed %d", seed)
	}
}

// A fetcher that prefetches may drain the queue and have no free slot. Further jobs would wait behind those that it runs.
func TestBusyFetcherLeavesNewJobsToItsPeers(t *testing.T) {
	t.Parallel()
	var turn turns.Turn
	turn.SetListening(true)
	turn.SetPeers(10, 10)
	claim := func(c turns.Claim) turns.Next {
		turn.Wake(ms, false)
		turn.Begin(ms, ms, time.Hour, true)
		c.Drained, c.Typical, c.NextDue = true, true, -1
		return turn.End(ms, c)
	}
	require.NotZero(t, claim(turns.Claim{}).Announce)
	require.Equal(t, turns.Next{Wake: true}, claim(turns.Claim{Jobs: 1, Busy: true}))
	require.False(t, turn.Watching())
	require.True(t, turn.Wake(ms, false), "its job has ended")
	require.False(t, turn.Wake(ms, true))
	require.Zero(t, claim(turns.Claim{Busy: true}))
}

func TestAPeerChecksAtAnAnnouncedDueTime(t *testing.T) {
	t.Parallel()
	const heardAt, dueIn, poll = time.Second, time.Minute, time.Hour
	var turn turns.Turn
	turn.SetListening(true)
	turn.SetPeers(10, 10)

	require.True(t, turn.Hear(heardAt, 1, dueIn))
	require.GreaterOrEqual(t, turn.NextCheck(heardAt, poll), heardAt+dueIn)
	require.LessOrEqual(t, turn.NextCheck(heardAt, poll), heardAt+dueIn+turn.LongestDelay())

	require.True(t, turn.Hear(heardAt, 3, -1))
	require.Greater(t, turn.NextCheck(heardAt, poll), poll/2, "a later announcement says that no job is scheduled")
}
