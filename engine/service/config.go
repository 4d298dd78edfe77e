package service

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/util/faultlog"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/store"
)

// defaultStartTimeout is the default of [Config.StartTimeout].
const defaultStartTimeout = time.Minute

// Config configures a service. Handlers and one of URL and Pool are required.
type Config struct {
	// URL is a PostgreSQL connection string, from which the service opens a pool of its own. Unless the string sets
	// pool_max_conns, the pool has up to 15 connections, plus one for each queue.
	URL string
	// Pool is used instead of a URL. The service does not close it.
	Pool *pgxpool.Pool
	// Migrate makes Run create or upgrade the schema. Any number of processes may do so at once. Otherwise Run fails if
	// the schema is missing or outdated. In a cluster that "coppice cluster init" has set up, it upgrades the nodes.
	// If the upgrade needs a stop and workers are running, Run fails at once with migrations.ErrWorkersRunning.
	Migrate bool
	// StartTimeout is how long Run waits for a database that is unreachable, starting or read-only. It does not limit
	// migrations. Zero means a minute; with a negative value, Run tries once.
	StartTimeout time.Duration
	// Handlers are the kinds of jobs that the service runs. Register all of them before calling [New].
	Handlers *engine.Registry

	// Client sets the schema, the logger and the codec. Its Logger is used by every part that has none of its own. If it
	// is nil, warnings, errors and the recoveries from them go to [slog.Default].
	Client engine.ClientConfig
	// Worker sets the queues, their concurrency, the grace period of a shutdown and the application's version.
	Worker engine.WorkerConfig
	// Schedule declares recurring jobs. Schedules that were created at run time are run even if it is zero.
	Schedule schedule.Config
	// Retention declares how long queues keep their dead letters and finished jobs, by the name of the queue. It is stored before the
	// worker and the reaper start, also with NoReaper, and all reapers apply it. A restart keeps an operator's change.
	Retention map[string]Retention
	// Limits declares the limits of the jobs with [tree.Limit], by their key. They are stored before the worker starts, with the rules of
	// [Retention] for each field: where those keep the longer period, the lower limit applies. A restart keeps an operator's change.
	Limits map[string]store.Limit
	// Reaper sets the schedules of maintenance, and the retention of records that belong to no queue.
	Reaper reaper.Config
	// NoReaper leaves maintenance to another process, for a role that does not own the tables. Without any reaper, the
	// jobs of a crashed worker stay running and nothing is purged.
	NoReaper bool
}

// sharedConns is the size of a default pool apart from its connections for claims: five for outcomes, the lease,
// wake-ups, the reaper and schedules, and ten for handlers and inserts.
const sharedConns = 15

// openPool returns the pool to use, without waiting for a connection.
func (c *Config) openPool() (*pgxpool.Pool, error) {
	switch {
	case c.Pool != nil && c.URL != "":
		return nil, errors.New("set URL or Pool, not both")
	case c.Pool != nil:
		return c.Pool, nil
	case c.URL == "":
		return nil, errors.New("URL is empty and Pool is nil; set one of them")
	}
	config, err := pgxpool.ParseConfig(c.URL)
	if err != nil {
		return nil, fmt.Errorf("URL: %w", err)
	}
	if raw, err := pgconn.ParseConfig(c.URL); err == nil && raw.RuntimeParams["pool_max_conns"] == "" {
		config.MaxConns = max(int32(sharedConns+max(len(c.Worker.Queues), 1)), config.MinConns, config.MinIdleConns)
	}
	pgdb.ConfigurePool(config)
	pgdb.RereadCredentials(config, c.URL)
	return pgxpool.NewWithConfig(context.Background(), config)
}

// warnings is a log handler that omits everything below the level Warn, except the recovery from a failure that it showed.
type warnings struct{ slog.Handler }

// Enabled implements [slog.Handler].
func (w warnings) Enabled(ctx context.Context, level slog.Level) bool {
	failure, recovered := faultlog.Ends(ctx)
	return (level >= slog.LevelWarn || recovered && failure >= slog.LevelWarn) && w.Handler.Enabled(ctx, level)
}

// WithAttrs implements [slog.Handler].
func (w warnings) WithAttrs(attrs []slog.Attr) slog.Handler {
	return warnings{w.Handler.WithAttrs(attrs)}
}

// WithGroup implements [slog.Handler].
func (w warnings) WithGroup(name string) slog.Handler { return warnings{w.Handler.WithGroup(name)} }
