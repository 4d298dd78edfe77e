package service

import (
	"context"
	"fmt"

	"github.com/coppicehq/coppice/engine/internal/bridge"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// declareSchedules stores the schedules before any handler can ask for them. If it ignores a failure, the running scheduler logs
// that failure and tries again.
func (s *Service) declareSchedules(ctx context.Context) error {
	err := bridge.OfScheduler(s.scheduler).Declare(ctx)
	switch {
	case err == nil, pgdb.IsLockTimeout(err): // another process has the schedule
		return nil
	case unavailable(err):
		if isCluster, _ := cluster.Is(ctx, pgdb.Of(s.client.Store())); isCluster {
			return nil // the other nodes have jobs to run while the home node is down
		}
	case !s.background: // programs rely on Run to process jobs even if it cannot store schedules
		return nil
	}
	return fmt.Errorf("coppice: start the scheduler: %w", err)
}
