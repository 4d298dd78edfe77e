package bulk

import (
	"context"
	"sync"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/util/backoff"
)

// run is [Run] for the parts of an operation. It waits for the nodes that are down.
func (rows nodeRows) run(ctx context.Context, db *pgdb.DB, id ID, progress func(Bulk)) (*Bulk, error) {
	var runs sync.WaitGroup
	defer runs.Wait()
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	for _, r := range rows {
		if !r.down && (r.row == nil || r.row.State.Ended()) {
			continue
		}
		runs.Go(func() {
			for wait := time.Duration(0); backoff.Sleep(ctx, wait) == nil; wait = pollInterval {
				switch _, err := Run(ctx, r.node.DB, id, nil); {
				case err == nil:
					return
				case !cluster.IsDown(err) && !pgdb.IsReadOnly(err):
					fail(r.node.Wrap(err))
				}
			}
		})
	}
	return pollParts(ctx, db, id, progress, func(rows nodeRows) (*Bulk, bool, error) {
		if b := rows.sum(); !b.State.Ended() {
			return b, false, nil
		}
		b, err := rows.sumWithOutcomes(ctx)
		return b, true, err
	})
}

// waitForParts counts the outcomes of an ended operation until [WaitOutcomes] would return on every node.
func waitForParts(ctx context.Context, db *pgdb.DB, id ID, progress func(Bulk)) (*Bulk, error) {
	return pollParts(ctx, db, id, progress, func(rows nodeRows) (*Bulk, bool, error) {
		b, err := rows.countOutcomes(ctx)
		return b, err == nil && rows.unreachable() == nil && b.Outcomes.settled(), err
	})
}

// pollParts reads an operation until check reports that it is over. It fails if no part can be read.
func pollParts(ctx context.Context, db *pgdb.DB, id ID, progress func(Bulk), check func(nodeRows) (*Bulk, bool, error)) (*Bulk, error) {
	for try, wait := 0, time.Duration(0); backoff.Sleep(ctx, wait) == nil; try++ {
		rows, err := readParts(ctx, db, id)
		if ctx.Err() != nil {
			break
		}
		if err != nil {
			return nil, err
		}
		start := time.Now()
		b, over, err := check(rows)
		wait = max(backoff.Delay(pollInterval/50, pollInterval/2, try), 10*time.Since(start))
		if err == nil && progress != nil {
			progress(*b)
		}
		if err != nil || over {
			return b, err
		}
	}
	return nil, context.Cause(ctx)
}
