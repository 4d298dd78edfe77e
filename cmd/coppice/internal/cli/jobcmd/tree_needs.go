package jobcmd

import (
	"fmt"

	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// needLines describes the first steps of a run that have a part in needs. A cause that several share is shown once.
func (d TreeDrawer) needLines(steps []tree.StepNeeds) (lines []string) {
	const maxSteps, maxNeeds = 10, 3
	causes := map[string]bool{}
	var shown int
	for _, s := range steps {
		if s.Needs == nil && s.Blocks == nil && len(steps) > 1 { // it waits for a sibling, which is listed
			continue
		}
		if shown++; shown > maxSteps {
			return append(lines, "… more steps have needs"+d.suggest(": coppice tree show %d --json", s.Tree))
		}
		s.MoreNeeds += max(len(s.Needs)-maxNeeds, 0)
		s.Needs = s.Needs[:min(len(s.Needs), maxNeeds)]
		if c := s.Cause; c != nil {
			if causes[c.Text] {
				s.Cause = &tree.NeedCause{Text: c.Text}
			}
			causes[c.Text] = true
		}
		lines = append(lines, fmt.Sprintf("job %d, %s", s.Job, human.OneLine(s.String(), 300)))
		lines = append(lines, d.NeedLines(&s)...)
	}
	return lines
}
