package jobcmd

import (
	"fmt"
	"strings"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/util/human"
)

// DescribeCancelled returns a clause about the finalizers and dependents that a retry or delete has cancelled.
func DescribeCancelled(jobs int64) string {
	return app.TextIf(jobs > 0, "; "+human.Plural(jobs, "job")+" cancelled because a child or dependency is missing")
}

// describeFailing returns a clause about the jobs that fail along with the selected ones.
func describeFailing(jobs int64) string {
	return app.TextIf(jobs > 0, "; "+human.Plural(jobs, "other job")+" would fail too, and move to the dead-letter queue")
}

// describeFailed is describeFailing for an action that has been applied.
func describeFailed(jobs int64) string {
	return app.TextIf(jobs > 0, "; "+human.Inflect(jobs, "other job fails", "other jobs fail")+" too")
}

// describeAbove returns clauses that name the finalizers that would lose a child to a cancellation.
func describeAbove(above control.FinalizersAbove) string {
	list := func(cancelled bool, total int64) string {
		var names []string
		for _, f := range above.First {
			if f.Cancelled == cancelled {
				names = append(names, fmt.Sprintf("job %d (%s)", f.ID, f.Kind))
			}
		}
		return app.TextIf(total > 0, ": "+strings.Join(names, ", ")) + app.TextIf(total > int64(len(names)), ", ...")
	}
	return app.DescribeUnblocked(above.Run, false) + list(false, above.Run) + app.DescribeRequiring(above.Cancelled) + list(true, above.Cancelled)
}
