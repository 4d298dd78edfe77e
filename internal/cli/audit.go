package cli

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/store/lookup"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/store"
)

func (a *App) auditCommand() *cobra.Command {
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
		Args: operands(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			forward := cmd.Flags().Changed("after")
			switch {
			case filter.Before < 0:
				return usage(cmd, "invalid --before %d: expected 0 or more", filter.Before)
			case after < 0:
				return usage(cmd, "invalid --after %d: expected 0 or more", after)
			case forward && filter.Before != 0:
				return usage(cmd, "--after and --before cannot be used together")
			case follow && !forward:
				return usage(cmd, "--follow requires --after; --after 0 starts at the oldest row")
			}
			lists, err := selectors.parse(cmd)
			if err != nil {
				return err
			}
			filter.OneOf = &lists
			if _, _, err := input.TimeRange(selectors.since, selectors.until, time.Now()); err != nil {
				return usage(cmd, "--%v", err)
			}
			st, err := a.open(cmd.Context())
			if err != nil {
				return err
			}
			now, err := st.Now(cmd.Context()) // ages count from the clock that dated the rows
			if err != nil {
				return err
			}
			if filter.Since, filter.Until, err = input.TimeRange(selectors.since, selectors.until, now); err != nil {
				return usage(cmd, "--%v", err)
			}
			if lists.RootIDs, err = rootsOf(cmd, st, lists.RootIDs); err != nil {
				return err
			}
			named := names{lookup.Queue: lists.Queues, lookup.Actor: lists.Actors}
			if forward {
				named.warnUnknown(cmd, st, !follow) // an empty page is usual in a poll
				return a.auditAfter(cmd.Context(), st, after, filter, follow)
			}
			rows, next, err := st.Audit(cmd.Context(), filter)
			if err == nil {
				err = a.concealAudit(cmd.Context(), st, rows)
			}
			if err != nil {
				return err
			}
			named.warnUnknown(cmd, st, len(rows) > 0)
			if a.flags.json {
				return a.WriteJSON(view.NewAudit(rows, next))
			}
			return a.writeAudit(rows, next)
		},
	}
	flags := cmd.Flags()
	repeatable(cmd, &selectors.trees, "tree", "int", "only actions on the tree that contains this job")
	repeatable(cmd, &selectors.jobs, "job", "int", "only actions on this job (even if gone) or its ancestors, and tree retries")
	repeatable(cmd, &selectors.actions, "action", "string", "only this action, or the actions of this command")
	repeatable(cmd, &selectors.actors, "actor", "string", "only actions by this actor")
	repeatable(cmd, &selectors.queues, "queue", "string", "only actions on this queue or its jobs")
	repeatable(cmd, &selectors.since, "since", "string", "only actions at or after this time")
	repeatable(cmd, &selectors.until, "until", "string", "only actions before this time")
	flags.Int64Var(&filter.Before, "before", 0, "list rows before this row ID (for paging)")
	flags.Int64Var(&after, "after", 0, "list rows after this row ID, oldest first")
	flags.BoolVar(&follow, "follow", false, "keep polling for new rows (requires --after)")
	addLimitFlag(cmd, &filter.Limit, 50)
	a.addJSONFlag(cmd)
	return cmd
}

// auditFlags are the values of the flags that select audit rows.
type auditFlags struct{ trees, jobs, actions, actors, queues, since, until []string }

func (f auditFlags) parse(cmd *cobra.Command) (lists store.AuditLists, err error) {
	ids := func(text string) ([]int64, error) { return parseIDs(cmd, text) }
	if lists.RootIDs, err = input.JobIDs(without(f.trees, "0"), ids); err != nil {
		return lists, usage(cmd, "--tree: %v", err)
	}
	if lists.JobIDs, err = input.JobIDs(without(f.jobs, "0"), ids); err != nil {
		return lists, usage(cmd, "--job: %v", err)
	}
	if lists.Actions, err = input.Actions(without(f.actions, "")); err != nil {
		return lists, usage(cmd, "--action: %v", err)
	}
	lists.Actors, lists.Queues = without(f.actors, ""), without(f.queues, "")
	return lists, nil
}

// auditAfter prints the next page of the audit, or with follow all pages until ctx ends.
func (a *App) auditAfter(ctx context.Context, st *store.Store, after int64, filter store.AuditFilter, follow bool) error {
	for {
		rows, next, err := st.AuditAfter(ctx, after, filter)
		if err == nil {
			err = a.concealAudit(ctx, st, rows)
		}
		switch {
		case err != nil:
		case follow && len(rows) == 0:
			select {
			case <-ctx.Done():
				err = ctx.Err()
			case <-a.After(time.Second):
			}
		case follow && a.flags.json:
			err = a.WriteJSONLine(view.NewAudit(rows, next))
		case a.flags.json:
			err = a.WriteJSON(view.NewAudit(rows, next))
		default:
			if err = a.writeAudit(rows, 0); err == nil {
				fmt.Fprintf(a.Err, "to continue: --after %d\n", next)
			}
		}
		if err != nil || !follow {
			return err
		}
		after = next
	}
}

func (a *App) writeAudit(rows []store.AuditRow, next int64) error {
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
