package standing

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// Suppose that export:copy waits for report:sum, which waits for orders:load, and that orders was paused for that night. Package waits
// follows such a chain to its end. The end has a [Cause], whose advice is here the backfill of that night. A waiver would let the sum
// run without its orders, so it is advised only if the work cannot run, or if running it might repeat other work.

// The values of [tree.NeedCause.Because].
const (
	BecauseReleasing   = "releasing"
	BecauseRunning     = "running"
	BecauseQueued      = "queued"
	BecauseNotDue      = "not_due"
	BecauseRepeat      = "repeat"
	BecauseHidden      = "hidden"
	BecauseNoScheduler = "no_scheduler"
	BecauseNoWorker    = "no_worker"
	BecauseSignal      = "signal"
	BecausePausedQueue = "paused_queue"
	BecausePaused      = "paused"
	BecauseHeld        = "held"
	BecauseMissing     = "missing"
	BecauseDead        = "dead"

	BecausePausedTick      = "paused_tick"
	BecauseOutdated        = "outdated"
	BecauseCancelled       = "cancelled"
	BecauseDismissed       = "dismissed"
	BecauseGivenUp         = "given_up"
	BecauseNoPeriod        = "no_period"
	BecauseUnknownStep     = "unknown_step"
	BecauseRemoved         = "removed"
	BecauseUnknownSchedule = "unknown_schedule"
	BecauseCycle           = "cycle"
)

// NoPeriod selects, in a waiver, the needs for which their schedule has no period.
const NoPeriod = "none"

// Cause says why a step or a run does not go on.
type Cause struct {
	Advice // resolves it, or says more

	Because     string
	Fact        string // follows the name of the step or run in a sentence
	WholePeriod bool   // it concerns every step of the period
	PilesUp     bool   // the wait passes by itself, but only after further runs have joined it

	canRun bool // the advice does the work without repeating any, and nobody has given it up
}

// WaitingJob is a live or dead step or root that waits for no other.
type WaitingJob struct {
	tree.StepRef

	Blocked, Waits      bool // for its dependencies or needs; for its needs alone
	GivenUp, AwaitsTurn bool // its run

	// The rest describes the job that decides how it goes on: itself, or a descendant.
	Leaf                       tree.ID
	State                      tree.State
	LeafQueue, Signal          string
	Held, Paused, LacksWorkers bool
	IsUndecided                bool // it is a dead letter whose once-only work may have happened
}

// UnmetNeed is a needed step or run that has no job which could complete.
type UnmetNeed struct {
	tree.StepRef

	Problem string // why the need has no period
	Tick    *time.Time

	State, Reason, StepState string // of the record; "": there is none
	GivenUp                  bool
	Run                      Obstacles
	Request                  PendingWork  // that is going to run it; without a source, there is none
	OutdatedBy               tree.StepRef // the work that has run again since it completed, if any
	PartlyDone, Withheld     bool         // why a plain backfill would leave its run out; see [UnmetNeed.AdvisesBackfillOfRun]

	Queues                              []string // of the schedule; nil: there is none
	Removed, Paused, Overdue, Manual    bool
	Due, Handled, Backfilling, Declared bool // Declared: the schedule's definition has the step
	Outlasts                            bool // it is not due, and a run has waited for it past the next tick of its own schedule
	NeverRan                            bool // if it has no record
	RequiredParam, Param                string
}

// Urgency is higher for the causes that need an operator more, and lowest for none.
func (c Cause) Urgency() int {
	return slices.Index([]string{
		BecauseReleasing, BecauseRunning, BecauseQueued, BecauseNotDue, BecauseRepeat, BecauseHidden, BecauseNoScheduler, BecauseNoWorker,
		BecauseSignal, BecausePausedQueue, BecausePaused, BecauseHeld, BecauseMissing, BecauseDead,
		BecausePausedTick, BecauseOutdated, BecauseCancelled, BecauseDismissed, BecauseGivenUp, BecauseNoPeriod, BecauseUnknownStep, BecauseRemoved,
		BecauseUnknownSchedule, BecauseCycle,
	}, c.Because)
}

// AtLeast reports whether the cause is as urgent as another.
func (c Cause) AtLeast(because string) bool { return c.Urgency() >= Cause{Because: because}.Urgency() }

// Never reports whether the wait lasts until an operator starts the work or waives the need. A retry or a resume does not end it.
func (c Cause) Never() bool { return c.AtLeast(BecausePausedTick) }

func ofStep(because, fact string, command ...string) Cause {
	return Cause{Because: because, Fact: fact, Advice: Advice{Args: command}}
}

func ofPeriod(because, fact string, command ...string) Cause {
	c := ofStep(because, fact, command...)
	c.WholePeriod = true
	return c
}

func (c Cause) with(advice Advice) Cause {
	c.Advice = advice
	return c
}

// runnable returns the cause of a period that a plain backfill or trigger would run.
func (u *UnmetNeed) runnable(because, fact string) Cause {
	return Cause{Because: because, Fact: fact, Advice: u.start(false), WholePeriod: true, canRun: true}
}

func (u *UnmetNeed) resume() Advice {
	return Advice{Remedy: tree.Remedy{Action: tree.RemedyResume, Schedule: u.Schedule}}
}

// Cause explains why the job does not go on.
func (j *WaitingJob) Cause() Cause {
	id := j.Leaf.String()
	retry := Advice{Remedy: tree.Remedy{Action: tree.RemedyRetry, Jobs: []tree.ID{j.Leaf}}}
	failed := "has failed"
	if j.IsUndecided { // a retry by id would say that the work has not happened
		failed, retry = "may have done its once-only work", Advice{Args: []string{"dlq", "show", id}}
	}
	switch {
	case j.State == tree.Dead && j.GivenUp:
		return ofPeriod(BecauseGivenUp, failed+" and was given up").with(retry)
	case j.State == tree.Dead:
		return ofStep(BecauseDead, failed).with(retry)
	case j.State == tree.Running:
		return ofStep(BecauseRunning, "is running", "job", "show", id)
	case j.Held && j.AwaitsTurn:
		return ofStep(BecauseQueued, "waits for another run of its schedule to end", "schedule", "show", j.Schedule)
	case j.Held:
		return ofStep(BecauseHeld, "is on hold", "tree", "release", j.Tree.String())
	case j.Waits:
		return ofStep(BecauseReleasing, "has all its needs, and waits for a scheduler to release it", "schedule", "run", "--once")
	case j.Signal != "" && !j.Blocked:
		return ofStep(BecauseSignal, "waits for the signal "+j.Signal, "signal", "send", id, j.Signal)
	case j.Paused:
		return ofStep(BecausePausedQueue, "is in the paused queue "+j.LeafQueue, "queue", "resume", j.LeafQueue)
	case j.LacksWorkers:
		return ofStep(BecauseNoWorker, "has no worker in queue "+j.LeafQueue, "job", "explain", id)
	}
	return ofStep(BecauseQueued, "is waiting to run", "job", "explain", id)
}

// Cause explains why the need is not met. mayHaveJob says that the reader may have missed its job, as on another node of a cluster.
func (u *UnmetNeed) Cause(mayHaveJob bool) Cause {
	state := u.StepState
	if u.Job == u.Tree {
		state = u.State
	}
	switch {
	case u.Queues == nil:
		return ofPeriod(BecauseUnknownSchedule, "is not a schedule", "schedule", "list")
	case u.Request.Source != "":
		return u.causeOfRequest()
	case state == "pending" || state == "running":
		return ofStep(BecauseRunning, "has not ended", "job", "explain", u.Job.String())
	case (state == "dead" || state == "stalled") && mayHaveJob:
		return ofStep(BecauseDead, "has failed", "tree", "show", u.Tree.String())
	case u.Removed:
		return ofPeriod(BecauseRemoved, "cannot run, because its program no longer declares the schedule", "schedule", "show", u.Schedule)
	case u.Tick == nil:
		return ofPeriod(BecauseNoPeriod, "cannot meet a need: "+u.Problem, "schedule", "show", u.Schedule)
	case !u.Declared:
		return ofStep(BecauseUnknownStep, "is not a step of that schedule", "schedule", "show", u.Schedule)
	case u.State == "queued" && u.Paused:
		return ofPeriod(BecausePaused, "cannot start while its schedule is paused").with(u.resume())
	case u.State == "queued":
		return ofPeriod(BecauseQueued, "waits for an earlier run to end", "schedule", "show", u.Schedule)
	case state == "dismissed":
		return ofStep(BecauseDismissed, "was dismissed")
	case u.Run.HasDismissed && u.State == "cancelled": // which a backfill would leave out
		return ofPeriod(BecauseDismissed, "was cancelled, and has a dismissed job")
	case u.GivenUp:
		return ofPeriod(BecauseGivenUp, "was given up").with(u.start(u.Tree != 0 && u.State != "cancelled"))
	case u.Tree == 0:
		return u.causeOfUnstarted()
	}
	return u.causeOfEnded()
}

// causeOfRequest explains a need whose work has been asked for, and has no tree yet.
func (u *UnmetNeed) causeOfRequest() Cause {
	bulk := strconv.FormatInt(u.Request.Bulk, 10)
	switch {
	case u.Request.Source == PendingBulkRerun && u.Request.Paused: // a paused downstream repair is reported with what it leaves outdated
		return ofStep(BecausePaused, "is to be repeated by bulk operation "+bulk+", which is paused", "bulk", "resume", bulk)
	case u.Request.Bulk != 0:
		return ofStep(BecauseRepeat, "is to be repeated by a bulk operation", "bulk", "show", bulk)
	case u.Request.Paused:
		return ofPeriod(BecausePaused, "is to be run by a backfill, which is paused with its schedule").with(u.resume())
	case u.Tree == 0:
		return ofPeriod(BecauseQueued, "has not run, and a "+string(u.Request.Source)+" is in progress", "schedule", "show", u.Schedule)
	}
	return ofStep(BecauseRepeat, "is to be repeated by a "+string(u.Request.Source), "schedule", "show", u.Schedule)
}

// causeOfEnded explains a need that the run of its period has not met, and will not meet.
func (u *UnmetNeed) causeOfEnded() Cause {
	detour := u.Run.Detour(u.Tree, true)
	switch {
	case u.OutdatedBy.Schedule == jobsql.Hidden, u.OutdatedBy.Schedule != "" && detour.Reason != "":
		return ofStep(BecauseOutdated, "is outdated").with(detour.Adapt(RepairFrom(u.Schedule, u.Period)))
	case u.OutdatedBy.Schedule != "":
		repair := RepairFrom(u.OutdatedBy.Schedule, u.OutdatedBy.Period)
		return ofStep(BecauseOutdated, "was built on an old run of "+u.OutdatedBy.String()).with(Advice{Remedy: repair})
	case u.State == "ended":
		return ofPeriod(BecauseNoPeriod, "has no recorded outcome").with(u.start(true))
	case u.Job == 0:
		c := ofStep(BecauseUnknownStep, "is not a step of that period's run")
		c.canRun = true
		return c.with(Advice{Remedy: tree.Remedy{Action: tree.RemedyRerun, Tree: u.Tree, From: "key:" + u.Step, Downstream: true}})
	case u.Run.UndoFailed, u.Run.DeadUndo != 0:
		return ofPeriod(BecauseCancelled, "was to be undone, but "+detour.Reason).with(detour.Instead)
	case u.Withheld:
		return ofPeriod(BecauseCancelled, "did not complete, and a backfill leaves it out, because an operator has dismissed or completed a job there").
			with(u.startDespiteDecision())
	case u.PartlyDone:
		return ofPeriod(BecauseCancelled, "was cancelled after some work, and cannot be continued").with(u.start(true))
	case u.Run.Undone:
		return u.runnable(BecauseCancelled, "was undone")
	case u.State == "cancelled":
		return u.runnable(BecauseCancelled, "was cancelled")
	}
	return ofStep(BecauseCancelled, "was cancelled or deleted").with(u.start(true))
}

// causeOfUnstarted explains a period without a run.
func (u *UnmetNeed) causeOfUnstarted() Cause {
	show := []string{"schedule", "show", u.Schedule}
	switch {
	case u.RequiredParam != "": // every run then has other params than its period
		waiver := tree.Remedy{Action: tree.RemedyWaive, Schedule: u.Schedule, Periods: []string{u.Period}}
		return ofPeriod(BecauseSignal, "cannot meet a need while its param "+u.RequiredParam+" has no default").with(Advice{Remedy: waiver})
	case u.Manual:
		return ofPeriod(BecauseSignal, "waits for a trigger").with(u.start(false))
	case u.Backfilling:
		return ofPeriod(BecauseQueued, "has not run, and a backfill is in progress", show...)
	case u.Reason == "paused" || (u.State == "" && !u.Handled && u.Paused && u.Due):
		return u.runnable(BecausePausedTick, "was skipped during a pause")
	case u.State != "":
		return ofPeriod(BecauseMissing, "is missing").with(u.start(false))
	case u.Handled && u.NeverRan:
		return u.runnable(BecauseNoPeriod, "has not run")
	case u.Handled:
		return ofPeriod(BecauseNoPeriod, "has not run, or its record has expired").with(u.start(true))
	case u.Paused:
		return ofPeriod(BecausePaused, "cannot start while its schedule is paused").with(u.resume())
	case u.Outlasts:
		c := ofPeriod(BecauseNotDue, "is not due until "+human.Time(u.Tick), show...)
		c.PilesUp = true
		return c
	case !u.Due:
		return ofPeriod(BecauseNotDue, "is not due until "+human.Time(u.Tick), show...)
	case u.Overdue:
		return ofPeriod(BecauseNoScheduler, "is overdue, because no scheduler has started it", show...)
	}
	return ofPeriod(BecauseQueued, "is due, and has not started", show...)
}

// start returns the advice to run the period.
func (u *UnmetNeed) start(again bool) Advice {
	if u.Manual {
		return u.trigger()
	}
	return Advice{Remedy: tree.Remedy{Action: tree.RemedyBackfill, Schedule: u.Schedule, Periods: []string{u.Period}, Rerun: again}}
}

// startDespiteDecision returns the advice to run a period that a backfill withholds. A trigger cannot name a period without a param.
func (u *UnmetNeed) startDespiteDecision() Advice {
	if u.Param == "" {
		return Advice{Remedy: tree.Remedy{Action: tree.RemedyRerun, Tree: u.Tree}}
	}
	return u.trigger()
}

func (u *UnmetNeed) trigger() Advice {
	return Advice{Args: []string{"schedule", "trigger", u.Schedule, "--param", u.Param + "=" + u.Period}}
}

// AdvisesBackfillOfRun reports whether the advice is a plain backfill of a period that has a run. Only the planner knows whether that
// would leave the run out, so the caller then asks it, and sets PartlyDone or Withheld.
func (u *UnmetNeed) AdvisesBackfillOfRun() bool {
	return u.Tree != 0 && u.Cause(false).canRun && u.Cause(false).Remedy.Action == tree.RemedyBackfill
}

// AdvisesWaiver reports whether the next command is the waiver, and the cause's own advice only the alternative. A waiver of outdated
// work would spread the old data, so its repair comes first. So does the backfill of a cancelled run, whose plan tells whether it repeats any work.
func (c Cause) AdvisesWaiver() bool {
	repairsOutdated := c.Because == BecauseOutdated
	backfillsCancelled := c.Because == BecauseCancelled && c.Remedy.Action == tree.RemedyBackfill
	ownAdviceComesFirst := c.canRun || repairsOutdated || backfillsCancelled
	return c.Never() && !ownAdviceComesFirst
}

// Waiver returns the action that lets steps go on without the needed work in some periods. It is empty if that work can still come.
func (c Cause) Waiver(needed tree.StepRef, periods ...string) tree.Remedy {
	if !c.Never() {
		return tree.Remedy{}
	}
	waiver := tree.Remedy{Action: tree.RemedyWaive, Schedule: needed.Schedule}
	if !c.WholePeriod {
		waiver.Step = needed.Step
	}
	if c.Because != BecauseUnknownSchedule {
		waiver.Periods = pgdb.Column(periods, func(name string) string { return cmp.Or(name, NoPeriod) })
	}
	return waiver
}

// DuringBackfill returns the advice for a schedule that has a backfill in progress, which rules out another. If the cause blocks the
// schedule's own runs, the one in progress may never end.
func (a Advice) DuringBackfill(schedule string, blocksItself bool) (_ Advice, replaced bool) {
	switch {
	case a.Remedy.Action != tree.RemedyBackfill || a.Remedy.Schedule != schedule:
		return a, false
	case blocksItself:
		return Advice{Args: []string{"schedule", "backfill", schedule, "--cancel"}}, true
	}
	return Advice{Args: []string{"schedule", "show", schedule}}, true
}
