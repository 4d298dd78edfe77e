//go:build unix

package chaos_test

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
)

// beforeQuery is a tracer that is called with each statement before it is sent.
type beforeQuery func(sql string)

func (f beforeQuery) TraceQueryStart(ctx context.Context, _ *pgx.Conn, q pgx.TraceQueryStartData) context.Context {
	f(q.SQL)
	return ctx
}

func (beforeQuery) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}

func TestRescuesResumeWhenConnectionsAreBlackholedDuringAPass(t *testing.T) {
	t.Parallel()
	db := testdb.New(t)
	direct, err := store.New(db.Pool, db.Schema)
	require.NoError(t, err)
	t.Cleanup(func() { testcheck.AssertInvariants(t, direct) })
	p, config := newProxy(t, db.URL)
	blackholeOnce := sync.OnceFunc(p.blackhole)
	config.MaxConns = 8
	config.ConnConfig.Tracer = beforeQuery(func(sql string) {
		if strings.Contains(sql, ".workers") {
			blackholeOnce()
		}
	})
	pool, err := pgxpool.NewWithConfig(context.Background(), config)
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	t.Cleanup(p.end)
	st, err := store.New(pool, "")
	require.NoError(t, err)
	ctx, succeeded := context.WithTimeout(t.Context(), 58*time.Second) // after a minute any pass ends
	defer succeeded()
	log := newLogRecorder(t)
	onPass := func(pass storetype.Pass) {
		if pass.Error == "" {
			succeeded()
		}
	}
	reap, err := reaper.New(st, reaper.Config{Rescue: "@every 1s", Upkeep: "@every 24h", Logger: slog.New(log), OnPass: onPass})
	require.NoError(t, err)
	require.NoError(t, reap.Start())
	defer func() { require.NoError(t, reap.Stop(context.Background())) }()
	<-ctx.Done()
	require.ErrorIs(t, ctx.Err(), context.Canceled, "no pass has succeeded")
	require.True(t, log.has(pgdb.ErrNoResponse.Error()))
}
