package jobcmd

import (
	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/browse"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
)

// AddMoveFlags adds the flags that say where jobs go.
func AddMoveFlags(cmd *cobra.Command, to *storetype.MoveTarget, withKind bool) {
	cmd.Flags().StringVar(&to.Queue, "to-queue", "", "the new queue")
	if withKind {
		cmd.Flags().StringVar(&to.Kind, "to-kind", "", "the new kind")
	}
	cmd.Flags().BoolVar(&to.Force, "force", false, "accept a queue with a shorter retention or no archive")
}

// CheckMoveFlags validates these flags.
func CheckMoveFlags(cmd *cobra.Command, to storetype.MoveTarget) error {
	switch isSet := cmd.Flags().Changed; {
	case isSet("to-queue") && to.Queue == "", isSet("to-kind") && to.Kind == "":
		return app.Usage(cmd, "the new queue or kind is empty (is a shell variable unset?)")
	case to.Queue == "" && to.Kind == "":
		return app.Usage(cmd, "missing flag --to-queue%s", app.TextIf(cmd.Flag("to-kind") != nil, " or --to-kind"))
	}
	if err := control.CheckMoveTarget(to); err != nil {
		return app.Usage(cmd, "%s", app.Unprefixed(err))
	}
	return nil
}

// WarnOfUnknownTarget warns of a new queue or kind that may be misspelled.
func WarnOfUnknownTarget(cmd *cobra.Command, st *store.Store, to storetype.MoveTarget) {
	if control.CheckMoveTarget(to) == nil {
		app.Names{browse.QueueName: pgdb.SliceOf(to.Queue), browse.KindName: pgdb.SliceOf(to.Kind)}.WarnUnknown(cmd, st, false)
	}
}

// noteMovedPipelines says which later jobs of some runs of Go pipelines do not follow a move.
func noteMovedPipelines(a *app.App, runs int64) {
	if runs > 0 {
		a.Hint("note: the jobs that a Go pipeline adds later follow it, except those of a stage that names its queue or is running now; " +
			"repeat the move for those")
	}
}
