package cli

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/tree"
)

type pagedExport struct{ Item int }

func (pagedExport) Kind() string { return "export" }

func TestAPagedJobIsShownWithoutATotal(t *testing.T) {
	t.Parallel()
	f, handlers := newFixture(t), engine.NewRegistry()
	page := func(_ context.Context, _ *engine.Job[pagedExport], after int) ([]*tree.Node, int, error) {
		return []*tree.Node{tree.New(pagedExport{after + 1}, tree.Queue("unserved"))}, after + 1, nil
	}
	engine.MustPaged(handlers, page, func(context.Context, *engine.Job[pagedExport], *engine.Children) (int, error) {
		return 0, errors.New("the first page never ends")
	})
	client, err := engine.NewClient(f.Pool, engine.ClientConfig{Schema: f.Schema, Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	root, err := client.Insert(t.Context(), tree.New(pagedExport{}))
	require.NoError(t, err)
	worker, err := engine.NewWorker(client, handlers, engine.WorkerConfig{})
	require.NoError(t, err)
	require.NoError(t, worker.Start(t.Context()))
	f.awaitCount(2, `{s}.jobs`)
	require.NoError(t, worker.Stop(t.Context()))

	shown := f.run("tree", "show", root.ID.String()).ok()
	assert.Contains(t, shown, "2 jobs so far: ")
	assert.Contains(t, shown, "1 page with 1 item so far, 0 settled, cursor 1")

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	progress := &interrupter{words: "2 jobs", interrupt: cancel}
	a := f.app(io.Discard, progress)
	a.ErrTerminal, a.After = true, time.After
	require.Equal(t, exitInterrupted, a.Run(ctx, []string{"tree", "wait", root.ID.String()}))
	assert.Contains(t, progress.String(), "2 jobs so far: ")
}
