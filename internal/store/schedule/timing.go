package schedule

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"sort"
	"time"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/util/cron"
)

const (
	// grace is how late a tick may be before it is missed, and a schedule before it is overdue (jobsql.ScheduleOverdue).
	grace = time.Minute
	// maxTicks bounds the ticks that one transaction counts, and so the size of a backfill.
	maxTicks = 100_000
)

// timing computes the ticks of a definition, without I/O.
type timing struct {
	def  scheduletype.Definition
	cron *cron.Schedule
}

func newTiming(def scheduletype.Definition) (*timing, error) {
	parsed, err := cron.Parse(def.Cron, def.Zone)
	if err != nil {
		return nil, err
	}
	return &timing{def, period.Ticks(parsed, def.Params)}, nil
}

// zone returns the name of the zone that runs record, which is empty for UTC.
func (t *timing) zone() string {
	if t.cron.Location() == time.UTC {
		return ""
	}
	return t.cron.Location().String()
}

// sameTicks reports whether two definitions have the same expression and zone, however these are spelled.
func sameTicks(a, b scheduletype.Definition) bool {
	x, errX := cron.Parse(a.Cron, a.Zone)
	y, errY := cron.Parse(b.Cron, b.Zone)
	if errX != nil || errY != nil {
		return a.Cron == b.Cron && a.Zone == b.Zone
	}
	return x.Equal(y)
}

// next returns the first tick after a time and within the schedule's bounds, or zero if there is none.
func (t *timing) next(after time.Time) time.Time {
	if after.Before(t.def.Start) {
		after = t.def.Start.Add(-time.Nanosecond)
	}
	tick := t.cron.Next(after)
	if tick.IsZero() || !t.def.End.IsZero() && tick.After(t.def.End) {
		return time.Time{}
	}
	return tick.UTC()
}

// gap returns the time from a tick to the following one, whatever the schedule's end.
func (t *timing) gap(tick time.Time) time.Duration {
	if next := t.cron.Next(tick); !next.IsZero() {
		return next.Sub(tick)
	}
	return grace
}

// due returns when a tick should start. The jitter depends only on the name and the tick, so all processes agree.
func (t *timing) due(tick time.Time) time.Time {
	if t.def.Jitter == 0 {
		return tick
	}
	hash := sha256.Sum256(binary.BigEndian.AppendUint64([]byte(t.def.Name), uint64(tick.UnixMicro())))
	jitter := binary.BigEndian.Uint64(hash[:]) % uint64(min(t.def.Jitter, t.gap(tick)))
	return tick.Add(time.Duration(jitter).Truncate(time.Microsecond))
}

// isDue reports whether there is a tick, and it should have started by now.
func (t *timing) isDue(tick, now time.Time) bool { return !tick.IsZero() && !t.due(tick).After(now) }

// isMissed reports whether a tick is too late to be on time.
func (t *timing) isMissed(tick, now time.Time) bool {
	return now.Sub(t.due(tick)) >= min(grace, t.gap(tick))
}

// isDropped reports whether the policy for missed ticks keeps a tick from running.
func (t *timing) isDropped(tick, now time.Time) bool {
	return t.isTooLate(tick, now) || (t.def.Missed == MissedLatest && t.isMissed(tick, now) && t.isDue(t.next(tick), now))
}

// isTooLate reports whether a tick is dropped for its age alone.
func (t *timing) isTooLate(tick, now time.Time) bool {
	return (t.def.Missed == MissedSkip || (t.def.Window > 0 && now.Sub(t.due(tick)) > t.def.Window)) && t.isMissed(tick, now)
}

// span is a series of consecutive ticks.
type span struct {
	first, last time.Time
	ticks       int64 // at most maxTicks
}

// leading returns the ticks after a time and up to now, as far as they match. Ticks that match must precede all others.
func (t *timing) leading(after, now time.Time, match func(tick time.Time) bool) (s span) {
	matches := func(tick time.Time) bool { return !tick.IsZero() && !tick.After(now) && match(tick) }
	for tick := t.next(after); matches(tick); tick = t.next(tick) {
		if s.ticks == 0 {
			s.first = tick
		}
		if s.last, s.ticks = tick, s.ticks+1; s.ticks < maxTicks {
			continue
		}
		// Find the last one by bisection. Ticks are at least a second apart.
		nextAfter := func(seconds int) time.Time { return t.next(tick.Add(time.Duration(seconds) * time.Second)) }
		if n := sort.Search(int(now.Sub(tick)/time.Second)+1, func(i int) bool { return !matches(nextAfter(i)) }); n > 0 {
			s.last = nextAfter(n - 1)
		}
		break
	}
	return s
}

// maxPeriods bounds a coverage.
const maxPeriods = 256

// coverage records which ticks have run, in constant space. A tick that runs covers the time until the following tick,
// so consecutive ones merge into a period. The values are the ascending starts (inclusive) and ends (exclusive) of the
// periods, in Unix microseconds.
type coverage []int64

// boundsUpTo counts the bounds that are at most micros.
func (c coverage) boundsUpTo(micros int64) int {
	n, _ := slices.BinarySearch(c, micros+1)
	return n
}

func (c coverage) contains(tick time.Time) bool { return c.boundsUpTo(tick.UnixMicro())%2 == 1 }

// with adds a period. Beyond maxPeriods it closes the shortest gap, so it may err, but never by running a tick twice.
func (c coverage) with(from, to time.Time) coverage {
	i, j := c.boundsUpTo(from.UnixMicro()-1), c.boundsUpTo(to.UnixMicro())
	var bounds []int64
	if i%2 == 0 {
		bounds = append(bounds, from.UnixMicro())
	}
	if j%2 == 0 {
		bounds = append(bounds, to.UnixMicro())
	}
	if c = slices.Replace(c, i, j, bounds...); len(c) <= 2*maxPeriods {
		return c
	}
	shortest := 1
	for end := 3; end < len(c)-1; end += 2 {
		if c[end+1]-c[end] < c[shortest+1]-c[shortest] {
			shortest = end
		}
	}
	return slices.Delete(c, shortest, shortest+2)
}

// through removes everything after a time.
func (c coverage) through(at time.Time) coverage {
	if c = c[:c.boundsUpTo(at.UnixMicro())]; len(c)%2 == 1 {
		c = append(c, at.UnixMicro()+1)
	}
	return c
}

// paceSlack is how far behind its pace a scheduler may be and still make up for it.
const paceSlack = 250 * time.Millisecond

// paced returns when the next tick may start, if one that was allowed at allowed starts now.
func paced(allowed, now time.Time, pace float64) time.Time {
	if now.Sub(allowed) > paceSlack {
		allowed = now
	}
	return allowed.Add(time.Duration(float64(time.Second) / pace))
}
