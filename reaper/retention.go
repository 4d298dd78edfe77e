package reaper

import (
	"context"
	"errors"
	"time"

	"github.com/coppicehq/coppice/internal/store/access/idempotency"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/internal/store/recovery/decision"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
)

// declareRetention stores the configured retentions, unless this reaper has done so.
func (r *Reaper) declareRetention(ctx context.Context) error {
	if r.declared.Load() {
		return nil
	}
	if err := r.checkSchema(ctx); err != nil {
		return err
	}
	if err := retention.Declare(ctx, r.db, r.periods); err != nil {
		return err
	}
	r.declared.Store(true)
	return nil
}

// keep returns how long to keep some records. It is zero, or forever, after an error.
func (r *Reaper) keep(ctx context.Context, of retention.Records) (time.Duration, error) {
	if err := r.declareRetention(ctx); err != nil {
		return 0, err
	}
	p, err := retention.ReadPeriod(ctx, r.db, of)
	if err != nil || r.config.NoDefaultRetention && !p.Stored {
		return 0, err
	}
	return p.Keep, nil
}

// purgeIfSet removes the expired records that stay forever unless a retention is set.
func (r *Reaper) purgeIfSet(ctx context.Context) (removed int64, more bool, err error) {
	if err := r.declareRetention(ctx); err != nil {
		return 0, false, err
	}
	periods, err := retention.ReadPeriods(ctx, r.db)
	for _, part := range []struct {
		of    retention.Records
		purge func(context.Context, *pgdb.DB, time.Duration) (removed int64, more bool, err error)
	}{{retention.Tokens, retention.PurgeTokens}, {retention.Dismissed, decision.Purge}, {retention.LocalRuns, purgeLocalRuns}} {
		if keep := periods[part.of].Keep; keep > 0 {
			n, remaining, failed := part.purge(ctx, r.db, keep)
			removed, more, err = removed+n, more || remaining, errors.Join(err, failed)
		}
	}
	return removed, more, err
}

func (r *Reaper) purgePeriods(ctx context.Context) (removed int64, more bool, err error) {
	keep, err := r.keep(ctx, retention.SchedulePeriods)
	if err != nil {
		return 0, false, err
	}
	return standing.Purge(ctx, r.db, keep)
}

// purgeLocalRuns skips the runs that a process has opened, even if it has no worker yet.
func purgeLocalRuns(ctx context.Context, db *pgdb.DB, keep time.Duration) (removed int64, more bool, err error) {
	return retention.PurgeLocalRuns(ctx, db, keep, func(ctx context.Context, db *pgdb.DB, queue string) (func(), error) {
		unlock, err := idempotency.Lock(ctx, db, queue)
		if errors.Is(err, idempotency.ErrInUse) {
			err = nil
		}
		return unlock, err
	})
}

// atStart is a schedule that fires once, immediately.
type atStart struct{ fired bool }

// Next implements cron.Schedule.
func (s *atStart) Next(now time.Time) time.Time {
	if s.fired {
		return time.Time{}
	}
	s.fired = true
	return now
}
