package cli

import (
	"fmt"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/internal/shell"
	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/store"
)

func (a *App) queue(g *globals) *cobra.Command {
	return group("queue",
		"Inspect and configure queues",
		`Inspect queues, pause and resume them, and set their limits, redaction and retention.

A queue exists as soon as a job or a worker names it. A tree can span several queues.`,
		`  coppice queue list
  coppice queue pause mail --why "the mail server is down"`,
		a.queueList(g),
		a.queuePause(g),
		a.queueResume(g),
		a.queueLimit(g),
		a.queueRetention(g),
		a.queueHide(g, true),
		a.queueHide(g, false),
	)
}

func (a *App) queueList(g *globals) *cobra.Command {
	var asJSON bool
	var filter store.QueueFilter
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List queues and their job counts",
		Long: `List every queue that has a job, a dead letter or a setting.

Columns:
  READY          jobs that can be claimed now
  OLDEST         longest wait of a due job; if it keeps rising, the queue needs more workers
  SCHEDULED      jobs due later or backing off; "+3 due" jobs are about to become ready
  RUNNING        claimed jobs, followed by "/ 10" if the queue has a limit
  WAITING        finalizers with unsettled children
  HELD           held jobs, in any state
  DEAD           dead letters
  HISTORY        retention of finished jobs (hidden on a narrow terminal)
  DLQ RETENTION  retention of dead letters (hidden on a narrow terminal)
  PAUSED         when the queue was paused, and by whom

"(hidden)" marks a redacted queue: see "coppice queue hide". Open and half-open circuits are listed
below the table; an open circuit defers all jobs of its kind or key.

The command scans all live jobs, so poll it at most every few seconds.`,
		Example: `  coppice queue list
  coppice queue list --json | jq -r '.[] | select(.oldest_ready_seconds > 60) | .name'`,
		Args: operands(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if filter.Limit < 1 || filter.Limit > store.MaxPage {
				return usage(cmd, "invalid --limit %d: expected 1 to %d", filter.Limit, store.MaxPage)
			}
			db, st, err := a.open(cmd.Context(), g)
			if err != nil {
				return err
			}
			defer db.close(cmd.Context())
			queues, err := st.Queues(cmd.Context(), filter)
			if err != nil {
				return err
			}
			defer noteMore(a, queues, filter.Limit, func(last store.QueueRow) string { return "--after " + shell.Quote(last.Name) })
			if asJSON {
				out := make([]view.Queue, len(queues))
				for i, q := range queues {
					out[i] = view.NewQueue(q)
				}
				return a.writeJSON(out)
			}
			return a.writeQueues(queues)
		},
	}
	cmd.Flags().IntVar(&filter.Limit, "limit", store.MaxPage, "maximum number of rows")
	cmd.Flags().StringVar(&filter.After, "after", "", "list queues after this name (for paging)")
	jsonFlag(cmd, &asJSON)
	return cmd
}

func (a *App) writeQueues(queues []store.QueueRow) error {
	if len(queues) == 0 {
		fmt.Fprintln(a.Err, "no queues found")
		return nil
	}
	t := a.newTable("queue~", "ready>", "oldest>", "scheduled>", "running>", "waiting>", "held>", "dead>", "history>?", "dlq retention>?", "paused")
	for _, q := range queues {
		oldest, scheduled, running, paused := "-", count(q.Scheduled), count(q.Running), ""
		if q.OldestReady > 0 {
			oldest = duration(q.OldestReady)
		}
		if q.Due > 0 {
			scheduled += fmt.Sprintf(" +%s due", count(q.Due))
		}
		if q.MaxRunning > 0 {
			running += " / " + count(q.MaxRunning)
		}
		if q.PausedAt != nil {
			paused = a.paint(a.OutTerminal, yellow, moment(q.PausedAt))
			if q.PausedBy != "" {
				paused += " by " + oneLine(q.PausedBy, 40)
			}
		}
		dead := count(q.Dead)
		if q.Dead > 0 {
			dead = a.paint(a.OutTerminal, red, dead)
		}
		name := oneLine(q.Name, 60)
		if q.Hidden {
			name += " " + store.Hidden
		}
		t.AppendRow(table.Row{
			name, count(q.Ready), oldest, scheduled, running, count(q.Waiting),
			count(q.Held), dead, retention(view.HistoryRetention(q.HistoryRetention)), deadRetention(q), paused,
		})
	}
	if err := a.writeTable(t); err != nil {
		return err
	}
	for _, q := range queues {
		for _, c := range q.Circuits {
			state := a.paint(a.OutTerminal, red, "open") + ", trial jobs allowed "
			switch {
			case c.State == store.CircuitHalfOpen:
				state = a.paint(a.OutTerminal, yellow, "half open") + ", trial jobs allowed"
			case c.In > 0:
				state += "in " + duration(c.In)
			default:
				state += "now"
			}
			fmt.Fprintf(a.Out, "circuit %s of queue %s is %s (%s): %s\n",
				oneLine(c.Name, 60), oneLine(q.Name, 60), state, plural(c.Workers, "worker", "workers"), oneLine(c.Error, 200))
		}
	}
	return nil
}

func deadRetention(q store.QueueRow) string {
	if q.DeadRetention == nil {
		return "forever"
	}
	return retention(*q.DeadRetention)
}

func retention(d time.Duration) string {
	if d == 0 {
		return "none"
	}
	return duration(d)
}
