package ops

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/util/human"
)

// warnOfPipelineDelete says what a pipeline would lose with its schedule, since its workers may only be down.
func (s *Session) warnOfPipelineDelete(ctx context.Context, name string) (warnings []string, _ error) {
	stored, err := schedule.Get(ctx, s.db(), name)
	if errors.Is(err, schedule.ErrNotFound) || (err == nil && stored.Owner != schedule.PipelineOwner) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	if stored.State == schedule.Paused {
		warnings = append(warnings, fmt.Sprintf("if a worker serves the file of %s again, it will no longer be paused", name))
	}
	if stored.MissingPeriods > 0 {
		warnings = append(warnings, fmt.Sprintf("%s has %s, which will be forgotten", name, human.Plural(stored.MissingPeriods, "missing period")))
	}
	runs, err := schedule.Runs(ctx, s.db(), name, 0)
	live := slices.DeleteFunc(runs, func(r scheduletype.Run) bool { return r.State != schedule.RunRunning && r.State != schedule.RunStalled })
	if len(live) > 0 {
		warnings = append(warnings, fmt.Sprintf("%s has %s, which only a worker with its file can finish", name, human.Plural(len(live), "live run")))
	}
	return warnings, err
}
