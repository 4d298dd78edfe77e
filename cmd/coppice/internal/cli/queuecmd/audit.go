package queuecmd

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
)

// AuditCommand returns "coppice audit".
func AuditCommand(a *app.App) *cobra.Command {
	var follow bool
	var limit int
	var cursor string
	var before, after int64
	var selectors app.Fields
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
			case before < 0:
				return app.Usage(cmd, "invalid --before %d: expected 0 or more", before)
			case after < 0:
				return app.Usage(cmd, "invalid --after %d: expected 0 or more", after)
			case forward && before != 0:
				return app.Usage(cmd, "--after and --before cannot be used together")
			case follow && !forward:
				return app.Usage(cmd, "--follow requires --after; --after 0 starts at the oldest row")
			}
			selectors.Drop("0", "tree", "job")
			selectors.Drop("", "action", "actor", "queue")
			if err := selectors.ReadIDs(cmd, "tree", "job"); err != nil {
				return err
			}
			if _, err := ops.ParseAuditFilter(selectors.Values(), time.Now()); err != nil {
				return app.AsUsage(cmd, err)
			}
			s, err := a.SessionOfAll(cmd)
			if err != nil {
				return err
			}
			filter, err := s.AuditFilter(cmd.Context(), selectors.Values())
			if err != nil {
				return app.AsUsage(cmd, err)
			}
			st := s.Store
			filter.Before, filter.Limit = before, limit
			if forward {
				selectors.WarnUnknown(cmd, st, !follow) // an empty page is usual in a poll
				return app.AsUsage(cmd, auditAfter(cmd.Context(), a, s, auditPage{Next: after, Cursor: cursor}, filter, follow))
			}
			page, err := s.Audit(cmd.Context(), filter, cursor)
			if err == nil {
				err = a.ConcealAudit(cmd.Context(), st, page.Rows)
			}
			if err != nil {
				return app.AsUsage(cmd, err)
			}
			selectors.WarnUnknown(cmd, st, len(page.Rows) > 0)
			if a.Flags.JSON {
				return a.WriteJSON(auditView(page))
			}
			return writeAudit(a, page)
		},
	}
	flags := cmd.Flags()
	selectors = app.AddFields(cmd, "", ops.AuditFields())
	flags.Int64Var(&before, "before", 0, "list rows before this row ID (for paging)")
	flags.Int64Var(&after, "after", 0, "list rows after this row ID, oldest first")
	flags.BoolVar(&follow, "follow", false, "keep polling for new rows (requires --after)")
	app.AddLimitFlag(cmd, &limit, 50)
	app.AddCursorFlag(cmd, &cursor)
	a.AddJSONFlag(cmd)
	app.UsualFlags(cmd, "since", "action", "actor", "tree", "job")
	return cmd
}

type auditPage = ops.Page[store.AuditRow, int64]

func auditView(page auditPage) view.Audit {
	out := view.NewAudit(page.Rows, page.Next)
	out.NextCursor = page.Cursor
	return out
}

// auditAfter prints the page after the given one, or with follow all pages until ctx ends or a node is down.
func auditAfter(ctx context.Context, a *app.App, s *ops.Session, page auditPage, filter store.AuditFilter, follow bool) (err error) {
	for {
		if page, err = s.AuditAfter(ctx, page.Next, filter, page.Cursor); err == nil {
			err = a.ConcealAudit(ctx, s.Store, page.Rows)
		}
		out := auditView(page)
		if page.Cursor != "" {
			page.Next = 0
		}
		switch {
		case err != nil:
		case follow && len(page.Rows) == 0:
			select {
			case <-ctx.Done():
				err = ctx.Err()
			case <-a.After(time.Second):
			}
		case follow && a.Flags.JSON:
			err = a.WriteJSONLine(out)
		case a.Flags.JSON:
			err = a.WriteJSON(out)
		default:
			if err = writeAudit(a, auditPage{Rows: page.Rows}); err == nil {
				fmt.Fprintf(a.Err, "to continue: --after %d%s\n", page.Next, app.TextIf(page.Cursor != "", " --cursor "+page.Cursor))
			}
		}
		if err != nil || !follow || s.Incomplete() != nil {
			return err
		}
	}
}

func writeAudit(a *app.App, page auditPage) error {
	if len(page.Rows) == 0 {
		fmt.Fprintln(a.Err, "no audit rows found")
		return nil
	}
	t := term.NewTable("age>", "action", "tree>", "queue~", "actor~", "why~", "detail~")
	shown := auditView(page)
	for i, r := range page.Rows {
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
			human.OneLine(r.Reason, 60), human.OneLine(shown.Rows[i].Summary, 120),
		)
	}
	if err := a.WriteTable(t); err != nil {
		return err
	}
	if page.Next != 0 {
		fmt.Fprintln(a.Err, "next page:", app.NextPageFlag("--before", page.Next, page.Cursor))
	}
	return nil
}
