package jobcmd

import (
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/inspect/runs"
	"github.com/coppicehq/coppice/internal/util/human"
)

// maxRunLabel is the width of a run's name and params in a list.
const maxRunLabel = 80

// ListedKind returns a job's kind for a list. The root of a pipeline's run has the run's name and params instead, and its other
// jobs have both.
func ListedKind(kind, run string, isRoot bool) string {
	switch {
	case run == "":
		return human.OneLine(kind, 40)
	case isRoot:
		return human.OneLine(run, maxRunLabel)
	}
	return human.OneLine(kind, 40) + " (" + human.OneLine(run, maxRunLabel) + ")"
}

// ListedQueue returns a queue's name for a list. The generated name of a local run's queue would tell the reader nothing.
func ListedQueue(queue string, width int) string {
	if runs.IsLocal(queue) {
		return "(local)"
	}
	return human.OneLine(queue, width)
}

// writeRuns names the runs of pipeline files among the first trees of a plan.
func writeRuns(a *app.App, trees view.NamedRuns) {
	for _, t := range trees {
		if t.Run != "" && !a.Flags.JSON {
			a.Hint("the selection includes %s", human.Sanitize(t.String()))
		}
	}
}
