package summary

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/tree"
)

// givenUpLetters counts the dead letters of periods that were given up, by the id of their cause. It omits superseded ones.
type givenUpLetters map[string]int64

// GivenUp counts by cause the dead letters that a retry by filter leaves because their periods were given up.
func GivenUp(s *Status) map[string]int64 { return s.givenUp }

// AddGivenUp adds to the count of a cause.
func AddGivenUp(s *Status, cause string, n int64) {
	if s.givenUp == nil {
		s.givenUp = givenUpLetters{}
	}
	s.givenUp[cause] += n
}

// readGivenUp examines the newest dead letters as supersededSQL does, without locks. The superseded trees must have been read.
func (s *Status) readGivenUp(ctx context.Context, db *pgdb.DB, queues []string, limit int) error {
	if s.DeadLetters == 0 {
		return nil
	}
	text := newestDeadRuns + endstate.PeriodOf("d.root_id") + ` p WHERE p.given_up IS NOT NULL ORDER BY root_id DESC LIMIT 100`
	roots, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, pgx.RowTo[tree.ID], text, queues, int32(limit))
	roots = slices.DeleteFunc(roots, func(root tree.ID) bool { return slices.Contains(s.SupersededTrees, root) })
	if err != nil || len(roots) == 0 {
		return err
	}
	list, err := deadletter.DeadCauses(ctx, db, deadletter.DeadFilter{Queues: queues, RootIDs: roots}, 0)
	if err != nil {
		return err
	}
	for _, c := range list.Causes {
		AddGivenUp(s, c.ID, c.Count)
	}
	return nil
}
