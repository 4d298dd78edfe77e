package view

import (
	"fmt"
	"strings"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/util/human"
)

// Types of a [Warning].
const (
	WarnUnselected    = "unselected"     // examples: unselected.causes
	WarnKept          = "kept"           // examples: unselected.kept_ids
	WarnRejected      = "rejected"       // examples: unselected.rejected_ids
	WarnHeld          = "held"           // examples: held_trees
	WarnOrphans       = "orphans"        // examples: orphan_groups
	WarnKeysHeld      = "keys_held"      // examples: held_keys
	WarnKeysCompleted = "keys_completed" // examples: completed_keys
	WarnFailureJobs   = "failure_jobs"
	WarnKeysUnknown   = "keys_unknown"
	WarnValuesMissing = "values_missing"
	WarnValuesUnknown = "values_unknown"
	WarnLaterRun      = "later_run" // one for each schedule; it has parts
	WarnFurther       = "further"   // it has parts
	WarnKeysShared    = "keys_shared"
	WarnFinalizers    = "finalizers" // examples: finalizers
	WarnInFlight      = "in_flight"  // examples: half_done
	WarnLocalRun      = "local_run"  // one for each of the first few runs of "coppice run"
	WarnGroups        = "groups"
	WarnAlreadyRerun  = "already_rerun"
	WarnGivenUp       = "given_up"
	WarnBesideFailure = "beside_failure_job"
	WarnOverlap       = "overlap" // examples: waiting_runs
	WarnCanary        = "canary"  // examples: canary
	WarnRefused       = "refused" // one for each reason other than being an orphan; examples: refusals

	WarnCanarySize          = "canary_size"
	WarnUnselectedCancelled = "unselected_cancelled"
	WarnMissingResults      = "missing_results"
	WarnOtherParams         = "other_params"
	WarnRejectionLapses     = "rejection_lapses"
	WarnRemovedStep         = "removed_step"
	WarnBypassed            = "bypassed"
	WarnInterrupted         = "interrupted"
	WarnOutdated            = "outdated"
	WarnStranded            = "stranded"
	WarnDismissed           = "dismissed"
	WarnUnkept              = "unkept"
	WarnStalledKey          = "stalled_key"  // one for each of the first few trees, and one for the rest
	WarnLaterRounds         = "later_rounds" // likewise for finalizers
	WarnNeedsRerun          = "needs_rerun"  // one for each of the first few trees whose orphans no option restores
)

// Warning is one line of a retry's plan: something that the user may not want, and the options that change it.
type Warning struct {
	Type    string             `json:"type"`
	Because dlq.RefusedBecause `json:"because,omitempty"` // for the type refused
	Count   int                `json:"count"`
	Text    string             `json:"text"`
	// Options are alternatives among only, reopen, detach, skip_superseded, release, again and allow_undone. It is empty if none applies.
	Options []string `json:"options"`
	// Parts divide the selection, for the types later_run and further. The first is what the warning is about.
	Parts       []WarningPart `json:"parts,omitempty"`
	Unevaluated int           `json:"unevaluated,omitempty"` // in no part, because their data is hidden, encrypted or was not kept
	Sampled     int           `json:"sampled,omitempty"`     // the counts cover only this many dead letters, and are lower bounds
}

// CanaryPlan is the size of a canary, and what it would not try because it takes the oldest dead letters.
type CanaryPlan struct {
	Causes      int         `json:"causes"`        // in the selection
	Missed      []DeadCause `json:"missed_causes"` // largest first
	MissedKinds []string    `json:"missed_kinds"`

	Size         int `json:"size"`           // as requested: trees or, with the option only, dead letters
	Jobs         int `json:"jobs"`           // the dead letters that it would restore
	JobsWithOnly int `json:"jobs_with_only"` // the same with the option only
}

// SetLocalRuns adds the commands that must be repeated for the restored jobs of "coppice run" to run.
func (r *Retry) SetLocalRuns(commands []string) {
	if r != nil && r.Jobs > 0 {
		r.localRuns = commands
		r.summarize()
	}
}

// SetCanary adds the plan of the retry's canary, which was requested with the given size.
func (r *Retry) SetCanary(plan *dlq.CanaryPlan, size int) {
	r.Canary = &CanaryPlan{
		Causes: plan.Causes, Missed: List(plan.Missed, NewDeadCause), MissedKinds: orEmpty(plan.MissedKinds),
		Size: size, Jobs: plan.Jobs, JobsWithOnly: plan.JobsWithOnly,
	}
	r.summarize()
}

// sizeWarning gives the real size of a canary that is much larger than the number that the user chose. A dead child with its dead
// parent is no surprise, so twice that number passes.
func (c *CanaryPlan) sizeWarning() []Warning {
	if c == nil || c.Jobs <= 2*c.Size {
		return nil
	}
	w := Warning{Type: WarnCanarySize, Count: c.Jobs, Options: []string{}}
	w.Text = fmt.Sprintf("the canary of %s restores %s jobs", human.Count(c.Size), human.Count(c.Jobs))
	if c.JobsWithOnly < c.Jobs {
		w.Text += ", because a tree returns all at once, whatever the rate; taking single dead letters makes it " + human.Count(c.JobsWithOnly)
		w.Options = []string{"only"}
	} else {
		w.Text += ", whatever the rate, because a dead parent, or one that tolerates deaths, gets them back together"
	}
	return []Warning{w}
}

// warning describes what the canary misses, if anything.
func (c *CanaryPlan) warning() []Warning {
	if c == nil || len(c.Missed)+len(c.MissedKinds) == 0 {
		return nil
	}
	text := fmt.Sprintf("the canary takes the oldest dead letters, and covers %s of %s",
		human.Count(c.Causes-len(c.Missed)), human.Plural(c.Causes, "cause"))
	if len(c.MissedKinds) > 0 {
		text += "; it misses " + human.Inflect(len(c.MissedKinds), "kind: ", "kinds: ") + human.OneLine(strings.Join(c.MissedKinds, ", "), 80)
	}
	return []Warning{{Type: WarnCanary, Count: len(c.Missed), Text: text, Options: []string{}}}
}

// warnings derives the lines of a plan from its counts.
func (r *Retry) warnings() []Warning {
	out := append(r.splitWarnings(), r.SideEffectWarnings()...)
	add := func(kind string, n int, one, many string, options ...string) {
		if n > 0 {
			out = append(out, Warning{Type: kind, Count: n, Text: human.Inflect(n, one, many), Options: orEmpty(options)})
		}
	}
	counted := func(word string, n int, noun string) string { // only a plan counts trees and parents
		if n == 0 {
			return ""
		}
		return " " + word + " " + human.Plural(n, noun)
	}
	if u := r.Unselected; u != nil {
		add(WarnUnselected, u.Count, "dead letter that is not selected returns with its tree",
			"dead letters that are not selected return with their trees", u.options...)
		add(WarnKept, u.Kept, "of them is kept as evidence", "of them are kept as evidence", u.options...)
		add(WarnRejected, u.Rejected, "of them was rejected and will be asked again", "of them were rejected and will be asked again", u.options...)
	}
	if f := r.FailureJobs; f != nil {
		text := "a cancellation for a missing child starts " + DescribeFailureJobs(f)
		out = append(out, Warning{Type: WarnFailureJobs, Count: f.Jobs, Text: text, Options: []string{}})
	}
	in := counted("in", r.TreesHeld, "tree")
	add(WarnHeld, r.Held, "job"+in+" stays held and will not run", "jobs"+in+" stay held and will not run", "release")
	for _, command := range r.localRuns {
		text := "no worker serves a local run; to run its restored jobs, repeat its command: " + command
		out = append(out, Warning{Type: WarnLocalRun, Count: 1, Text: text, Options: []string{}})
	}
	of := counted("of", r.OrphanParents, "finished parent")
	add(WarnOrphans, r.Orphans, "orphan"+of+" is refused", "orphans"+of+" are refused", r.orphanOptions()...)
	out = append(out, r.rerunWarnings()...)
	add(WarnKeysHeld, r.KeysHeld, "dedup key is held by a newer live job; both will run",
		"dedup keys are held by newer live jobs; both will run", "skip_superseded")
	add(WarnKeysCompleted, r.KeysCompleted, "job would repeat a newer job with its dedup key that has completed",
		"jobs would repeat newer jobs with their dedup keys that have completed", "skip_superseded")
	add(WarnKeysShared, r.KeysShared, "", "of these jobs share dedup keys and may run concurrently", "skip_superseded")
	add(WarnFinalizers, r.Stopped+r.Reopened, "finalizer has already started or completed and will run again",
		"finalizers have already started or completed and will run again")
	add(WarnInFlight, r.InFlight, "job would repeat an interrupted step that must not run twice",
		"jobs would repeat an interrupted step that must not run twice")
	const doneTwice = " work, including once-only effects, may be done twice, except that workers skip a pipeline file's on_failure"
	add(WarnAlreadyRerun, r.AlreadyRerun, "tree is superseded by a rerun or a repair; its"+doneTwice,
		"trees are superseded by reruns or repairs; their"+doneTwice)
	add(WarnGivenUp, r.GivenUp, "tree runs although its period was given up", "trees run although their periods were given up")
	add(WarnBesideFailure, r.BesideFailureJob, "tree has a failure job in progress, and does not wait for it",
		"trees have failure jobs in progress, and do not wait for them")
	add(WarnOverlap, r.RunsWaiting, "scheduled run waits for its turn, because its schedule allows no overlap",
		"scheduled runs wait for their turn, because their schedules allow no overlap")
	add(WarnGroups, r.Groups, "group has live jobs that will wait for the delayed jobs",
		"groups have live jobs that will wait for the delayed jobs")
	for _, reason := range []struct {
		because dlq.RefusedBecause
		text    string
		options []string
	}{
		{dlq.RefusedOften, fmt.Sprintf("died again after %d retries", dlq.MaxRestores), []string{"again"}},
		{dlq.RefusedUndone, "a failure job undoes the tree's work, which a retry would not repeat", []string{"allow_undone"}},
		{dlq.RefusedUndoing, "the failure job has not finished undoing the tree's work", nil},
		{dlq.RefusedUndoFailed, "the undo did not complete, so any part of the tree's work may be left", []string{"allow_undone"}},
		{dlq.RefusedRerun, "superseded by a rerun or a repair", nil},
		{dlq.RefusedGivenUp, "the period was given up, and runs only if selected by ID", nil},
		{dlq.RefusedRelatedRun, "a failure job must not run beside a run of its tree; retry again when that run has ended", nil},
		{dlq.RefusedFailureJob, "the tree's failure job was retried, and has not ended", nil},
		{dlq.RefusedInFlight, "another job of the tree died in a step that must not run twice", nil},
		{dlq.RefusedSuperseded, "a superseded job of the tree has live or reopened descendants", nil},
		{dlq.RefusedRequired, "superseded, but left dead, because a cancellation would also end retried jobs of the tree", nil},
		{dlq.RefusedInputsGone, "a detached job would lack the results of its dependencies", nil},
		{dlq.RefusedKept, "a superseded job of the tree is kept as evidence, and would be cancelled", nil},
		{dlq.RefusedUnreadable, "a hidden or encrypted value cannot be compared with newer jobs", nil},
		{dlq.RefusedRejected, "rejected, and asked again only if selected by ID or by reason", nil},
		{dlq.RefusedWithRejected, "a rejected step of the tree would be asked again", []string{"only"}},
		{dlq.RefusedClosing, "an ancestor is being cancelled or stopped", nil},
		{dlq.RefusedBusy, "the parent is running a step that must not run twice", nil},
		{dlq.RefusedNotDead, "not in the dead-letter queue", nil},
	} {
		if n := r.Refused[reason.because]; n > 0 {
			out = append(out, Warning{
				Type: WarnRefused, Because: reason.because, Count: n, Text: human.Count(n) + " refused: " + reason.text, Options: orEmpty(reason.options),
			})
		}
	}
	add(WarnKeysUnknown, r.KeysUnknown, "job may repeat a newer job with its dedup key: the history is purged or not kept",
		"jobs may repeat newer jobs with their dedup keys: the history is purged or not kept")
	add(WarnValuesMissing, r.ValuesMissing, "job has no value to compare with newer jobs, and is retried",
		"jobs have no value to compare with newer jobs, and are retried")
	add(WarnValuesUnknown, r.ValuesUnknown, "job is retried but may be out of date: newer jobs may be hidden, encrypted or purged, or an operator completed them",
		"jobs are retried but may be out of date: newer jobs may be hidden, encrypted or purged, or an operator completed them")
	out = append(out, r.Canary.sizeWarning()...)
	return append(out, r.Canary.warning()...)
}
