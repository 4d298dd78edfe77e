//go:build unix

package chaos_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/tree"
)

// The test blackholes the connections between two calls of a handler, and before its fan-out is written. The handler
// must neither hang until its timeout nor run again.
func TestHandlerContinuesAfterItsConnectionIsBlackholed(t *testing.T) {
	t.Parallel()
	db, p, client, _ := newProxiedClient(t)
	t.Cleanup(p.end)
	reg := engine.NewRegistry()
	engine.MustWork(reg, func(context.Context, *engine.Job[leaf]) (int, error) { return 1, nil })
	var fannedOut atomic.Int64
	engine.MustWork(reg, func(context.Context, *engine.Job[sum]) (int, error) {
		fannedOut.Add(1)
		p.blackhole()
		return 0, engine.FanOut(tree.New(leaf{}))
	})
	blackholeOnce := sync.OnceFunc(p.blackhole)
	engine.MustFinalize(reg, func(ctx context.Context, job *engine.Job[sum], kids *engine.Children) (int, error) {
		attempt := job.Attempt
		if err := job.SetProgress(ctx, 0.1, nil); err != nil {
			return 0, err
		}
		blackholeOnce()
		for _, err := range engine.Results[int](ctx, kids) {
			if err != nil {
				return 0, err
			}
		}
		return attempt, job.SetProgress(ctx, 1, nil)
	})
	w, err := engine.NewWorker(client, reg, engine.WorkerConfig{Lease: 10 * time.Second, PollOnly: true})
	require.NoError(t, err)
	require.NoError(t, w.Start(t.Context()))
	defer func() { require.NoError(t, w.Stop(context.Background())) }()
	// Bypass the proxy, which the job may blackhole before the insert has its response.
	direct, err := engine.NewClient(db.Pool, engine.ClientConfig{})
	require.NoError(t, err)
	defer func() { require.NoError(t, direct.Close(context.Background())) }()
	for _, node := range []*tree.Node{tree.New(sum{}).Add(tree.New(leaf{})), tree.New(sum{})} {
		r, err := direct.Insert(t.Context(), node)
		require.NoError(t, err)
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		attempt, err := engine.Wait[int](ctx, client, r.ID)
		require.NoError(t, err)
		require.Equal(t, 1, attempt)
	}
	require.Equal(t, int64(1), fannedOut.Load(), "the fan-out's write is retried, not its handler")
}
