package telemetry_test

import (
	"context"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.opentelemetry.io/otel/codes"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/telemetry"
	"github.com/coppicehq/coppice/tree"
)

func TestSpansMetricsAndHooksFollowTheStoredOutcome(t *testing.T) {
	t.Parallel()
	recorder := tracetest.NewSpanRecorder()
	f := newFixture(t, telemetry.Config{TracerProvider: sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(recorder))})
	complete := func(ctx context.Context, rollBack error) {
		assert.Equal(t, rollBack, pgx.BeginFunc(ctx, f.DB.Pool, func(tx pgx.Tx) error {
			assert.NoError(t, engine.CompleteTx(ctx, tx, "done"))
			return rollBack
		}))
	}
	registry := engine.NewRegistry()
	engine.MustWork(registry, func(ctx context.Context, job *engine.Job[step]) (string, error) {
		switch job.Args.Do {
		case "commit and fail":
			complete(ctx, nil)
			return "", errRefused
		case "commit and panic":
			complete(ctx, nil)
			panic("boom")
		case "roll back":
			complete(ctx, errRefused)
			return "", nil
		case "invalid child":
			return "", engine.FanOut(tree.New(step{}, tree.MaxAttempts(-1)))
		}
		return strings.Repeat("x", tree.MaxResultBytes), nil
	})
	w, err := engine.NewWorker(f.client, registry, engine.WorkerConfig{})
	require.NoError(t, err)
	require.NoError(t, w.Start(t.Context()))
	defer func() { assert.NoError(t, w.Stop(t.Context())) }()
	hooked := make(chan engine.Outcome, 1)
	f.client.AddHooks(engine.Hooks{OnOutcome: func(o engine.Outcome) { hooked <- o }})

	for do, failure := range map[string]string{
		"commit and fail": "", "commit and panic": "", "roll back": "error", "invalid child": "bad_fan_out", "large result": "bad_result",
	} {
		seen := len(recorder.Ended())
		f.MustInsert(tree.New(step{do}, tree.MaxAttempts(1)))
		f.client.Wake(tree.DefaultQueue)
		f.await(1)
		require.Len(t, recorder.Ended(), seen+1, do)
		attempt := recorder.Ended()[seen]
		assert.Equal(t, failure, attributesOf(attempt)["error.type"], do)
		assert.Equal(t, failure != "", attempt.Status().Code == codes.Error, do)
		assert.EqualValues(t, failure, (<-hooked).Failure, do)
	}
	require.NoError(t, w.Stop(t.Context()))
	f.scrape().has(t, "coppice_attempts_total kind=step outcome=completed queue=default 2")
}

func TestCountersStartAtZero(t *testing.T) {
	t.Parallel()
	f := newFixture(t, telemetry.Config{SkipGauges: true})
	f.start(engine.WorkerConfig{})
	before := f.scrape()
	f.insert(tree.New(step{"fan out"}), tree.New(step{"fatal"}), tree.New(step{"panic"}, tree.MaxAttempts(1)), tree.New(step{"fail"}))
	f.await(8)
	for series := range f.scrape() {
		if strings.Contains(series, "_total") {
			before.has(t, series+" 0")
		}
	}
	before.has(t, "coppice_deaths_total kind=step queue=default reason=fatal 0", "coppice_reaper_passes_total outcome=failed pass=purge 0")

	withoutWorkers := instrument(t, f.Fixture, f.DB.Pool, telemetry.Config{})
	withoutWorkers.scrape() // reads the workers
	withoutWorkers.scrape().has(t, "coppice_deaths_total kind=step queue=default reason=lost 0")
}

func TestCountersAtZeroTakeNoLabelFromOthers(t *testing.T) {
	t.Parallel()
	f := newFixture(t, telemetry.Config{MaxKinds: 1})
	f.start(engine.WorkerConfig{Queues: map[string]engine.QueueConfig{"a": {}, "b": {}}})
	f.scrape().has(t, "coppice_deaths_total kind=_other queue=b reason=fatal 0")
	f.insert(tree.New(step{"fatal"}, tree.Queue("b")))
	f.await(1)
	f.scrape().has(t, "coppice_deaths_total kind=step queue=b reason=fatal 1")
}
