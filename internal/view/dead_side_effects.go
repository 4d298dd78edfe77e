package view

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/coppicehq/coppice/internal/util/human"
)

// HasSideEffects reports whether the retry does something that the operator may not intend, and cannot take back.
func (r *Retry) HasSideEffects() bool {
	if r == nil {
		return false
	}
	s := r.sideEffects
	return s.Cancelled+s.Finalizers+s.Rejected+s.Stranded+s.OtherParams+s.Bypassed+s.Interrupted+s.OutdatedRuns > 0
}

// SideEffectWarnings returns those of the warnings that are about side effects.
func (r *Retry) SideEffectWarnings() (out []Warning) {
	add := func(kind string, n int, one, many, rest string, options ...string) {
		if n > 0 {
			out = append(out, Warning{Type: kind, Count: n, Text: human.Inflect(n, one, many) + rest, Options: orEmpty(options)})
		}
	}
	s := r.sideEffects
	var options []string
	if s.OnlySpares {
		options = []string{"only"}
	}
	add(WarnUnselectedCancelled, s.Cancelled, "dead letter that is not selected is", "dead letters that are not selected are",
		" also cancelled as superseded, of kind "+human.OneLine(strings.Join(s.CancelledKinds, ", "), 200), options...)

	add(WarnMissingResults, s.Finalizers, "finalizer goes", "finalizers go",
		" on without the results of superseded jobs; to supply one, complete its job first")
	add(WarnMissingResults, s.Incomplete, "restored finalizer runs", "restored finalizers run",
		" without children that were purged or otherwise removed")

	add(WarnOtherParams, s.OtherParams, "dead letter is", "dead letters are", " superseded by a run with other params, such as another day, "+
		"whose work may not be the same; to supersede a step only by a run with its params, compare by the field root.args")

	var rejections []string
	for _, step := range s.Rejections {
		rejections = append(rejections, fmt.Sprintf("job %d: %s", step.ID, cmp.Or(human.OneLine(step.Error, 200), "the details are hidden")))
	}
	add(WarnRejectionLapses, s.Rejected, "rejected step has skip_on_timeout, so its tree goes on",
		"rejected steps have skip_on_timeout, so their trees go on", " if nobody answers again ("+strings.Join(rejections, "; ")+
			"); to uphold a rejection, dismiss the step before the retry, or reject it again afterwards")
	add(WarnRemovedStep, s.RunsWithRemovedSteps, "run will wait for a step", "runs will wait for steps",
		" that the schedule no longer has and no worker runs ("+human.OneLine(strings.Join(s.RemovedKinds, ", "), 200)+
			"); put the renamed or removed step back, or cancel the run and repeat its period with coppice schedule backfill NAME --period PERIOD --rerun")
	var reruns []string
	for _, step := range s.BypassedSteps {
		reruns = append(reruns, fmt.Sprintf("coppice tree rerun %d --from %d", step.Tree, step.ID))
	}
	add(WarnBypassed, s.Bypassed, "optional step is", "optional steps are", " retried without the later steps, which have already gone on; "+
		"to repeat those too, rerun from the step once its run has ended: "+strings.Join(reruns, "; "))
	var interrupted []string
	for _, id := range s.InterruptedJobs {
		interrupted = append(interrupted, "job "+id.String())
	}
	if more := s.Interrupted - len(interrupted); more > 0 {
		interrupted = append(interrupted, "and "+human.Count(more)+" more")
	}
	add(WarnInterrupted, s.Interrupted, "job with one attempt was", "jobs with one attempt were", " interrupted, and may be partly done ("+
		strings.Join(interrupted, ", ")+"); if a job did its work, supply its result before the retry (see coppice dlq complete --help)")
	add(WarnOutdated, s.OutdatedRuns, "run keeps", "runs keep", " the results of outdated steps ("+human.OneLine(strings.Join(s.OutdatedSteps, ", "), 200)+
		"), so later steps use old data; for the command that repeats them and finishes the run, see: coppice status")
	add(WarnStranded, s.Stranded, "detached job belongs", "detached jobs belong",
		" to a pipeline file, and cannot run outside its run; without the option detach, the plan shows what works")
	add(WarnDismissed, s.Dismissed, "superseded job is kept as dismissed, because its queue has",
		"superseded jobs are kept as dismissed, because their queues have", " a required archive or a floor")
	add(WarnUnkept, r.Unkept, "kept dead letter loses its", "kept dead letters lose their",
		` exemption from retention, because a retry ends "keep"; keep any that die again, or they can expire`)
	return append(out, r.staleWarnings()...)
}
