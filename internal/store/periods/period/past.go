package period

import (
	"cmp"
	"slices"
	"time"
)

// Past periods are those in the records, not those of today's expression. Suppose that a schedule without params has run at 03:00 for
// four nights, and now runs at 04:00. By its expression, the period before tonight's is yesterday at 04:00, which never existed, and a
// step that needed it would wait forever. The records have yesterday at 03:00.
//
// The records do not account for all of the past, however. A day before the schedule was created has none, and neither has one that has
// expired. A need must not take an earlier day in its place, so the expression still applies there.

// Past is what a schedule knows about the time before its definition last changed.
type Past struct {
	Until        time.Time // when that was
	Periods      []Period  // those that ticks and backfills have recorded, oldest first
	WatchedSince time.Time // the first regular tick, after which each tick has left a record; zero: there was none

	// Covered has the time from each tick that has run to the following one, by the expression of its day. Unknown is the same for the ticks
	// that ran without a record. Both list ascending starts and ends, in Unix microseconds.
	Covered, Unknown []int64

	Expired     [2]time.Time // the first and the last start among the expired records
	Backfilling [2]time.Time // the first and the last tick of a backfill in progress, which may add records
}

func inSpans(bounds []int64, at time.Time) bool {
	n, _ := slices.BinarySearch(bounds, at.UnixMicro()+1)
	return n%2 == 1
}

func inRange(r [2]time.Time, at time.Time) bool { return !at.Before(r[0]) && !at.After(r[1]) }

func compareToKey(p Period, k Key) int {
	return cmp.Or(p.Start.Compare(k.Start), p.Position-k.Position)
}

// find returns how many recorded periods come before a key, and whether it has a record itself.
func (p *Past) find(k Key) (int, bool) { return slices.BinarySearchFunc(p.Periods, k, compareToKey) }

// neverExisted reports whether the records show that a period of today's expression was none at its time.
func (t Timetable) neverExisted(p Period) bool {
	past := &t.Past
	earlier, recorded := past.find(p.Key)
	switch {
	case recorded || len(past.Periods) == 0 || p.Tick.After(past.Until):
		return false
	case earlier == 0: // only a tick that has moved from just after it, as from 03:00 to 02:00 on the first night
		return t.kind == ByTick && t.cron.Next(p.Tick).After(past.Periods[0].Tick)
	case t.kind != ByTick && past.mayLackRecord(p):
		return false
	}
	at := p.Tick
	if before := past.Periods[earlier-1].Tick; before.After(at) { // a day that had its only tick at 04:00 now has its second at 01:00
		at = before
	}
	if !past.WatchedSince.IsZero() && !at.Before(past.WatchedSince) {
		return true
	}
	// Only backfills reach this far back. That of Monday at 04:00 covers Tuesday at 03:00, but has not done Tuesday's work.
	_, last := t.Span(p.Start, p.Start)
	return inSpans(past.Covered, at) && inSpans(past.Covered, last)
}

// mayLackRecord reports whether a date or time may have run without a record, or is about to get one.
func (p *Past) mayLackRecord(of Period) bool {
	return inRange(p.Expired, of.Start) || inSpans(p.Unknown, of.Tick) || inRange(p.Backfilling, of.Tick)
}

// MayHaveExpired reports whether a period has lost its record, if it has none. Expired covers only dates and times. A plain tick gets
// a record when it runs, so it is enough to know that it has.
func (p *Past) MayHaveExpired(of Period) bool {
	if of.Kind == ByTick {
		return inSpans(p.Covered, of.Tick)
	}
	return inRange(p.Expired, of.Start)
}

// existed reports whether a recorded period counts even if today's expression lacks it.
func (t Timetable) existed(p Period) bool {
	first, last := t.within(time.Time{}, t.Past.Until)
	return inRange([2]time.Time{first, last}, p.Tick)
}

// between returns the periods that start from first to last.
func (t Timetable) between(first, last time.Time) ([]Period, error) {
	periods, err := t.computedBetween(first, last)
	if err != nil || len(t.Past.Periods) == 0 {
		return periods, err
	}
	periods = slices.DeleteFunc(periods, t.neverExisted)
	from, _ := t.Past.find(Key{Start: first})
	for _, p := range t.Past.Periods[from:] {
		if p.Start.After(last) {
			break
		}
		if i, found := slices.BinarySearchFunc(periods, p.Key, compareToKey); !found && t.existed(p) {
			periods = slices.Insert(periods, i, p)
		}
	}
	return periods, nil
}

// previous returns the last period before a key, if there is one.
func (t Timetable) previous(k Key) []Period {
	computed := slices.DeleteFunc(t.computedPrevious(k), t.neverExisted)
	earlier, _ := t.Past.find(k)
	for _, p := range slices.Backward(t.Past.Periods[:earlier]) {
		if len(computed) > 0 && compareToKey(p, computed[0].Key) <= 0 {
			break
		}
		if t.existed(p) {
			return []Period{p}
		}
	}
	return computed
}

// ReachesPast reports whether the records could change which periods a need covers, if these are the ones that the expression gives.
func (t Timetable) ReachesPast(computed []Period) bool {
	if t.Past.Until.IsZero() || t.cron.IsManual() {
		return false
	}
	if len(computed) > 0 {
		computed = t.computedPrevious(computed[0].Key)
	}
	return len(computed) == 0 || !computed[0].Tick.After(t.Past.Until)
}
