package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/store"
)

// crowd says in words what keeps jobs, and how many.
func crowd(c store.Crowd) string {
	key := oneLine(c.Key, 60)
	if c.Keys > 1 {
		key = fmt.Sprintf("(%s others)", count(c.Keys))
	}
	said := map[store.Because]string{
		store.BecauseClosing:   "being closed, and waiting for live children to end",
		store.BecauseHeld:      "held",
		store.BecausePaused:    "queue " + key + " is paused",
		store.BecauseDue:       "due later, the first in " + duration(c.In),
		store.BecauseCircuit:   "deferred by circuit " + key + ", the first due in " + duration(c.In),
		store.BecauseComeDue:   "due, waiting for the next claim on the queue",
		store.BecauseChildren:  "waiting for live children",
		store.BecauseStalled:   "stalled by dead letters",
		store.BecauseUnsealed:  "open to more children",
		store.BecauseGroup:     "behind other jobs in group " + key,
		store.BecauseLimit:     "limit " + key + " is reached",
		store.BecauseQueueFull: "the limit of queue " + key + " is reached",
		store.BecauseNoWorker:  "due, and no live worker serves queue " + key,
		store.BecauseNoHandler: "due, and no live worker has the required handler for " + key,
		store.BecauseTurn:      "ready, waiting their turn",
		store.BecauseLost:      "on workers that lost their lease, waiting to be rescued",
		store.BecauseDead:      "dead letters blocking their parents",
	}[c.Because]
	switch {
	case said == "":
		said = string(c.Because)
	case c.First != 0:
		said = fmt.Sprintf("group %s, whose head is %d", key, c.First)
	case c.Because == store.BecauseLimit && c.In > 0:
		said += fmt.Sprintf(", the next may start in %s", duration(c.In))
	}
	n := count(c.Count)
	if c.AtLeast {
		n = "at least " + n
	}
	return said + ": " + n + samples(c)
}

// samples names some jobs of a crowd.
func samples(c store.Crowd) string {
	if len(c.Jobs) == 0 {
		return ""
	}
	ids := make([]string, len(c.Jobs))
	for i, id := range c.Jobs {
		ids[i] = id.String()
	}
	eg := "e.g. "
	if c.Count <= len(ids) {
		eg = ""
	}
	return " (" + eg + strings.Join(ids, ", ") + ")"
}

func treeExplanationOf(e *store.TreeExplanation) view.TreeExplanation {
	out := view.TreeExplanation{
		Tree: e.RootID, Running: e.Running, Looked: e.Looked, AtLeast: e.More,
		Jobs: make([]view.Explanation, len(e.Jobs)), Reasons: make([]view.ReasonGroup, len(e.Crowds)),
	}
	for i, j := range e.Jobs {
		out.Jobs[i] = explanationOf(j)
	}
	for i, c := range e.Crowds {
		out.Reasons[i] = view.ReasonGroup{
			Because: c.Because, Text: crowd(c), Key: c.Key, Keys: c.Keys, Count: c.Count,
			AtLeast: c.AtLeast, InSeconds: c.In.Seconds(), First: c.First, Jobs: c.Jobs,
		}
	}
	return out
}

func (a *App) treeExplain(g *globals) *cobra.Command {
	var asJSON bool
	most := 20
	cmd := &cobra.Command{
		Use:   "explain ID",
		Short: "Explain what a tree is waiting for",
		Long: `Explain what a tree is waiting for, from its root down to the jobs that are running or blocked.

ID can be any job in the tree. The first ten children of each parent are explained.

A summary then groups the live jobs that are not running by reason. In a tree of more than 5,000
live jobs, only the first and last 2,500 are examined, and counts are marked "at least".`,
		Example: `  coppice tree explain 4711
  coppice tree explain 4711 --jobs 100 --json
  coppice tree explain 4711 --json | jq '.reasons[] | {because, count, jobs}'`,
		Args: operands("ID"),
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		id, err := parseID(cmd, args[0])
		if err != nil {
			return err
		}
		if most < 1 || most > store.MaxPage {
			return usage(cmd, "invalid --jobs %d: expected 1 to %d", most, store.MaxPage)
		}
		db, st, err := a.open(cmd.Context(), g)
		if err != nil {
			return err
		}
		defer db.close(cmd.Context())
		e, err := st.ExplainTree(cmd.Context(), id, most)
		if err != nil {
			return notFound(err, "job", id)
		}
		if asJSON {
			return a.writeJSON(treeExplanationOf(e))
		}
		var b strings.Builder
		for _, j := range e.Jobs {
			b.WriteString(a.explained(j))
		}
		if len(e.Crowds) > 0 {
			fmt.Fprintf(&b, "tree %d: %s\n", e.RootID, lookedAt(e))
			for _, c := range e.Crowds {
				fmt.Fprintf(&b, "  %s\n", crowd(c))
			}
		}
		_, err = fmt.Fprint(a.Out, b.String())
		return err
	}
	cmd.Flags().IntVar(&most, "jobs", most, "maximum number of jobs to explain")
	jsonFlag(cmd, &asJSON)
	return cmd
}

// lookedAt says of how many jobs the crowds are.
func lookedAt(e *store.TreeExplanation) string {
	of := jobs(e.Looked) + " live"
	if e.More {
		of = count(e.Looked) + " live jobs examined (the first and the last)"
	}
	return fmt.Sprintf("%s; %s running; the rest by reason:", of, count(e.Running))
}
