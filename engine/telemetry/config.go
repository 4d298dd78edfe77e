package telemetry

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"

	"github.com/coppicehq/coppice/internal/util/faultlog"
)

// Default values for [Config].
const (
	defaultMaxQueues    = 100
	defaultMaxKinds     = 250
	defaultMaxSchedules = 100
	defaultTimeout      = 5 * time.Second
	defaultMaxAge       = 5 * time.Second
	defaultDegradedLag  = time.Minute
	defaultUnhealthyLag = 10 * time.Minute
)

// Overflow is the label value of the queues, kinds and schedules beyond the limits in [Config].
const Overflow = "_other"

// maxLabelValues is the highest MaxQueues, MaxKinds and MaxSchedules.
const maxLabelValues = 10_000

// Config configures telemetry. The zero value is ready to use.
type Config struct {
	// MeterProvider receives the metrics, for example to send them by OTLP. Nil means that they are kept for
	// [Telemetry.MetricsHandler] and [Telemetry.Collector].
	MeterProvider metric.MeterProvider
	// TracerProvider receives the spans. Nil means the global provider, which discards them until the program sets one.
	TracerProvider trace.TracerProvider
	// Propagator writes the trace context to a job's metadata, and reads it. Nil means W3C Trace Context, with the keys
	// traceparent and tracestate.
	Propagator propagation.TextMapPropagator
	// OmitErrorText keeps the text of all errors out of spans. Those of hidden queues are always left out.
	OmitErrorText bool

	// MaxQueues is the number of queues that get their own label value, from 1 to 10,000. Zero means 100.
	MaxQueues int
	// MaxKinds is the same for kinds. A kind counts once for each of its queues. Zero means 250.
	MaxKinds int
	// MaxSchedules is the same for schedules. Zero means 100.
	MaxSchedules int

	// SkipGauges leaves out the metrics that are read from the database. Set it if another process, such as
	// "coppice serve", exports them. [Telemetry.Health] still reads the database.
	SkipGauges bool
	// Timeout limits the database reads of one collection or health check. It must be shorter than Prometheus's
	// scrape_timeout. Zero means 5 s.
	Timeout time.Duration
	// MaxAge is how long a reading of the database is reused. Zero means 5 s; if negative, it is shared only
	// by concurrent calls.
	MaxAge time.Duration

	// DegradedLag is the lag from which the status is [Degraded]. Zero means a minute, or UnhealthyLag if that
	// is shorter. A negative value means never.
	DegradedLag time.Duration
	// UnhealthyLag is the lag from which the status is [Unhealthy]. Zero means ten minutes, or DegradedLag if that
	// is longer. A negative value means never.
	UnhealthyLag time.Duration

	// Logger is told why the database cannot be read. Nil means [slog.Default].
	Logger *slog.Logger
}

// withDefaults replaces zero fields with their defaults and returns all validation errors together.
func (c Config) withDefaults() (Config, error) {
	var errs []error
	invalid := func(format string, a ...any) { errs = append(errs, fmt.Errorf(format, a...)) }
	if c.Propagator == nil {
		c.Propagator = propagation.TraceContext{}
	}
	if c.MaxQueues = cmp.Or(c.MaxQueues, defaultMaxQueues); c.MaxQueues < 1 || c.MaxQueues > maxLabelValues {
		invalid("MaxQueues: %d is outside 1 to %d", c.MaxQueues, maxLabelValues)
	}
	if c.MaxKinds = cmp.Or(c.MaxKinds, defaultMaxKinds); c.MaxKinds < 1 || c.MaxKinds > maxLabelValues {
		invalid("MaxKinds: %d is outside 1 to %d", c.MaxKinds, maxLabelValues)
	}
	if c.MaxSchedules = cmp.Or(c.MaxSchedules, defaultMaxSchedules); c.MaxSchedules < 1 || c.MaxSchedules > maxLabelValues {
		invalid("MaxSchedules: %d is outside 1 to %d", c.MaxSchedules, maxLabelValues)
	}
	if c.Timeout = cmp.Or(c.Timeout, defaultTimeout); c.Timeout < 10*time.Millisecond || c.Timeout > time.Hour {
		invalid("Timeout: %v is outside 10ms to 1h", c.Timeout)
	}
	c.MaxAge = cmp.Or(c.MaxAge, defaultMaxAge)
	c.UnhealthyLag = cmp.Or(c.UnhealthyLag, max(defaultUnhealthyLag, c.DegradedLag))
	if c.UnhealthyLag > 0 {
		c.DegradedLag = cmp.Or(c.DegradedLag, min(defaultDegradedLag, c.UnhealthyLag))
	}
	if c.DegradedLag = cmp.Or(c.DegradedLag, defaultDegradedLag); c.UnhealthyLag > 0 && c.DegradedLag > c.UnhealthyLag {
		invalid("DegradedLag: %v is longer than the UnhealthyLag of %v", c.DegradedLag, c.UnhealthyLag)
	}
	c.Logger = faultlog.Guard(cmp.Or(c.Logger, slog.Default()))
	if len(errs) > 0 {
		return c, fmt.Errorf("coppice: telemetry configuration: %w", errors.Join(errs...))
	}
	return c, nil
}
