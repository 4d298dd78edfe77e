package jobcmd

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
)

// BulkCommand returns "coppice bulk".
func BulkCommand(a *app.App) *cobra.Command {
	return app.Group("bulk",
		"Manage bulk operations",
		`Manage bulk operations on dead letters, live jobs and trees.

A bulk operation is stored in the database and outlives the program that started it. Any reaper or
"watch" command continues it, and nothing is processed twice.

States:
  running    in progress, or the work that it started is
  canary     waiting for the outcome of its first trees
  paused     paused by an operator
  started    it has restored its jobs, whose outcomes are not counted yet
  waiting    the rest of its work needs a person or another run
  done       it has finished, and so has its work
  incomplete a tree has completed without some of its jobs
  failed     some of its work has failed, was cancelled or was left out
  cancelled  cancelled by an operator
  stopped    ended by its canary or stop condition

In JSON, this is "progress.state". There, "state" is "done" once all the work has started.`,
		`  coppice bulk list
  coppice bulk watch 3
  coppice bulk pause 3 --why "the disk is full again"`,
		bulkList(a),
		bulkShow(a),
		bulkWatch(a),
		bulkActionCommand(a, bulkAction{
			use: "pause", short: "Pause a bulk operation", done: "paused",
			long: "Pause a bulk operation until it is resumed or cancelled.\n\n" +
				"A batch in progress, of at most 4,000 entries, finishes first.",
			run: bulk.Pause,
		}),
		bulkActionCommand(a, bulkAction{
			use: "resume", short: "Resume a paused bulk operation", done: "resumed", resumes: true,
			long: "Resume a paused bulk operation where it left off.", run: bulk.Resume,
		}),
		bulkActionCommand(a, bulkAction{
			use: "cancel", short: "Cancel a bulk operation", done: "cancelled", irreversible: true,
			long: "Cancel a bulk operation without undoing the work it has done.", run: bulk.Cancel,
		}),
	)
}

// openBulk parses the ID of a bulk operation, opens a session and reads the operation.
func openBulk(a *app.App, cmd *cobra.Command, arg string) (*ops.Session, *bulk.Bulk, error) {
	id, err := app.ParseID(cmd, arg)
	if err != nil {
		return nil, nil, err
	}
	s, err := a.SessionOfAll(cmd)
	if err != nil {
		return nil, nil, err
	}
	b, err := s.Bulk(cmd.Context(), dlqtype.BulkID(id))
	if err == nil {
		err = a.ConcealBulks(cmd.Context(), s.Store, *b)
	}
	return s, b, bulkNotFound(dlqtype.BulkID(id), err)
}

// bulkNotFound replaces store.ErrNoBulk with a message that names the ID.
func bulkNotFound(id dlqtype.BulkID, err error) error {
	if errors.Is(err, bulk.ErrNoBulk) {
		return fmt.Errorf("bulk operation %d not found", id)
	}
	return err
}

func bulkList(a *app.App) *cobra.Command {
	var limit int
	var before int64
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List bulk operations",
		Long: `List bulk operations and their progress, newest first.

Columns:
  MATCHED  dead letters, jobs or trees selected at the start
  LEFT     those still to process, excluding any restored along with another
  JOBS     jobs restored, deleted or changed
  REFUSED  entries that could not be processed
  DIED     restored jobs that failed again; "+" while the count is provisional`,
		Example: "  coppice bulk list\n  coppice bulk list --json",
		Args:    app.Operands(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			s, err := a.SessionOfAll(cmd)
			if err != nil {
				return err
			}
			rows, err := s.Bulks(cmd.Context(), dlqtype.BulkID(before), limit)
			if err == nil {
				err = a.ConcealBulks(cmd.Context(), s.Store, rows...)
			}
			if err != nil {
				return err
			}
			defer app.HintNextPage(a, rows, limit, func(last bulk.Bulk) string { return fmt.Sprintf("--before %d", last.ID) })
			return app.WriteList(a, rows, "bulk operations", view.NewBulk, writeBulks)
		},
	}
	app.AddLimitFlag(cmd, &limit, 20)
	cmd.Flags().Int64Var(&before, "before", 0, "list operations before this ID (for paging)")
	a.AddJSONFlag(cmd)
	return cmd
}

func writeBulks(a *app.App, rows []bulk.Bulk) error {
	t := term.NewTable("id>", "kind", "state", "matched>", "left>", "jobs>", "refused>", "died>", "duration>", "actor~")
	for _, b := range rows {
		t.AddRow(
			b.ID, bulkKind(&b), bulkState(a, &b), human.Count(b.Matched), human.Count(b.Left()), human.Count(b.Jobs),
			human.Count(b.Refused+b.Failed), bulkDeaths(&b), human.Duration(b.Took), human.OneLine(b.By.Actor, 60),
		)
	}
	return a.WriteTable(t)
}

func bulkShow(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "show ID",
		Short: "Show a bulk operation",
		Long: `Show the settings and progress of a bulk operation, with its first refusals and database errors.

For a retry, it also shows the outcomes: how many restored jobs completed, died again, were
cancelled or are still live. They are provisional until all these jobs have ended.`,
		Example: "  coppice bulk show 3\n  coppice bulk show 3 --json",
		Args:    app.Operands("ID"),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, b, err := openBulk(a, cmd, args[0])
			if err != nil {
				return err
			}
			b = withCurrentOutcomes(cmd.Context(), s.Store, b)
			return a.WriteResultFields(view.NewBulk(*b), bulkFields(a, b)...)
		},
	}
	a.AddJSONFlag(cmd)
	return cmd
}

// bulkAction is a command that changes the state of a bulk operation.
type bulkAction struct {
	use, short, long, done string
	irreversible           bool // requires confirmation
	resumes                bool // names the pause that it lifts
	run                    func(context.Context, *pgdb.DB, dlqtype.BulkID, store.By) (bool, error)
}

// confirmCancel says what the cancellation of a bulk operation leaves undone and what it lets reapers delete, and asks.
func confirmCancel(a *app.App, cmd *cobra.Command, s *ops.Session, b *bulk.Bulk) error {
	what := fmt.Sprintf("This permanently cancels bulk %d (%s), with %s of %s left.",
		b.ID, bulkKind(b), human.Count(b.Left()), human.Count(b.Matched))
	if b.Rerun != nil && b.Rerun.Downstream {
		what += " Later runs then wait for the steps that it leaves outdated, until you repeat or accept those."
	}
	spared, err := s.SparedBy(cmd.Context(), b.ID)
	if err != nil {
		return err
	}
	if spared > 0 {
		what += fmt.Sprintf(" Retention spares %s only for it, which the next reaper passes would permanently delete;"+
			" to exempt them first, see %q.", human.Plural(spared, "expired dead letter"), "coppice dlq keep --help")
	}
	return a.Confirm(cmd, what)
}

func bulkActionCommand(a *app.App, action bulkAction) *cobra.Command {
	cmd := &cobra.Command{
		Use:     action.use + " ID",
		Short:   action.short,
		Long:    action.long + "\n\nThe action is recorded in the audit log.",
		Example: fmt.Sprintf("  coppice bulk %s 3\n  coppice bulk %s 3 --why \"on call\" --json", action.use, action.use),
		Args:    app.Operands("ID"),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, b, err := openBulk(a, cmd, args[0])
			if err != nil {
				return err
			}
			st, id := s.Store, b.ID
			if action.irreversible && !b.State.Ended() {
				if err := confirmCancel(a, cmd, s, b); err != nil {
					return err
				}
			}
			var lifts []storetype.Pause
			if action.resumes {
				if lifts, err = s.BulkPauses(cmd.Context(), id); err != nil {
					return err
				}
				a.WriteLifts("pause", lifts)
			}
			changed, err := action.run(cmd.Context(), pgdb.Of(st), id, a.Flags.By)
			if err != nil {
				return bulkNotFound(id, err)
			}
			b, err = a.ReadBulk(cmd.Context(), st, id)
			if err != nil {
				return err
			}
			result := view.BulkChange{Changed: changed, Bulk: view.NewBulk(*b), Lifts: lifts}
			if !changed {
				return a.WriteResult(result, "bulk %d unchanged: %s", id, b.State)
			}
			return a.WriteResult(result, "bulk %d %s, with %s of %s left", id, action.done, human.Count(b.Left()), human.Count(b.Matched))
		},
	}
	if action.irreversible {
		a.AddYesFlag(cmd)
	}
	a.AddAuditFlags(cmd)
	return cmd
}
