package service

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/coppicehq/coppice/engine/internal/nodes"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/util/backoff"
	"github.com/coppicehq/coppice/internal/util/faultlog"
	"github.com/coppicehq/coppice/migrations"
)

// pingTimeout limits one try to reach the database, in case the network drops packets.
const pingTimeout = 10 * time.Second

var errNoResponse = errors.New("the database does not respond")

// start migrates the schema, stores the declarations and starts the worker, and tries again while the database is unavailable.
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
	conn, err := s.pool.Acquire(limited)
	if err == nil {
		err = conn.Ping(limited)
		conn.Release()
	} else if stat := s.pool.Stat(); stat.AcquiredConns() == stat.MaxConns() {
		err = fmt.Errorf("every connection of the pool is in use (MaxConns is %d), and the service needs a free one: %w", stat.MaxConns(), err)
	}
	if err != nil {
		if limited.Err() != nil && ctx.Err() == nil {
			err = fmt.Errorf("%w: %w", errNoResponse, err)
		}
		return fmt.Errorf("coppice: connect: %w", err)
	}
	if s.migrator != nil {
		applied, err := s.migrate(ctx)
		if err != nil {
			return fmt.Errorf("coppice: migrate: %w", err)
		}
		if applied > 0 {
			s.logger.Info("coppice: migrated the schema", "schema", s.migrator.Schema(), "migrations", applied)
		}
	}
	if err := s.settings.Store(ctx, pgdb.Of(s.client.Store()), s.logger); err != nil {
		return fmt.Errorf("coppice: store the declared retention and limits: %w", err)
	}
	if err := s.declareSchedules(ctx); err != nil {
		return err
	}
	return s.worker.Start(ctx)
}

// migrate upgrades the schema, or the nodes of a cluster. That takes every node, so it is skipped if those that are up are current.
func (s *Service) migrate(ctx context.Context) (int, error) {
	progress := func(line string) {
		s.logger.Info("coppice: still migrating", "schema", s.migrator.Schema(), "progress", line)
	}
	applied, err := s.migrator.WithProgress(progress).Up(ctx)
	if !nodes.IsCoordinator(err) {
		return len(applied), err
	}
	db := pgdb.Of(s.client.Store())
	if _, err = nodes.Check(ctx, db, nil); !errors.As(err, new(*migrations.OutdatedError)) {
		return 0, err
	}
	prepared, err := cluster.Init(ctx, db, "", progress)
	most := 0
	for _, node := range prepared {
		most = max(most, node.Migrations)
	}
	return most, err
}

// unavailable reports whether waiting may help. It does not if the server refuses the role or lacks the database.
func unavailable(err error) bool {
	if pg, ok := errors.AsType[*pgconn.PgError](err); ok {
		const tooManyConnections = "53300"
		return strings.HasPrefix(pg.Code, "08") || strings.HasPrefix(pg.Code, "57P") || pg.Code == tooManyConnections ||
			pgdb.IsReadOnly(err)
	}
	return cluster.IsDown(err) || errors.Is(err, errNoResponse)
}
