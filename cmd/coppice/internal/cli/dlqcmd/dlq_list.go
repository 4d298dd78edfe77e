package dlqcmd

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/jobcmd"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/headline"
	"github.com/coppicehq/coppice/internal/util/human"
)

func dlqList(a *app.App) *cobra.Command {
	var (
		fields *jobcmd.ListFields
		page   deadletter.Page
		flags  *filterFlags
	)
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List dead letters",
		Long: `List dead letters, most recent failure first.

Columns:
  DIED      time since the job became a dead letter
  REASON    why it died; "kept" means exempt from retention, "orphan" that an ancestor has ended
  ATTEMPTS  attempts started / allowed
  TREE      ID of the root; empty if the job is a root
  IMPACT    how it affects its SUBJECT; both appear if a listed job has a subject or an origin`,
		Example: `  coppice dlq list --queue mail
  coppice dlq list --where 'error~connection refused' --since 2h
  coppice dlq list --where args.customer=42 --show args.order
  coppice dlq list --reason lost --oldest --limit 10 --json`,
		Args: app.Operands(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx := cmd.Context()
			if err := fields.Parse(cmd); err != nil {
				return err
			}
			if _, err := page.Parse(); err != nil {
				return app.Usage(cmd, "--cursor: %s", strings.TrimPrefix(err.Error(), "list dead letters: "))
			}
			s, sel, err := flags.open(a, cmd, nil)
			if err != nil {
				return err
			}
			if fields.Counts() {
				return fields.WriteCounts(cmd, s, ops.DeadSource(sel.Filter, flags.dismissed), "dead letter", page.Limit)
			}
			if flags.dismissed {
				return listDismissed(ctx, a, s, fields, sel.Filter, page)
			}
			entries, next, err := s.DeadLetters(ctx, sel.Filter, page)
			if err != nil {
				return err
			}
			flags.WarnUnknown(cmd, s.Store, len(entries) > 0)
			out := view.NewDeadLetters(entries, next)
			if out.LeftOut, err = s.UnevaluatedOnPage(ctx, sel.Filter, page, next); err != nil {
				return err
			}
			a.WarnOfUnevaluated(out.LeftOut, "dead letter")
			if err := fields.Fill(ctx, s, &out); err != nil {
				return err
			}
			if a.Flags.JSON {
				return a.WriteJSON(out)
			}
			return writeLetters(a, fields, entries, out)
		},
	}
	flags = newFilterFlags(cmd, "all")
	flags.paged = true
	cmd.Flags().BoolVar(&page.OldestFirst, "oldest", false, "list the oldest first")
	cmd.Flags().BoolVar(&flags.dismissed, "dismissed", false, "list dismissed entries instead")
	fields = jobcmd.AddListFields(a, cmd)
	app.AddLimitFlag(cmd, &page.Limit, deadletter.DefaultPage)
	cmd.Flags().StringVar(&page.Cursor, "cursor", "", "continue from the cursor printed with the previous page")
	a.AddJSONFlag(cmd)
	app.UsualFlags(cmd, "cause", "queue", "since", "where", "show", "count-by")
	return cmd
}

// noDeadLetters also helps users who are looking for a failed job that has attempts left.
const noDeadLetters = `no dead letters found; for failed jobs that will be retried, see "coppice job list"`

func writeLetters(a *app.App, fields *jobcmd.ListFields, entries []deadletter.DeadRow, labeled view.DeadLetters) error {
	if len(entries) == 0 {
		a.Hint(noDeadLetters)
		return nil
	}
	columns := []string{"job>", "died>", "queue~", "kind~", "reason", "attempts>", "tree>"}
	impacts := slices.ContainsFunc(entries, func(e deadletter.DeadRow) bool { return e.Subject != "" || e.Origin != "" })
	if impacts {
		columns = append(columns, "impact", "subject~")
	}
	t := fields.NewTable(&labeled, append(columns, "error")...)
	for i, e := range entries {
		reason := string(e.Reason)
		if e.Kept {
			reason += ", kept"
		}
		if e.Orphan {
			reason += ", orphan"
		}
		cells := []any{
			e.ID, human.Duration(e.DeadFor), jobcmd.ListedQueue(e.Queue, 30),
			jobcmd.ListedKind(e.Kind, labeled.Letters[i].Run, e.ID == e.RootID), a.Paint(term.Red, reason),
			human.Count(e.Attempt) + "/" + human.Count(e.MaxAttempts), app.TextIf(e.RootID != e.ID, e.RootID.String()),
		}
		if impacts {
			cells = append(cells, string(e.Impact), human.OneLine(e.Subject, 40))
		}
		t.AddRow(append(cells, headline.Line(e.Error, 80))...)
	}
	if err := a.WriteTable(t.Table); err != nil {
		return err
	}
	if next := labeled.Next; next != "" {
		fmt.Fprintf(a.Err, "next page: --cursor %s\n", next)
	}
	return nil
}
