package tree

import (
	"cmp"
	"time"
)

// Once makes a step of a schedule once-only: its work happens at most once for each period, whoever retries, reruns, backfills or
// triggers it. Use it where a repeat is worse than a delay, as for a payment.
//
// A step is the root of the schedule's tree, or a child with a [Key] that the root is inserted with. Any other job counts as a row of its step,
// and is known by its kind and args. Outside a schedule, the work is that of one tree and its reruns.
//
// A worker checks the job when it starts. Of the jobs for the same work, one runs at a time:
//
//   - If the work has not happened, the job runs. A handler says that it did not happen with engine.NotDone, or with
//     engine.Skip, engine.Snooze or engine.Cancel if its context has not ended.
//   - If it has completed, the job ends as skipped, with the result of the job that did it.
//   - If it may have happened, the job becomes a dead letter with [ReasonEffectInFlight]. That is so after any other error, a
//     panic or the loss of a worker. An operator decides, by completing that job or retrying it by its id.
//
// The job cannot have children or fan out, so set the option on the children instead. A database that is restored from a backup may
// have forgotten a completion.
func Once() Option { return func(s *Spec) { s.Once = true } }

// OnceFor is like [Once] for any job with a dedup key: among the jobs that have this option and that key, no other does the work
// until d after one has completed. Unlike [DedupFor], this also holds for jobs that were retried or rerun, and so have lost their keys.
//
// A child whose work another job has done is skipped with that job's result. An inserted tree in which all such keys are held is a duplicate.
//
// It needs [Dedup], [DedupByArgs] or [DedupBy], and implies DedupFor(d). d is at most [MaxDuration]. Zero removes the option.
func OnceFor(d time.Duration) Option { return func(s *Spec) { s.OnceFor = d } }

func (s *Spec) checkOnce() error {
	const hasChildren = "cannot protect the children of a job, or a step that waits for a signal; set it on each job that must not run twice"
	switch {
	case s.Once && s.OnceFor != 0:
		return fieldErrorf("once", "cannot be combined with tree.OnceFor, which knows the work by its dedup key")
	case s.Once && s.Finalizes:
		return fieldErrorf("once", hasChildren)
	case s.OnceFor == 0:
		return nil
	case s.OnceFor < 0 || s.OnceFor > MaxDuration:
		return fieldErrorf("once for", "%v is outside 0 to %v", s.OnceFor, MaxDuration)
	case s.DedupKey == "" && !s.hasDedup:
		return fieldErrorf("once for", "needs a key that names the work; add tree.Dedup, tree.DedupByArgs or tree.DedupBy")
	case s.Finalizes:
		return fieldErrorf("once for", hasChildren)
	}
	s.DedupFor = cmp.Or(s.DedupFor, s.OnceFor)
	return nil
}
