package telemetry

import (
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"go.opentelemetry.io/otel/metric"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/telemetry/internal/prommeter"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/probe"
)

// Telemetry exports the metrics, traces and health of one client. It is safe for concurrent use, and has no goroutine
// while it is idle.
type Telemetry struct {
	config   Config
	state    *probe.State
	db       *pgdb.DB
	readings *sync.Map            // by the pool of a node: *readings
	registry *prometheus.Registry // empty if there is a Config.MeterProvider
	meter    *meter
	events   *events
	created  time.Time
}

// New instruments a client, its workers, and the reapers that use [engine.Client.Store]. Call it once for a client; it applies
// to the inserts and attempts that begin afterwards. It performs no I/O. The error lists every problem in the configuration.
func New(client *engine.Client, config Config) (*Telemetry, error) {
	if client == nil {
		return nil, errors.New("coppice: telemetry needs a client")
	}
	config, err := config.withDefaults()
	if err != nil {
		return nil, err
	}
	db := pgdb.Of(client.Store())
	t := &Telemetry{config: config, state: probe.Of(db), db: db, readings: new(sync.Map), registry: prometheus.NewRegistry()}
	t.created = time.Now()
	t.meter = newMeter(t.destination(), db.Schema())
	t.events = newEvents(t.meter, t.state, config)
	observeProcess(t.meter, t.state)
	if !config.SkipGauges {
		observeDatabase(t)
	}
	if t.meter.err != nil {
		return nil, errors.Join(fmt.Errorf("coppice: create metrics: %w", t.meter.err), t.Close())
	}
	tracer := newTracer(db, config)
	t.state.ObserveAttempts(t.events.ended)
	client.AddHooks(
		engine.Hooks{AfterInsert: t.events.inserted, OnDeadLetter: t.events.died, OnPass: t.events.passed},
		engine.Hooks{BeforeInsert: tracer.beforeInsert, AfterInsert: tracer.afterInsert, Middleware: tracer.middleware},
	)
	return t, nil
}

// destination returns a meter of the configured provider, or else one that the registry gathers.
func (t *Telemetry) destination() metric.Meter {
	if provider := t.config.MeterProvider; provider != nil {
		return provider.Meter(scope, metric.WithSchemaURL(schemaURL))
	}
	own := new(prommeter.Meter)
	t.registry.MustRegister(own)
	return own
}

// MetricsHandler serves the metrics in Prometheus's format. It checks no credentials, and shows the names of queues and kinds
// but nothing that jobs carry. If there is a [Config.MeterProvider], it returns 404.
func (t *Telemetry) MetricsHandler() http.Handler {
	if t.config.MeterProvider != nil {
		return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			http.Error(w, "the metrics go to telemetry.Config.MeterProvider", http.StatusNotFound)
		})
	}
	return promhttp.HandlerFor(t.registry, promhttp.HandlerOpts{ErrorLog: slog.NewLogLogger(t.config.Logger.Handler(), slog.LevelWarn)})
}

// Collector returns the metrics for a program that has its own Prometheus registry. It is empty if there is a
// [Config.MeterProvider].
func (t *Telemetry) Collector() prometheus.Collector { return t.registry }

// Close stops reporting gauges and counters, so that a MeterProvider that outlives the pool does not report an outage. Other
// programs need not call it. The providers stay open.
func (t *Telemetry) Close() error { return t.meter.unregister() }
