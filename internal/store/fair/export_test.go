package fair

import (
	"time"

	"github.com/coppicehq/coppice/internal/store/claim"
)

// EndAt is End on the test's clock.
func (s *Scheduler) EndAt(job *claim.Claim, now time.Time) { s.endAt(job, now) }

// Pin decides whether the next claim tracks shares, whatever searches have taken. Only the first such claim scans.
func (s *Scheduler) Pin(track bool) {
	t := &s.tracking
	if t.excess = 0; track {
		t.excess = tolerance
	}
	if t.active {
		t.nextScan = time.Now().Add(time.Hour)
	}
}

// ScanNext makes the next claim scan.
func (s *Scheduler) ScanNext() { s.tracking.active, s.tracking.nextScan = false, time.Time{} }

// Tracks reports whether the last claim tracked shares.
func (s *Scheduler) Tracks() bool { return s.tracking.active }

// Known returns the number of shares in memory.
func (s *Scheduler) Known() int { return len(s.shares) }
