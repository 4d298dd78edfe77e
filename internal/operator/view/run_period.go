package view

import (
	"strings"

	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// RunPeriod is a tree of a schedule, and its period.
type RunPeriod struct {
	Tree     tree.ID `json:"tree"`
	Schedule string  `json:"schedule"`
	Period   string  `json:"period" doc:"The value of the schedule's date or time param, or else the tick in the schedule's zone."`
}

func newRunPeriod(n period.RunName) RunPeriod { return RunPeriod{n.Root, n.Schedule, n.Period} }

// DescribeRuns returns a line for each schedule, with the periods of its runs.
func DescribeRuns(runs []RunPeriod) []string {
	var names []string
	periods := map[string][]string{}
	for _, r := range runs {
		if r.Schedule != "" && periods[r.Schedule] == nil {
			names = append(names, r.Schedule)
		}
		periods[r.Schedule] = append(periods[r.Schedule], r.Period)
	}
	return List(names, func(name string) string {
		return human.Sanitize("schedule " + name + ": " + strings.Join(periods[name], ", "))
	})
}
