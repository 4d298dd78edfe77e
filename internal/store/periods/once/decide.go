// Package once makes sure that work such as a payment happens at most once (docs/internals/once.md).
//
// A retry, a rerun, a backfill, a trigger and a plain insert can each make a second job for the same payment, and a new path would
// have to remember to prevent that. So none of them does. Every job passes through [Start] before its handler is called, and
// that is the only check:
//
//   - work.go says which work a job does.
//   - earlier.go reads what other jobs have done about that work. rows.go finds out whether a new row may be an old one,
//     other_names.go whether the work may be on record under another name, and expired.go whether its record may have expired.
//   - decide.go, a pure function, says whether the job runs.
//   - start.go is the transaction around them, and lost_results.go keeps a skip from losing a result.
//     complete.go records what an operator has done by hand.
//   - plans.go gives the same answer to a plan in advance, and records that an operator wants a repeat.
//
// The end of a job is recorded by a trigger (migrations/schema/28_once.sql), so that it is part of whichever commit ends the job.
package once

import (
	"fmt"
	"slices"
	"time"

	"github.com/coppicehq/coppice/tree"
)

// Verdict says what becomes of a claimed job.
type Verdict uint8

// The verdicts.
const (
	Release    Verdict = iota // another job is doing the work, or the claim is stale or was asked to stop
	Run                       // the work has not happened, and the job's start is on disk
	Skip                      // the work has completed
	Ask                       // the work may have happened, so the job becomes a dead letter
	Unreadable                // the work is known by args that this program cannot decrypt
	Locked                    // another transaction is deciding about the job or its work; call Start again
)

// Answer is the result of [Start] for one claim.
type Answer struct {
	Verdict Verdict
	Why     string        // for Skip, Ask and Unreadable
	Result  []byte        // for Skip: that of the job which did the work, as stored; nil: none, or no longer stored
	Delay   time.Duration // for Release

	// These are set only in a plan.
	ResultLost bool // for Skip: that result has expired
	Rows       Rows

	cause event
}

// Cause says which job keeps this one from running, for the verdicts Skip and Ask.
func (a Answer) Cause() string { return a.cause.String() }

// eventKind is what is known of another job for the same work, or for work that may be the same.
type eventKind uint8

const (
	running       eventKind = iota // it is doing the work now
	completed                      // it has done the work, or an operator did
	interrupted                    // it started, and never said how the work ended
	unchecked                      // it started before the step was once-only, and did not complete
	doneElsewhere                  // it has completed in a run that only may be the same work, or that came too early
	stepCompleted                  // the asking job is a row, and this is its step in an earlier run
	rowLacking                     // the asking job is a new row, and its run lacks this row of an earlier one
	undoStarted                    // an undo job may have reversed a completion
	rowRan                         // the asking job finalizes a step, and this row has done its work
	twin                           // the asking job is a row, and this identical one has completed in the same tree
	keyKept                        // it has completed with the same dedup key, and keeps that, but no completion of the work is on record
	renamed                        // it has done or begun work that this may be under another name
	unrecorded                     // the asking job's own run has no record, so nothing can be known
	forgotten                      // the record of the asking job's period may have expired
)

// event is one such fact.
type event struct {
	kind      eventKind
	job, tree tree.ID
	at        time.Time
	name      string // of renamed work

	// These are about a completion.
	noResult    bool // it is known to have had none
	unknownRows bool // the step had rows, but was not once-only yet, so they are not on record
}

// question is a job that is about to start, with all that is known about its work.
type question struct {
	events    []event
	decidedAt time.Time // when an operator retried it by id, and so said that the work had not happened
	repeatAt  time.Time // when an operator asked to repeat it, whatever had happened
	harmless  bool      // it only collects the results of rows, so it need not ask
}

// retryDelay is how long a job stays in its queue while another does its work.
const retryDelay = time.Second

// decide applies the rule. A completion comes before a doubt: if Monday was paid, it does not matter that another try was interrupted.
//
// An operator's word covers only what had happened by then. Suppose that jobs 1 and 2 are dead letters for one payment, and both are
// retried by id. Job 1 runs and loses its worker. That is later than the decision, so job 2 asks again.
func (q question) decide() Answer {
	if slices.ContainsFunc(q.events, func(e event) bool { return e.kind == running }) {
		return Answer{Verdict: Release, Delay: retryDelay}
	}
	var doubt *event
	if done := q.latest(func(e event) bool { return e.kind == completed && e.at.After(q.repeatAt) }); done != nil {
		doubt = q.questioned(*done)
		if doubt == nil {
			why := fmt.Sprintf("not repeated: job %d has completed this once-only work", done.job)
			return Answer{Verdict: Skip, Why: why, cause: *done}
		}
	}
	for i, e := range q.events {
		if doubt == nil && e.isDoubt() && q.isOpen(e) {
			doubt = &q.events[i]
		}
	}
	if doubt == nil || q.harmless || !q.isOpen(*doubt) {
		return Answer{Verdict: Run}
	}
	return Answer{Verdict: Ask, Why: "not run, because this once-only work may have happened: " + doubt.String(), cause: *doubt}
}

// questioned returns the latest event after which a completion may no longer stand, or nil.
func (q question) questioned(done event) *event {
	return q.latest(func(e event) bool { return (e.kind == undoStarted || e.kind == rowRan) && !e.at.Before(done.at) })
}

// latest returns the latest event that matches, or nil.
func (q question) latest(matches func(event) bool) (latest *event) {
	for i, e := range q.events {
		if matches(e) && (latest == nil || e.at.After(latest.at)) {
			latest = &q.events[i]
		}
	}
	return latest
}

// hadNoResult reports whether a completion is known to have left no result.
func (q question) hadNoResult(done event) bool {
	return slices.ContainsFunc(q.events, func(e event) bool { return e.tree == done.tree && e.noResult })
}

// isOpen reports whether no operator has answered for an event.
func (q question) isOpen(e event) bool { return e.at.After(q.decidedAt) && e.at.After(q.repeatAt) }

// isDoubt reports whether the work may have happened because of the event alone.
func (e event) isDoubt() bool {
	return e.kind != completed && e.kind != undoStarted && e.kind != rowRan
}

// String describes an event that keeps a job from running.
func (e event) String() string {
	switch e.kind {
	case completed:
		if e.unknownRows {
			return fmt.Sprintf("job %d has completed it before the step was once-only, so each of its rows will ask", e.job)
		}
		return fmt.Sprintf("job %d has completed it", e.job)
	case interrupted:
		return fmt.Sprintf("job %d was interrupted in it", e.job)
	case unchecked:
		return fmt.Sprintf("job %d started it before the step was once-only, and the step did not complete", e.job)
	case doneElsewhere:
		return fmt.Sprintf("job %d has done it in tree %d, in a run for the same period that may or may not be the same work", e.job, e.tree)
	case stepCompleted:
		return fmt.Sprintf("its step has completed in tree %d, which is not known to have had this row", e.tree)
	case rowLacking:
		return fmt.Sprintf("this row is new, and may be another form of the row of job %d, which this run lacks", e.job)
	case undoStarted:
		return fmt.Sprintf("it has completed, but the undo job of tree %d may have reversed that", e.tree)
	case rowRan:
		return fmt.Sprintf("the step has completed before, but its row %d has run since", e.job)
	case twin:
		return fmt.Sprintf("job %d of this tree has completed with the same kind and args; if both are meant to run, give each an ID", e.job)
	case keyKept:
		return fmt.Sprintf("job %d has completed with its dedup key", e.job)
	case renamed:
		return fmt.Sprintf("job %d has done or begun %s, and this may be the same work under another name", e.job, e.name)
	case forgotten:
		return "the record of its period has expired, if there was one"
	case unrecorded, running:
	}
	return "its run is not on record, because the job was detached or its schedule was deleted"
}

// Unclear returns the error of a once-only job whose attempt has ended without saying whether its work happened.
func Unclear(cause string) string {
	return "its once-only work may have happened: " + cause
}

// FannedOut is the error of a once-only job whose handler has returned children.
const FannedOut = "a once-only job cannot fan out, because its children would not be protected; make the children once-only instead. " +
	"Its handler has run, so its work may have happened"
