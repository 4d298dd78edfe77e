package settings

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// retentionFields is the underlying type of service.Retention, which documents them.
type retentionFields = struct {
	Dead, DeadFloor, History time.Duration
	Archive                  bool
}

// noHistory is service.NoHistory.
const noHistory time.Duration = -1

type queueRetention struct {
	retentionFields

	queue string
}

func (r queueRetention) String() string { return fmt.Sprintf("Retention of queue %q", r.queue) }

func (r queueRetention) check() (errs []error) {
	inRange := func(field string, period time.Duration, special ...time.Duration) {
		if !slices.Contains(special, period) && (period < deadletter.MinDeadRetention || period > tree.MaxDuration) {
			errs = append(errs, fmt.Errorf("%s %v is outside one second to ten years", field, period))
		}
	}
	inRange("Dead", r.Dead, 0, retention.Forever)
	inRange("DeadFloor", r.DeadFloor, 0)
	inRange("History", r.History, 0, noHistory)
	if r.Dead > 0 && r.Dead < r.DeadFloor {
		errs = append(errs, fmt.Errorf("the period Dead, %v, is shorter than DeadFloor, %v", r.Dead, r.DeadFloor))
	}
	return append(errs, validate.Queue(r.queue))
}

func (r queueRetention) store(ctx context.Context, db *pgdb.DB, log *slog.Logger, dryRun bool) (changed bool, _ error) {
	p := storetype.Retention{Dead: pgdb.OrNull(r.Dead), DeadFloor: pgdb.OrNull(r.DeadFloor), History: pgdb.OrNull(r.History), Archive: r.Archive}
	if r.History == noHistory {
		p.History = new(time.Duration)
	}
	declared, err := retention.DeclareQueue(ctx, db, r.queue, p, dryRun)
	if declared.Changed && dryRun {
		return true, err
	}
	for _, u := range declared.Unapplied {
		log.WarnContext(ctx, "coppice: a queue keeps its current retention instead of the declared one",
			"queue", r.queue, "current", u.Current, "reason", string(u.Why), "to_apply", u.Command)
	}
	return declared.Changed, err
}
