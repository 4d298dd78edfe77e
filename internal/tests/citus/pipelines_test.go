//go:build unix

package citus_test

import (
	"context"
	"errors"
	"log/slog"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/engine/service"
	"github.com/coppicehq/coppice/internal/testutil/testcluster"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/util/backoff"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/tree"
)

func TestMain(m *testing.M) { testdb.Main(m) }

const tenants = 100

// An invoice fans out into lines, and writes their sum to the tenant's ledger.
type (
	invoice struct{ Tenant int }
	line    struct{ Amount int }
	tick    struct{}
	report  struct{}
)

func (invoice) Kind() string { return "invoice" }
func (line) Kind() string    { return "line" }
func (tick) Kind() string    { return "tick" }
func (report) Kind() string  { return "report" }

// ledgerSQL has no unique key, so that a second write would show.
const ledgerSQL = `CREATE TABLE ledger (tenant bigint, job bigint, total bigint); ALTER TABLE ledger REPLICA IDENTITY FULL;`

// application is a program that knows only the coordinator's URL.
type application struct {
	outage atomic.Bool
	ticks  atomic.Int64
	resume chan struct{} // reports run until the test closes it; nil: they end at once

	mu           sync.Mutex
	acknowledged []tree.ID
	delegated    int // of those, through the coordinator
	refused      int
	linesRun     map[tree.ID]bool
}

func (a *application) handlers() *engine.Registry {
	r := engine.NewRegistry()
	engine.MustWork(r, func(context.Context, *engine.Job[invoice]) (int, error) {
		return 0, engine.FanOut(tree.New(line{1}), tree.New(line{2}), tree.New(line{3}))
	})
	engine.MustWork(r, func(_ context.Context, job *engine.Job[line]) (int, error) {
		a.noteLine(job.ID)
		if a.outage.Load() {
			return 0, engine.Fatal(errors.New("the tax service is unavailable"))
		}
		return job.Args.Amount, nil
	})
	engine.MustFinalize(r, func(ctx context.Context, job *engine.Job[invoice], lines *engine.Children) (total int, _ error) {
		for result, err := range engine.Results[int](ctx, lines) {
			if err != nil {
				return 0, err
			}
			total += result.Value
		}
		return total, pgx.BeginFunc(ctx, job.Client().Store().Pool(), func(tx pgx.Tx) error {
			if _, err := tx.Exec(ctx, `INSERT INTO ledger VALUES ($1, $2, $3)`, job.Args.Tenant, job.ID, total); err != nil {
				return err
			}
			return engine.CompleteTx(ctx, tx, total)
		})
	})
	engine.MustWork(r, func(context.Context, *engine.Job[tick]) (int64, error) { return a.ticks.Add(1), nil })
	engine.MustWork(r, func(context.Context, *engine.Job[report]) (int, error) {
		if a.resume != nil {
			<-a.resume
		}
		return 0, nil
	})
	return r
}

// background calls run until the result is called or the test ends.
func background(tb testing.TB, run func(context.Context)) (stop func()) {
	tb.Helper()
	ctx, cancel := context.WithCancel(tb.Context())
	var running sync.WaitGroup
	running.Go(func() { run(ctx) })
	stop = func() {
		cancel()
		running.Wait()
	}
	tb.Cleanup(stop)
	return stop
}

func runService(tb testing.TB, config service.Config) *engine.Client {
	tb.Helper()
	config.Client.Logger = slog.New(slog.DiscardHandler)
	svc, err := service.New(config)
	require.NoError(tb, err)
	ended := make(chan struct{})
	background(tb, func(ctx context.Context) {
		defer close(ended)
		assert.NoError(tb, svc.Run(ctx))
	})
	select {
	case <-svc.Started():
	case <-ended:
		tb.FailNow()
	}
	return svc.Client()
}

func (a *application) start(t *testing.T, url string) *engine.Client {
	t.Helper()
	return runService(t, service.Config{
		URL: url, Handlers: a.handlers(), Reaper: reaper.Config{Rescue: "@every 1s", Upkeep: "@every 1s"},
		Schedule: schedule.Config{Schedules: []schedule.Definition{{Name: "tick", Cron: "* * * * * *", Job: tree.New(tick{})}}},
	})
}

func (a *application) noteLine(id tree.ID) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.linesRun == nil {
		a.linesRun = map[tree.ID]bool{}
	}
	a.linesRun[id] = true
}

// pause returns the time between two inserts, which grows with the backlog. At a fixed rate, workers on a busy machine would fall
// ever further behind, and each phase of a test would take longer than the last. The inserts never stop, because the backlog may
// be on a node that is down.
func (a *application) pause() time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	backlog := len(a.acknowledged) - len(a.linesRun)/3
	return max(25*time.Millisecond, time.Duration(backlog)*5*time.Millisecond)
}

// produce inserts invoices for each tenant in turn. On Citus, every third goes through a transaction on the coordinator.
func (a *application) produce(ctx context.Context, client *engine.Client) {
	for i := 0; backoff.Sleep(ctx, a.pause()) == nil; i++ {
		ctx := context.WithoutCancel(ctx)
		job, tenant := tree.New(invoice{i % tenants}, tree.MaxAttempts(100)), client.ForTenant(strconv.Itoa(i%tenants))
		var receipt engine.Receipt
		var err error
		delegate := testcluster.IsCitus() && i%3 == 0
		if delegate {
			err = pgx.BeginFunc(ctx, client.Store().Pool(), func(tx pgx.Tx) (err error) {
				receipt, err = tenant.InTx(tx).Insert(ctx, job)
				return err
			})
		} else {
			receipt, err = tenant.Insert(ctx, job)
		}
		a.mu.Lock()
		if err != nil {
			a.refused++
		} else {
			a.acknowledged = append(a.acknowledged, receipt.ID)
			if delegate {
				a.delegated++
			}
		}
		a.mu.Unlock()
	}
}
