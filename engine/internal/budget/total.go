package budget

import (
	"slices"
	"sync"
	"time"
)

// grantTime is how long free slots are kept for a claim. A node that does not answer must not keep them from other fetchers.
const grantTime = 2 * time.Second

// Total limits the jobs that the fetchers of all queues hold together. A fetcher is granted slots before it claims, so jobs that
// cannot start stay available to other workers. Free slots go to the waiting fetcher with the fewest jobs, and among equals to the
// one that has waited longest. It is safe for concurrent use.
type Total struct {
	slots int

	mu      sync.Mutex // protects following fields, and those of the members
	held    int        // never more than slots
	granted int
	waiting []*Member // in the order in which they asked
}

// Member is one fetcher's use of a [Total].
type Member struct {
	total *Total
	nudge func()

	wants   int // positive while it waits
	granted int
	held    int
	expiry  *time.Timer // of the grant; nil: it has none
}

// NewTotal returns a limit that lets at most slots jobs run at once.
func NewTotal(slots int) *Total { return &Total{slots: slots} }

// Slots returns the limit.
func (t *Total) Slots() int { return t.slots }

// Join adds a fetcher. nudge makes it call [Member.Ask] again, and must not block.
func (t *Total) Join(nudge func()) *Member { return &Member{total: t, nudge: nudge} }

// Ask returns how many of n jobs the fetcher may claim now. If that is none, it waits for its turn. Asking for none ends the wait,
// and gives up any grant.
func (m *Member) Ask(n int) int {
	t := m.total
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case n == 0:
		m.withdrawLocked()
	case m.granted == 0:
		if m.wants == 0 {
			t.waiting = append(t.waiting, m)
		}
		m.wants = n
	}
	t.grantLocked()
	return min(m.granted, n)
}

// Admit ends the turn of a fetcher that has claimed n jobs. It returns how many may run, which is all unless the grant has expired.
// [Member.Release] must follow for each of those.
func (m *Member) Admit(n int) int {
	t := m.total
	t.mu.Lock()
	defer t.mu.Unlock()
	n = min(n, t.slots-t.held)
	t.held += n
	m.held += n
	m.withdrawLocked()
	t.grantLocked()
	return n
}

// Release frees the slot of a job.
func (m *Member) Release() {
	t := m.total
	t.mu.Lock()
	defer t.mu.Unlock()
	t.held--
	m.held--
	t.grantLocked()
}

// withdrawLocked ends the member's wait or grant.
func (m *Member) withdrawLocked() {
	t := m.total
	if m.wants > 0 {
		t.waiting = slices.DeleteFunc(t.waiting, func(other *Member) bool { return other == m })
	}
	if m.expiry != nil {
		m.expiry.Stop()
	}
	t.granted -= m.granted
	m.granted = 0
	m.wants = 0
	m.expiry = nil
}

// grantLocked divides the free slots among the waiting fetchers.
func (t *Total) grantLocked() {
	for len(t.waiting) > 0 && t.held+t.granted < t.slots {
		next := slices.MinFunc(t.waiting, func(a, b *Member) int { return a.held - b.held })
		n := min(next.wants, max((t.slots-t.held-t.granted)/len(t.waiting), 1))
		next.withdrawLocked()
		next.granted = n
		t.granted += n
		var expiry *time.Timer
		expiry = time.AfterFunc(grantTime, func() {
			t.mu.Lock()
			defer t.mu.Unlock()
			if next.expiry == expiry {
				next.withdrawLocked()
				t.grantLocked()
			}
		})
		next.expiry = expiry
		next.nudge()
	}
}
