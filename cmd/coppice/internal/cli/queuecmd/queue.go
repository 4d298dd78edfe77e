// Package queuecmd implements the commands queue, limit, impact, worker, reaper and audit.
package queuecmd

import (
	"cmp"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/browse"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
)

// Command returns "coppice queue".
func Command(a *app.App) *cobra.Command {
	return app.Group("queue",
		"Inspect and configure queues",
		`Inspect queues, pause and resume them, and set their limits, fairness, redaction and retention.

A queue exists as soon as a job or a worker names it. A tree can span several queues.`,
		`  coppice queue list
  coppice queue pause mail --why "the mail server is down"`,
		queueList(a),
		queueShares(a),
		queuePause(a),
		queueResume(a),
		queueLimit(a),
		queueFair(a),
		queueRetention(a),
		queueLogs(a),
		queueHide(a, true),
		queueHide(a, false),
	)
}

// confirmQueue prints and returns the job counts of a queue that is about to be changed. It prompts only on a terminal,
// because the change can be undone.
func confirmQueue(a *app.App, cmd *cobra.Command, s *ops.Session, name string) (ready, running int64, err error) {
	q, err := lookUpQueue(a, cmd, s, name)
	if err != nil {
		return 0, 0, err
	}
	change := fmt.Sprintf("%s queue %s: %s ready, %s running.", cmd.Name(),
		human.OneLine(name, 60), human.Count(q.Ready), human.Count(q.Running))
	return q.Ready, q.Running, a.ConfirmReversible(cmd, change)
}

// hintPerNode says what a limit means in a cluster.
func hintPerNode(a *app.App, cmd *cobra.Command, s *ops.Session) {
	if nodes, _ := cluster.Nodes(cmd.Context(), pgdb.Of(s.Store)); len(nodes) > 1 { // a hint must not fail the command
		a.Hint("limits apply per node, so the %d nodes together allow %[1]d times as much", len(nodes))
	}
}

// lookUpQueue reads a queue, and warns if it is unknown. That is not an error, because a queue can be configured before
// its first job, but the name may be mistyped.
func lookUpQueue(a *app.App, cmd *cobra.Command, s *ops.Session, name string) (store.QueueRow, error) {
	queues, err := s.Queues(cmd.Context(), store.QueueFilter{Name: name})
	if err != nil {
		return store.QueueRow{}, err
	}
	if len(queues) == 0 {
		similar, _ := s.Names(cmd.Context(), browse.QueueName, []string{name}) // a hint must not fail the command
		hint := cmp.Or(app.NameHint(cmd, browse.QueueName, name, similar.Known), `; see "coppice queue list" for existing queues`)
		a.Hint("warning: queue %s is new: it has had no jobs and has no workers%s", human.OneLine(name, 60), hint)
		return store.QueueRow{}, nil
	}
	return queues[0], nil
}
