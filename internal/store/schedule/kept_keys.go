package schedule

import "github.com/coppicehq/coppice/internal/treedoc"

// Past ticks run in quick succession. If one of them kept its dedup keys for a period, all later ones would be skipped as duplicates.

// isCatchingUp reports whether r is a missed tick with another that is due to run behind it, or a run of a backlog.
func (s *step) isCatchingUp(r *run) bool {
	if r.waitsInOrder() {
		return true
	}
	return r.Cause == CauseTick && s.Missed == MissedAll && s.timing != nil && s.timing.isDue(s.timing.next(r.ScheduledAt), s.now)
}

// dropDedupPeriods removes the periods from the jobs of a tree. withKeys also removes their keys, as a rerun does. A backfill
// needs that, because the latest regular run may still keep them.
func dropDedupPeriods(job *treedoc.Job, withKeys bool) {
	if job.DedupFor != "" && withKeys {
		job.DedupKey = nil
		job.OnDuplicate = ""
	}
	job.DedupFor = ""
	for _, child := range job.Children {
		dropDedupPeriods(child, withKeys)
	}
}
