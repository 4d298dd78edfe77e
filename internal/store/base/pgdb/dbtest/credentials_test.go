package dbtest_test

import (
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/testutil/testtls"
)

func TestNewConnectionsUseARenewedCertificate(t *testing.T) {
	t.Parallel()
	for _, otherHost := range []string{"", fmt.Sprint(",127.0.0.1:", testtls.Start(t).Port)} {
		server := testtls.Start(t)
		address := fmt.Sprintf("postgres://app:oak@127.0.0.1:%d%s/jobs?target_session_attrs=primary&%s", server.Port, otherHost, server.Params)
		config, err := pgxpool.ParseConfig(address)
		require.NoError(t, err)
		pgdb.ConfigurePool(config)
		pgdb.RereadCredentials(config, address)
		pool, err := pgxpool.NewWithConfig(t.Context(), config)
		require.NoError(t, err)
		t.Cleanup(pool.Close)
		require.ErrorContains(t, pool.Ping(t.Context()), "certificate of first")
		server.Issue(t, "second")
		require.ErrorContains(t, pool.Ping(t.Context()), "certificate of second")
	}
}
