package runcmd

import (
	"strings"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/localrun"
	"github.com/coppicehq/coppice/internal/util/human"
)

// noteNeeds says what a local run does not wait for.
func noteNeeds(a *app.App, r *localrun.Run) {
	var unchecked []string
	for _, s := range r.Steps {
		if len(s.Job.Needs) > 0 {
			unchecked = append(unchecked, s.Name+" needs "+s.DescribeNeeds())
		}
	}
	if len(unchecked) > 0 {
		a.Hint("note: a local run does not check needs (%s)", human.OneLine(strings.Join(unchecked, "; "), 200))
	}
}
