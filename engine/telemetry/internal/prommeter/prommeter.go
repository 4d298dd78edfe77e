// Package prommeter serves the instruments of OpenTelemetry's API to a Prometheus registry.
//
// OpenTelemetry's SDK and exporter can do the same. But a library that requires a recent SDK upgrades it in every application,
// and an application that merges the SDK's default resource with its own then fails on conflicting schema URLs.
package prommeter

import (
	"context"
	"strings"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/metric/noop"
)

// Meter is a [metric.Meter] and a [prometheus.Collector]. It has the three instruments that package telemetry uses, and the others
// record nothing. The caller must bound the number of series. The zero value is ready for concurrent use.
type Meter struct {
	noop.Meter

	series sync.Map // by seriesKey: prometheus.Histogram

	mu        sync.Mutex // protects callbacks, and is held while they run
	callbacks map[*registration]metric.Callback
}

// Describe describes nothing, because the labels of a metric differ between its series.
func (*Meter) Describe(chan<- *prometheus.Desc) {}

// Collect runs the callbacks, and sends their values and the histograms.
func (m *Meter) Collect(out chan<- prometheus.Metric) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, callback := range m.callbacks {
		if err := callback(context.Background(), observer{out: out}); err != nil {
			out <- prometheus.NewInvalidMetric(prometheus.NewInvalidDesc(err), err)
		}
	}
	for _, series := range m.series.Range {
		out <- series.(prometheus.Histogram)
	}
}

// Float64Histogram implements [metric.Meter].
func (m *Meter) Float64Histogram(name string, options ...metric.Float64HistogramOption) (metric.Float64Histogram, error) {
	c := metric.NewFloat64HistogramConfig(options...)
	opts := prometheus.HistogramOpts{Name: metricName(name, c.Unit()), Help: c.Description(), Buckets: c.ExplicitBucketBoundaries()}
	return &histogram{meter: m, opts: opts}, nil
}

// Float64ObservableGauge implements [metric.Meter].
func (*Meter) Float64ObservableGauge(name string, options ...metric.Float64ObservableGaugeOption) (metric.Float64ObservableGauge, error) {
	c := metric.NewFloat64ObservableGaugeConfig(options...)
	return &gauge{name: metricName(name, c.Unit()), help: c.Description()}, nil
}

// Float64ObservableCounter implements [metric.Meter].
func (*Meter) Float64ObservableCounter(name string, options ...metric.Float64ObservableCounterOption) (metric.Float64ObservableCounter, error) {
	c := metric.NewFloat64ObservableCounterConfig(options...)
	return &counter{name: metricName(name, c.Unit()) + "_total", help: c.Description()}, nil
}

// RegisterCallback implements [metric.Meter].
func (m *Meter) RegisterCallback(callback metric.Callback, _ ...metric.Observable) (metric.Registration, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.callbacks == nil {
		m.callbacks = map[*registration]metric.Callback{}
	}
	r := &registration{meter: m}
	m.callbacks[r] = callback
	return r, nil
}

type registration struct {
	noop.Registration

	meter *Meter
}

// Unregister implements [metric.Registration].
func (r *registration) Unregister() error {
	r.meter.mu.Lock()
	defer r.meter.mu.Unlock()
	delete(r.meter.callbacks, r)
	return nil
}

type histogram struct {
	noop.Float64Histogram

	meter *Meter
	opts  prometheus.HistogramOpts
}

type seriesKey struct {
	histogram  *histogram
	attributes attribute.Distinct
}

// Record implements [metric.Float64Histogram].
func (h *histogram) Record(_ context.Context, value float64, options ...metric.RecordOption) {
	attributes := metric.NewRecordConfig(options).Attributes()
	key := seriesKey{h, attributes.Equivalent()}
	series, ok := h.meter.series.Load(key)
	if !ok {
		opts := h.opts
		opts.ConstLabels = labels(attributes)
		series, _ = h.meter.series.LoadOrStore(key, prometheus.NewHistogram(opts))
	}
	series.(prometheus.Histogram).Observe(value)
}

type gauge struct {
	noop.Float64ObservableGauge

	name, help string
}

type counter struct {
	noop.Float64ObservableCounter

	name, help string
}

type observer struct {
	noop.Observer

	out chan<- prometheus.Metric
}

// ObserveFloat64 implements [metric.Observer].
func (o observer) ObserveFloat64(instrument metric.Float64Observable, value float64, options ...metric.ObserveOption) {
	all := labels(metric.NewObserveConfig(options).Attributes())
	switch i := instrument.(type) {
	case *gauge:
		o.send(prometheus.NewDesc(i.name, i.help, nil, all), prometheus.GaugeValue, value)
	case *counter:
		o.send(prometheus.NewDesc(i.name, i.help, nil, all), prometheus.CounterValue, value)
	}
}

func (o observer) send(desc *prometheus.Desc, kind prometheus.ValueType, value float64) {
	point, err := prometheus.NewConstMetric(desc, kind, value)
	if err != nil {
		point = prometheus.NewInvalidMetric(desc, err)
	}
	o.out <- point
}

// metricName returns the name that OpenTelemetry's exporter gives a metric, so that one dashboard serves both.
func metricName(name, unit string) string {
	switch unit {
	case "s":
		name += "_seconds"
	case "By":
		name += "_bytes"
	}
	return strings.ReplaceAll(name, ".", "_")
}

func labels(attributes attribute.Set) prometheus.Labels {
	all := make(prometheus.Labels, attributes.Len())
	for _, a := range attributes.ToSlice() {
		all[strings.ReplaceAll(string(a.Key), ".", "_")] = a.Value.AsString()
	}
	return all
}
