package telemetry_test

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/telemetry"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/probe"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/tree"
)

func TestMain(m *testing.M) { testdb.MainWithFewPartitions(m) }

// step is a job that does what its args say.
type step struct{ Do string }

func (step) Kind() string { return "step" }

var errRefused = errors.New("connection refused")

func doStep(ctx context.Context, job *engine.Job[step]) (*int, error) {
	switch job.Args.Do {
	case "fail":
		return nil, errRefused
	case "fatal":
		return nil, engine.Fatal(errRefused)
	case "panic":
		panic("boom")
	case "block":
		<-ctx.Done()
		return nil, ctx.Err()
	case "fan out":
		return nil, engine.FanOut(tree.New(step{}), tree.New(step{}), tree.New(step{}))
	}
	return nil, nil
}

// fixture is an instrumented client.
type fixture struct {
	*storetest.Fixture
	t        *testing.T
	client   *engine.Client
	tel      *telemetry.Telemetry
	outcomes chan probe.Attempt
}

func newFixture(t *testing.T, config telemetry.Config) *fixture {
	t.Helper()
	k := storetest.New(t)
	return instrument(t, k, k.DB.Pool, config)
}

// instrument returns a fixture whose readings are always fresh, and time out only if the configuration says so.
func instrument(t *testing.T, k *storetest.Fixture, pool *pgxpool.Pool, config telemetry.Config) *fixture {
	t.Helper()
	if config.MaxAge == 0 {
		config.MaxAge = -1
	}
	if config.Timeout == 0 {
		config.Timeout = storetest.Timeout
	}
	config.Logger = slog.New(slog.DiscardHandler)
	client, err := engine.NewClient(pool, engine.ClientConfig{})
	require.NoError(t, err)
	f := &fixture{Fixture: k, t: t, client: client, outcomes: make(chan probe.Attempt, 1000)}
	f.tel, err = telemetry.New(client, config)
	require.NoError(t, err)
	// An OnOutcome hook could be called before telemetry has the attempt.
	probe.Of(pgdb.Of(client.Store())).ObserveAttempts(func(attempts []probe.Attempt) {
		for _, a := range attempts {
			f.outcomes <- a
		}
	})
	t.Cleanup(func() { _ = client.Close(context.Background()) })
	return f
}

func (f *fixture) start(config engine.WorkerConfig) *engine.Worker {
	f.t.Helper()
	registry := engine.NewRegistry()
	require.NoError(f.t, engine.Work(registry, doStep))
	require.NoError(f.t, engine.Finalize(registry, func(context.Context, *engine.Job[step], *engine.Children) (*int, error) {
		return nil, nil
	}))
	config.Grace = -1
	w, err := engine.NewWorker(f.client, registry, config)
	require.NoError(f.t, err)
	require.NoError(f.t, w.Start(f.t.Context()))
	f.t.Cleanup(func() { _ = w.Stop(context.Background()) })
	return w
}

func (f *fixture) insert(nodes ...*tree.Node) []engine.Receipt {
	f.t.Helper()
	receipts, err := f.client.InsertMany(f.t.Context(), nodes...)
	require.NoError(f.t, err)
	return receipts
}

// await returns when n more attempts have ended, and telemetry has seen them.
func (f *fixture) await(n int) {
	f.t.Helper()
	for range n {
		select {
		case <-f.outcomes:
		case <-time.After(storetest.Timeout):
			require.Fail(f.t, "an attempt did not end")
		}
	}
	require.NoError(f.t, f.client.Close(f.t.Context()))
}

func (f *fixture) eventually(holds func() bool) {
	f.t.Helper()
	require.Eventually(f.t, holds, storetest.Timeout, 50*time.Millisecond)
}

// scrape maps series, without their constant labels, to values.
type scrape map[string]float64

func get(h http.Handler) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/", nil))
	return w
}

func (f *fixture) scrape() scrape {
	f.t.Helper()
	w := get(f.tel.MetricsHandler())
	require.Equal(f.t, http.StatusOK, w.Code, w.Body.String())
	all := scrape{}
	for line := range strings.Lines(w.Body.String()) {
		if line[0] == '#' {
			continue
		}
		i := strings.LastIndexByte(line, ' ')
		value, err := strconv.ParseFloat(strings.TrimSpace(line[i:]), 64)
		require.NoError(f.t, err)
		name, rest, _ := strings.Cut(strings.TrimSuffix(line[:i], "}"), "{")
		labels := strings.Split(strings.ReplaceAll(rest, `"`, ""), ",")
		require.Contains(f.t, labels, "schema=coppice")
		labels = slices.DeleteFunc(labels, func(l string) bool {
			return l == "schema=coppice" || l == "messaging_system=coppice" || strings.HasPrefix(l, "messaging_operation_")
		})
		all[strings.Join(append([]string{name}, labels...), " ")] = value
	}
	return all
}

// has checks series that are given with their values, as in "coppice_workers state=live 1".
func (s scrape) has(t *testing.T, lines ...string) {
	t.Helper()
	for _, line := range lines {
		i := strings.LastIndexByte(line, ' ')
		name, _, _ := strings.Cut(line, " ")
		if value, ok := s[line[:i]]; !ok || strconv.FormatFloat(value, 'f', -1, 64) != line[i+1:] {
			t.Errorf("want %s, have %v", line, s.named(name))
		}
	}
}

func (s scrape) named(name string) scrape {
	some := scrape{}
	for series, value := range s {
		if own, _, _ := strings.Cut(series, " "); own == name {
			some[series] = value
		}
	}
	return some
}

func (s scrape) sum() (total float64) {
	for _, value := range s {
		total += value
	}
	return total
}
