package ops

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/store/live/backlog"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/internal/util/shell"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
)

// maxLocalRuns is how many runs of "coppice run" the plan of a retry names.
const maxLocalRuns = 10

// localRunCommands returns the commands of the runs of "coppice run" that have a dead letter among those of a retry.
func (s *Session) localRunCommands(ctx context.Context, plan *deadletter.RestorePlan, f deadletter.DeadFilter) (commands []string, err error) {
	if plan.Jobs == 0 {
		return nil, nil
	}
	if f.Queues, err = backlog.LocalRunQueues(ctx, s.db(), f.Queues); err != nil {
		return nil, err
	}
	for len(f.Queues) > 0 && len(commands) < maxLocalRuns {
		entries, _, err := deadletter.List(ctx, s.db(), f, deadletter.Page{Limit: 1})
		if err != nil || len(entries) == 0 {
			return commands, err
		}
		f.Queues = slices.DeleteFunc(f.Queues, func(queue string) bool { return queue == entries[0].Queue })
		switch root, err := s.Store.Job(ctx, entries[0].RootID); {
		case errors.Is(err, store.ErrNotFound):
		case err != nil:
			return nil, err
		case root.Place != storetype.PlaceHistory: // otherwise no command continues this tree
			commands = append(commands, localRunCommand(root))
		}
	}
	return commands, nil
}

// localRunCommand returns the command that started a local run.
func localRunCommand(root *store.JobRow) string {
	var meta map[string]string
	_ = json.Unmarshal(root.Meta, &meta) // it may be hidden, and a run of 0.3.0 has none
	command := cmp.Or(meta[backlog.LocalRunCommand], `the "coppice run" that started tree `+root.ID.String())
	for name, value := range params.FromArgs(root.Args) { // unless they are hidden or encrypted
		command = strings.Replace(command, " --param "+name+"=...", " --param "+name+"="+shell.Quote(value), 1)
	}
	return human.Sanitize(command)
}
