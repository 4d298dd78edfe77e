package view

import (
	"slices"

	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/causes"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/tree"
)

// The type of a [Warning] is the code of its note. Front ends add examples or commands to these.
const (
	WarnUnselected          = string(deadletter.FindingUnselected) // examples: unselected.causes
	WarnKept                = string(deadletter.FindingKept)       // examples: unselected.kept_ids
	WarnRejected            = string(deadletter.FindingRejected)   // examples: unselected.rejected_ids
	WarnHeld                = string(deadletter.FindingHeld)       // examples: held_trees
	WarnOrphans             = string(deadletter.FindingOrphans)    // examples: orphan_groups
	WarnKeysHeld            = string(deadletter.FindingKeysHeld)   // examples: held_keys
	WarnKeysCompleted       = string(tree.FindingKeysCompleted)    // examples: completed_keys
	WarnLaterRun            = string(tree.FindingLaterRun)         // one for each schedule; it has parts
	WarnFurther             = string(deadletter.FindingFurther)    // it has parts
	WarnFinalizers          = string(deadletter.FindingFinalizers) // examples: finalizers
	WarnInFlight            = string(deadletter.FindingInFlight)   // examples: half_done
	WarnLocalRun            = string(deadletter.FindingLocalRun)   // one for each of the first few runs of "coppice run"
	WarnOverlap             = string(deadletter.NoteOverlap)       // examples: waiting_runs
	WarnCanary              = string(deadletter.FindingCanary)     // examples: canary
	WarnRefused             = string(deadletter.FindingRefused)    // one for each reason other than being an orphan; examples: refusals
	WarnUnselectedCancelled = string(deadletter.FindingUnselectedCancelled)
	WarnNeedsRerun          = "needs_rerun" // one for each of the first few trees whose orphans no option restores
)

// Warning is one line of a retry's plan: something that the user may not want, and the options that change it.
type Warning struct {
	Type    string                    `json:"type"`
	Because deadletter.RefusedBecause `json:"because,omitempty"` // for the type refused
	Count   int                       `json:"count"`
	Text    string                    `json:"text"`
	// Options are alternatives among only, reopen, detach, skip_superseded, release, again, allow_undone and "allow CODE".
	// It is empty if none applies.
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

	Size         int `json:"size"`           // as requested: trees, or the dead letters of large trees and with the option only
	Jobs         int `json:"jobs"`           // the dead letters that it would restore
	JobsWithOnly int `json:"jobs_with_only"` // the same with the option only
}

// RetryAdvice is what package ops has looked up for the warnings of a plan.
type RetryAdvice struct {
	UnselectedCauses []causes.Share
	LocalRuns        []string       // the commands that must be repeated for the restored jobs of "coppice run" to run
	Orphans          []OrphanAdvice // it limits the suggestions to those that work
}

// SetAdvice completes the warnings.
func (r *Retry) SetAdvice(a RetryAdvice) {
	if p := &r.plan; p.Unselected > 0 {
		r.Unselected = &Unselected{
			Count: p.Unselected, Causes: List(a.UnselectedCauses, func(c causes.Share) CauseShare {
				return CauseShare{c.ID, c.Headline, c.Variant, c.Count, c.Estimated}
			}),
			Kept: p.Kept, KeptIDs: orEmpty(p.KeptIDs), Rejected: p.Rejected, RejectedIDs: orEmpty(p.RejectedIDs),
		}
	}
	if r.Jobs > 0 {
		r.localRuns = a.LocalRuns
	}
	r.orphanAdvice = a.Orphans
	r.summarize()
}

// SetAdvice is [Retry.SetAdvice] for the edit's retry, if it has one.
func (e *Edit) SetAdvice(a RetryAdvice) {
	if e.Retry != nil {
		e.Retry.SetAdvice(a)
		e.Retry.correctRefusals(e.Refusals)
	}
}

// SetCanary adds the plan of the retry's canary, which was requested with the given size.
func (r *Retry) SetCanary(plan *bulk.CanaryPlan, size int) {
	r.Canary = &CanaryPlan{
		Causes: plan.Causes, Missed: List(plan.Missed, NewDeadCause), MissedKinds: orEmpty(plan.MissedKinds),
		Size: size, Jobs: plan.Jobs, JobsWithOnly: plan.JobsWithOnly,
	}
	r.ofCanary = plan.Findings()
	r.summarize()
}

func newWarning(f tree.Finding) Warning {
	return Warning{Type: string(f.Code), Count: f.Count, Text: f.Text, Options: orEmpty(f.Remedy.Options)}
}

// warnings returns the notes of the plan, with the advice that package ops has looked up for local runs and orphans.
func (r *Retry) warnings() []Warning {
	var out []Warning
	reruns := r.rerunWarnings()
	for _, n := range deadletter.Notes(&r.plan) {
		w := newWarning(n.Finding)
		w.Because = n.Because
		if n.Split != nil {
			w.setSplit(n.Split)
		}
		switch w.Type {
		case WarnLocalRun:
			w.Count = 1
			for _, command := range r.localRuns {
				w.Text = "no worker serves a local run; to run its restored jobs, repeat its command: " + command
				out = append(out, w)
			}
		case WarnOrphans:
			w.Options = orEmpty(r.orphanOptions())
			out = append(append(out, w), reruns...)
			reruns = nil
		default:
			out = append(out, w)
		}
	}
	return orEmpty(slices.Concat(out, reruns, List(r.ofCanary, newWarning)))
}

// Notes returns the lines of the plan before any advice is added.
func (r *Retry) Notes() []deadletter.Note {
	return append(deadletter.Notes(&r.plan), List(r.ofCanary, func(f tree.Finding) deadletter.Note { return deadletter.Note{Finding: f} })...)
}

// UnstatedFindings returns the findings that no line of the plan states or sums up.
func (r *Retry) UnstatedFindings() []tree.Finding {
	stated := map[string]bool{}
	for _, n := range r.Notes() {
		for _, f := range append(n.Restates, n.Finding) {
			stated[f.Text] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(r.Findings), func(f tree.Finding) bool { return stated[f.Text] })
}

// HasSideEffects reports whether the retry does something that the operator may not intend, and cannot take back.
func (r *Retry) HasSideEffects() bool {
	if r == nil {
		return false
	}
	s := deadletter.SideEffectsOf(&r.plan)
	return s.Cancelled+s.Finalizers+s.Rejected+s.OtherParams+s.Bypassed+s.Interrupted+len(s.Outlook.Outdated) > 0
}
