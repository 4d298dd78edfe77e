// Package dlqcmd implements the dlq command.
package dlqcmd

import (
	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
)

// Command returns "coppice dlq".
func Command(a *app.App) *cobra.Command {
	return app.Group("dlq",
		"Inspect, retry and delete dead letters",
		`Inspect, retry and delete dead letters: jobs that failed permanently, kept with their errors.

After an outage, start with "causes" to see what failed, how often and since when. Then take one
cause at a time: preview its retry with --dry-run, and retry it with a canary. Use "dismiss" for
dead letters that should never run.`,
		`  coppice dlq causes
  coppice dlq list --cause 37f06acd
  coppice dlq show 4711
  coppice dlq retry --cause 37f06acd --dry-run
  coppice dlq retry --cause 37f06acd --canary 20 --why "smtp is back"`,
		dlqCauses(a),
		dlqCompare(a),
		dlqList(a),
		dlqShow(a),
		dlqExport(a),
		dlqImport(a),
		dlqRetry(a),
		dlqEdit(a),
		dlqMove(a),
		dlqComplete(a),
		dlqDismiss(a),
		dlqUndismiss(a),
		dlqKeep(a, true),
		dlqKeep(a, false),
		dlqDelete(a),
	)
}
