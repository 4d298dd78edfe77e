package service_test

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/service"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// TestMain also fails the run if any test leaves a goroutine.
func TestMain(m *testing.M) { testdb.MainWithFewPartitions(m) }

func databaseOfExample() (release func()) { return testcheck.DatabaseOfExample() }

// testTimeout is how long a broken service takes to fail a test.
const testTimeout = 2 * time.Minute

// checked runs the invariant check on db when the test ends.
func checked(t *testing.T, db *testdb.DB) *testdb.DB {
	t.Helper()
	t.Cleanup(func() {
		st, err := store.New(db.Pool, db.Schema)
		require.NoError(t, err)
		testcheck.AssertInvariants(t, st)
	})
	return db
}

// counting returns a registry with a handler of CountWords.
func counting() *engine.Registry {
	handlers := engine.NewRegistry()
	engine.MustWork(handlers, func(_ context.Context, job *engine.Job[CountWords]) (int, error) {
		return len(strings.Fields(job.Args.Text)), nil
	})
	return handlers
}

func newService(t *testing.T, config service.Config) *service.Service {
	t.Helper()
	if config.Handlers == nil {
		config.Handlers = counting()
	}
	svc, err := service.New(config)
	require.NoError(t, err)
	t.Cleanup(svc.Close)
	return svc
}

// run runs a service in the background, and returns what Run returns.
func run(ctx context.Context, svc *service.Service, tasks ...func(context.Context) error) <-chan error {
	ended := make(chan error, 1)
	go func() { ended <- svc.Run(ctx, tasks...) }()
	return ended
}

// oneJob returns a task that inserts a job and waits for its result.
func oneJob(svc *service.Service) func(context.Context) error {
	return func(ctx context.Context) error {
		job, err := svc.Client().Insert(ctx, tree.New(CountWords{"dark and deep"}))
		if err == nil {
			_, err = engine.Wait[int](ctx, svc.Client(), job.ID)
		}
		return err
	}
}

func receive[T any](t *testing.T, from <-chan T) T {
	t.Helper()
	select {
	case v := <-from:
		return v
	case <-time.After(testTimeout):
		t.Fatal("timed out waiting for a value")
		panic("unreachable")
	}
}

func eventually(t *testing.T, holds func() bool) {
	t.Helper()
	require.Eventually(t, testdb.Paced(holds), testTimeout, 5*time.Millisecond)
}

// logs collects log output.
type logs struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *logs) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *logs) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

func (l *logs) logger() *slog.Logger {
	return slog.New(slog.NewTextHandler(l, &slog.HandlerOptions{Level: slog.LevelDebug}))
}

func (l *logs) await(t *testing.T, text string) {
	t.Helper()
	eventually(t, func() bool { return strings.Contains(l.String(), text) })
}
