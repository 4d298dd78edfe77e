package jobcmd

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func jobExplain(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "explain ID",
		Short: "Explain why a job is not running",
		Long: `Explain why a job is not running, with the deciding reason first.

Reasons include its scheduled time, a hold, an open circuit, a paused or full queue, a missing
worker, an earlier job in its group, a limit, unfinished children, and a dead letter at any depth.
A step that waits for another pipeline is followed to the first cause.
For a running, finished or dead job, the command reports that state.`,
		Example: `  coppice job explain 4711
  coppice job explain 4711 --json | jq '.[0].reasons[0].because'`,
		Args: app.Operands("ID"),
	}
	cmd.RunE = a.WithID(func(cmd *cobra.Command, st *store.Store, id tree.ID) error {
		e, err := st.Explain(cmd.Context(), id)
		if err != nil {
			return app.NotFound(err, "job", id)
		}
		explanation := view.NewExplanation(e)
		addObstacleHints(explanation)
		if a.Flags.JSON {
			return a.WriteJSON([]view.Explanation{explanation})
		}
		_, err = fmt.Fprint(a.Out, formatExplanation(a, explanation))
		return err
	})
	a.AddJSONFlag(cmd)
	return cmd
}

// addObstacleHints appends the command that helps with a reason to its text, where there is one.
func addObstacleHints(e view.Explanation) {
	for i, o := range e.Reasons {
		switch {
		case o.Because == store.BecauseUnsealed:
			e.Reasons[i].Text += `; see "coppice job seal"`
		case o.Because == store.BecauseLocked && o.Key == "":
			e.Reasons[i].Text += `; see "coppice doctor"`
		case o.Because == store.BecauseDead:
			e.Reasons[i].Text += `; restore it with "coppice dlq retry"`
		}
	}
}

// formatExplanation returns a line for the job, and one for each reason.
func formatExplanation(a *app.App, e view.Explanation) string {
	var b strings.Builder
	fmt.Fprintf(&b, "job %d, %s, %s\n", e.Job, human.OneLine(e.Kind, tree.MaxKindBytes), a.PaintState(e.State))
	for _, o := range e.Reasons {
		fmt.Fprintf(&b, "  %s\n", a.Invocation.Rewrite(o.Text))
	}
	if e.StalledKey != nil {
		fmt.Fprintf(&b, "  %s\n", a.Invocation.Rewrite(e.StalledKey.Text))
	}
	for _, line := range a.NeedLines(e.Needs) {
		fmt.Fprintln(&b, line)
	}
	return b.String()
}
