package notifier

import "time"

const (
	// checkBurst is the most that the budget holds.
	checkBurst = 300 * time.Millisecond
	// A check costs minCheckCost, plus delayCost times the time that it was delayed, up to maxCheckCost.
	minCheckCost = 2 * time.Millisecond
	delayCost    = 30
	maxCheckCost = time.Second
	// Costs are averaged over about this many checks, so that one slow check causes no long gap.
	averagedChecks = 8
)

// checkBudget makes the checks of commits rarer while the server is overloaded, when each would take time from the producers.
// A check's delay is its duration beyond that of the fastest one, so a distant server does not count as overloaded.
// The budget refills as time passes. The zero value is full.
type checkBudget struct {
	fastest   time.Duration
	cost      time.Duration
	notBefore time.Time // when the next check is allowed
}

// spend records a check that ended at now.
func (b *checkBudget) spend(now time.Time, took time.Duration) {
	if b.fastest == 0 || took < b.fastest {
		b.fastest = took
	}
	cost := min(minCheckCost+delayCost*(took-b.fastest), maxCheckCost)
	b.cost += (cost - b.cost) / averagedChecks
	b.notBefore = later(b.notBefore, now.Add(-checkBurst)).Add(b.cost)
}
