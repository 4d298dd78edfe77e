package enginetest

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/internal/settings"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/engine/service"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// defaultMaxSteps ends a run that would never finish within a few seconds.
const defaultMaxSteps = 1_000

// Config configures an [Env]. The zero value is ready to use.
type Config struct {
	// Client configures [Env.Client]. Its Schema applies only with Pool, Tx or SQLTx. Without a Logger, warnings
	// go to the test's log.
	Client engine.ClientConfig
	// Worker supplies the middleware, and the default backoff and timeout. Without Queues, all queues are served.
	Worker engine.WorkerConfig
	// Reaper configures the passes that follow [Env.Advance] and [Env.RunFor]. Its schedules are not used.
	Reaper reaper.Config
	// Schedules are declared as by a scheduler. They tick as time is skipped.
	Schedules []schedule.Definition
	// SchedulesFrom is the time at which the clocks of Schedules start, so that their ticks do not depend on when the test
	// runs. Zero means now.
	SchedulesFrom time.Time
	// Retention is declared as by a service.
	Retention map[string]service.Retention
	// Limits are declared as by a service.
	Limits map[string]store.Limit
	// DatabaseURL names a database in which the role may create schemas. Empty means the one that [URLEnv] names, or
	// else a new one on the private server.
	DatabaseURL string
	// MaxSteps bounds the attempts that one call runs, and separately its skips of time. Zero means 1,000.
	MaxSteps int
	// Timeout bounds one attempt, and the wait for connections at the end of the test. Zero means a minute.
	Timeout time.Duration

	// Pool is the application's pool, to use instead of a new schema. Its database must have Coppice's tables. The Env reads, runs
	// and ages all jobs there, so tests that share them call [Env.Reset] and do not run in parallel.
	Pool *pgxpool.Pool
	// Tx is like Pool, but the Env and its client do everything in this transaction, so that a rollback undoes it. The reaper does
	// not run, and a running handler is not told that its job was cancelled. Parallel tests need different dedup and group keys and
	// schedule names, because a transaction holds those until it ends. Skipping time and resetting also lock all committed jobs.
	Tx pgx.Tx
	// SQLTx is like Tx, for database/sql. Assertions, [Env.Insert], [Env.Reset] and the client's InSQLTx work with any PostgreSQL
	// driver. The rest, such as running jobs, needs that of pgx.
	SQLTx *sql.Tx
}

// ConfigOf returns the settings of a service for a test: its client, worker, reaper, schedules, retention and limits. Its database is left out.
func ConfigOf(c service.Config) Config {
	return Config{Client: c.Client, Worker: c.Worker, Reaper: c.Reaper, Schedules: c.Schedule.Schedules, Retention: c.Retention, Limits: c.Limits}
}

// Env is a test's schema, with a client and a worker that runs only on request. Subtests may share one if they do not
// run jobs at the same time.
type Env struct {
	config    Config
	registry  *engine.Registry
	pool      *pgxpool.Pool
	url       string
	tx        pgdb.Tx // of Config.Tx or Config.SQLTx; otherwise nil
	client    *engine.Client
	db        *pgdb.DB
	reaper    *reaper.Reaper
	scheduler *schedule.Scheduler

	busy    atomic.Bool  // a call is running jobs or skipping time, and owns the following fields
	worker  *worker      // nil before the first run
	skipped atomic.Int64 // ns in all

	mu         sync.Mutex // protects following fields
	attempts   []*Attempt
	injections []*injection
}

// New creates a schema for the test, and starts the private server unless a database is configured or the server is
// running. The handlers in reg are read when the first job runs, so they can be registered later and use [Env.Pool]. reg
// may be nil if the test runs no jobs.
//
// When the test ends, it fails if Coppice's invariants do not hold, an injected fault has not happened, or a connection
// is still in use. A failed test logs its attempts and jobs. The schema is removed, and the private server stops unless
// another test, in any package, is using it.
//
// With [Config.Pool], [Config.Tx] or [Config.SQLTx], New creates nothing. At the end only the faults are checked, and the jobs stay.
func New(t testing.TB, reg *engine.Registry, config Config) *Env {
	t.Helper()
	if config.MaxSteps < 0 || config.Timeout < 0 {
		t.Fatalf("enginetest: MaxSteps and Timeout must not be negative")
	}
	config.MaxSteps = cmp.Or(config.MaxSteps, defaultMaxSteps)
	config.Timeout = cmp.Or(config.Timeout, defaultTimeout)
	log := &testLog{t: t}
	t.Cleanup(log.close)
	config.Client.Logger = cmp.Or(config.Client.Logger, log.logger())
	config.Reaper.Logger = cmp.Or(config.Reaper.Logger, config.Client.Logger)
	e := &Env{config: config, registry: reg}
	err := e.connect(t)
	check(t, err, "set up the database")
	e.reaper, err = reaper.New(e.client.Store(), config.Reaper)
	check(t, err, "create the reaper")
	t.Cleanup(func() { e.close(t) })
	e.declare(t)
	return e
}

// declare stores what the configuration declares.
func (e *Env) declare(t testing.TB) {
	t.Helper()
	ctx, cancel := operation()
	defer cancel()
	declared := settings.New(e.config.Retention, e.config.Limits)
	check(t, declared.Check(), "check the retention and limits")
	check(t, declared.Store(ctx, e.db, e.config.Client.Logger), "declare the retention and limits")
	check(t, e.declareSchedules(), "declare the schedules")
}

// Client returns the client of the test's schema. Give it to the code under test.
func (e *Env) Client() *engine.Client { return e.client }

// Pool returns the client's pool. Its search path starts with an empty schema that is dropped with the test, so that
// each test can create the application's tables. A client, store or service that is built on it or on [Env.URL], and names
// no schema, uses [Env.Schema].
//
// With [Config.Pool], it returns that pool unchanged. With a transaction, the pool refuses to connect, and the URL is empty.
func (e *Env) Pool() *pgxpool.Pool { return e.pool }

// URL returns the connection string of [Env.Pool], for database/sql or another process.
func (e *Env) URL() string { return e.url }

// Schema returns the name of the schema that has Coppice's tables.
func (e *Env) Schema() string { return e.db.Schema() }

// Insert inserts a job or a tree and returns its id, or that of the job that holds its dedup key.
func (e *Env) Insert(t testing.TB, job *tree.Node) tree.ID {
	t.Helper()
	ctx, cancel := operation()
	defer cancel()
	inserter := e.client.Inserter
	if e.config.SQLTx != nil {
		inserter = e.client.InSQLTx(e.config.SQLTx)
	}
	receipt, err := inserter.Insert(ctx, job)
	check(t, err, "insert a job")
	check(t, e.client.Close(ctx), "wait for hooks")
	return receipt.ID
}

// Attempts returns all attempts that the Env has run, in order.
func (e *Env) Attempts() []*Attempt {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Clone(e.attempts)
}

// operation returns the context of some work on the database. It is not the test's, which has ended during cleanups.
func operation() (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.Background(), defaultTimeout)
}

// acquire reserves the worker and the clock until release is called.
func (e *Env) acquire(t testing.TB) (release func()) {
	t.Helper()
	if e.busy.Swap(true) {
		t.Fatalf("enginetest: the Env is already running jobs; handlers cannot run others, and parallel tests need an Env each")
	}
	return func() { e.busy.Store(false) }
}

func (e *Env) close(t testing.TB) {
	t.Helper()
	ctx, cancel := operation()
	defer cancel()
	if e.worker != nil {
		e.worker.driver.Close()
	}
	if err := e.client.Close(ctx); err != nil {
		t.Errorf("enginetest: close the client: %v", err)
	}
	if !t.Failed() { // a test that stopped early has not had the chance
		e.checkInjections(t)
	}
	switch {
	case e.tx != nil: // it has usually ended
		if t.Failed() {
			t.Logf("enginetest: at the end of the test\n%s", describeAttempts(e.Attempts(), 20))
		}
		return
	case e.config.Pool != nil:
		e.leavePool(ctx)
	default:
		e.checkInvariants(ctx, t)
	}
	if t.Failed() {
		jobs, _ := e.read(ctx, e.db.Autocommit(), 0)
		t.Logf("enginetest: at the end of the test\n%s\njobs:\n%s", describeAttempts(e.Attempts(), 20), indent(jobs.String()))
	}
}

func (e *Env) checkInvariants(ctx context.Context, t testing.TB) {
	t.Helper()
	switch report, err := e.client.Store().Check(ctx, store.CheckOptions{Rows: 20, History: true}); {
	case err != nil:
		t.Errorf("enginetest: check the invariants: %v", err)
	case !report.OK():
		t.Errorf("enginetest: the test left the tables inconsistent: %v", report)
	}
}

// describeAttempts lists the last n attempts, and the stack of the last panic.
func describeAttempts(attempts []*Attempt, n int) string {
	if len(attempts) == 0 {
		return "attempts: none"
	}
	lines, stack := []string{"attempts:"}, ""
	if len(attempts) > n {
		lines[0] = fmt.Sprintf("the last %d of %d attempts:", n, len(attempts))
	}
	for _, a := range attempts[max(len(attempts)-n, 0):] {
		lines, stack = append(lines, indent(a.String())), cmp.Or(a.Stack, stack)
	}
	if stack != "" {
		lines = append(lines, "the last panic:", indent(strings.TrimSpace(stack)))
	}
	return strings.Join(lines, "\n")
}

func indent(text string) string { return "  " + strings.ReplaceAll(text, "\n", "\n  ") }
