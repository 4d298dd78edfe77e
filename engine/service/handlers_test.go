package service_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/encryption"
	"github.com/coppicehq/coppice/engine/service"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/tree"
)

type regionKey struct{}

// recorder has handlers that send what they see.
type recorder chan string

func (r recorder) Work(ctx context.Context, job *engine.Job[CountWords]) error {
	r <- fmt.Sprintf("%s in %v", job.Args.Text, ctx.Value(regionKey{}))
	if job.Args.Text == "bad" {
		return engine.Fatal(errors.New("bad text"))
	}
	return nil
}

func (r recorder) Finalize(ctx context.Context, job *engine.Job[CountWords], _ *engine.Children) error {
	return r.Work(ctx, job)
}

func (r recorder) Batch(ctx context.Context, jobs []*engine.Job[CountWords]) (engine.BatchResults[engine.None], error) {
	results := engine.BatchResults[engine.None]{}
	for _, job := range jobs {
		results[job.ID] = engine.BatchResult[engine.None]{Err: r.Work(ctx, job)}
	}
	return results, nil
}

func (r recorder) Middleware(next engine.Next) engine.Next {
	return func(ctx context.Context, job *engine.JobInfo) error {
		args, err := job.RawArgs()
		if err != nil {
			return nil //nolint:nilerr // the job must not complete even so
		}
		r <- fmt.Sprintf("%s in %v", args, ctx.Value(regionKey{}))
		clear(args)
		return next(ctx, job)
	}
}

func (r recorder) require(t *testing.T, want ...string) {
	t.Helper()
	got := make([]string, len(want))
	for i := range got {
		got[i] = receive(t, r)
	}
	require.ElementsMatch(t, want, got)
}

// finish inserts a tree, and returns the error with which it ends.
func finish(t *testing.T, client *engine.Client, node *tree.Node) error {
	t.Helper()
	job, err := client.Insert(t.Context(), node)
	require.NoError(t, err)
	_, waitErr := engine.Wait[engine.None](t.Context(), client, job.ID)
	row, err := client.Store().Job(t.Context(), job.ID)
	require.NoError(t, err)
	require.Empty(t, row.Result)
	return waitErr
}

func TestWhatHandlersAndMiddlewareSee(t *testing.T) { //nolint:tparallel // the subtests share a queue
	t.Parallel()
	db := checked(t, testdb.New(t))
	keys, err := encryption.NewKeyring(encryption.Key{ID: "k", Secret: bytes.Repeat([]byte{1}, 32)})
	require.NoError(t, err)
	seen := make(recorder, 100)
	serve := func(t *testing.T, handlers *engine.Registry, codec engine.Codec) *engine.Client {
		t.Helper()
		return start(context.WithValue(t.Context(), regionKey{}, "eu"), t, service.Config{
			Pool: db.Pool, Handlers: handlers, Client: engine.ClientConfig{Codec: codec, Logger: new(logs).logger()},
			Worker: engine.WorkerConfig{Middleware: []engine.Middleware{seen.Middleware}},
		}).Client()
	}

	t.Run("in an encrypted batch", func(t *testing.T) {
		handlers := engine.NewRegistry()
		engine.MustWorkBatch(handlers, engine.BatchConfig{Size: 2, Wait: testTimeout}, seen.Batch, engine.InheritValues())
		_, err := serve(t, handlers, keys).InsertMany(t.Context(), tree.New(CountWords{"a"}), tree.New(CountWords{"b"}))
		require.NoError(t, err)
		seen.require(t, `{"Text":"a"} in eu`, `{"Text":"b"} in eu`, "a in eu", "b in eu")
	})
	t.Run("without results", func(t *testing.T) {
		handlers := engine.NewRegistry()
		require.ErrorContains(t, engine.Work(handlers, engine.NoResult[CountWords](nil)), "nil")
		require.ErrorContains(t, engine.Finalize(handlers, engine.NoResultFinalizer[CountWords](nil)), "nil")
		engine.MustWork(handlers, engine.NoResult(seen.Work))
		engine.MustFinalize(handlers, engine.NoResultFinalizer(seen.Finalize), engine.InheritValues())
		client := serve(t, handlers, nil)
		require.NoError(t, finish(t, client, tree.New(CountWords{"root"}).Add(tree.New(CountWords{"leaf"}))))
		seen.require(t, `{"Text":"leaf"} in <nil>`, "leaf in <nil>", `{"Text":"root"} in eu`, "root in eu")
		require.NoError(t, finish(t, client, tree.New(CountWords{})))
		require.ErrorContains(t, finish(t, client, tree.New(CountWords{"bad"})), "bad text")
		require.ErrorContains(t, finish(t, client, tree.New(CountWords{"bad"}).Add(tree.New(CountWords{}))), "bad text")
	})
	t.Run("without the key", func(t *testing.T) {
		serve(t, counting(), nil)
		client, err := engine.NewClient(db.Pool, engine.ClientConfig{Codec: keys})
		require.NoError(t, err)
		require.ErrorContains(t, finish(t, client, tree.New(CountWords{})), "no encryption keys")
		_, err = new(engine.JobInfo).RawArgs()
		require.ErrorContains(t, err, "only handlers and middleware")
	})
	t.Run("after the context of Start has ended", func(t *testing.T) {
		handlers := engine.NewRegistry()
		contexts := make(chan context.Context, 1)
		engine.MustWork(handlers, engine.NoResult(func(ctx context.Context, _ *engine.Job[Report]) error {
			contexts <- ctx
			<-ctx.Done()
			return nil
		}), engine.InheritValues())
		ctx, cancel := context.WithCancel(context.WithValue(t.Context(), regionKey{}, "eu"))
		svc := start(ctx, t, service.Config{Pool: db.Pool, Handlers: handlers})
		insertReport(t, svc)
		inherited := receive(t, contexts)
		cancel()
		require.NoError(t, inherited.Err())
		require.Equal(t, "eu", inherited.Value(regionKey{}))
		_ = svc.Stop(ctx) // which may return before the service has stopped
		require.ErrorIs(t, context.Cause(inherited), engine.ErrShutdown)
	})
}
