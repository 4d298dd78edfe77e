package rerun

import (
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/tree"
)

// action is what a rerun does with a job. Each does more than the one before.
type action uint8

const (
	omit   action = iota // a job that runs again will recreate it
	reuse                // it is copied to the history
	resume               // it waits for those of its children that run again, and then finalizes
	repeat               // it starts as it was inserted
)

// successor is a job's counterpart in the new tree.
type successor struct {
	id         tree.ID
	key        *string // nil: that of the job
	after      string  // its dependencies, as metadata has them; "": those of the job
	openMillis int64   // 0: it is sealed
	round      int32   // in which it will run
	removed    int32
	action     action
	lacks      Gaps

	blocked, keepsCheckpoint bool
	startsAsFinalizer        bool
	keepsResults             bool // it is repeated, but reuses children that an operator completed
	unrequested              bool // it runs only because it did not complete
}

func (j *job) runs() bool { return j.next.action >= resume }

// decide sets the successor of each job, from the root down. It settles in which round a parent starts and which children it then has,
// and leaves the choice among those to [Plan].
func decide(jobs []*job, from *job, fansOut map[string]bool) error {
	towards := map[*job]*job{} // for each ancestor of from, its child on the way there
	for j := from; j.parent != nil; j = j.parent {
		towards[j.parent] = j
	}
	jobs[0].next.action = continuing(jobs[0], from)
	for _, j := range jobs {
		err := j.checkSkip()
		if err != nil {
			return err
		}
		switch j.next.action {
		case omit:
		case reuse:
			for _, c := range j.children {
				c.next.action = reuse
			}
		case resume:
			err = j.resume(towards[j], from)
		case repeat:
			err = j.repeat(towards[j], fansOut, jobs[0].hasUndo)
		}
		if err != nil {
			return err
		}
		if j.mustNotRun() && j.next.action != reuse && !j.skipKeepsDismissal() {
			return j.needsDismissed()
		}
	}
	return nil
}

func (j *job) needsDismissed() error {
	if j.next.action == omit {
		return Refuse(deadletter.RefusedDismissed,
			"%v is dismissed, and a repeated job would add it again; start from a later job, or insert the tree again", j)
	}
	remedy := "to run it after all, insert the tree again"
	canBeSkipped := j.Key != "" && !j.needsSignal && !j.isStage()
	if canBeSkipped && j.skippedWith == nil {
		remedy += "; the option skip goes on without it"
	}
	return Refuse(deadletter.RefusedDismissed, "%v is dismissed, and the rerun cannot do without it; %s", j, remedy)
}

// continuing returns the action for a job that must run, although its inputs are unchanged.
func continuing(j, from *job) action {
	if j == from || j.round == 0 || !j.sealed { // it was blocked, or had not got all its children
		return repeat
	}
	return resume
}

// startedAsFinalizer reports whether the job was inserted as a finalizer, and whether that is known.
func (j *job) startedAsFinalizer() (finalizer, known bool) {
	switch {
	case j.round == 0, j.fannedOut:
		return false, true
	case j.hasInputs:
		return j.openMillis >= 0, true
	case j.neverRan, j.Kind == tree.GroupKind, j.Kind == tree.SignalKind, j.isStage(),
		slices.ContainsFunc(j.children, func(c *job) bool { return c.parentRound == 0 }):
		return true, true
	}
	return false, j.hasCheckpoint && j.round == 1 || j.isPipeline()
}

// isPipeline reports whether the job is a pipeline's run, as jobsql.IsBegunRun does. Its checkpoint never changes.
func (j *job) isPipeline() bool {
	return slices.ContainsFunc(j.children, (*job).isStage)
}

func (j *job) isStage() bool {
	return j.parent != nil && j.parent.mayListStages && j.Kind == j.parent.Kind+"."+j.Key
}

// repeat decides about a job that starts over, and its children. via is as for resume.
func (j *job) repeat(via *job, fansOut map[string]bool, treeHasUndo bool) error {
	finalizer, known := j.startedAsFinalizer()
	if !known {
		fans, given := fansOut[j.Kind]
		if !given {
			return refuse("it is not recorded whether %v fanned out or was inserted as a parent, as by an import; "+
				"the option fans-out says which: %s=true or %[2]s=false", j, j.Kind)
		}
		finalizer = !fans
	}
	j.next.blocked = j.parent != nil && (j.hasInputs || j.parent.next.blocked)
	if !finalizer {
		return nil
	}
	j.next.round, j.next.startsAsFinalizer = 1, true
	switch {
	case j.Kind == tree.SignalKind:
		j.open(tree.MaxDuration.Milliseconds())
		return nil
	case j.hasProducer():
		j.repeatProducer()
		return nil
	case !j.sealed && j.round == 1 && j.openMillis != 0:
		return refuse("%v was never sealed, so it may lack children; insert the tree again", j)
	case j.missing() > 0:
		return j.incomplete()
	}
	extent := AllButByHand
	if treeHasUndo || j.next.blocked {
		extent = All
	}
	children, decisions := j.planChildren(extent, via)
	for i, c := range children {
		c.next.action = repeat
		if decisions[i].Why == "" {
			c.next.action = reuse
			j.next.keepsResults = j.next.keepsResults || c.hasResult()
		}
	}
	return nil
}

// open leaves the successor open for as long as the job was, or else for the given time.
func (j *job) open(millis int64) {
	j.next.openMillis = millis
	if j.openMillis > 0 {
		j.next.openMillis = j.openMillis
	}
}

// hasProducer reports whether the job's first child adds the others, and seals it.
func (j *job) hasProducer() bool { return len(j.children) > 0 && j.children[0].producer }

func (j *job) repeatProducer() {
	j.open(tree.DefaultSealBy.Milliseconds())
	j.children[0].next.action = repeat
}

func (j *job) missing() int32 { return max(j.counted-int32(len(j.children)), 0) }

func (j *job) incomplete() error {
	return refuse("%v lacks %d of its %d children (purged, deleted, detached, or no history was kept); insert the tree again",
		j, j.missing(), j.counted)
}

// resume decides about a job that finalizes again, and its children. via is its child on the way to from, or nil.
func (j *job) resume(via, from *job) error {
	j.next.round, j.next.keepsCheckpoint = j.round, true
	if via != nil && !j.isPaged { // a page does not depend on the results of the one before
		j.next.round = max(via.parentRound, 1)
	}
	rewinds := j.next.round < j.round
	if rewinds && j.hasCheckpoint && !j.isPipeline() {
		if finalizer, _ := j.startedAsFinalizer(); !finalizer || j.next.round > 1 {
			return refuse("%v belongs to round %d of %v, which stores only the checkpoint of round %d; rerun from job %d instead, in this tree alone",
				via, j.next.round, j, j.round, j.ID)
		}
		j.next.keepsCheckpoint = false
	}
	switch {
	case j.hasProducer() && (j.children[0] == via || j.children[0].state != tree.Completed):
		j.repeatProducer()
		return nil
	case j.missing() > j.removed, j.missing() > 0 && (rewinds || j.state != tree.Completed):
		return j.incomplete()
	}
	j.next.removed = j.missing() // it has already run without these
	return j.selectChildren(via, from)
}

// selectChildren decides about the children of a job that resumes.
func (j *job) selectChildren(via, from *job) error {
	children, decisions := j.planChildren(FromStarts, via)
	stored := map[string]bool{}
	for _, c := range children {
		stored[c.Key] = true
	}
	for i, c := range children {
		switch d := decisions[i]; {
		case d.Why == "":
			c.next.action = reuse
			continue
		case d.Restarts:
			c.next.action = repeat
		default:
			c.next.action = continuing(c, from)
		}
		c.next.unrequested = c != via && !c.hasResult()
		isOnlyRetried := c.optional && c.state == tree.Dead && decisions[i].Why == WhyUnfinished
		if n := slices.IndexFunc(c.after, func(key string) bool { return !stored[key] }); n >= 0 && !isOnlyRetried {
			return refuse("%v depends on %q, which is no longer stored; insert the tree again", c, c.after[n])
		}
	}
	return nil
}

// planChildren calls the planner for the children that the job has in the round in which it starts.
func (j *job) planChildren(extent Extent, via *job) ([]*job, []Decision) {
	children := pgdb.Without(j.children, func(c *job) bool { return c.parentRound > j.next.round })
	steps := pgdb.Column(children, func(c *job) Step {
		s := Step{
			Name: c.Key, After: c.after, End: c.end, Optional: c.optional, Essential: c.producer || c.Kind == tree.SignalKind,
			HasChildren: len(c.children) > 0, Unstarted: c.wasBlocked, Finalized: max(c.parentRound, 1) < j.round,
			Continues: !c.requested, Skip: c.skippedWith != nil, Conditions: c.conditions, ByOperator: c.skippedByOperator, NeedsSignal: c.needsSignal,
			Stays: c.stays,
		}
		if c.state.Live() {
			s.End = endstate.Live
		}
		if c == via || c.requested {
			s.Start = WhySelected
		}
		return s
	})
	decisions, _ := Plan(Parent{Steps: steps, Extent: extent, Completed: j.state == tree.Completed, RequiresChildren: j.requiresChildren})
	for i, c := range children {
		c.next.lacks = decisions[i].Lacks
	}
	return children, decisions
}
