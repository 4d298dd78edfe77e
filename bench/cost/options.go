package cost

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/encryption"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/engine/telemetry"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// counter returns a counter that must reach the number of jobs, at the latest shortly after the worker has stopped.
func (t *trial) counter() *atomic.Int64 {
	var calls atomic.Int64
	t.verify = append(t.verify, func(ctx context.Context) error { return await(ctx, &calls, t.jobs) })
	return &calls
}

func results(t *trial) {
	result := strings.Repeat("x", 100)
	t.handler = func(context.Context, *job) (any, error) { return result, nil }
	leaves("coppice.history WHERE result IS NOT NULL")(t)
}

func encrypted(t *trial) {
	secret := make([]byte, encryption.KeySize)
	_, _ = rand.Read(secret) // it never fails
	keyring, err := encryption.NewKeyring(encryption.Key{ID: "bench", Secret: secret})
	t.clientConfig.Codec = keyring
	t.prepare = append(t.prepare, func(context.Context) error { return err })
	leaves("coppice.history WHERE args->>'n' IS NULL")(t)
}

func hooks(t *trial) {
	attempts, outcomes := t.counter(), t.counter()
	t.prepare = append(t.prepare, func(context.Context) error {
		t.client.AddHooks(engine.Hooks{
			OnOutcome: func(engine.Outcome) { outcomes.Add(1) },
			Middleware: func(next engine.Next) engine.Next {
				return func(ctx context.Context, j *engine.JobInfo) error {
					attempts.Add(1)
					return next(ctx, j)
				}
			},
		})
		return nil
	})
}

func (t *trial) addTelemetry(config telemetry.Config) {
	t.prepare = append(t.prepare, func(context.Context) error {
		_, err := telemetry.New(t.client, config)
		return err
	})
}

func metrics(t *trial) { t.addTelemetry(telemetry.Config{}) }

func traces(t *trial) {
	t.addTelemetry(telemetry.Config{TracerProvider: trace.NewTracerProvider(trace.WithBatcher(tracetest.NewNoopExporter()))})
	leaves("coppice.history WHERE meta->>'traceparent' IS NOT NULL")(t)
}

func guard(t *trial) {
	calls := t.counter()
	t.handlerOptions = append(t.handlerOptions, engine.Guard(func(context.Context, *job) (string, error) {
		calls.Add(1)
		return "", nil
	}))
}

func circuit(t *trial) {
	t.handlerOptions = append(t.handlerOptions, engine.Circuit(engine.CircuitConfig{}))
}

func onceStep(t *trial) {
	calls := t.counter()
	then(func(ctx context.Context, j *job) error {
		return j.Effect(ctx, engine.Once, "send", func(context.Context) error {
			calls.Add(1)
			return nil
		})
	})(t)
}

func progress(t *trial) {
	then(func(ctx context.Context, j *job) error { return j.SetProgress(ctx, 0.5, j.Args) })(t)
	leaves("coppice.history WHERE checkpoint IS NOT NULL")(t)
}

func logLine(ctx context.Context, j *job) error {
	j.Logger().InfoContext(ctx, "sent the message", "n", j.Args.N)
	return nil
}

func keepLogs(ctx context.Context, s *store.Store) error {
	_, err := s.KeepLogs(ctx, tree.DefaultQueue, store.LogsAll, actor())
	return err
}

func limitQueue(ctx context.Context, s *store.Store) error {
	_, err := s.LimitQueue(ctx, tree.DefaultQueue, slots, actor())
	return err
}

// groups spreads the jobs over count groups, and verifies their order.
func groups(count int) setting {
	return func(t *trial) { all(keys(tree.Group, count), follows(count, t.jobs))(t) }
}

// follows verifies that job n runs after job n-distance, within each block of jobs.
func follows(distance, block int) setting {
	return func(t *trial) {
		then(func(_ context.Context, j *job) error {
			if n := j.Args.N; n%block >= distance && t.runs[n-distance].Load() == 0 {
				return fmt.Errorf("it ran before job %d", n-distance)
			}
			return nil
		})(t)
	}
}

// chains makes each job depend on the sibling before it.
func chains(t *trial) {
	all(keys(tree.Key, t.perTree), follows(1, t.perTree), perJob(func(n int) tree.Option {
		if n%t.perTree == 0 {
			return tree.After()
		}
		return tree.After(strconv.Itoa(n%t.perTree - 1))
	}))(t)
}

func readInputs(t *trial) {
	then(func(ctx context.Context, j *job) error {
		inputs, err := j.Inputs(ctx)
		if err == nil && len(inputs) != min(j.Args.N%t.perTree, 1) {
			return errors.New("its input is missing")
		}
		return err
	})(t)
}

// singleInserts inserts each job by a call of its own, on the clock.
func singleInserts(t *trial) {
	t.load = nothing
	t.feed = func(ctx context.Context) error {
		return each(ctx, t.jobs, func(ctx context.Context, n int) error {
			_, err := t.client.Insert(ctx, t.node(n))
			return err
		})
	}
}

// signals makes each job wait for a signal, and sends these on the clock.
func signals(t *trial) {
	var receipts []engine.Receipt
	t.load = func(ctx context.Context) (err error) {
		nodes := t.children(parent{To: t.jobs})
		for _, node := range nodes {
			node.Add(tree.WaitFor("go", time.Hour))
		}
		receipts, err = t.client.InsertMany(ctx, nodes...)
		return err
	}
	t.register = func(handlers *engine.Registry) error {
		return engine.Finalize(handlers, func(ctx context.Context, j *job, _ *engine.Children) (any, error) { return t.handle(ctx, j) })
	}
	t.feed = func(ctx context.Context) error {
		return each(ctx, t.jobs, func(ctx context.Context, n int) error {
			_, err := t.client.SendSignal(ctx, receipts[n].ID, engine.Delivery{Name: "go", Actor: actor().Actor})
			return err
		})
	}
}

// schedules gives each job a schedule, which a backfill of one tick makes due.
func schedules(t *trial) {
	tick := time.Date(2024, time.February, 29, 0, 0, 0, 0, time.UTC)
	var scheduler *schedule.Scheduler
	t.load = func(ctx context.Context) (err error) {
		if scheduler, err = schedule.New(t.client, schedule.Config{}); err != nil {
			return err
		}
		return each(ctx, t.jobs, func(ctx context.Context, n int) error {
			s, err := scheduler.Create(ctx, schedule.Definition{Name: strconv.Itoa(n), Cron: "0 0 29 2 *", Job: t.node(n)}, actor())
			if err == nil {
				_, err = scheduler.Backfill(ctx, s.Name, schedule.BackfillOptions{From: tick, To: tick}, actor())
			}
			return err
		})
	}
	t.background = func(ctx context.Context) error { return scheduler.Run(ctx) }
}

// batches runs up to size jobs in each call, which takes as long as a single job.
func batches(size, calls int) setting {
	return func(t *trial) {
		atMost(calls, func(int) int { return 0 })(t)
		call := func(ctx context.Context, jobs []*job) (engine.BatchResults[any], error) {
			_, err := t.handle(ctx, jobs[0])
			out := engine.BatchResults[any]{jobs[0].ID: {}}
			for _, j := range jobs[1:] {
				t.count(j.Args.N)
				out[j.ID] = engine.BatchResult[any]{}
			}
			return out, err
		}
		t.register = func(handlers *engine.Registry) error {
			return engine.WorkBatch(handlers, engine.BatchConfig{Size: size, Calls: calls}, call)
		}
	}
}
