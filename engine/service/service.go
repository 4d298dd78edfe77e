package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/internal/settings"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/reload"
	"github.com/coppicehq/coppice/internal/util/faultlog"
	"github.com/coppicehq/coppice/migrations"
	"github.com/coppicehq/coppice/reaper"
)

// ErrStarted is returned by [Service.Run] and [Service.Start] if the service has already been started, stopped or closed.
var ErrStarted = errors.New("coppice: the service was already run or closed; create a new one")

// Service is a client, a worker, a reaper and a scheduler that start and stop together. It runs once.
type Service struct {
	reloadHandle
	pool      *pgxpool.Pool
	ownsPool  bool
	logger    *slog.Logger
	migrator  *migrations.Migrator // nil: do not migrate
	client    *engine.Client
	worker    *engine.Worker
	scheduler *schedule.Scheduler
	settings  *settings.Settings

	reaping sync.Mutex     // protects reaper once the service has started
	reaper  *reaper.Reaper // nil: none
	rescue  string         // its schedule of rescues

	startTimeout time.Duration
	grace        time.Duration

	used          atomic.Bool // Run, Start, Stop or Close was called
	background    bool        // Start runs it
	started       chan struct{}
	stopRequested chan struct{}
	stopOnce      sync.Once // closes stopRequested
	stopped       chan struct{}
	err           error // of the run; written before stopped is closed
}

// New creates a service. It does not wait for the database. The error lists every problem in the configuration.
func New(config Config) (*Service, error) {
	if config.Client.Logger == nil {
		config.Client.Logger = slog.New(warnings{slog.Default().Handler()})
	}
	logger := config.Client.Logger
	s := &Service{
		logger: faultlog.Guard(logger), started: make(chan struct{}), stopRequested: make(chan struct{}), stopped: make(chan struct{}),
		startTimeout: cmp.Or(config.StartTimeout, defaultStartTimeout), grace: cmp.Or(config.Worker.Grace, engine.DefaultGrace),
	}
	s.reloadHandle = reload.NewHandle(s.reload)
	s.settings = settings.New(config.Retention, config.Limits)
	s.rescue = config.Reaper.Rescue
	var poolErr, clientErr, workerErr, scheduleErr, reaperErr, migratorErr error
	s.pool, poolErr = config.openPool()
	if poolErr != nil {
		poolErr = fmt.Errorf("coppice: service configuration: %w", poolErr)
		// The other settings are checked by constructors that need a pool. This one never connects.
		if s.pool, _ = pgxpool.New(context.Background(), "sslmode=disable"); s.pool == nil {
			return nil, poolErr // the PG environment variables are invalid
		}
	}
	s.ownsPool = s.pool != config.Pool
	if s.client, clientErr = engine.NewClient(s.pool, config.Client); clientErr != nil {
		clientErr = fmt.Errorf("coppice: client configuration: %w", clientErr)
		s.client, _ = engine.NewClient(s.pool, engine.ClientConfig{}) // valid, and used only to check the rest
	}
	s.worker, workerErr = engine.NewWorker(s.client, cmp.Or(config.Handlers, engine.NewRegistry()), config.Worker)
	config.Schedule.Logger = cmp.Or(config.Schedule.Logger, logger)
	s.scheduler, scheduleErr = schedule.New(s.client, config.Schedule)
	if !config.NoReaper {
		config.Reaper.Logger = cmp.Or(config.Reaper.Logger, logger)
		s.reaper, reaperErr = reaper.New(s.client.Store(), config.Reaper)
	}
	if config.Migrate && poolErr == nil {
		s.migrator, migratorErr = migrations.ForPool(s.pool, s.client.Store().Schema())
	}
	if err := errors.Join(poolErr, clientErr, workerErr, scheduleErr, reaperErr, migratorErr, s.settings.Check()); err != nil {
		s.closePool()
		return nil, err
	}
	return s, nil
}

// Client returns the client, to insert jobs and install hooks. With [Config.Migrate], the tables may not exist until the
// service has started. With [Config.URL], the client is unusable once the service has stopped.
func (s *Service) Client() *engine.Client { return s.client }

// Scheduler returns the scheduler, to manage schedules at run time. [Service.Run] runs it.
func (s *Service) Scheduler() *schedule.Scheduler { return s.scheduler }

// Worker returns the worker, for [engine.Worker.Health]. [Service.Run] starts it. Stopping it shuts the service down, and
// with a cancelled context cuts the handlers' grace period short.
func (s *Service) Worker() *engine.Worker { return s.worker }

// Started returns a channel that is closed when the schema is ready, the declared schedules exist and the worker has started.
// It stays open if the start fails.
func (s *Service) Started() <-chan struct{} { return s.started }

// Close releases a service that will not be run, including the pool that it opened for [Config.URL]. It does nothing once
// Run or Start has been called, so it is safe to defer.
func (s *Service) Close() {
	if !s.used.Swap(true) {
		s.discard()
	}
}

// discard releases a service that was never started.
func (s *Service) discard() {
	defer close(s.stopped)
	_ = s.release() // it only reports hints and hooks, and the caller has no use for either
}
