package storetest

import (
	"context"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/store"
)

// Hook runs Do just before a statement that contains the text Before is sent.
type Hook struct {
	Before string
	Do     func()
}

// WithHooks returns a store that runs the hooks in order, each once. The test fails unless all of them have run.
func (k *Fixture) WithHooks(hooks ...Hook) *store.Store {
	k.T.Helper()
	tracer := &hookTracer{hooks}
	k.T.Cleanup(func() { require.Empty(k.T, tracer.pending, "hooks that did not run") }) // after the pool has closed
	config := k.defaultConfig()
	config.ConnConfig.Tracer = tracer
	s, _ := k.WithConfig(config)
	return s
}

// WithInterceptor returns a store that passes each statement's name to replace, and sends the result instead unless it is empty.
func (k *Fixture) WithInterceptor(replace func(name string, args []any) string) *store.Store {
	k.T.Helper()
	config := k.DB.Pool.Config()
	config.ConnConfig.Tracer = testdb.Intercept(func(_ context.Context, sql string, args []any) string {
		return replace(StatementName(sql), args)
	})
	s, _ := k.WithConfig(config)
	return s
}

type hookTracer struct{ pending []Hook }

func (h *hookTracer) fire(sql string) {
	if len(h.pending) > 0 && strings.Contains(sql, h.pending[0].Before) {
		do := h.pending[0].Do
		h.pending = h.pending[1:]
		do()
	}
}

// TraceQueryStart implements pgx.QueryTracer.
func (h *hookTracer) TraceQueryStart(ctx context.Context, _ *pgx.Conn, q pgx.TraceQueryStartData) context.Context {
	h.fire(q.SQL)
	return ctx
}

// TraceQueryEnd implements pgx.QueryTracer.
func (*hookTracer) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}

// TraceBatchStart implements pgx.BatchTracer.
func (h *hookTracer) TraceBatchStart(ctx context.Context, _ *pgx.Conn, b pgx.TraceBatchStartData) context.Context {
	for _, q := range b.Batch.QueuedQueries {
		h.fire(q.SQL)
	}
	return ctx
}

// TraceBatchQuery implements pgx.BatchTracer.
func (*hookTracer) TraceBatchQuery(context.Context, *pgx.Conn, pgx.TraceBatchQueryData) {}

// TraceBatchEnd implements pgx.BatchTracer.
func (*hookTracer) TraceBatchEnd(context.Context, *pgx.Conn, pgx.TraceBatchEndData) {}
