package service_test

import (
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine/service"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestServiceNeedsOneConnectionBesideTheApplicationsLock(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	db := checked(t, testdb.NewWith(t, testdb.Empty{}))
	runUnderLock := func(connections int32) error {
		config := db.Pool.Config()
		config.MaxConns = connections
		pool, err := pgxpool.NewWithConfig(t.Context(), config)
		require.NoError(t, err)
		defer pool.Close()
		return pool.AcquireFunc(t.Context(), func(conn *pgxpool.Conn) error {
			_, err := conn.Exec(t.Context(), `SELECT pg_advisory_lock(42)`)
			require.NoError(t, err)
			svc := newService(t, service.Config{Pool: pool, Migrate: true, StartTimeout: -1})
			return svc.Run(t.Context(), oneJob(svc))
		})
	}
	require.ErrorContains(t, runUnderLock(1), "every connection of the pool is in use")
	require.NoError(t, runUnderLock(2))
}
