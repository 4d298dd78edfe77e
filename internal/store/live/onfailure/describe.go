package onfailure

import (
	"fmt"
	"strings"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// Describe counts the jobs of a preview and names the first few, as in "1 undo job: refund in queue pay for tree 7".
func Describe(p *tree.FailurePreview) string {
	const maxNamed = 10
	var counts []string
	if p.Undos > 0 {
		counts = append(counts, human.Plural(p.Undos, "undo job"))
	}
	if p.Jobs > p.Undos {
		counts = append(counts, human.Plural(p.Jobs-p.Undos, "failure job"))
	}
	names := pgdb.Column(p.First[:min(len(p.First), maxNamed)], func(f tree.PlannedFailure) string {
		name := human.OneLine(f.Kind, 60)
		if f.Job != 0 {
			name = fmt.Sprintf("job %d (%s)", f.Job, name)
		}
		return fmt.Sprintf("%s in queue %s for tree %d", name, human.OneLine(f.Queue, 60), f.Tree)
	})
	if p.Jobs > len(names) {
		names = append(names, "...")
	}
	return strings.Join(counts, " and ") + ": " + strings.Join(names, ", ")
}
