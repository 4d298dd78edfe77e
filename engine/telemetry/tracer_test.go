package telemetry_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/metric/noop"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/telemetry"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

type span = sdktrace.ReadOnlySpan

func attributesOf(s span) map[string]string {
	all := map[string]string{}
	for _, kv := range s.Attributes() {
		all[string(kv.Key)] = fmt.Sprint(kv.Value.AsInterface())
	}
	return all
}

func linksOf(s span) (ids []trace.SpanID) {
	for _, l := range s.Links() {
		ids = append(ids, l.SpanContext.SpanID())
	}
	return ids
}

func idsOf(spans ...span) (ids []trace.SpanID) {
	for _, s := range spans {
		ids = append(ids, s.SpanContext().SpanID())
	}
	return ids
}

func TestTraces(t *testing.T) { //nolint:tparallel // the subtests share a worker
	t.Parallel()
	recorder := tracetest.NewSpanRecorder()
	provider := sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(recorder))
	f := newFixture(t, telemetry.Config{TracerProvider: provider})
	f.start(engine.WorkerConfig{})
	seen := 0
	// ended returns the spans since the last call, once n attempts have ended.
	ended := func(n int) (sends, attempts []span) {
		f.await(n)
		for _, s := range recorder.Ended()[seen:] {
			seen++
			if s.SpanKind() == trace.SpanKindProducer {
				sends = append(sends, s)
			} else {
				attempts = append(attempts, s)
			}
		}
		require.Len(t, attempts, n)
		slices.SortFunc(attempts, func(a, b span) int { return a.StartTime().Compare(b.StartTime()) })
		return sends, attempts
	}

	t.Run("an attempt links to its insert, also after a restore", func(t *testing.T) {
		ctx, request := provider.Tracer("app").Start(t.Context(), "request")
		receipt, err := f.client.Insert(ctx, tree.New(step{"fatal"}, tree.Meta("tenant", "a")))
		require.NoError(t, err)
		sends, attempts := ended(1)
		id, send, first := fmt.Sprint(receipt.ID), sends[0], attempts[0]
		assert.Equal(t, "send default", send.Name())
		assert.Equal(t, request.SpanContext(), send.Parent())
		assert.Equal(t, id, attributesOf(send)["messaging.message.id"])
		assert.Equal(t, "process default", first.Name())
		assert.Equal(t, trace.SpanKindConsumer, first.SpanKind())
		assert.Equal(t, map[string]string{
			"messaging.system": "coppice", "messaging.operation.name": "process", "messaging.operation.type": "process",
			"messaging.destination.name": "default", "messaging.message.id": id, "messaging.message.conversation_id": id,
			"coppice.schema": "coppice", "coppice.job.kind": "step", "coppice.job.attempt": "1", "coppice.job.round": "0", "error.type": "error",
		}, attributesOf(first))
		assert.Equal(t, codes.Error, first.Status().Code)
		assert.Contains(t, first.Status().Description, errRefused.Error())
		assert.Equal(t, idsOf(send), linksOf(first))
		assert.JSONEq(t, fmt.Sprintf(`{"tenant": "a", "traceparent": "00-%s-%s-01"}`, send.SpanContext().TraceID(), idsOf(send)[0]),
			f.QueryText(`SELECT meta::text FROM coppice.dead_jobs`))

		f.MustRestore(deadletter.RestoreOptions{}, receipt.ID)
		f.client.Wake(tree.DefaultQueue)
		_, attempts = ended(1)
		assert.Equal(t, idsOf(send), linksOf(attempts[0]))
	})

	t.Run("children and finalizers link to the fan-out, each in its own trace", func(t *testing.T) {
		f.insert(tree.New(step{"fan out"}))
		sends, attempts := ended(5)
		insert, fanOut, parent, finalizer := sends[0], sends[1], attempts[0], attempts[4]
		assert.Equal(t, codes.Unset, parent.Status().Code, "a fan-out is no failure")
		assert.Equal(t, parent.SpanContext(), fanOut.Parent())
		assert.Equal(t, "3", attributesOf(fanOut)["messaging.batch.message_count"])
		for _, child := range attempts[1:4] {
			assert.Equal(t, idsOf(fanOut), linksOf(child))
		}
		assert.Equal(t, idsOf(insert, fanOut), linksOf(finalizer))
		traces := map[trace.TraceID]bool{insert.SpanContext().TraceID(): true}
		for _, s := range attempts {
			traces[s.SpanContext().TraceID()] = true
			assert.Equal(t, attributesOf(parent)["messaging.message.id"], attributesOf(s)["messaging.message.conversation_id"])
		}
		assert.Len(t, traces, 6)
	})

	t.Run("failures have a type", func(t *testing.T) {
		for do, want := range map[string]string{"panic": "panic", "block": "timeout"} {
			f.insert(tree.New(step{do}, tree.MaxAttempts(1), tree.Timeout(time.Millisecond)))
			_, attempts := ended(1)
			assert.Equal(t, want, attributesOf(attempts[0])["error.type"])
		}
	})

	t.Run("a job's own context, a bad one and full metadata are left alone", func(t *testing.T) {
		const own = "00-11111111111111111111111111111111-2222222222222222-01"
		for want, option := range map[string]tree.Option{
			"[2222222222222222]": tree.Meta("traceparent", own), "[]": tree.Meta("traceparent", "nonsense"),
			"[] ": tree.Meta("k", strings.Repeat("x", tree.MaxMetaBytes-10)),
		} {
			f.insert(tree.New(step{}, option))
			_, attempts := ended(1)
			assert.Equal(t, strings.TrimSpace(want), fmt.Sprint(linksOf(attempts[0])))
		}
	})

	t.Run("an insert in a transaction has no destination if it has several queues", func(t *testing.T) {
		tx, err := f.DB.Pool.Begin(t.Context())
		require.NoError(t, err)
		defer tx.Rollback(t.Context())
		_, err = f.client.InTx(tx).Insert(t.Context(), tree.New(step{}).Add(tree.New(step{}, tree.Queue("other"))))
		require.NoError(t, err)
		sends, _ := ended(0)
		assert.Equal(t, "send", sends[0].Name())
	})
}

func TestHandlersRunInTheSpanAndErrorTextCanBeOmitted(t *testing.T) {
	t.Parallel()
	recorder := tracetest.NewSpanRecorder()
	f := newFixture(t, telemetry.Config{TracerProvider: sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(recorder)), OmitErrorText: true})
	var seen []trace.SpanID
	observe := func(next engine.Next) engine.Next {
		return func(ctx context.Context, job *engine.JobInfo) error {
			seen = append(seen, trace.SpanContextFromContext(ctx).SpanID())
			return next(ctx, job)
		}
	}
	f.start(engine.WorkerConfig{Middleware: []engine.Middleware{observe}})
	f.client.AddHooks(engine.Hooks{Middleware: observe})
	f.MustInsert(tree.New(step{"fatal"}))
	f.client.Wake(tree.DefaultQueue)
	f.await(1)
	attempt := recorder.Ended()[0]
	assert.Equal(t, idsOf(attempt, attempt), seen)
	assert.Equal(t, sdktrace.Status{Code: codes.Error}, attempt.Status())
}

// The global provider can be set only once, and before the parallel tests start.
func TestTheGlobalProviderMayBeSetAfterwards(t *testing.T) {
	testspeed.Slow(t)
	f := newFixture(t, telemetry.Config{})
	f.start(engine.WorkerConfig{})
	recorder, unset := tracetest.NewSpanRecorder(), otel.GetTracerProvider()
	if _, repeated := unset.(*sdktrace.TracerProvider); repeated {
		t.Skip("an earlier run has set it")
	}
	provider := sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(recorder))
	otel.SetTracerProvider(provider)
	f.MustInsert(tree.New(step{})) // without metadata
	f.client.Wake(tree.DefaultQueue)
	f.await(1)
	assert.Len(t, recorder.Ended(), 1)
	require.NoError(t, provider.Shutdown(t.Context()))
}

// hangingProvider has histograms that panic once, and then block until release is closed.
type hangingProvider struct {
	noop.MeterProvider
	histogram *hangingHistogram
}

type hangingMeter struct {
	noop.Meter
	histogram *hangingHistogram
}

type hangingHistogram struct {
	noop.Float64Histogram
	once    sync.Once
	release chan struct{}
}

func (p hangingProvider) Meter(string, ...metric.MeterOption) metric.Meter {
	return hangingMeter{histogram: p.histogram}
}

func (m hangingMeter) Float64Histogram(string, ...metric.Float64HistogramOption) (metric.Float64Histogram, error) {
	return m.histogram, nil
}

func (h *hangingHistogram) Record(context.Context, float64, ...metric.RecordOption) {
	h.once.Do(func() { panic("the sink is broken") })
	<-h.release
}

func TestABrokenSinkAffectsNoJob(t *testing.T) {
	t.Parallel()
	histogram := &hangingHistogram{release: make(chan struct{})}
	defer close(histogram.release)
	f := newFixture(t, telemetry.Config{MeterProvider: hangingProvider{histogram: histogram}})
	f.start(engine.WorkerConfig{})
	ctx, cancel := context.WithTimeout(t.Context(), storetest.Timeout)
	defer cancel()
	for range 3 {
		_, err := engine.Wait[*int](ctx, f.client, f.insert(tree.New(step{}))[0].ID)
		require.NoError(t, err)
	}
	assert.Zero(t, f.QueryInt(`SELECT count(meta) FROM coppice.history`), "without tracing, no context is stored")
}
