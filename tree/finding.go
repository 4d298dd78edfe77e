package tree

import (
	"errors"
	"fmt"
	"strings"
)

// Finding is something that an action would do to earlier work, and that its caller may not expect. For example, a trigger of last
// Monday would send a mail that an operator has dismissed. A harmful finding stops its tree or period, unless the option Allow has its code.
// Any other is a note, and the action goes ahead unless it has the option Strict. What the caller plainly asked for is no finding.
type Finding struct {
	Code   FindingCode `json:"code" doc:"A stable word, such as decided, interrupted or outdated_input. Later releases may add codes."`
	Steps  []StepRef   `json:"steps,omitempty" doc:"The steps or runs concerned, each with the tree in which it was found."`
	Count  int         `json:"count,omitempty" doc:"How many jobs or trees it concerns, if it sums up several."`
	Text   string      `json:"text" doc:"For people. Its wording may change."`
	Remedy Remedy      `json:"remedy,omitzero" doc:"What to do first or instead, if one action helps."`

	Stops   bool `json:"stops,omitempty" doc:"The action leaves out this work, unless it is asked again with the code in allow."`
	Allowed bool `json:"allowed,omitempty" doc:"It would stop, but the request allows its code."`
}

// FindingCode says what kind of finding it is. Besides the constants, a retry has codes of its own, such as "keys_held", which
// docs/reference/findings.md lists.
type FindingCode string

// The codes that can stop an action, and those that all ways of running work again share. Each comment says what the action would do.
const (
	FindingDecided           FindingCode = "decided"            // overrule a dismissal, a completion by hand, a cancellation or a give-up
	FindingInterrupted       FindingCode = "interrupted"        // repeat a step that may have half happened
	FindingOutdatedInput     FindingCode = "outdated_input"     // run or release a step on outdated work
	FindingAbsentInput       FindingCode = "absent_input"       // run a step whose input is skipped or has expired
	FindingDoneElsewhere     FindingCode = "done_elsewhere"     // repeat what a run other than the selected one has done, or may have
	FindingPending           FindingCode = "pending"            // add a second unfinished run of a period
	FindingPaused            FindingCode = "paused"             // start work in a paused schedule
	FindingChangedDefinition FindingCode = "changed_definition" // run an old tree whose steps or dependencies differ from its schedule's
	FindingLaterRun          FindingCode = "later_run"          // retry a run after a later run of its schedule has completed
	FindingKeysCompleted     FindingCode = "keys_completed"     // retry a job after a newer one with its dedup key has completed
	FindingLaterRounds       FindingCode = "later_rounds"       // retry a child without the later rounds of its finalizer
	FindingAbandonedChildren FindingCode = "abandoned_children" // cancel children that engine.FanOutTx added, and that no handler adds again
	FindingOnceOnly          FindingCode = "once_only"          // not repeat once-only work that has happened
	FindingUndecided         FindingCode = "undecided"          // make a dead letter of a once-only step whose work may have happened
)

// FindingPlaintext is the code with which "--allow" lets a command that has no keys store plaintext among encrypted jobs.
const FindingPlaintext FindingCode = "plaintext"

// Informs reports whether findings with this code only say what the jobs' own options will do, so that a strict action goes ahead.
func (c FindingCode) Informs() bool { return c == FindingOnceOnly }

// Remedy is an action that resolves a finding or a problem, or avoids it. A finding without one has an empty Action.
type Remedy struct {
	Action     RemedyAction `json:"action,omitempty" doc:"Such as backfill, rerun, retry, resume, inspect, waive or accept."`
	Schedule   string       `json:"schedule,omitempty" doc:"The schedule to backfill or resume, or the one whose work is needed."`
	Periods    []string     `json:"periods,omitempty" doc:"Its periods to backfill, waive or accept."`
	Step       string       `json:"step,omitempty" doc:"The needed step to waive."`
	Jobs       []ID         `json:"jobs,omitempty" doc:"The dead letters to retry, or the one step whose needs to waive or accept."`
	Tree       ID           `json:"tree,omitempty" doc:"The tree to rerun, retry or inspect."`
	From       string       `json:"from,omitempty" doc:"The key or ID of the job from which the rerun starts."`
	Skip       []string     `json:"skip,omitempty" doc:"The steps that the backfill or rerun leaves out."`
	Rerun      bool         `json:"rerun,omitempty" doc:"The backfill includes periods that have run."`
	Replace    bool         `json:"replace,omitempty" doc:"The rerun cancels what is left of the tree."`
	Downstream bool         `json:"downstream,omitempty" doc:"The backfill or rerun also repeats what was built on the work."`
	Options    []string     `json:"options,omitempty" doc:"Options of the same request that avoid the finding, such as only or reopen."`
}

// RemedyAction is what a [Remedy] does.
type RemedyAction string

// The actions of remedies.
const (
	RemedyBackfill RemedyAction = "backfill" // run periods of a schedule
	RemedyRerun    RemedyAction = "rerun"    // rerun a tree
	RemedyRetry    RemedyAction = "retry"    // retry some dead letters, or those of a tree
	RemedyResume   RemedyAction = "resume"   // resume a schedule
	RemedyInspect  RemedyAction = "inspect"  // look at a tree, because only a person can tell what is right
	RemedyWaive    RemedyAction = "waive"    // let steps start without a need
	RemedyAccept   RemedyAction = "accept"   // leave outdated steps as they are
)

// Command returns the arguments of the coppice command that applies the remedy, or nil if there is none.
func (r Remedy) Command() []string {
	var args []string
	addIf := func(isSet bool, flag ...string) {
		if isSet {
			args = append(args, flag...)
		}
	}
	switch r.Action {
	case RemedyBackfill:
		args = []string{"schedule", "backfill", r.Schedule, "--period", strings.Join(r.Periods, ",")}
	case RemedyRerun:
		args = []string{"tree", "rerun", r.Tree.String()}
	case RemedyRetry:
		args = []string{"dlq", "retry"}
		addIf(len(r.Jobs) == 0, "--tree", r.Tree.String())
		for _, job := range r.Jobs {
			args = append(args, job.String())
		}
		return args
	case RemedyResume:
		return []string{"schedule", "resume", r.Schedule}
	case RemedyInspect:
		return []string{"tree", "show", r.Tree.String()}
	case RemedyWaive, RemedyAccept:
		args = []string{"schedule", "waive"}
		addIf(r.Schedule != "", r.Schedule)
		addIf(r.Step != "", "--step", r.Step)
		addIf(len(r.Periods) > 0, "--period", strings.Join(r.Periods, ","))
		for _, job := range r.Jobs {
			args = append(args, "--job", job.String())
		}
		addIf(r.Action == RemedyAccept, "--outdated")
		return append(args, "--why", "REASON")
	default:
		return nil
	}
	addIf(r.From != "", "--from", r.From)
	addIf(r.Rerun, "--rerun")
	addIf(r.Replace, "--replace")
	addIf(r.Downstream, "--downstream")
	for _, step := range r.Skip {
		args = append(args, "--skip", step)
	}
	return args
}

// ErrStrict matches every [StrictError], with errors.Is.
var ErrStrict = errors.New("coppice: strict")

// StrictError is the failure of an action with the option Strict. If it has findings, the action has changed nothing.
type StrictError struct {
	Findings []Finding
	LeftOut  string // the selected work that the action leaves out, such as "2 periods"; "": none
}

func (e *StrictError) Error() string {
	if len(e.Findings) == 0 {
		return "coppice: strict: selected work is left out: " + e.LeftOut
	}
	text := "coppice: strict: no changes made: " + e.Findings[0].Text
	if more := len(e.Findings) - 1; more > 0 {
		text += fmt.Sprintf(" (and %d more)", more)
	}
	return text
}

// Is makes every StrictError match ErrStrict.
func (e *StrictError) Is(target error) bool { return target == ErrStrict }
