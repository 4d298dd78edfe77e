package cli

import (
	"errors"
	"fmt"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/store"
)

func (a *App) dlqBulk(g *globals) *cobra.Command {
	return group("bulk",
		"Manage bulk retries and deletes",
		`Manage bulk retries and deletes of dead letters.

A bulk operation is stored in the database and outlives the program that started it. Any reaper or
"watch" command continues it, and no dead letter is processed twice.

States:
  running    in progress
  canary     waiting for the outcome of its first trees
  paused     paused by an operator
  done       finished
  cancelled  cancelled by an operator
  stopped    ended by its canary or stop condition`,
		`  coppice dlq bulk list
  coppice dlq bulk watch 3
  coppice dlq bulk pause 3 --why "the disk is full again"`,
		a.bulkList(g),
		a.bulkShow(g),
		a.bulkWatch(g),
		a.bulkSwitch(g, bulkVerb{
			use: "pause", short: "Pause a bulk operation", done: "paused",
			long: "Pause a bulk operation until it is resumed or cancelled.\n\nA batch in progress, of at most 4,000 dead letters, finishes first.",
			act:  (*store.Store).PauseBulk,
		}),
		a.bulkSwitch(g, bulkVerb{
			use: "resume", short: "Resume a paused bulk operation", done: "resumed",
			long: "Resume a paused bulk operation where it left off.", act: (*store.Store).ResumeBulk,
		}),
		a.bulkSwitch(g, bulkVerb{
			use: "cancel", short: "Cancel a bulk operation", done: "cancelled", ends: true,
			long: "Cancel a bulk operation without undoing the work it has done.", act: (*store.Store).CancelBulk,
		}),
	)
}

// parseBulkID reads the id of a bulk operation.
func parseBulkID(cmd *cobra.Command, text string) (store.BulkID, error) {
	id, err := parseID(cmd, text)
	return store.BulkID(id), err
}

// noBulk says it without the operation that failed.
func noBulk(id store.BulkID, err error) error {
	if errors.Is(err, store.ErrNoBulk) {
		return fmt.Errorf("bulk operation %d not found", id)
	}
	return err
}

func (a *App) bulkList(g *globals) *cobra.Command {
	var asJSON bool
	var limit int
	var before int64
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List bulk operations",
		Long: `List bulk operations and their progress, newest first.

Columns:
  MATCHED  dead letters selected at the start
  LEFT     those still to process, excluding any restored along with another
  JOBS     dead letters restored or deleted
  REFUSED  dead letters that could not be processed
  DIED     restored jobs that failed again`,
		Example: "  coppice dlq bulk list\n  coppice dlq bulk list --json",
		Args:    operands(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if limit < 1 || limit > store.MaxPage {
				return usage(cmd, "invalid --limit %d: expected 1 to %d", limit, store.MaxPage)
			}
			db, st, err := a.open(cmd.Context(), g)
			if err != nil {
				return err
			}
			defer db.close(cmd.Context())
			rows, err := st.Bulks(cmd.Context(), store.BulkID(before), limit)
			if err != nil {
				return err
			}
			defer noteMore(a, rows, limit, func(last store.Bulk) string { return fmt.Sprintf("--before %d", last.ID) })
			if asJSON {
				out := make([]view.Bulk, len(rows))
				for i := range rows {
					out[i] = view.NewBulk(&rows[i])
				}
				return a.writeJSON(out)
			}
			if len(rows) == 0 {
				fmt.Fprintln(a.Err, "no bulk operations found")
				return nil
			}
			t := a.newTable("id>", "kind", "state", "matched>", "left>", "jobs>", "refused>", "died>", "duration>", "actor~")
			for i := range rows {
				b := &rows[i]
				t.AppendRow(table.Row{
					b.ID, b.Kind, a.paint(a.OutTerminal, bulkColor(b.State), string(b.State)), count(b.Matched), count(b.Left()), count(b.Jobs),
					count(b.Refused + b.Failed), count(b.Died), duration(b.Took), oneLine(b.By.Actor, 60),
				})
			}
			return a.writeTable(t)
		},
	}
	cmd.Flags().IntVar(&limit, "limit", 20, "maximum number of rows")
	cmd.Flags().Int64Var(&before, "before", 0, "list operations before this ID (for paging)")
	jsonFlag(cmd, &asJSON)
	return cmd
}

func (a *App) bulkShow(g *globals) *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:     "show ID",
		Short:   "Show a bulk operation",
		Long:    `Show the settings and progress of a bulk operation, with its first refusals and database errors.`,
		Example: "  coppice dlq bulk show 3\n  coppice dlq bulk show 3 --json",
		Args:    operands("ID"),
		RunE: func(cmd *cobra.Command, args []string) error {
			id, err := parseBulkID(cmd, args[0])
			if err != nil {
				return err
			}
			db, st, err := a.open(cmd.Context(), g)
			if err != nil {
				return err
			}
			defer db.close(cmd.Context())
			b, err := st.Bulk(cmd.Context(), id)
			if err != nil {
				return noBulk(id, err)
			}
			if asJSON {
				return a.writeJSON(view.NewBulk(b))
			}
			return a.writeFacts(a.bulkFacts(b)...)
		},
	}
	jsonFlag(cmd, &asJSON)
	return cmd
}

// bulkVerb is a way to steer a bulk operation.
type bulkVerb struct {
	use, short, long, done string
	ends                   bool // there is no way back: it asks
	act                    steersBulk
}

func (a *App) bulkSwitch(g *globals, v bulkVerb) *cobra.Command {
	var asJSON, yes bool
	var by store.By
	cmd := &cobra.Command{
		Use:     v.use + " ID",
		Short:   v.short,
		Long:    v.long + "\n\nThe action is recorded in the audit log.",
		Example: fmt.Sprintf("  coppice dlq bulk %s 3\n  coppice dlq bulk %s 3 --why \"on call\" --json", v.use, v.use),
		Args:    operands("ID"),
		RunE: func(cmd *cobra.Command, args []string) error {
			id, err := parseBulkID(cmd, args[0])
			if err != nil {
				return err
			}
			db, st, err := a.open(cmd.Context(), g)
			if err != nil {
				return err
			}
			defer db.close(cmd.Context())
			b, err := st.Bulk(cmd.Context(), id)
			if err != nil {
				return noBulk(id, err)
			}
			if v.ends && !b.State.Ended() {
				what := fmt.Sprintf("This permanently cancels bulk %d (%s), with %s of %s left.", id, b.Kind, count(b.Left()), count(b.Matched))
				if err := a.confirm(cmd, yes, what); err != nil {
					return err
				}
			}
			changed, err := v.act(st, cmd.Context(), id, by)
			if err != nil {
				return noBulk(id, err)
			}
			b, err = st.Bulk(cmd.Context(), id)
			if err != nil {
				return err
			}
			if asJSON {
				return a.writeJSON(view.BulkChange{Changed: changed, Bulk: view.NewBulk(b)})
			}
			if !changed {
				_, err = fmt.Fprintf(a.Out, "bulk %d unchanged: %s\n", id, b.State)
				return err
			}
			_, err = fmt.Fprintf(a.Out, "bulk %d %s, with %s of %s left\n", id, v.done, count(b.Left()), count(b.Matched))
			return err
		},
	}
	if v.ends {
		yesFlag(cmd, &yes)
	}
	byFlags(cmd, &by)
	jsonFlag(cmd, &asJSON)
	return cmd
}
