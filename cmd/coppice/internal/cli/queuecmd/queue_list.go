package queuecmd

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/util/headline"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/internal/util/shell"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
)

func queueList(a *app.App) *cobra.Command {
	var filter store.QueueFilter
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List queues and their job counts",
		Long: `List every queue that has a job, a dead letter or a setting.

Columns:
  READY          jobs that can be claimed now
  OLDEST         longest wait of a due job; if it keeps rising, the queue needs more workers
  SCHEDULED      jobs due later or backing off; "+3 due" jobs are about to become ready
  RUNNING        claimed jobs, followed by "/ 10" if the queue has a limit (in a cluster, per node)
  WAITING        finalizers with unsettled children
  HELD           held jobs, in any state
  DEAD           dead letters
  HISTORY        retention of finished jobs (hidden on a narrow terminal)
  DLQ RETENTION  retention of dead letters (hidden on a narrow terminal)
  PAUSED         when the queue was paused, and by whom

"(hidden)" marks a redacted queue, and "(fair)" a fair one. Open and half-open circuits are listed
below the table; an open circuit defers all jobs of its kind or key.

The command scans all live jobs, so poll it at most every few seconds.`,
		Example: `  coppice queue list
  coppice queue list --json | jq -r '.[] | select(.oldest_ready_seconds > 60) | .name'`,
		Args: app.Operands(),
		RunE: a.WithAll(func(cmd *cobra.Command, s *ops.Session, _ []string) error {
			queues, err := s.Queues(cmd.Context(), filter)
			if err != nil {
				return err
			}
			runs, err := s.LocalRuns(cmd.Context(), queues...)
			if err != nil {
				return err
			}
			toView := func(q store.QueueRow) view.Queue {
				out := view.NewQueue(q)
				out.Run = runs[q.Name]
				return out
			}
			defer app.HintNextPage(a, queues, filter.Limit, func(last store.QueueRow) string { return "--after " + shell.Quote(last.Name) })
			return app.WriteList(a, queues, "queues", toView, func(a *app.App, rows []store.QueueRow) error { return writeQueues(a, rows, runs) })
		}),
	}
	app.AddLimitFlag(cmd, &filter.Limit, store.MaxPage)
	cmd.Flags().StringVar(&filter.After, "after", "", "list queues after this name (for paging)")
	a.AddJSONFlag(cmd)
	return cmd
}

func writeQueues(a *app.App, queues []store.QueueRow, runs map[string]string) error {
	t := term.NewTable("queue~", "ready>", "oldest>", "scheduled>", "running>",
		"waiting>", "held>", "dead>", "history>?", "dlq retention>?", "paused")
	for _, q := range queues {
		oldest, scheduled, running, paused := "-", human.Count(q.Scheduled), human.Count(q.Running), ""
		if q.OldestReady > 0 {
			oldest = human.Duration(q.OldestReady)
		}
		if q.Due > 0 {
			scheduled += fmt.Sprintf(" +%s due", human.Count(q.Due))
		}
		if q.MaxRunning > 0 {
			running += " / " + human.Count(q.MaxRunning)
		}
		if q.PausedAt != nil {
			paused = a.Paint(term.Yellow, human.Time(q.PausedAt))
			if q.PausedBy != "" {
				paused += " by " + human.OneLine(q.PausedBy, 40)
			}
		}
		dead := human.Count(q.Dead)
		if q.Dead > 0 {
			dead = a.Paint(term.Red, dead)
		}
		name := human.OneLine(q.Name, 60)
		if run := runs[q.Name]; run != "" {
			name += " (" + human.OneLine(run, 60) + ")"
		}
		name += app.TextIf(q.Fair, " (fair)")
		if q.Hidden {
			name += " " + store.Hidden
		}
		t.AddRow(
			name, human.Count(q.Ready), oldest, scheduled, running, human.Count(q.Waiting),
			human.Count(q.Held), dead, formatRetention(view.HistoryRetention(q.HistoryRetention)), deadRetention(q), paused,
		)
	}
	if err := a.WriteTable(t); err != nil {
		return err
	}
	for _, q := range queues {
		for _, c := range q.Circuits {
			state := a.Paint(term.Red, "open") + ", trial jobs allowed "
			switch {
			case c.State == storetype.CircuitHalfOpen:
				state = a.Paint(term.Yellow, "half open") + ", trial jobs allowed"
			case c.In > 0:
				state += "in " + human.Duration(c.In)
			default:
				state += "now"
			}
			fmt.Fprintf(a.Out, "circuit %s of queue %s is %s (%s): %s\n",
				human.OneLine(c.Name, 60), human.OneLine(q.Name, 60), state, human.Plural(c.Workers, "worker"), headline.Line(c.Error, 200))
		}
	}
	return nil
}

func deadRetention(q store.QueueRow) string {
	if q.DeadRetention == nil {
		return "forever"
	}
	return formatRetention(*q.DeadRetention)
}

func formatRetention(d time.Duration) string {
	if d == 0 {
		return "none"
	}
	return human.Retention(d)
}
