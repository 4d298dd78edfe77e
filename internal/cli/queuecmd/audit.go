package queuecmd

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/store/lookup"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/store"
)

// AuditCommand returns "coppice audit".
func AuditCommand(a *app.App) *cobra.Command {
	var follow bool
	var filter store.AuditFilter
	var after int64
	var selectors auditFlags
	cmd := &cobra.Command{
		Use:   "audit",
		Short: "List the audit log",
		Long: `List the audit log: who did what to which jobs, when and why, newest first.

Operator actions, and what the engine does to dead letters, are recorded in the same transaction as
the change. --action takes an action (restore, edit, purge, cancel, hold, ...) or a command name
such as retry; an invalid value lists the valid ones. A repeated filter flag matches any of its
values. --since and --until take a time such as "2026-01-31 15:04" (UTC), or an age such as 2h.

Columns:
  AGE     time since the action
  TREE    the tree, and the job if one was named
  QUEUE   the queue; restoring, deleting or keeping a tree's dead letters writes one row per queue
  ACTOR   who did it; "coppice" is the engine
  WHY     the reason given
  DETAIL  counts, keys, and old and new values; --json has them in full

--after lists rows oldest first and never skips one: it waits for any open transaction that may
still commit the next row. With --follow and --json, each page is printed on one line.`,
		Example: `  coppice audit --since 2h
  coppice audit --tree 4711
  coppice audit --action edit --actor alice@ops --json
  coppice audit --after 0 --follow --json`,
		Args: app.Operands(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			forward := cmd.Flags().Changed("after")
			switch {
			case filter.Before < 0:
				return app.Usage(cmd, "invalid --before %d: expected 0 or more", filter.Before)
			case after < 0:
				return app.Usage(cmd, "invalid --after %d: expected 0 or more", after)
			case forward && filter.Before != 0:
				return app.Usage(cmd, "--after and --before cannot be used together")
			case follow && !forward:
				return app.Usage(cmd, "--follow requires --after; --after 0 starts at the oldest row")
			}
			lists, err := selectors.parse(cmd)
			if err != nil {
				return err
			}
			filter.OneOf = &lists
			if _, _, err := input.TimeRange(selectors.since, selectors.until, time.Now()); err != nil {
				return app.Usage(cmd, "--%v", err)
			}
			st, err := a.Open(cmd.Context())
			if err != nil {
				return err
			}
			now, err := st.Now(cmd.Context()) // ages count from the clock that dated the rows
			if err != nil {
				return err
			}
			if filter.Since, filter.Until, err = input.TimeRange(selectors.since, selectors.until, now); err != nil {
				return app.Usage(cmd, "--%v", err)
			}
			if lists.RootIDs, err = app.RootsOf(cmd, st, lists.RootIDs); err != nil {
				return err
			}
			named := app.Names{lookup.Queue: lists.Queues, lookup.Actor: lists.Actors}
			if forward {
				named.WarnUnknown(cmd, st, !follow) // an empty page is usual in a poll
				return auditAfter(cmd.Context(), a, st, after, filter, follow)
			}
			rows, next, err := st.Audit(cmd.Context(), filter)
			if err == nil {
				err = a.ConcealAudit(cmd.Context(), st, rows)
			}
			if err != nil {
				return err
			}
			named.WarnUnknown(cmd, st, len(rows) > 0)
			if a.Flags.JSON {
				return a.WriteJSON(view.NewAudit(rows, next))
			}
			return writeAudit(a, rows, next)
		},
	}
	flags := cmd.Flags()
	app.Repeatable(cmd, &selectors.trees, "tree", "int", "only actions on the tree that contains this job")
	app.Repeatable(cmd, &selectors.jobs, "job", "int", "only actions on this job (even if gone) or its ancestors, and tree retries")
	app.Repeatable(cmd, &selectors.actions, "action", "string", "only this action, or the actions of this command")
	app.Repeatable(cmd, &selectors.actors, "actor", "string", "only actions by this actor")
	app.Repeatable(cmd, &selectors.queues, "queue", "string", "only actions on this queue or its jobs")
	app.Repeatable(cmd, &selectors.since, "since", "string", "only actions at or after this time")
	app.Repeatable(cmd, &selectors.until, "until", "string", "only actions before this time")
	flags.Int64Var(&filter.Before, "before", 0, "list rows before this row ID (for paging)")
	flags.Int64Var(&after, "after", 0, "list rows after this row ID, oldest first")
	flags.BoolVar(&follow, "follow", false, "keep polling for new rows (requires --after)")
	app.AddLimitFlag(cmd, &filter.Limit, 50)
	a.AddJSONFlag(cmd)
	return cmd
}

// auditFlags are the values of the flags that select audit rows.
type auditFlags struct{ trees, jobs, actions, actors, queues, since, until []string }

func (f auditFlags) parse(cmd *cobra.Command) (lists store.AuditLists, err error) {
	ids := func(text string) ([]int64, error) { return app.ParseIDs(cmd, text) }
	if lists.RootIDs, err = input.JobIDs(app.Without(f.trees, "0"), ids); err != nil {
		return lists, app.Usage(cmd, "--tree: %v", err)
	}
	if lists.JobIDs, err = input.JobIDs(app.Without(f.jobs, "0"), ids); err != nil {
		return lists, app.Usage(cmd, "--job: %v", err)
	}
	if lists.Actions, err = input.Actions(app.Without(f.actions, "")); err != nil {
		return lists, app.Usage(cmd, "--action: %v", err)
	}
	lists.Actors, lists.Queues = app.Without(f.actors, ""), app.Without(f.queues, "")
	return lists, nil
}

// auditAfter prints the next page of the audit, or with follow all pages until ctx ends.
func auditAfter(ctx context.Context, a *app.App, st *store.Store, after int64, filter store.AuditFilter, follow bool) error {
	for {
		rows, next, err := st.AuditAfter(ctx, after, filter)
		if err == nil {
			err = a.ConcealAudit(ctx, st, rows)
		}
		switch {
		case err != nil:
		case follow && len(rows) == 0:
			select {
			case <-ctx.Done():
				err = ctx.Err()
			case <-a.After(time.Second):
			}
		case follow && a.Flags.JSON:
			err = a.WriteJSONLine(view.NewAudit(rows, next))
		case a.Flags.JSON:
			err = a.WriteJSON(view.NewAudit(rows, next))
		default:
			if err = writeAudit(a, rows, 0); err == nil {
				fmt.Fprintf(a.Err, "to continue: --after %d\n", next)
			}
		}
		if err != nil || !follow {
			return err
		}
		after = next
	}
}

func writeAudit(a *app.App, rows []store.AuditRow, next int64) error {
	if len(rows) == 0 {
		fmt.Fprintln(a.Err, "no audit rows found")
		return nil
	}
	t := term.NewTable("age>", "action", "tree>", "queue~", "actor~", "why~", "detail~")
	page := view.NewAudit(rows, next)
	for i, r := range rows {
		subject := ""
		switch {
		case r.RootID == 0:
		case r.JobID == 0 || r.JobID == r.RootID:
			subject = r.RootID.String()
		default:
			subject = fmt.Sprintf("%d, job %d", r.RootID, r.JobID)
		}
		t.AddRow(
			human.Duration(r.Age), r.Action, subject, human.OneLine(r.Queue, 30), human.OneLine(r.Actor, 40),
			human.OneLine(r.Reason, 60), human.OneLine(page.Rows[i].Summary, 120),
		)
	}
	if err := a.WriteTable(t); err != nil {
		return err
	}
	if next != 0 {
		fmt.Fprintf(a.Err, "next page: --before %d\n", next)
	}
	return nil
}
