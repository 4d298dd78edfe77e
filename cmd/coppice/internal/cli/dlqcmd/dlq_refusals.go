package dlqcmd

import (
	"fmt"
	"strings"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/human"
)

// addRefusalHints appends to each refusal of an existing job the command that shows it.
func addRefusalHints(refusals []view.Refusal) {
	for i, r := range refusals {
		if r.State != "" {
			refusals[i].Sentence += fmt.Sprintf(" (see coppice job show %d)", r.ID)
		}
	}
}

// writeWithRefusals prints result with --json, and otherwise text and the refusals, which must be those of result.
func writeWithRefusals(a *app.App, result any, refusals view.RefusalSummary, text string) error {
	addRefusalHints(refusals.Refusals)
	return a.WriteResult(result, "%s", strings.Join(append([]string{text}, refusalLines(a, refusals)...), "\n"))
}

// refusalLines lists the refused dead letters, with hints.
func refusalLines(a *app.App, s view.RefusalSummary) []string {
	total := s.Total()
	if total == 0 {
		return nil
	}
	lines := []string{"refused: " + human.Count(total)}
	for _, r := range s.Refusals {
		lines = append(lines, "  "+a.Invocation.Rewrite(human.Sanitize(r.Sentence)))
	}
	if more := total - len(s.Refusals); more > 0 {
		lines = append(lines, "  and "+human.Count(more)+" more")
	}
	for _, r := range s.Refusals {
		if r.Because == deadletter.RefusedUndone || r.Because == deadletter.RefusedUndoFailed || r.Because == deadletter.RefusedUnread {
			hint := fmt.Sprintf("hint: to see how such a job can still run, use coppice dlq retry --id %d --dry-run", r.ID)
			return append(lines, a.Invocation.Rewrite(hint))
		}
	}
	return lines
}
