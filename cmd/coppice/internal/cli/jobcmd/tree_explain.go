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

func treeExplain(a *app.App) *cobra.Command {
	var maxJobs int
	cmd := &cobra.Command{
		Use:   "explain ID",
		Short: "Explain what a tree is waiting for",
		Long: `Explain what a tree is waiting for, from its root down to the jobs that are running or blocked.

ID can be any job in the tree. A summary comes first, which groups the live jobs that are not
running by reason. In a tree of more than 5,000 live jobs, only the first and last 2,500 are
examined, and counts are marked "at least".

Then the jobs are explained one by one, with the first ten children of each parent.`,
		Example: `  coppice tree explain 4711
  coppice tree explain 4711 --jobs 100 --json
  coppice tree explain 4711 --json | jq '.reasons[] | {because, count, jobs}'`,
		Args: app.Operands("ID"),
	}
	cmd.RunE = a.WithID(func(cmd *cobra.Command, st *store.Store, id tree.ID) error {
		e, err := st.ExplainTree(cmd.Context(), id, maxJobs)
		if err != nil {
			return app.NotFound(err, "job", id)
		}
		return writeTreeExplanation(a, view.NewTreeExplanation(e))
	})
	app.BoundedInt(cmd, &maxJobs, "jobs", 20, 1, store.MaxPage, "maximum number of jobs to explain")
	a.AddJSONFlag(cmd)
	return cmd
}

func writeTreeExplanation(a *app.App, e view.TreeExplanation) error {
	for _, j := range e.Jobs {
		addObstacleHints(j)
	}
	if a.Flags.JSON {
		return a.WriteJSON(e)
	}
	var b strings.Builder
	if len(e.Reasons) > 0 {
		fmt.Fprintf(&b, "tree %d: %s\n", e.Tree, summaryHeading(e))
		for _, group := range e.Reasons {
			fmt.Fprintf(&b, "  %s\n", group.Text)
		}
		b.WriteString("\n")
	}
	for _, j := range e.Jobs {
		b.WriteString(formatExplanation(a, j))
	}
	_, err := fmt.Fprint(a.Out, b.String())
	return err
}

// summaryHeading says how many jobs the groups of reasons cover.
func summaryHeading(e view.TreeExplanation) string {
	examined := human.Plural(e.Examined, "live job")
	if e.AtLeast {
		examined += " examined (the first and the last)"
	}
	return fmt.Sprintf("%s; %s running; the rest by reason:", examined, human.Count(e.Running))
}
