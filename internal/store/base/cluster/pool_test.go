package cluster

import (
	"net/url"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/testutil/testtls"
)

func TestNodesGetTheClientCertificate(t *testing.T) {
	t.Parallel()
	server := testtls.Start(t)
	for _, host := range []string{"coordinator.invalid", t.TempDir()} {
		pool, err := pgxpool.New(t.Context(), "postgres:///jobs?host="+url.QueryEscape(host)+"&"+server.Params)
		require.NoError(t, err)
		t.Cleanup(pool.Close)
		coordinator, err := pgdb.New(pool, "")
		require.NoError(t, err)
		node, err := openNode(t.Context(), coordinator, Address{Host: "127.0.0.1", Port: server.Port})
		require.NoError(t, err)
		t.Cleanup(node.db.Pool().Close)
		require.ErrorContains(t, node.db.Pool().Ping(t.Context()), "certificate of first", host)
	}
}
