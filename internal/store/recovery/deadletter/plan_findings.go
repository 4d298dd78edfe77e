package deadletter

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/onfailure"
	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// This file puts a plan into words. Go's findings, the API's warnings and the command's lines all come from its list of notes.

// Note is one line of a plan. It is a finding, unless it is expected or the gate says the same.
type Note struct {
	tree.Finding

	Expected bool           // the caller plainly asked for it, or the schedule declares it
	Restates []tree.Finding // those of the gate that it sums up
	Because  RefusedBecause // for the code refused
	Split    *Split         // for the codes further and later_run
}

// NoteOverlap is the code of the note that runs wait for their turn, which is always expected.
const NoteOverlap tree.FindingCode = "overlap"

// NoteInParts is the code of the note that large trees return in parts, which is always expected.
const NoteInParts tree.FindingCode = "in_parts"

// allowUndecided is how a remedy names the option Allow with [tree.FindingUndecided].
const allowUndecided = "allow " + string(tree.FindingUndecided)

// Findings returns what the retry would do that its caller may not expect.
func (p *RestorePlan) Findings() []tree.Finding {
	var own []tree.Finding
	for _, o := range p.sideEffects.Overtaken {
		own = append(own, tree.Finding{
			Code: tree.FindingAbsentInput, Steps: []tree.StepRef{p.stepRef(o.Tree, o.Dependent)}, Remedy: tree.Remedy{Action: tree.RemedyInspect, Tree: o.Tree},
			Text: fmt.Sprintf("step %s of tree %d can run before its optional dependency %s (job %d), and then lacks its result; "+
				"retry the two at once, or let that complete first", o.Dependent, o.Tree, o.Name, o.ID),
		})
	}
	for _, n := range Notes(p) {
		if !n.Expected && len(n.Restates) == 0 {
			own = append(own, n.Finding)
		}
	}
	return gate.Merge(p.sideEffects.Outlook.Findings, own)
}

// stepRef names a step of a restored tree, which need not have a schedule.
func (p *RestorePlan) stepRef(root tree.ID, step string) tree.StepRef {
	for _, run := range p.sideEffects.Periods {
		if run.Root == root {
			return tree.StepRef{Schedule: run.Schedule, Period: run.Period, Step: step, Tree: root}
		}
	}
	return tree.StepRef{Step: step, Tree: root}
}

// Notes returns the lines of a plan, in the order in which they are shown.
func Notes(p *RestorePlan) []Note {
	l := &noteList{RestorePlan: p}
	l.addSplits()
	l.addSideEffects()
	l.addStaleWork()
	l.addCounts()
	l.addDivided()
	l.addRefusals()
	l.addUncertain()
	return pgdb.Column(l.notes, func(n *Note) Note { return *n })
}

// noteList collects the notes of a plan.
type noteList struct {
	*RestorePlan
	notes []*Note
}

// add makes a note about n things, and lists it unless there are none.
func (l *noteList) add(code tree.FindingCode, n int, text string, options ...string) *Note {
	note := &Note{Finding: tree.Finding{Code: code, Count: n, Text: text, Remedy: tree.Remedy{Options: options}}}
	if n > 0 {
		l.notes = append(l.notes, note)
	}
	return note
}

// count is add for a text that begins with the number.
func (l *noteList) count(code tree.FindingCode, n int, one, many, rest string, options ...string) *Note {
	return l.add(code, n, human.Inflect(n, one, many)+rest, options...)
}

// ofRestored returns the gate's findings with a code that concern only restored runs.
func (l *noteList) ofRestored(code tree.FindingCode) []tree.Finding {
	return pgdb.Without(l.sideEffects.Outlook.Findings, func(f tree.Finding) bool {
		return f.Code != code || slices.ContainsFunc(f.Steps, func(s tree.StepRef) bool {
			_, restored := slices.BinarySearch(l.Roots, s.Tree)
			return !restored
		})
	})
}

func onlyIf(helps bool) []string {
	if helps {
		return []string{"only"}
	}
	return nil
}

func (l *noteList) addSplits() {
	add := func(code tree.FindingCode, s Split, claim string, options ...string) {
		text := human.Plural(s.Parts[0].Count, "dead letter")
		if s.Sampled > 0 {
			text += " in a sample of " + human.Count(s.Sampled)
		}
		l.add(code, s.Parts[0].Count, text+" "+claim+": "+s.Reason, options...).Split = &s
	}
	for _, s := range l.Differences.Further { // a retry of the rest would bring them back with their trees
		add(FindingFurther, s, "may have got further than the rest", onlyIf(l.Jobs > l.Trees)...)
	}
	for _, s := range l.Differences.LaterRuns {
		add(tree.FindingLaterRun, s, "may be out of date")
	}
}

func (l *noteList) addSideEffects() {
	s := l.sideEffects
	names := func(list []string) string { return human.OneLine(strings.Join(pgdb.SortedUnique(list), ", "), 200) }
	l.count(FindingUnselectedCancelled, s.Cancelled, "dead letter that is not selected is", "dead letters that are not selected are",
		" also cancelled as superseded, of kind "+names(s.CancelledKinds), onlyIf(s.OnlySpares)...)
	l.count(FindingMissingResults, s.Finalizers, "finalizer goes", "finalizers go",
		" on without the results of superseded jobs; to supply one, complete its job first")
	l.count(FindingMissingResults, s.Incomplete, "restored finalizer runs", "restored finalizers run",
		" without children that were purged or otherwise removed")
	l.count(FindingOtherParams, s.OtherParams, "dead letter is", "dead letters are", " superseded by a run with other params, such as "+
		"another day, whose work may not be the same; to supersede a step only by a run with its params, compare by the field root.args")

	rejections := pgdb.Column(s.Rejections, func(r Rejection) string {
		return fmt.Sprintf("job %d: %s", r.ID, cmp.Or(human.OneLine(r.Error, 200), "the details are hidden"))
	})
	l.count(FindingRejectionLapses, s.Rejected, "rejected step has skip_on_timeout, so its tree goes on",
		"rejected steps have skip_on_timeout, so their trees go on", " if nobody answers again ("+strings.Join(rejections, "; ")+
			"); to uphold a rejection, dismiss the step before the retry, or reject it again afterwards")

	note := l.count(FindingRemovedStep, s.RunsWithRemovedSteps, "run will wait for a step", "runs will wait for steps",
		" that the schedule no longer has and no worker runs ("+names(s.RemovedKinds)+
			"); put the renamed or removed step back, or cancel the run and repeat its period with coppice schedule backfill NAME --period PERIOD --rerun")
	note.Restates = l.ofRestored(tree.FindingChangedDefinition)

	reruns := pgdb.Column(s.BypassedSteps, func(o OptionalStep) tree.Remedy {
		return tree.Remedy{Action: tree.RemedyRerun, Tree: o.Tree, From: o.ID.String()}
	})
	note = l.count(FindingBypassed, s.Bypassed, "optional step is", "optional steps are", " retried without the later steps, which have "+
		"already gone on; to repeat those too, rerun from the step once its run has ended: "+strings.Join(pgdb.Column(reruns, commandOf), "; "))
	note.Steps = pgdb.Column(s.BypassedSteps, func(o OptionalStep) tree.StepRef { return l.stepRef(o.Tree, o.Name) })
	if len(reruns) == 1 {
		note.Remedy = reruns[0]
	}

	jobs := pgdb.Column(s.InterruptedJobs, func(id tree.ID) string { return "job " + id.String() })
	if more := s.Interrupted - len(jobs); more > 0 {
		jobs = append(jobs, "and "+human.Count(more)+" more")
	}
	note = l.count(tree.FindingInterrupted, s.Interrupted, "job with one attempt was", "jobs with one attempt were",
		" interrupted, and may be partly done ("+strings.Join(jobs, ", ")+
			"); if a job did its work, supply its result before the retry (see coppice dlq complete --help)")
	note.Restates = l.ofRestored(tree.FindingInterrupted)

	runs := pgdb.SetOf(pgdb.Column(s.Outlook.Outdated, func(r tree.StepRef) tree.ID { return r.Tree }))
	steps := pgdb.Column(s.Outlook.Outdated, func(r tree.StepRef) string { return r.Schedule + ":" + r.Step })
	note = l.count(FindingOutdated, len(runs), "run keeps", "runs keep", " the results of outdated steps ("+names(steps)+
		"), so later steps use old data; for the command that repeats them and finishes the run, see: coppice status")
	note.Steps = s.Outlook.Outdated[:min(len(steps), planExamples)]
	note.Expected = len(l.ofRestored(tree.FindingOutdatedInput)) > 0 // those findings name the steps that run, and the repair

	l.count(FindingDismissed, s.Dismissed, "superseded job is kept as dismissed, because its queue has",
		"superseded jobs are kept as dismissed, because their queues have", " a required archive or a floor")
}

// commandOf returns the command of a remedy that needs no quotes.
func commandOf(r tree.Remedy) string { return "coppice " + strings.Join(r.Command(), " ") }

// StalledKeyFinding describes a tree that has been refusing inserts.
func StalledKeyFinding(k tree.StalledKey) tree.Finding {
	return tree.Finding{Code: FindingStalledKey, Count: 1, Text: jobsql.DescribeStalledKey(k) + "; " + jobsql.StalledKeyAdvice}
}

func laterRoundsFinding(r tree.LaterRounds) tree.Finding {
	rounds := fmt.Sprintf("round %d of job %d is", r.First, r.Finalizer)
	if r.Last > r.First {
		rounds = fmt.Sprintf("rounds %d to %d of job %d are", r.First, r.Last, r.Finalizer)
	}
	remedy := tree.Remedy{Action: tree.RemedyRerun, Tree: r.Tree}
	if r.RerunFrom != r.Tree {
		remedy.From = "id:" + r.RerunFrom.String()
	}
	text := fmt.Sprintf("%s not repeated; those children were added without the results that this retry gives round %d; "+
		"if they need these results, rerun the tree once it has ended: %s", rounds, r.First-1, commandOf(remedy))
	return tree.Finding{Code: tree.FindingLaterRounds, Count: 1, Text: text, Remedy: remedy}
}

// addStaleWork names the trees that may complete with stale data. The first few get a note of their own, with their command.
func (l *noteList) addStaleWork() {
	addFirst := func(found []tree.Finding) int {
		const maxNamed = 3
		found = found[:min(len(found), maxNamed)]
		for _, f := range found {
			l.notes = append(l.notes, &Note{Finding: f})
		}
		return len(found)
	}
	named := addFirst(pgdb.Column(l.StalledKeys, StalledKeyFinding))
	l.count(FindingStalledKey, l.TreesWithStalledKeys-named,
		"more stalled tree has refused inserts of its dedup key", "more stalled trees have refused inserts of their dedup keys", "")
	named = addFirst(pgdb.Column(l.LaterRounds, laterRoundsFinding))
	l.count(tree.FindingLaterRounds, l.FinalizersWithLaterRounds-named, "more finalizer has", "more finalizers have", " later rounds that are not repeated")
}

// CountOrphans returns how many entries a plan refuses because an ancestor has ended.
func CountOrphans(p *RestorePlan) (orphans int) {
	for because, n := range p.RefusedBy {
		if because.orphaned() {
			orphans += n
		}
	}
	return orphans
}

func (l *noteList) addCounts() {
	counted := func(word string, n int, noun string) string { // a result counts no trees and parents
		if n == 0 {
			return ""
		}
		return " " + word + " " + human.Plural(n, noun)
	}
	s := l.sideEffects
	only := onlyIf(s.WholeTrees)
	note := l.count(FindingUnselected, l.Unselected, "dead letter that is not selected returns with its tree",
		"dead letters that are not selected return with their trees", "", only...)
	note.Expected = s.OtherFailures == 0 // they were only stopped along with a selected job
	l.count(FindingKept, l.Kept, "of them is", "of them are", " kept as evidence", only...)
	l.count(FindingRejected, l.Rejected, "of them was", "of them were", " rejected and will be asked again", only...)
	if f := l.FailureJobs; f != nil {
		l.add(FindingFailureJobs, f.Jobs, "a cancellation for a missing child starts "+onfailure.Describe(f))
	}
	in := counted("in", l.TreesHeld, "tree")
	l.count(FindingHeld, l.Held, "job"+in+" stays", "jobs"+in+" stay", " held and will not run", "release")
	l.count(FindingLocalRun, s.Local, "job belongs", "jobs belong", " to a local run, which no worker serves; repeat that run's command")
	of := counted("of", l.OrphanParents, "finished parent")
	l.count(FindingOrphans, CountOrphans(l.RestorePlan), "orphan"+of+" is", "orphans"+of+" are", " refused")
	l.count(FindingKeysHeld, l.KeysHeld, "dedup key is held by a newer live job", "dedup keys are held by newer live jobs",
		"; both will run", "skip_superseded")
	l.count(tree.FindingKeysCompleted, l.KeysCompleted, "job would repeat a newer job with its dedup key that has",
		"jobs would repeat newer jobs with their dedup keys that have", " completed", "skip_superseded")
	l.add(FindingKeysShared, l.KeysShared, human.Count(l.KeysShared)+" of these jobs share dedup keys and may run concurrently", "skip_superseded")
	note = l.count(tree.FindingOnceOnly, s.OnceOnly, "once-only job", "once-only jobs", " will be skipped if another job has done the same work")
	note.Expected = true
	note = l.count(FindingFinalizers, l.Stopped+l.Reopened, "finalizer has", "finalizers have", " already started or completed and will run again")
	note.Expected = l.Stopped == 0 // to run them again is the purpose of reopening
	note = l.count(FindingInFlight, l.InFlight-s.MarkedDone, "job", "jobs", " would repeat once-only work that may have happened")
	note.Expected = s.AllowsUndecided
	l.count(FindingAlreadyRerun, l.AlreadyRerun, "tree is superseded by a rerun or a repair; its", "trees are superseded by reruns or repairs; their",
		" work, including once-only effects, may be done twice, except that workers skip a pipeline file's on_failure")
	note = l.count(FindingGivenUp, l.GivenUp, "tree runs although its period was", "trees run although their periods were", " given up")
	note.Restates = l.ofRestored(tree.FindingDecided)
	l.count(FindingBesideFailureJob, l.BesideFailureJob, "tree has a failure job in progress, and does not wait for it",
		"trees have failure jobs in progress, and do not wait for them", "")
	note = l.count(NoteOverlap, l.RunsWaiting, "scheduled run waits for another run, because its schedule allows",
		"scheduled runs wait for other runs, because their schedules allow", " no overlap")
	note.Expected = true
	l.count(FindingGroups, l.Groups, "group has", "groups have", " live jobs that will wait for the delayed jobs")
}

func (l *noteList) addDivided() {
	s := l.sideEffects
	const finalizersWait = "; finalizers wait for the last part"
	l.count(NoteInParts, s.Divided, "large tree returns", "large trees return", " in parts, to keep to the rate"+finalizersWait).Expected = true
	l.count(NoteInParts, s.DividedInCanary, "large tree returns in parts if the canary reaches it",
		"large trees return in parts if the canary reaches them", finalizersWait).Expected = true
	l.count(FindingAtOnce, s.Undivided, "large tree returns", "large trees return",
		" at once, whatever the canary or the rate, because of an undo job, or an optional step that must return with later steps")
}

func (l *noteList) addRefusals() {
	var allow []string // it does not help an entry that only waits for an undecided job
	if slices.ContainsFunc(l.Refused, func(r Refusal) bool { return r.Because == RefusedUndecided && r.Ancestor == r.ID }) {
		allow = []string{allowUndecided}
	}
	for _, reason := range []struct {
		because RefusedBecause
		text    string
		options []string
	}{
		{RefusedOften, fmt.Sprintf("died again after %d retries", MaxRestores), []string{"again"}},
		{RefusedUndone, "a failure job undoes the tree's work, which a retry would not repeat", []string{"allow_undone"}},
		{RefusedUndoing, "the failure job has not finished undoing the tree's work", nil},
		{RefusedUndoFailed, "the undo did not complete, so any part of the tree's work may be left", []string{"allow_undone"}},
		{RefusedRerun, "superseded by a rerun or a repair", nil},
		{RefusedGivenUp, "the period was given up, and runs only if selected by ID", nil},
		{RefusedRelatedRun, "a failure job must not run beside a run of its tree; retry again when that run has ended", nil},
		{RefusedFailureJob, "the tree's failure job was retried, and has not ended", nil},
		{RefusedUndecided, "once-only work may have happened; complete the jobs where it did, and then retry the others", allow},
		{RefusedSuperseded, "a superseded job of the tree has live or reopened descendants", nil},
		{RefusedRequired, "superseded, but left dead, because a cancellation would also end retried jobs of the tree", nil},
		{RefusedInputsGone, "a detached job would lack the results of its dependencies, or its run; without the option detach, the plan shows what works", nil},
		{RefusedKept, "a superseded job of the tree is kept as evidence, and would be cancelled", nil},
		{RefusedUnreadable, "cannot be compared with newer jobs, and may be out of date", nil},
		{RefusedRejected, "rejected, and asked again only if selected by ID or by reason", nil},
		{RefusedWithRejected, "a rejected step of the tree would be asked again", []string{"only"}},
		{RefusedClosing, "an ancestor is being cancelled or stopped", nil},
		{RefusedBusy, "the parent is running a step that must not run twice", nil},
		{RefusedNotDead, "not in the dead-letter queue", nil},
	} {
		n := l.RefusedBy[reason.because]
		l.add(FindingRefused, n, human.Count(n)+" refused: "+reason.text, reason.options...).Because = reason.because
	}
	for _, code := range gate.StopCodes() {
		n := l.RefusedBy[RefusedBecause(code)]
		note := l.add(FindingRefused, n, human.Count(n)+" stopped by the finding "+string(code), "allow "+string(code))
		note.Because = RefusedBecause(code)
	}
}

func (l *noteList) addUncertain() {
	l.count(FindingKeysUnknown, l.KeysUnknown, "job may repeat a newer job with its dedup key", "jobs may repeat newer jobs with their dedup keys",
		": the history is purged or not kept")
	l.count(FindingValuesMissing, l.ValuesMissing, "job has no value to compare with newer jobs, and is",
		"jobs have no value to compare with newer jobs, and are", " retried")
}
