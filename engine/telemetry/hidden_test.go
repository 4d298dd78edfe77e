package telemetry_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.opentelemetry.io/otel/codes"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/telemetry"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// failedSpans is a span processor that passes on the spans that have failed.
type failedSpans struct {
	*tracetest.SpanRecorder
	ended chan span
}

func (p failedSpans) OnEnd(s span) {
	if s.Status().Code == codes.Error {
		p.ended <- s
	}
}

func TestATraceHasNoErrorOfAHiddenQueue(t *testing.T) {
	t.Parallel()
	failed := failedSpans{tracetest.NewSpanRecorder(), make(chan span, 10)}
	f := newFixture(t, telemetry.Config{TracerProvider: sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(failed))})
	next := func() string {
		select {
		case s := <-failed.ended:
			assert.NotEmpty(t, attributesOf(s)["error.type"])
			return fmt.Sprint(s.Status(), s.Events(), attributesOf(s))
		case <-time.After(storetest.Timeout):
			require.FailNow(t, "no span has failed")
			return ""
		}
	}
	setHidden := func(hidden bool) {
		_, err := f.client.Store().SetHidden(t.Context(), "cards", hidden, store.By{Actor: "ann"})
		assert.NoError(t, err)
	}
	hideWhileRunning := func(next engine.Next) engine.Next {
		return func(ctx context.Context, job *engine.JobInfo) error {
			if len(job.Tags) > 0 {
				setHidden(true)
			}
			return next(ctx, job)
		}
	}
	f.start(engine.WorkerConfig{
		Queues: map[string]engine.QueueConfig{"cards": {}, "mail": {}}, Middleware: []engine.Middleware{hideWhileRunning},
	})

	f.insert(tree.New(step{"fatal"}, tree.Queue("cards")))
	assert.Contains(t, next(), errRefused.Error())
	f.insert(tree.New(step{"fatal"}, tree.Queue("cards"), tree.Tags("hide")))
	assert.NotContains(t, next(), errRefused.Error(), "it was hidden while the job ran")
	f.insert(tree.New(step{"panic"}, tree.Queue("cards"), tree.MaxAttempts(1)))
	assert.NotContains(t, next(), "boom")
	f.insert(tree.New(step{"fatal"}, tree.Queue("mail")))
	assert.Contains(t, next(), errRefused.Error(), "another queue")

	f.client.AddHooks(engine.Hooks{BeforeInsert: func(ctx context.Context, _ *engine.Insertion) (context.Context, error) { return ctx, errRefused }})
	refused := func() string {
		_, err := f.client.Insert(t.Context(), tree.New(step{}, tree.Queue("mail")).Add(tree.New(step{}, tree.Queue("cards"))))
		require.ErrorIs(t, err, errRefused)
		return next()
	}
	assert.NotContains(t, refused(), errRefused.Error())
	setHidden(false)
	assert.Contains(t, refused(), errRefused.Error())
}
