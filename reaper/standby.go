package reaper

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/robfig/cron/v3"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/internal/util/backoff"
)

// On the default schedules, a reaper skips a pass that enough others have just run without finding work
// (docs/internals/leases.md, Many reapers).
const (
	// enoughPasses is the number of such passes that make another needless.
	enoughPasses = 4
	// maxSkips bounds the consecutive skips, because the other reapers may have another configuration or version.
	maxSkips = 30
	// A standby waits for up to standbyDelay before a pass that is due once a minute, and counts the passes of the last
	// standbyWindow.
	standbyDelay  = 6 * time.Second
	standbyWindow = 30 * time.Second
	// maxPauses bounds how often a standby waits for running passes, whose reapers may be dead or need help. All pauses fit
	// into standbyWindow.
	maxPauses = 4
)

// skips counts the consecutive passes of one kind that a reaper has skipped.
type skips int

// skip reports whether to skip a pass after that many idle ones.
func (s *skips) skip(idlePasses int) bool {
	if *s++; idlePasses < enoughPasses || *s > maxSkips {
		*s = 0
	}
	return *s > 0
}

// shifted is a schedule that fires later than another by a fixed time, so that reapers see each other's passes.
type shifted struct {
	cron.Schedule
	by time.Duration
}

// Next implements [cron.Schedule].
func (s shifted) Next(t time.Time) time.Time { return s.Schedule.Next(t.Add(-s.by)).Add(s.by) }

func randomDelay(limit time.Duration) time.Duration { return rand.N(limit) }

// unlessStandby returns a job that calls run unless the reaper skipped its last rescue pass.
func (r *Reaper) unlessStandby(run func()) cron.FuncJob {
	return func() {
		if !r.standby.Load() {
			run()
		}
	}
}

// sharedPass returns the job for a pass on the default schedule of once a minute. It must be run one call at a time.
func (r *Reaper) sharedPass(t task, pause func()) cron.FuncJob {
	skipped := skips(rand.N(maxSkips + 1)) // so that a process that often restarts also gets its turn
	// Others may retain what this reaper purges, so their idle passes count only if its own last one was idle too.
	do, hadWork := t.do, false
	t.do = func(ctx context.Context, drain *DrainOptions) (result, error) {
		res, err := do(ctx, drain)
		hadWork = res.rows > 0 || err != nil
		return res, err
	}
	return func() {
		idle := 0
		if r.standby.Load() && !hadWork {
			idle = r.awaitOtherPasses(t.name, pause)
		}
		if r.ctx.Err() == nil && !skipped.skip(idle) {
			r.runScheduled(t)
		}
	}
}

// awaitOtherPasses returns the number of recent idle passes with a name. It pauses before each count, and counts again while
// enough passes are running to settle the question. Joining them would slow them down, so that still more reapers would join.
func (r *Reaper) awaitOtherPasses(name string, pause func()) (idle int) {
	var recent retention.RecentPasses
	for range maxPauses {
		pause()
		ctx, cancel := context.WithTimeout(r.ctx, rescueTxTimeout)
		err := r.db.Batch(ctx, pgdb.TxOptions{}, retention.CountRecentPasses(r.db, name, standbyWindow, &recent))
		cancel()
		if err != nil {
			return 0 // the pass reports the failure
		}
		if recent.Idle >= enoughPasses || recent.Idle+recent.Running < enoughPasses {
			break
		}
	}
	return recent.Idle
}

// pauseStandby waits for a random time, or until the reaper stops.
func (r *Reaper) pauseStandby() { _ = backoff.Sleep(r.ctx, randomDelay(standbyDelay)) }
