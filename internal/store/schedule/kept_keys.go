package schedule

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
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

// A job keeps its key from its completion on. With "@daily" and a period of 24 hours, the job that completes at 00:05 would still have it at
// the next midnight. So between the ticks of one schedule, the period counts from tick to tick.

// freeKeysSQL deletes the keys $2 if the run of a tick up to the time in $3 has left them. It uses the primary keys, and locks those rows.
const freeKeysSQL = `DELETE FROM {s}.kept_keys k USING unnest($2::text[], $3::timestamptz[]) own(dedup_key, until)
	WHERE k.dedup_key = own.dedup_key AND EXISTS (SELECT FROM {s}.schedule_runs r WHERE r.schedule = $1::text AND r.cause = 'tick'
		AND r.started_at IS NOT NULL AND r.job_id = k.root_id AND r.scheduled_at <= own.until)`

// freeKeys frees the keys of a tick's tree that earlier ticks have kept for their whole period.
func (s *step) freeKeys(ctx context.Context, r *run, job *treedoc.Job) error {
	if r.Cause != CauseTick || s.timing == nil || !keepsKey(job) {
		return nil
	}
	node, err := job.Node()
	if err != nil {
		return err
	}
	plan, err := tree.NewPlan(node)
	if err != nil {
		return err
	}
	kept := pgdb.Without(plan.Specs, func(spec tree.Spec) bool { return spec.DedupFor == 0 })
	return s.db.ExecTx(ctx, s.tx, freeKeysSQL, s.Name, pgdb.Column(kept, func(spec tree.Spec) string { return spec.DedupKey }),
		pgdb.Column(kept, func(spec tree.Spec) time.Time { return s.timing.before(r.ScheduledAt, spec.DedupFor) }))
}

func keepsKey(job *treedoc.Job) bool {
	return job.DedupFor != "" || slices.ContainsFunc(job.Children, keepsKey)
}

// before goes back from a tick. A day on which the clocks go forward counts as a whole one.
func (t *timing) before(tick time.Time, d time.Duration) time.Time {
	earlier := tick.Add(-d)
	_, now := tick.In(t.cron.Location()).Zone()
	_, then := earlier.In(t.cron.Location()).Zone()
	return earlier.Add(time.Duration(max(0, now-then)) * time.Second)
}

// comparedTicks is how many ticks [Warnings] examines. For a daily schedule, they include the short day on which the clocks change.
const comparedTicks = 400

// Warnings describes the likely mistakes in a valid definition, for the ticks after a time.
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
		if !next.IsZero() && t.before(next, kept).Before(tick) {
			return []string{fmt.Sprintf("a job keeps its dedup key for %s, but the next tick can come after %s, and its job "+
				"is then skipped as a duplicate; shorten or remove dedup_for (tree.DedupFor)", human.Duration(kept), human.Duration(next.Sub(tick)))}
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
