package cli

import (
	"fmt"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/view"
)

func (a *App) dlqList(g *globals) *cobra.Command {
	var (
		asJSON bool
		page   dlq.Page
		flags  *filterFlags
	)
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List dead letters",
		Long: `List dead letters, most recent failure first.

Columns:
  DIED      time since the job became a dead letter
  REASON    why it did; "held" means held against retention
  ATTEMPTS  attempts started / allowed
  TREE      ID of the root; empty if the job is a root

` + filterHelp,
		Example: `  coppice dlq list --queue mail
  coppice dlq list --text "connection refused" --after 2h
  coppice dlq list --args '{"customer": 42}' --roots
  coppice dlq list --reason lost --oldest --limit 10 --json`,
		Args: operands(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx := cmd.Context()
			if page.Limit < 1 || page.Limit > dlq.MaxPage {
				return usage(cmd, "invalid --limit %d: expected 1 to %d", page.Limit, dlq.MaxPage)
			}
			if err := page.Check(); err != nil {
				return usage(cmd, "--cursor: %s", strings.TrimPrefix(err.Error(), "list dead letters: "))
			}
			if err := flags.check(cmd); err != nil {
				return err
			}
			db, st, err := a.open(ctx, g)
			if err != nil {
				return err
			}
			defer db.close(ctx)
			filter, err := flags.filter(cmd, st)
			if err != nil {
				return err
			}
			entries, next, err := dlq.New(st).List(ctx, filter, page)
			if err != nil {
				return err
			}
			flags.warnOfUnknown(cmd, st, len(entries) > 0)
			if asJSON {
				return a.writeJSON(view.NewDeadLetters(entries, next))
			}
			return a.writeLetters(entries, next)
		},
	}
	flags = newFilterFlags(cmd)
	cmd.Flags().BoolVar(&page.OldestFirst, "oldest", false, "list the oldest first")
	cmd.Flags().IntVar(&page.Limit, "limit", dlq.DefaultPage, "maximum number of rows")
	cmd.Flags().StringVar(&page.Cursor, "cursor", "", "continue from the cursor printed with the previous page")
	jsonFlag(cmd, &asJSON)
	return cmd
}

// noLetters is said to those who look for a job that failed, too: it may have attempts left.
const noLetters = `no dead letters found; for failed jobs that will be retried, see "coppice job list"`

func (a *App) writeLetters(entries []dlq.Entry, next string) error {
	if len(entries) == 0 {
		fmt.Fprintln(a.Err, a.retarget(noLetters))
		return nil
	}
	t := a.newTable("job>", "died>", "queue~", "kind~", "reason", "attempts>", "tree>", "error")
	for _, e := range entries {
		reason := string(e.Reason)
		if e.Kept {
			reason += ", held"
		}
		root := ""
		if e.RootID != e.ID {
			root = e.RootID.String()
		}
		t.AppendRow(table.Row{
			e.ID, duration(e.DeadFor), oneLine(e.Queue, 30), oneLine(e.Kind, 40), a.paint(a.OutTerminal, red, reason),
			count(e.Attempt) + "/" + count(e.MaxAttempts), root, oneLine(e.Error, 80),
		})
	}
	if err := a.writeTable(t); err != nil {
		return err
	}
	if next != "" {
		fmt.Fprintf(a.Err, "next page: --cursor %s\n", next)
	}
	return nil
}
