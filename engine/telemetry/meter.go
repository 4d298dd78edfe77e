package telemetry

import (
	"context"
	"errors"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
)

const (
	scope     = "github.com/coppicehq/coppice/engine/telemetry"
	schemaURL = "https://opentelemetry.io/schemas/1.44.0"
)

// The conventional attributes. They are spelled out because the conventions are not stable, and package semconv follows them.
const (
	keySystem        = attribute.Key("messaging.system")
	keyOperationName = attribute.Key("messaging.operation.name")
	keyOperationType = attribute.Key("messaging.operation.type")
	keyDestination   = attribute.Key("messaging.destination.name")
	keyMessageID     = attribute.Key("messaging.message.id")
	keyConversation  = attribute.Key("messaging.message.conversation_id")
	keyBatchCount    = attribute.Key("messaging.batch.message_count")
	keyErrorType     = attribute.Key("error.type")
)

// The operations. Each is also its own type.
const (
	operationSend    = "send"
	operationProcess = "process"
)

// messaging returns the attributes that the conventions give all spans and metrics. The queue is empty if there are several.
func messaging(operation, queue string) []attribute.KeyValue {
	attrs := []attribute.KeyValue{keySystem.String("coppice"), keyOperationName.String(operation)}
	if queue != "" {
		attrs = append(attrs, keyDestination.String(queue))
	}
	return attrs
}

// meter creates instruments, and collects the errors of doing so.
type meter struct {
	otel          metric.Meter
	schema        attribute.KeyValue // of every point
	err           error
	pending       []metric.Observable // created since the last call of register
	registrations []metric.Registration
}

func newMeter(otel metric.Meter, schema string) *meter {
	return &meter{otel: otel, schema: attribute.String("schema", schema)}
}

// attributes returns the option that gives a point these attributes and the schema.
func (m *meter) attributes(attrs ...attribute.KeyValue) metric.MeasurementOption {
	return metric.WithAttributeSet(attribute.NewSet(append([]attribute.KeyValue{m.schema}, attrs...)...))
}

func (m *meter) histogram(name, description string, bounds []float64) metric.Float64Histogram {
	h, err := m.otel.Float64Histogram(name,
		metric.WithUnit("s"), metric.WithDescription(description), metric.WithExplicitBucketBoundaries(bounds...))
	m.err = errors.Join(m.err, err)
	return h
}

// maxLabels is the most labels that an [observed] metric has, apart from the schema.
const maxLabels = 4

// labelValues are in the order of the metric's keys.
type labelValues [maxLabels]string

// observed is a gauge or counter whose values are supplied when metrics are collected.
type observed struct {
	instrument metric.Float64Observable
	keys       []attribute.Key
	fixed      []attribute.KeyValue
	merge      func(a, b float64) float64 // combines the values that share the Overflow label
}

func sum(a, b float64) float64 { return a + b }

func (m *meter) gauge(name, unit, description string, merge func(a, b float64) float64, keys ...attribute.Key) *observed {
	g, err := m.otel.Float64ObservableGauge(name, metric.WithUnit(unit), metric.WithDescription(description))
	m.err, m.pending = errors.Join(m.err, err), append(m.pending, g)
	return &observed{instrument: g, keys: keys, merge: merge}
}

func (m *meter) counter(name, unit, description string, keys ...attribute.Key) *observed {
	c, err := m.otel.Float64ObservableCounter(name, metric.WithUnit(unit), metric.WithDescription(description))
	m.err, m.pending = errors.Join(m.err, err), append(m.pending, c)
	return &observed{instrument: c, keys: keys, merge: sum}
}

// register has collect supply the values of the gauges and counters that were created since the last call.
func (m *meter) register(collect func(context.Context, points)) {
	instruments := m.pending
	if m.pending = nil; m.err != nil {
		return
	}
	registration, err := m.otel.RegisterCallback(func(ctx context.Context, o metric.Observer) error {
		all := points{}
		collect(ctx, all)
		for p, value := range all {
			attrs := append([]attribute.KeyValue(nil), p.metric.fixed...)
			for i, key := range p.metric.keys {
				if p.labels[i] != "" {
					attrs = append(attrs, key.String(p.labels[i]))
				}
			}
			o.ObserveFloat64(p.metric.instrument, value, m.attributes(attrs...))
		}
		return nil
	}, instruments...)
	if m.err = err; err == nil {
		m.registrations = append(m.registrations, registration)
	}
}

func (m *meter) unregister() (err error) {
	for _, r := range m.registrations {
		err = errors.Join(err, r.Unregister())
	}
	return err
}

// point identifies a series.
type point struct {
	metric *observed
	labels labelValues
}

// points holds the values of observed metrics.
type points map[point]float64

// add merges a value into a series. Empty labels are omitted.
func (ps points) add(m *observed, value float64, labels ...string) {
	p := point{metric: m}
	copy(p.labels[:], labels)
	if old, ok := ps[p]; ok {
		value = m.merge(old, value)
	}
	ps[p] = value
}

// flag returns the value of a gauge that is true or false.
func flag(set bool) float64 {
	if set {
		return 1
	}
	return 0
}
