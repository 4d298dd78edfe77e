package pipeline_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/pipeline"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/tree"
)

func TestMain(m *testing.M) { testdb.MainWithFewPartitions(m) }

type job = engine.Job[Report]

// fixture is a database with a client. It counts the calls of handlers, and makes them fail on request.
type fixture struct {
	*engine.Client
	t   *testing.T
	db  *testdb.DB
	ctx context.Context //nolint:containedctx // bounds the test's waits

	mu     sync.Mutex // protects following fields
	calls  map[string]int
	broken map[string]bool
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	db := testdb.New(t)
	client, err := engine.NewClient(db.Pool, engine.ClientConfig{})
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(func() {
		cancel()
		require.NoError(t, client.Close(context.Background()))
		testcheck.AssertInvariants(t, client.Store())
		db.AssertNoDeadlocks(t)
	})
	return &fixture{Client: client, t: t, db: db, ctx: ctx, calls: map[string]int{}, broken: map[string]bool{}}
}

// work starts a worker on the queues default, imports and cpu.
func (k *fixture) work(reg *engine.Registry) (stop func()) {
	k.t.Helper()
	w, err := engine.NewWorker(k.Client, reg, engine.WorkerConfig{Queues: map[string]engine.QueueConfig{"default": {}, "imports": {}, "cpu": {}}})
	require.NoError(k.t, err)
	require.NoError(k.t, w.Start(k.ctx))
	stop = sync.OnceFunc(func() { require.NoError(k.t, w.Stop(context.Background())) })
	k.t.Cleanup(stop)
	return stop
}

func registered[Out any](p *pipeline.Pipeline[Report, Out], former ...pipeline.Version[Report]) *engine.Registry {
	reg := engine.NewRegistry()
	p.MustRegister(reg, former...)
	return reg
}

func (k *fixture) insert(n *tree.Node) tree.ID {
	k.t.Helper()
	receipt, err := k.Insert(k.ctx, n)
	require.NoError(k.t, err)
	return receipt.ID
}

// call records a call of a handler, and returns a fatal error if that one is broken.
func (k *fixture) call(name string) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.calls[name]++; k.broken[name] {
		return engine.Fatal(nil)
	}
	return nil
}

func (k *fixture) setBroken(names ...string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	clear(k.broken)
	for _, name := range names {
		k.broken[name] = true
	}
}

// takeCalls returns the calls since it was last called.
func (k *fixture) takeCalls() (calls map[string]int) {
	k.mu.Lock()
	defer k.mu.Unlock()
	calls, k.calls = k.calls, map[string]int{}
	return calls
}

// counted wraps a handler with call.
func counted[In, Out any](
	k *fixture, name string, f func(context.Context, *job, In) (Out, error),
) func(context.Context, *job, In) (Out, error) {
	return func(ctx context.Context, j *job, in In) (out Out, err error) {
		if line, ok := any(in).(string); ok {
			err = k.call(name + " " + line)
		} else {
			err = k.call(name)
		}
		if err != nil {
			return out, err
		}
		return f(ctx, j, in)
	}
}

// total returns the pipeline of the example up to its merge, with counted handlers.
func (k *fixture) total(each ...tree.Option) *pipeline.Pipeline[Report, int] {
	lines := pipeline.Then(pipeline.New[Report](), "list", counted(k, "list", listLines))
	return pipeline.Merge(pipeline.Each(lines, "count", counted(k, "count", countWords), each...), "sum", counted(k, "sum", sum))
}

// dead waits for a dead letter of a kind in a tree.
func (k *fixture) dead(root tree.ID, kind string) (id tree.ID, text string) {
	k.t.Helper()
	require.Eventually(k.t, func() bool {
		return k.db.Pool.QueryRow(k.ctx, `SELECT id, error FROM coppice.dead_jobs WHERE root_id = $1 AND kind = $2`, root, kind).
			Scan(&id, &text) == nil
	}, time.Minute, 10*time.Millisecond, "no dead letter of kind %s", kind)
	return id, text
}

func (k *fixture) retry(id tree.ID) {
	k.t.Helper()
	_, err := dlq.New(k.Store()).Retry(k.ctx, dlq.By{Actor: "test"}, dlq.Options{}, id)
	require.NoError(k.t, err)
}

// requireOutput waits for a run and checks its output.
func requireOutput[Out any](k *fixture, p *pipeline.Pipeline[Report, Out], id tree.ID, want Out) {
	k.t.Helper()
	got, err := p.Wait(k.ctx, k.Client, id)
	require.NoError(k.t, err)
	require.Equal(k.t, want, got)
}
