package period

import "slices"

// A backfill of a schedule without a date or time param takes the recorded ticks of an earlier expression in the place of today's.

func (t Timetable) hasMoved(p Period) bool { return !t.cron.Next(p.Tick.Add(-1)).Equal(p.Tick) }

// IsFormerTick reports whether a record is that of a tick which today's expression lacks. A lost tick does not count if the nearest of
// today's is on record from before the change too, because release 0.5.0 made it up under that name.
func (t Timetable) IsFormerTick(r Record) bool {
	if _, recorded := t.Past.find(r.Key); !recorded || !t.hasMoved(r.Period) {
		return false
	}
	nearest := t.cron.Next(r.Tick)
	if before := t.computedPrevious(r.Key); len(before) > 0 && r.Tick.Sub(before[0].Tick) < nearest.Sub(r.Tick) {
		nearest = before[0].Tick
	}
	_, madeUp := t.Past.find(Key{Start: nearest})
	return r.State != Skipped || !madeUp || nearest.After(t.Past.Until)
}

// YieldsToFormerTick reports whether a tick of today's expression never existed, and lies beside one that did and has moved. A tick that
// was only added, such as a Saturday among weekdays, can still be backfilled, and so can one whose record may have expired.
func (t Timetable) YieldsToFormerTick(p Period) bool {
	i, _ := t.Past.find(p.Key)
	neighbors := t.Past.Periods[max(i-1, 0):min(i+1, len(t.Past.Periods))]
	return slices.ContainsFunc(neighbors, t.hasMoved) && t.neverExisted(p) && !inRange(t.Past.Expired, p.Start)
}
