package view

import (
	"fmt"
	"slices"

	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/tree"
)

// OrphanAdvice says what would run the orphans of one ancestor.
type OrphanAdvice struct {
	deadletter.OrphanRemedy
	Rerun     string  // a sentence about a rerun of their tree; "": none
	Successor tree.ID // the later run that went on without them; 0: none
}

// AdviceOn returns the advice on the orphans of an ancestor. If they were not examined, it follows from the reason for their refusal.
func (r *Retry) AdviceOn(ancestor tree.ID, because deadletter.RefusedBecause) (a OrphanAdvice) {
	if i := slices.IndexFunc(r.orphanAdvice, func(a OrphanAdvice) bool { return a.ParentID == ancestor }); i >= 0 {
		return r.orphanAdvice[i]
	}
	a.Reopen = because == deadletter.RefusedOrphan
	a.Detach = true
	return a
}

// orphanOptions returns the options that would restore some of the orphans.
func (r *Retry) orphanOptions() (options []string) {
	var reopen, detach bool
	if len(r.orphanAdvice) == 0 {
		reopen = r.Refused[deadletter.RefusedOrphan] > 0
		detach = true
	}
	for _, a := range r.orphanAdvice {
		reopen = reopen || a.Reopen
		detach = detach || a.Detach
	}
	if reopen {
		options = append(options, "reopen")
	}
	if detach {
		options = append(options, "detach")
	}
	return options
}

func (r *Retry) rerunWarnings() (out []Warning) {
	for _, a := range r.orphanAdvice {
		if a.Rerun != "" && (r.Orphans > 0 || a.Successor != 0) {
			out = append(out, Warning{Type: WarnNeedsRerun, Count: a.Entries, Text: a.Rerun, Options: []string{}})
		}
	}
	return out
}

// correctRefusals replaces the sentences that suggest an option that does not work.
func (r *Retry) correctRefusals(refusals []Refusal) {
	for i, refusal := range refusals {
		lacksRows := slices.ContainsFunc(r.orphanAdvice, func(a OrphanAdvice) bool { return a.Successor == refusal.Ancestor })
		if refusal.Because == deadletter.RefusedRerun && lacksRows {
			refusals[i].Sentence = fmt.Sprintf("dead letter %d is superseded by tree %d, which may not have done its work", refusal.ID, refusal.Ancestor)
		}
		var remedy string
		switch a := r.AdviceOn(refusal.Ancestor, refusal.Because); {
		case !deadletter.IsOrphaned(refusal.Because), a.Detach && a.Reopen == (refusal.Because == deadletter.RefusedOrphan):
			continue
		case a.Reopen:
			remedy = "reopen its ancestors"
		case a.Rerun != "":
			remedy = a.Rerun
		case a.Detach:
			remedy = "it can only be detached"
		default:
			remedy = "it can run only in a new tree"
		}
		refusals[i].Sentence = fmt.Sprintf("dead letter %d is an orphan; %s", refusal.ID, remedy)
	}
}
