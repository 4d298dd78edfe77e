package engine_test

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/tree"
)

// idle creates a worker and does not start it.
func (k *fixture) idle() *engine.Worker {
	k.t.Helper()
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) { return nil, nil })
	w, err := engine.NewWorker(k.Client, k.reg, engine.WorkerConfig{})
	require.NoError(k.t, err)
	return w
}

func TestWorkerStartsOnce(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	w := k.idle()
	require.Zero(t, w.ID())
	require.NoError(t, w.Start(t.Context()))
	require.NotZero(t, w.ID())
	require.ErrorIs(t, w.Start(t.Context()), engine.ErrStarted)
	require.NoError(t, w.Stop(t.Context()))
	require.ErrorIs(t, w.Start(t.Context()), engine.ErrStarted)
	require.ErrorIs(t, w.Run(t.Context()), engine.ErrStarted)
	k.requireNoWorkersOrClaims()
}

func TestStopBeforeStartPreventsTheStart(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	w := k.idle()
	require.NoError(t, w.Stop(t.Context()))
	receive(t, w.Done())
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	for range 20 {
		require.NoError(t, w.Stop(ended))
	}
	require.ErrorIs(t, w.Start(t.Context()), engine.ErrStarted)
	require.NoError(t, w.Run(t.Context()), "it was stopped, which is no failure")
	k.requireNoWorkersOrClaims()
}

func TestStopMayBeCalledRepeatedlyAndByManyGoroutines(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	w := k.idle()
	require.NoError(t, w.Start(t.Context()))
	errs := make(chan error, 8)
	for range cap(errs) {
		go func() { errs <- w.Stop(context.Background()) }()
	}
	for range cap(errs) {
		require.NoError(t, receive(t, errs))
	}
	require.NoError(t, w.Stop(t.Context()))
	receive(t, w.Done())
	k.requireNoWorkersOrClaims()
}

func TestRunWorksUntilItsContextEnds(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	w := k.idle()
	ctx, cancel := context.WithCancel(t.Context())
	ran := make(chan error, 1)
	go func() { ran <- w.Run(ctx) }()
	k.await(k.insert(tree.New(task{})).ID, tree.Completed)
	cancel()
	require.NoError(t, receive(t, ran))
	k.requireNoWorkersOrClaims()
}

func TestRunReturnsWhenStopIsCalled(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	w := k.idle()
	ran := make(chan error, 1)
	go func() { ran <- w.Run(context.Background()) }()
	k.await(k.insert(tree.New(task{})).ID, tree.Completed)
	require.NoError(t, w.Stop(t.Context()))
	require.NoError(t, receive(t, ran))
	k.requireNoWorkersOrClaims()
}

// TestFailedStartLeavesNoWorkerRow uses a trigger to keep a worker with a unique name from expiring its predecessor's
// lease.
func TestFailedStartLeavesNoWorkerRow(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) { return nil, nil })
	_, _, err := lease.Register(t.Context(), pgdb.Of(k.Store()), lease.WorkerInfo{Name: "web-0", Queues: []string{tree.DefaultQueue}, Lease: time.Hour})
	require.NoError(t, err)
	k.exec(`CREATE FUNCTION reject() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE EXCEPTION 'not now'; END $$`)
	k.exec(`CREATE TRIGGER reject BEFORE UPDATE ON coppice.workers FOR EACH ROW EXECUTE FUNCTION reject()`)
	w, err := engine.NewWorker(k.Client, k.reg, engine.WorkerConfig{Name: "web-0", Sole: true})
	require.NoError(t, err)
	require.ErrorContains(t, w.Start(t.Context()), "not now")
	require.Zero(t, w.ID())
	require.Equal(t, 1, one[int](k, `SELECT count(*) FROM coppice.workers`), "the predecessor's row")
	k.exec(`DROP TRIGGER reject ON coppice.workers`)
	require.NoError(t, w.Start(t.Context()))
	require.NoError(t, w.Stop(t.Context()))
	k.requireNoWorkersOrClaims()
}

// TestStopInterruptsAStartThatHangs uses a server that accepts connections and never responds.
func TestStopInterruptsAStartThatHangs(t *testing.T) {
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer func() { _ = silent.Close() }()
	pool, err := pgxpool.New(t.Context(), "postgres://"+silent.Addr().String()+"/?sslmode=disable")
	require.NoError(t, err)
	defer pool.Close()
	client, err := engine.NewClient(pool, engine.ClientConfig{})
	require.NoError(t, err)
	handlers := engine.NewRegistry()
	engine.MustWork(handlers, worksAlbums)
	w, err := engine.NewWorker(client, handlers, engine.WorkerConfig{})
	require.NoError(t, err)
	ran, stopped := make(chan error, 1), make(chan error, 1)
	go func() { ran <- w.Run(context.Background()) }()
	conn, err := silent.Accept() // the start is in progress
	require.NoError(t, err)
	defer func() { _ = conn.Close() }()
	go func() { stopped <- w.Stop(context.Background()) }()
	require.NoError(t, receive(t, stopped))
	require.NoError(t, receive(t, ran))
}

func TestRunWithAnEndedContextDoesNotStart(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	w := k.idle()
	id := k.insert(tree.New(task{})).ID
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	require.NoError(t, w.Run(ctx), "it was stopped, which is no failure")
	require.Zero(t, k.await(id, tree.Ready).ClaimSeq)
	k.requireNoWorkersOrClaims()
	// A failed start may be repeated.
	require.NoError(t, w.Start(t.Context()))
	k.await(id, tree.Completed)
	require.NoError(t, w.Stop(t.Context()))
}

func TestWorkerIsListedForAsLongAsItLives(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) { return nil, nil }, engine.Alias("older"))
	k.onRoll(func(context.Context, *engine.Job[roll], *engine.Children) (any, error) { return nil, nil })
	w := k.begin(engine.WorkerConfig{Name: "box\x00 7", Queues: map[string]engine.QueueConfig{"b": {}, "a": {}}, Lease: time.Minute})
	require.Equal(t, "box\u2400 7", one[string](k, `SELECT name FROM coppice.workers WHERE id = $1`, int64(w.ID())))
	require.Equal(t, []string{"a", "b"}, one[[]string](k, `SELECT queues FROM coppice.workers`))
	require.Equal(t, []string{"older", "task"}, one[[]string](k, `SELECT kinds FROM coppice.workers`))
	require.Equal(t, []string{"roll"}, one[[]string](k, `SELECT finalizes FROM coppice.workers`))
	require.Equal(t, 2, one[int](k, `SELECT count(*) FROM coppice.queues WHERE name IN ('a', 'b')`))
	require.NoError(t, w.Stop(t.Context()))
	k.requireNoWorkersOrClaims()
}
