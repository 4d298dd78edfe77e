package schedule

import (
	"bytes"
	"fmt"
	"time"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/treedoc"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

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

// comparedTicks is how many ticks [Warnings] examines. For a daily schedule, they include the short day on which the clocks change.
const comparedTicks = 400

// Warnings describes the likely mistakes in a valid definition, for the ticks after a time.
//
// A job keeps its dedup key from its completion on. With "@daily" and a period of 24 hours, the job that completes at 00:05 still has the
// key at the next midnight, so only every other night runs.
func Warnings(def scheduletype.Definition, after time.Time) []string {
	kept := longestDedupPeriod(def)
	if kept == 0 {
		return nil
	}
	t, err := newTiming(def)
	if err != nil { // only another host may know the zone
		return nil
	}
	tick := t.next(after)
	for i := 0; i < comparedTicks && !tick.IsZero(); i++ {
		next := t.next(tick)
		if gap := t.due(next).Sub(t.due(tick)); !next.IsZero() && gap <= kept {
			return []string{fmt.Sprintf("a job keeps its dedup key for %s after it completes, but the next run can be due after %s, and its job "+
				"is then skipped as a duplicate; shorten or remove dedup_for (tree.DedupFor)", human.Duration(kept), human.Duration(gap))}
		}
		tick = next
	}
	return nil
}

// longestDedupPeriod returns zero if no job of a definition keeps its key, or if the job is hidden.
func longestDedupPeriod(def scheduletype.Definition) (longest time.Duration) {
	var plan *tree.Plan
	var err error
	switch {
	case def.Job != nil:
		plan, err = tree.NewPlan(def.Job)
	case bytes.Contains(def.Document, []byte(`"dedup_for"`)): // a document can be large
		_, plan, err = encodeJob(def, "")
	}
	if plan == nil || err != nil {
		return 0
	}
	for i := range plan.Specs {
		longest = max(longest, plan.Specs[i].DedupFor)
	}
	return longest
}
