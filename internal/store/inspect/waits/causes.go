package waits

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/standing"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// The values of [tree.NeedCause.Because].
const (
	becauseReleasing   = "releasing"
	becauseRunning     = "running"
	becauseQueued      = "queued"
	becauseNotDue      = "not_due"
	becauseRepeat      = "repeat"
	becauseHidden      = "hidden"
	becauseNoScheduler = "no_scheduler"
	becauseNoWorker    = "no_worker"
	becauseSignal      = "signal"
	becausePausedQueue = "paused_queue"
	becausePaused      = "paused"
	becauseHeld        = "held"
	becauseMissing     = "missing"
	becauseDead        = "dead"

	becausePausedTick      = "paused_tick"
	becauseOutdated        = "outdated"
	becauseCancelled       = "cancelled"
	becauseDismissed       = "dismissed"
	becauseGivenUp         = "given_up"
	becauseNoPeriod        = "no_period"
	becauseUnknownStep     = "unknown_step"
	becauseRemoved         = "removed"
	becauseUnknownSchedule = "unknown_schedule"
	becauseCycle           = "cycle"
)

// noPeriod selects, in a waiver, the needs for which their schedule has no period.
const noPeriod = "none"

// cause says why a node does not go on.
type cause struct {
	standing.Advice // resolves it, or says more

	because     string
	fact        string // follows the node's name in a sentence
	wholePeriod bool   // it concerns every step of the period
	canRun      bool   // the advice does the work without repeating any, and nobody has given it up
	pilesUp     bool   // the wait passes by itself, but only after further runs have joined it
	cycle       link   // closes the cycle
}

// urgency is higher for the causes that need an operator more, and lowest for none.
func (c cause) urgency() int {
	return slices.Index([]string{
		becauseReleasing, becauseRunning, becauseQueued, becauseNotDue, becauseRepeat, becauseHidden, becauseNoScheduler, becauseNoWorker,
		becauseSignal, becausePausedQueue, becausePaused, becauseHeld, becauseMissing, becauseDead,
		becausePausedTick, becauseOutdated, becauseCancelled, becauseDismissed, becauseGivenUp, becauseNoPeriod, becauseUnknownStep, becauseRemoved,
		becauseUnknownSchedule, becauseCycle,
	}, c.because)
}

func (c cause) atLeast(because string) bool { return c.urgency() >= cause{because: because}.urgency() }

func (c cause) never() bool { return c.atLeast(becausePausedTick) }

func ofStep(because, fact string, command ...string) cause {
	return cause{because: because, fact: fact, Advice: standing.Advice{Args: command}}
}

func ofPeriod(because, fact string, command ...string) cause {
	c := ofStep(because, fact, command...)
	c.wholePeriod = true
	return c
}

func (c cause) with(advice standing.Advice) cause {
	c.Advice = advice
	return c
}

// runnable returns the cause of a period that a plain backfill or trigger would run.
func (u *unmetRow) runnable(because, fact string) cause {
	return cause{because: because, fact: fact, Advice: u.start(false), wholePeriod: true, canRun: true}
}

func (u *unmetRow) resume() standing.Advice {
	return standing.Advice{Remedy: tree.Remedy{Action: tree.RemedyResume, Schedule: u.Schedule}}
}

// describe explains a job that waits for no other node.
func (j *jobRow) describe() cause {
	id := j.leaf.String()
	retry := standing.Advice{Remedy: tree.Remedy{Action: tree.RemedyRetry, Jobs: []tree.ID{j.leaf}}}
	switch {
	case j.state == tree.Dead && j.givenUp:
		return ofPeriod(becauseGivenUp, "has failed and was given up").with(retry)
	case j.state == tree.Dead:
		return ofStep(becauseDead, "has failed").with(retry)
	case j.state == tree.Running:
		return ofStep(becauseRunning, "is running", "job", "show", id)
	case j.held && j.awaitsTurn:
		return ofStep(becauseQueued, "waits for another run of its schedule to end", "schedule", "show", j.Schedule)
	case j.held:
		return ofStep(becauseHeld, "is on hold", "tree", "release", j.Tree.String())
	case j.waits:
		return ofStep(becauseReleasing, "has all its needs, and waits for a scheduler to release it", "schedule", "run", "--once")
	case j.signal != "" && !j.blocked:
		return ofStep(becauseSignal, "waits for the signal "+j.signal, "signal", "send", id, j.signal)
	case j.paused:
		return ofStep(becausePausedQueue, "is in the paused queue "+j.leafQueue, "queue", "resume", j.leafQueue)
	case j.lacksWorkers:
		return ofStep(becauseNoWorker, "has no worker in queue "+j.leafQueue, "job", "explain", id)
	}
	return ofStep(becauseQueued, "is waiting to run", "job", "explain", id)
}

// describe explains a need that has no job in the graph. In a partial graph, it may have one all the same.
func (u *unmetRow) describe(partial bool) cause {
	state := u.stepState
	if u.Job == u.Tree {
		state = u.state
	}
	switch {
	case u.queues == nil:
		return ofPeriod(becauseUnknownSchedule, "is not a schedule", "schedule", "list")
	case u.request.Source != "":
		return u.describeRequest()
	case state == "pending" || state == "running":
		return ofStep(becauseRunning, "has not ended", "job", "explain", u.Job.String())
	case (state == "dead" || state == "stalled") && (partial || cluster.NumberOf(u.Job) != cluster.NumberOf(tree.ID(u.waiting[0]))):
		return ofStep(becauseDead, "has failed", "tree", "show", u.Tree.String())
	case u.removed:
		return ofPeriod(becauseRemoved, "cannot run, because its program no longer declares the schedule", "schedule", "show", u.Schedule)
	case u.tick == nil:
		return ofPeriod(becauseNoPeriod, "cannot meet a need: "+u.problem, "schedule", "show", u.Schedule)
	case !u.declared:
		return ofStep(becauseUnknownStep, "is not a step of that schedule", "schedule", "show", u.Schedule)
	case u.state == "queued" && u.paused:
		return ofPeriod(becausePaused, "cannot start while its schedule is paused").with(u.resume())
	case u.state == "queued":
		return ofPeriod(becauseQueued, "waits for an earlier run to end", "schedule", "show", u.Schedule)
	case state == "dismissed":
		return ofStep(becauseDismissed, "was dismissed")
	case u.run.HasDismissed && u.state == "cancelled": // which a backfill would leave out
		return ofPeriod(becauseDismissed, "was cancelled, and has a dismissed job")
	case u.givenUp:
		return ofPeriod(becauseGivenUp, "was given up").with(u.start(u.Tree != 0 && u.state != "cancelled"))
	case u.Tree == 0:
		return u.describeUnstarted()
	}
	return u.describeEnded()
}

// describeRequest explains a need whose work has been asked for, and has no tree yet.
func (u *unmetRow) describeRequest() cause {
	bulk := strconv.FormatInt(u.request.Bulk, 10)
	switch {
	case u.request.Source == standing.PendingBulkRerun && u.request.Paused: // a paused downstream repair is reported with what it leaves outdated
		return ofStep(becausePaused, "is to be repeated by bulk operation "+bulk+", which is paused", "bulk", "resume", bulk)
	case u.request.Bulk != 0:
		return ofStep(becauseRepeat, "is to be repeated by a bulk operation", "bulk", "show", bulk)
	case u.request.Paused:
		return ofPeriod(becausePaused, "is to be run by a backfill, which is paused with its schedule").with(u.resume())
	case u.Tree == 0:
		return ofPeriod(becauseQueued, "has not run, and a "+string(u.request.Source)+" is in progress", "schedule", "show", u.Schedule)
	}
	return ofStep(becauseRepeat, "is to be repeated by a "+string(u.request.Source), "schedule", "show", u.Schedule)
}

// describeEnded explains a need that the run of its period has not met, and will not meet.
func (u *unmetRow) describeEnded() cause {
	detour := u.run.Detour(u.Tree, true)
	switch {
	case u.outdatedBy == hiddenRef(), u.outdatedBy.Schedule != "" && detour.Reason != "":
		return ofStep(becauseOutdated, "is outdated").with(detour.Adapt(standing.RepairFrom(u.Schedule, u.Period)))
	case u.outdatedBy.Schedule != "":
		repair := standing.RepairFrom(u.outdatedBy.Schedule, u.outdatedBy.Period)
		return ofStep(becauseOutdated, "was built on an old run of "+u.outdatedBy.String()).with(standing.Advice{Remedy: repair})
	case u.state == "ended":
		return ofPeriod(becauseNoPeriod, "has no recorded outcome").with(u.start(true))
	case u.Job == 0:
		return ofStep(becauseUnknownStep, "is not a step of that period's run").with(u.start(true))
	case u.run.UndoFailed, u.run.DeadUndo != 0:
		return ofPeriod(becauseCancelled, "was to be undone, but "+detour.Reason).with(detour.Instead)
	case u.run.Undone:
		return u.runnable(becauseCancelled, "was undone")
	case u.state == "cancelled":
		return u.runnable(becauseCancelled, "was cancelled")
	}
	return ofStep(becauseCancelled, "was cancelled or deleted").with(u.start(true))
}

// describeUnstarted explains a period without a run.
func (u *unmetRow) describeUnstarted() cause {
	show := []string{"schedule", "show", u.Schedule}
	switch {
	case u.requiredParam != "": // every run then has other params than its period
		waiver := tree.Remedy{Action: tree.RemedyWaive, Schedule: u.Schedule, Periods: []string{u.Period}}
		return ofPeriod(becauseSignal, "cannot meet a need while its param "+u.requiredParam+" has no default").with(standing.Advice{Remedy: waiver})
	case u.manual:
		return ofPeriod(becauseSignal, "waits for a trigger").with(u.start(false))
	case u.backfilling:
		return ofPeriod(becauseQueued, "has not run, and a backfill is in progress", show...)
	case u.reason == "paused" || (u.state == "" && !u.handled && u.paused && u.due):
		return u.runnable(becausePausedTick, "was skipped during a pause")
	case u.state != "":
		return ofPeriod(becauseMissing, "is missing").with(u.start(false))
	case u.handled && u.neverRan:
		return u.runnable(becauseNoPeriod, "has not run")
	case u.handled:
		return ofPeriod(becauseNoPeriod, "has not run, or its record has expired").with(u.start(true))
	case u.paused:
		return ofPeriod(becausePaused, "cannot start while its schedule is paused").with(u.resume())
	case u.outlasts:
		c := ofPeriod(becauseNotDue, "is not due until "+human.Time(u.tick), show...)
		c.pilesUp = true
		return c
	case !u.due:
		return ofPeriod(becauseNotDue, "is not due until "+human.Time(u.tick), show...)
	case u.overdue:
		return ofPeriod(becauseNoScheduler, "is overdue, because no scheduler has started it", show...)
	}
	return ofPeriod(becauseQueued, "is due, and has not started", show...)
}

// start returns the advice to run the period.
func (u *unmetRow) start(again bool) standing.Advice {
	if u.manual {
		return standing.Advice{Args: []string{"schedule", "trigger", u.Schedule, "--param", u.param + "=" + u.Period}}
	}
	return standing.Advice{Remedy: tree.Remedy{Action: tree.RemedyBackfill, Schedule: u.Schedule, Periods: []string{u.Period}, Rerun: again}}
}

// waiver returns the action that waives the node's need in the given periods, if it can never be met.
func (n *node) waiver(periods ...string) tree.Remedy {
	if !n.cause.never() {
		return tree.Remedy{}
	}
	waiver := tree.Remedy{Action: tree.RemedyWaive}
	needed := n
	if n.cause.because == becauseCycle {
		var waiting *node
		waiting, needed = n.needInCycle()
		waiver.Jobs = []tree.ID{waiting.Job}
		periods = []string{needed.Period}
	}
	waiver.Schedule = needed.Schedule
	if !n.cause.wholePeriod {
		waiver.Step = needed.Step
	}
	if n.cause.because != becauseUnknownSchedule {
		waiver.Periods = pgdb.Column(periods, func(name string) string { return cmp.Or(name, noPeriod) })
	}
	return waiver
}

// remedies lists those of some actions that are set, each kind once.
func remedies(all ...tree.Remedy) []tree.Remedy {
	all = pgdb.Without(all, func(r tree.Remedy) bool { return r.Action == "" })
	return slices.CompactFunc(all, func(a, b tree.Remedy) bool { return a.Action == b.Action })
}

// needInCycle returns the ends of a need on the node's cycle. The waits within a run cannot be waived.
func (n *node) needInCycle() (waiting, needed *node) {
	if !n.cause.cycle.need {
		for from := n.cause.cycle.node; from.next != nil; from = from.next {
			if slices.Contains(from.waitsFor, link{from.next, true}) {
				return from, from.next
			}
		}
	}
	return n, n.cause.cycle.node
}

// causeRef names a node as a cause, with the job that decides.
func (n *node) causeRef() tree.StepRef {
	ref := n.StepRef
	if n.job != nil {
		ref.Job = n.job.leaf
	}
	return ref
}

// firstCause describes why a node waits, or returns nil if no need has a part in that.
func (n *node) firstCause() *tree.NeedCause {
	const ends = 10
	if !n.viaNeed && n.cause.because != becauseReleasing {
		return nil
	}
	first := n.first
	waiver := first.waiver(first.Period)
	c := &tree.NeedCause{
		StepRef: first.causeRef(), Because: first.cause.because, Never: first.cause.never(), Text: first.String() + " " + first.cause.fact,
		Command: first.cause.Command(), Waive: waiver.Command(), Remedies: remedies(first.cause.Remedy, waiver), Chain: []tree.StepRef{},
	}
	if c.Because == becauseHidden {
		c.Text = "a step in other queues has not completed"
	}
	var chain []*node
	for step := n.next; step != nil; step = step.next {
		chain = append(chain, step)
	}
	c.Omitted = max(len(chain)-2*ends, 0)
	for i, step := range chain {
		if i < ends || i >= ends+c.Omitted {
			c.Chain = append(c.Chain, step.StepRef)
		}
	}
	return c
}
