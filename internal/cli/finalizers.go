package cli

import (
	"fmt"
	"strings"

	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
)

// describeRequiring returns a clause about the finalizers that would be cancelled without some jobs.
func describeRequiring(finalizers int64) string {
	return textIf(finalizers > 0, "; "+human.Plural(finalizers, "finalizer")+" cannot run without them and would be cancelled")
}

// describeCancelled returns a clause about the finalizers that a retry or delete has cancelled.
func describeCancelled(finalizers int64) string {
	return textIf(finalizers > 0, "; "+human.Plural(finalizers, "finalizer")+" cancelled because a required child is missing")
}

// describeAbove returns clauses that name the finalizers that would lose a child to a cancellation.
func describeAbove(above store.FinalizersAbove) string {
	list := func(cancelled bool, total int64) string {
		var names []string
		for _, f := range above.First {
			if f.Cancelled == cancelled {
				names = append(names, fmt.Sprintf("job %d (%s)", f.ID, f.Kind))
			}
		}
		return textIf(total > 0, ": "+strings.Join(names, ", ")) + textIf(total > int64(len(names)), ", ...")
	}
	return describeUnblocked(above.Run, false) + list(false, above.Run) + describeRequiring(above.Cancelled) + list(true, above.Cancelled)
}
