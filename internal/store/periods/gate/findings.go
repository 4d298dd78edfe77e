package gate

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/tree"
)

// findings compares the intent with the facts.
func (c *runCase) findings() []tree.Finding {
	if c.Path.isInPlace() && len(c.running()) == 0 {
		return c.onceOnly()
	}
	c.dropOtherUploads()
	return slices.Concat(c.onceOnly(), c.decided(), c.interrupted(), c.outdatedInputs(), c.unmetNeeds(), c.absentInputs(), c.doneElsewhere(), c.pending(),
		c.paused(), c.changedDefinition())
}

// decided applies rule 4. A step is named once, with its latest decision. A dismissal comes before the cancellation that followed it.
func (c *runCase) decided() (found []tree.Finding) {
	const overrules = "running %s overrules a decision: %v"
	if d, ok := standing.GiveUpOf(c.record); ok {
		c.overruled = append(c.overruled, d)
		found = append(found, c.judge(c.finding(tree.FindingDecided, c.selected(), nil, tree.Remedy{}, overrules, c.name(), d), FactsOf(d.Kind)))
	}
	named := map[string]bool{}
	for _, withholds := range []bool{true, false} {
		for _, r := range slices.Backward(c.runs) {
			for _, d := range r.decisions {
				if d.Withholds() != withholds || !c.mayOverrule(r, d) {
					continue
				}
				steps := c.runningThat(func(step string) bool {
					return !named[step] && d.Covers(step, r.step(step).State) && d.Holds(c.lastStart(step, r))
				})
				for _, step := range steps {
					named[step] = true
				}
				if len(steps) > 0 {
					c.overruled = append(c.overruled, d)
					found = append(found, c.judge(c.finding(tree.FindingDecided, r, steps, inspect(r), overrules, c.name(steps...), d), FactsOf(d.Kind)))
				}
			}
		}
	}
	return found
}

// FactsOf returns the facts of a finding with the code decided.
func FactsOf(kind standing.DecisionKind) Facts {
	return Facts{OnlyCancelled: kind == standing.Cancellation || kind == standing.GiveUp, ByHand: kind == standing.CompletionByHand}
}

// mayOverrule reports whether a decision in a run can concern the intent. A retry restores only dead letters, so it overrules nothing in
// its own tree: the rows that were dismissed stay so. Nor does it overrule the cancellation of an earlier run, which the start of
// its tree has already done. And to cancel a run that has a successor only tidies up.
func (c *runCase) mayOverrule(r *run, d standing.Decision) bool {
	if r.root == c.Tree {
		return !c.Path.isInPlace() && (d.Job == d.Tree || !c.leavesJob(r, d.Job))
	}
	own := c.selected()
	isPast := own.root > r.root && (c.Path.isInPlace() || own.startedAt.Before(d.At))
	return d.Withholds() || (c.isSameWork(r) && !isPast)
}

// interrupted finds the jobs that may have half happened. Like a decision, that counts until the step has started again.
func (c *runCase) interrupted() (found []tree.Finding) {
	for _, r := range c.runs {
		var steps, jobs []string
		for _, i := range r.interrupted {
			if action, ok := c.actions[i.step]; !ok || action != Run {
				continue
			}
			if !c.leavesJob(r, i.job) && !c.lastStart(i.step, r).After(i.at) {
				steps = append(steps, i.step)
				jobs = append(jobs, fmt.Sprintf("job %d (%s)", i.job, i.kind))
			}
		}
		if len(steps) > 0 {
			found = append(found, c.finding(tree.FindingInterrupted, r, pgdb.SortedUnique(steps), inspect(r),
				"work with one attempt runs again, although it was interrupted and may be partly done: %s", list(jobs)))
		}
	}
	return found
}

// inputsThat returns the steps that run with an input that meets a condition, and those inputs.
func (c *runCase) inputsThat(match func(input string) bool) (steps, inputs []string) {
	for _, s := range c.running() {
		matching := slices.DeleteFunc(slices.Clone(s.Inputs), func(input string) bool { return !match(input) })
		if len(matching) > 0 {
			steps = append(steps, s.Name)
			inputs = append(inputs, matching...)
		}
	}
	return steps, pgdb.SortedUnique(inputs)
}

// outdatedInputs finds the steps that would be outdated as soon as they had run. The input is outdated by rule 2, or the selected tree
// has an older result of it than the one that stands.
func (c *runCase) outdatedInputs() (found []tree.Finding) {
	const usesOutdated = "%s would run on outdated work: %s"
	own := c.selected()
	if steps, inputs := c.inputsThat(func(input string) bool { return c.usesOldWork(input) && c.isOutdated(input) }); len(steps) > 0 {
		remedy := c.outdated[inputs[0]]
		if c.isOnce(inputs[0]) && remedy.Action != tree.RemedyAccept { // it has become so since, and no repair repeats it
			remedy = inspect(own)
		}
		found = append(found, c.finding(tree.FindingOutdatedInput, own, steps, remedy, usesOutdated, c.name(steps...), c.name(inputs...)))
	}
	for _, r := range slices.Backward(c.runs) {
		steps, inputs := c.inputsThat(func(input string) bool {
			other := r.step(input)
			if c.isStoppedByOnce(input) { // it passes on the latest result, or none
				return false
			}
			if c.actions[input] == Reuse && own.step(input).foundWorkDone() {
				return other.State == period.Completed && other.EndedAt.After(own.step(input).EndedAt)
			}
			return c.isKept(input) && other.didWork() && other.EndedAt.After(own.step(input).EndedAt)
		})
		if len(steps) > 0 && c.isSameWork(r) {
			found = append(found, c.finding(tree.FindingOutdatedInput, own, steps, inspect(r),
				usesOutdated+", which tree %d has repeated", c.name(steps...), list(inputs), r.root))
			break
		}
	}
	for _, s := range c.running() {
		if needed := c.outdatedNeeds[s.Name]; len(needed) > 0 && len(c.awaited(s.Name)) == 0 {
			found = append(found, c.findingOfNeeds(usesOutdated, s.Name, needed))
		}
	}
	if steps := c.goingOnOutdated(found); len(steps) > 0 {
		found = append(found, c.finding(tree.FindingOutdatedInput, own, steps, c.outdated[steps[0]],
			"%s would go on, although it began on work that has changed since", c.name(steps...)))
	}
	return pgdb.Column(append(found, c.foreseenInputs()...), func(f tree.Finding) tree.Finding { return c.judge(f, Facts{}) })
}

// goingOnOutdated returns the outdated steps that keep what they have done, unless a finding names them already. Suppose that half of the rows
// had read Monday's orders when the others failed, and that the orders were then loaded again. A retry would add up old and new rows.
func (c *runCase) goingOnOutdated(found []tree.Finding) (steps []string) {
	for _, s := range c.running() {
		isNamed := slices.ContainsFunc(found, func(f tree.Finding) bool { return slices.Contains(f.Steps, c.ownStep(s.Name)) })
		if c.isOutdated(s.Name) && c.resumes(s) && !isNamed {
			steps = append(steps, s.Name)
		}
	}
	return steps
}

// resumes reports whether a step goes on with work that it has begun, instead of starting over.
func (c *runCase) resumes(s Step) bool {
	switch was := c.selected().step(s.Name); {
	case c.Path == unpause: // a step that had not begun would have been blocked again, and is then not outdated
		return true
	case c.Path.isInPlace():
		return was.State == period.Stalled || was.Children > 0
	default:
		return s.Resumes
	}
}

// foreseenInputs finds the steps that would be outdated once the earlier requests have had their turn. The remedy is to wait for those.
func (c *runCase) foreseenInputs() (found []tree.Finding) {
	const usesForeseen = "%s would run on work that a requested repeat is about to outdate: %s"
	if steps, inputs := c.inputsThat(func(input string) bool { return c.usesOldWork(input) && c.foreseen[input] }); len(steps) > 0 {
		found = append(found, c.finding(tree.FindingOutdatedInput, c.selected(), steps, tree.Remedy{}, usesForeseen, c.name(steps...), c.name(inputs...)))
	}
	for _, s := range c.running() {
		if needed := c.foreseenNeeds[s.Name]; len(needed) > 0 && len(c.outdatedNeeds[s.Name]) == 0 {
			found = append(found, c.findingOfNeeds(usesForeseen, s.Name, needed))
		}
	}
	return found
}

// isKept reports whether a completed step stays as it is in the selected tree.
func (c *runCase) isKept(step string) bool {
	return c.actions[step] == Reuse && c.selected().step(step).State == period.Completed
}

func (c *runCase) usesOldWork(step string) bool {
	foundDone := c.actions[step] == Reuse && c.selected().step(step).foundWorkDone()
	return c.isKept(step) || c.actions[step] == ReuseLatest || foundDone || c.isStoppedByOnce(step)
}

func (c *runCase) isOutdated(step string) bool {
	_, ok := c.outdated[step]
	return ok
}

// unmetNeeds finds the steps that would not run on outdated work, but wait until somebody attends to it.
func (c *runCase) unmetNeeds() (found []tree.Finding) {
	for _, s := range c.running() {
		if needed := c.awaited(s.Name); len(needed) > 0 {
			found = append(found, c.findingOfNeeds("%s would wait, because it needs outdated work whose repair did not finish: %s", s.Name, needed))
		}
	}
	return found
}

// awaited returns the outdated work for which a step would wait. A waiver may lift just that need. And a step that goes on after some
// of its rows have completed is not blocked again. The record of a stalled step does not tell whether any have.
func (c *runCase) awaited(step string) []outdatedNeed {
	was := c.selected().step(step)
	isWaived := c.Path == Waive && !c.leavesJob(c.selected(), was.Job)
	hasBegun := c.Path.isInPlace() && (was.State == period.Stalled || was.Children > was.FailedChildren)
	if isWaived || hasBegun {
		return nil
	}
	return pgdb.Without(c.outdatedNeeds[step], func(n outdatedNeed) bool { return !n.unmet })
}

// findingOfNeeds returns a finding whose format takes a step, and then what it needs.
func (c *runCase) findingOfNeeds(format, step string, needed []outdatedNeed) tree.Finding {
	refs := pgdb.Column(needed, func(n outdatedNeed) tree.StepRef { return n.StepRef })
	f := c.finding(tree.FindingOutdatedInput, c.selected(), []string{step}, needed[0].repair,
		format, c.name(step), list(pgdb.Column(refs, tree.StepRef.String)))
	f.Steps = append(f.Steps, refs...)
	return f
}

// doneElsewhere finds the steps that another run has completed. Whoever selects a tree asks to repeat its work, and that of the runs
// which it replaced. So the same work counts only if it completed after that tree began. A trigger or an insert selects no tree.
func (c *runCase) doneElsewhere() (found []tree.Finding) {
	own := c.selected()
	named := map[bool]map[string]bool{true: {}, false: {}} // by whether it is certain
	for _, r := range slices.Backward(c.runs) {
		isSame := c.isSameWork(r)
		steps := c.runningThat(func(step string) bool {
			s := r.step(step)
			isKnown := isSame && (s.EndedAt.Before(own.startedAt) || own.step(step).StartedAt.After(s.EndedAt))
			return s.didWork() && !isKnown && !named[isSame][step]
		})
		if r == own || len(steps) == 0 {
			continue
		}
		for _, step := range steps {
			named[isSame][step] = true
		}
		text := "this repeats %s, which tree %d has completed"
		if !isSame {
			text = "this may repeat %s, which tree %d has completed " + c.difference(r)
		}
		if c.Period.Kind == "" && c.Tree == 0 && !r.maybeSame {
			text += "; the new run does not replace that one, so what was built on the period is not repeated"
		}
		cameEarly := c.record.State == period.Skipped // its tick was lost, and no run has made up for that
		facts := Facts{SameWork: isSame && !cameEarly}
		found = append(found, c.judge(c.finding(tree.FindingDoneElsewhere, r, steps, inspect(r), text, c.name(steps...), r.root), facts))
	}
	return found
}

// difference says why a run only may be the intent's work.
func (c *runCase) difference(r *run) string {
	if r.upload || c.selected().upload {
		return "in a separate run"
	}
	if c.schedule.cron != nil {
		second, _ := c.schedule.calendar().Parse(c.Period.Value)
		second.Position = 1
		if _, exists := c.schedule.calendar().TickOf(second.Key); exists {
			return "with other params or for another tick"
		}
	}
	return "with other params"
}

// pending finds the other unfinished runs of the period (rule 3). A stalled run that has been superseded will not go on by itself.
func (c *runCase) pending() (found []tree.Finding) {
	for _, r := range c.runs {
		isOwn := r.root == c.Tree
		facts := Facts{SameWork: c.isSameWork(r), TakesTurn: c.TakesTurn || c.waitsFor(r)}
		switch {
		case isOwn && (c.Replaces || c.Path.isInPlace()):
		case c.Replaces && c.Tree == 0:
		case r.state == period.Running:
			text := "%s already has an unfinished run, tree %d"
			if !c.isSameWork(r) {
				text = "%s has an unfinished run, tree %d, which may do the same work"
			}
			found = append(found, c.judge(c.finding(tree.FindingPending, r, nil, inspect(r), text, c.name(), r.root), facts))
		case r.state == period.Stalled && !isOwn && r.root == c.record.Root:
			found = append(found, c.judge(c.finding(tree.FindingPending, r, nil, tree.Remedy{Action: tree.RemedyRetry, Tree: r.root},
				"%s already has an unfinished run, tree %d, which is stalled", c.name(), r.root), facts))
		}
	}
	for _, w := range c.requests {
		by := "a " + string(w.Source)
		switch {
		case c.Turn != nil, w.Source == standing.PendingRun, w.Source == standing.PendingBackfill && c.Path == Backfill: // a schedule has one backfill
			continue
		case w.Bulk != 0:
			by = fmt.Sprintf("bulk operation %d", w.Bulk)
		}
		f := c.finding(tree.FindingPending, &run{}, nil, tree.Remedy{}, "%s is already waiting to run %s", by, c.name())
		sharesWork := c.Path == Downstream && w.Source == standing.PendingDownstream // a repair passes over what another has repeated
		found = append(found, c.judge(f, Facts{SameWork: !c.onlyMayBePeriod(), TakesTurn: c.TakesTurn || sharesWork}))
	}
	return found
}

// waitsFor reports whether the overlap policy holds the intent's run back until another has ended. A run that only waits for needs has
// given up its turn, and an inserted one never had any. The scheduler says that of a trigger, whose caller can choose the policy.
func (c *runCase) waitsFor(r *run) bool {
	if c.Path == Trigger || c.Path == Insert || c.schedule.overlaps || r.inserted {
		return false
	}
	if r.state == period.Stalled {
		return !c.schedule.continues
	}
	return !slices.ContainsFunc(c.requests, func(w standing.PendingWork) bool { return w.Tree == r.root && w.Idle })
}

// paused finds a pause, which only keeps ticks from starting. A schedule that has paused itself after a failure is waiting for just such a retry.
func (c *runCase) paused() []tree.Finding {
	if !c.schedule.paused || (c.schedule.pausedBy == "coppice" && c.Path.isInPlace()) {
		return nil
	}
	return []tree.Finding{c.judge(tree.Finding{
		Code: tree.FindingPaused, Steps: []tree.StepRef{{Schedule: c.Schedule}},
		Text:   fmt.Sprintf("this starts work in schedule %s, which %s has paused", c.Schedule, cmp.Or(clip.String(c.schedule.pausedBy, 100), "an operator")),
		Remedy: tree.Remedy{Action: tree.RemedyResume, Schedule: c.Schedule},
	}, Facts{})}
}

// maxRecordedSteps is how many steps of a run have records.
const maxRecordedSteps = 1000

// mayDiffer reports whether the intent runs an old tree that can be compared with a newer definition.
func (c *runCase) mayDiffer() bool {
	return !c.FromDefinition && c.Tree != 0 && c.schedule.changed && len(c.Steps) < maxRecordedSteps
}

// changedDefinition compares an old tree with the definition, which it does not follow.
func (c *runCase) changedDefinition() []tree.Finding {
	if !c.mayDiffer() {
		return nil
	}
	var added, rewired []string
	defined := inputsByName(c.schedule.steps)
	old := inputsByName(c.Steps)
	for _, s := range c.schedule.steps {
		if action, ok := c.actions[s.Name]; !ok {
			added = append(added, s.Name)
		} else if action == Run && (!hasSameInputs(s.Name, old, defined) || slices.Contains(c.gainedNeeds, s.Name)) {
			rewired = append(rewired, s.Name)
		}
	}
	removed := c.runningThat(func(step string) bool {
		_, ok := defined[step]
		return !ok && step != ""
	})
	var changes []string
	note := func(text string, steps []string) {
		if len(steps) > 0 {
			changes = append(changes, text+list(steps))
		}
	}
	note("it lacks ", added)
	note("it still has ", removed)
	inner := c.innerLackingInputs()
	innerNames := pgdb.Column(inner, innerStep.String)
	note("it has other dependencies for ", slices.Concat(rewired, innerNames))
	rewired = c.runningThat(func(step string) bool {
		return slices.Contains(rewired, step) || slices.ContainsFunc(inner, func(s innerStep) bool { return s.outer == step })
	})
	if len(changes) == 0 {
		return nil
	}
	var remedy tree.Remedy
	if c.Period.Kind != "" {
		remedy = tree.Remedy{Action: tree.RemedyBackfill, Schedule: c.Schedule, Periods: []string{c.Period.Value}, Rerun: true}
	}
	f := c.finding(tree.FindingChangedDefinition, c.selected(), slices.Concat(added, removed, rewired), remedy,
		"tree %d differs from the current definition of %s: %s", c.Tree, c.Schedule, strings.Join(changes, "; "))
	lacking := c.runningThat(func(step string) bool {
		return slices.Contains(c.gainedNeeds, step) || c.lacksInput(step, old, defined)
	})
	lacking = append(lacking, innerNames...)
	if len(lacking) > 0 {
		f.Text += "; so " + list(lacking) + " would run without an approval or an input that is now required"
		i := slices.IndexFunc(added, func(step string) bool { return allBefore(lacking[0], defined)[step] })
		if i >= 0 && c.Period.Kind != "" && c.Path == Retry { // this keeps the completed steps
			f.Remedy = tree.Remedy{Action: tree.RemedyRerun, Tree: c.Tree, From: "key:" + added[i], Downstream: true}
		}
	}
	return []tree.Finding{c.judge(f, Facts{LacksInput: len(lacking) > 0})}
}

// lacksInput reports whether the definition gives a step a dependency that it does not have in the old tree, or a new approval anywhere
// before it. The file says that the steps after an optional one can do without it.
func (c *runCase) lacksInput(step string, old, defined map[string][]string) bool {
	for input := range allBefore(step, defined) {
		isRequired := c.schedule.signals[input] || (slices.Contains(defined[step], input) && !c.schedule.optional[input])
		has := slices.Contains(old[step], input) || (c.schedule.signals[input] && allBefore(step, old)[input])
		if isRequired && !has {
			return true
		}
	}
	return false
}

// allBefore returns the steps that one depends on, directly or not.
func allBefore(step string, inputs map[string][]string) map[string]bool {
	found := map[string]bool{}
	for next := slices.Clone(inputs[step]); len(next) > 0; next = next[1:] {
		if !found[next[0]] {
			found[next[0]] = true
			next = append(next, inputs[next[0]]...)
		}
	}
	return found
}

func inputsByName(steps []Step) map[string][]string {
	inputs := map[string][]string{}
	for _, s := range steps {
		inputs[s.Name] = s.Inputs
	}
	return inputs
}

// hasSameInputs reports whether a step has the dependencies that are defined. A skipped step passes its own on, so the old tree may also
// name those that the definition implies.
func hasSameInputs(step string, old, defined map[string][]string) bool {
	if slices.ContainsFunc(defined[step], func(input string) bool { return !slices.Contains(old[step], input) }) {
		return false
	}
	if len(old[step]) == len(defined[step]) {
		return true
	}
	implied := allBefore(step, defined)
	return !slices.ContainsFunc(old[step], func(input string) bool { return !implied[input] })
}

// finding returns a finding about some steps of a run, or with none about all of it.
func (c *runCase) finding(code tree.FindingCode, r *run, steps []string, remedy tree.Remedy, format string, args ...any) tree.Finding {
	if len(steps) == 0 {
		steps = []string{""}
	}
	refs := pgdb.Column(steps, func(step string) tree.StepRef {
		return tree.StepRef{Schedule: c.Schedule, Period: c.Period.Value, Step: step, Job: r.step(step).Job, Tree: r.root}
	})
	return tree.Finding{Code: code, Steps: refs, Text: fmt.Sprintf(format, args...), Remedy: remedy}
}

// name returns a text such as "report:build, mail for 2026-03-02".
func (c *runCase) name(steps ...string) string {
	steps = slices.DeleteFunc(slices.Clone(steps), func(step string) bool { return step == "" })
	return tree.StepRef{Schedule: c.Schedule, Period: c.Period.Value, Step: list(steps)}.String()
}

func list(names []string) string {
	const maxNamed = 10
	if more := len(names) - maxNamed; more > 0 {
		return fmt.Sprintf("%s, and %d more", strings.Join(names[:maxNamed], ", "), more)
	}
	return strings.Join(names, ", ")
}

// inspect suggests a look at a run's tree, while there is one.
func inspect(r *run) tree.Remedy {
	if r.expired {
		return tree.Remedy{}
	}
	return tree.Remedy{Action: tree.RemedyInspect, Tree: r.root}
}
