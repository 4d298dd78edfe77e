package ops

import (
	"context"
	"fmt"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/store/storetype"
)

// DueDead counts the dead letters that are past their retention.
func (s *Session) DueDead(ctx context.Context) (int64, error) {
	return s.sumOfNodes(ctx, func(node *Session) (int64, error) { return deadletter.CountExpired(ctx, pgdb.Of(node.Store)) })
}

func (s *Session) sumOfNodes(ctx context.Context, count func(*Session) (int64, error)) (total int64, err error) {
	counts, err := Each(ctx, s, count)
	for _, n := range counts {
		total += n
	}
	return total, err
}

// WarnOfPurges describes the queues in which passes that did not drain have left expired dead letters because of their limit.
func (s *Session) WarnOfPurges(ctx context.Context, passes []storetype.Pass) (warnings []string, _ error) {
	var queues []string
	for _, p := range passes {
		if p.Name == reaper.PassPurge && p.Rows >= deadletter.PurgeLimit {
			queues = pgdb.Union(queues, p.Queues)
		}
	}
	for _, queue := range queues {
		left, err := s.sumOfNodes(ctx, func(node *Session) (int64, error) { return deadletter.LeftOver(ctx, node.db(), queue) })
		if err != nil {
			return warnings, err
		}
		if left > 0 {
			warnings = append(warnings, fmt.Sprintf("the purge of queue %s is behind by at least %s, because a pass removes at most %s",
				queue, human.Plural(left, "expired dead letter"), human.Count(deadletter.PurgeLimit)))
		}
	}
	return warnings, nil
}
