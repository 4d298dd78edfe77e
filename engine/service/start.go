package service

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/internal/util/backoff"
	"github.com/coppicehq/coppice/internal/util/faultlog"
)

// pingTimeout limits one try to reach the database, in case the network drops packets.
const pingTimeout = 10 * time.Second

var errNoResponse = errors.New("the database does not respond")

// start migrates the schema and starts the worker, and tries again while the database is unavailable.
func (s *Service) start(ctx context.Context) error {
	failures := faultlog.New(s.logger, slog.LevelWarn,
		"coppice: the database is unavailable; the service waits for it", "coppice: the database is available")
	began := time.Now()
	for try := 0; ; try++ {
		err := s.tryStart(ctx)
		left := s.startTimeout - time.Since(began)
		switch {
		case err == nil:
			failures.Recovered()
			return nil
		case ctx.Err() != nil, !unavailable(err):
			return err
		case left <= 0:
			return fmt.Errorf("coppice: the database was not available within the StartTimeout of %v: %w", max(s.startTimeout, 0), err)
		}
		failures.Failed(err)
		if err := backoff.Sleep(ctx, min(backoff.Jitter(backoff.Delay(100*time.Millisecond, 2*time.Second, try)), left)); err != nil {
			return err
		}
	}
}

func (s *Service) tryStart(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	if err := s.pool.Ping(limited); err != nil {
		if limited.Err() != nil && ctx.Err() == nil {
			err = fmt.Errorf("%w: %w", errNoResponse, err)
		}
		return fmt.Errorf("coppice: connect: %w", err)
	}
	if s.migrator != nil {
		applied, err := s.migrator.Up(ctx)
		if err != nil {
			return fmt.Errorf("coppice: migrate: %w", err)
		}
		if len(applied) > 0 {
			s.logger.Info("coppice: migrated the schema", "schema", s.migrator.Schema(), "migrations", len(applied))
		}
	}
	return s.worker.Start(ctx)
}

// unavailable reports whether waiting may help. It does not if the server refuses the role or lacks the database.
func unavailable(err error) bool {
	if pg, ok := errors.AsType[*pgconn.PgError](err); ok {
		const tooManyConnections = "53300"
		return strings.HasPrefix(pg.Code, "08") || strings.HasPrefix(pg.Code, "57P") || pg.Code == tooManyConnections ||
			pgdb.IsReadOnly(err)
	}
	return pgdb.IsConnectionError(err) || errors.Is(err, errNoResponse)
}
