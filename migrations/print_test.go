package migrations_test

import (
	"context"
	"crypto/rand"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/migrations"
)

func TestPrintedScriptNeedsNoCreatePrivilegeIfTheSchemaExists(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	admin, err := pgxpool.ParseConfig(testdb.NewWith(t, testdb.Empty{}).Admin)
	require.NoError(t, err)
	pool, role := connect(t, admin), "role_"+strings.ToLower(rand.Text())
	exec(t, pool, "CREATE ROLE "+role+" LOGIN PASSWORD 'oak'")
	t.Cleanup(func() {
		_, err := pool.Exec(context.Background(), "DROP OWNED BY "+role+"; DROP ROLE "+role)
		assert.NoError(t, err)
	})
	config := pool.Config()
	config.ConnConfig.User, config.ConnConfig.Password = role, "oak"
	owner := connect(t, config)
	for _, schema := range []string{"mine", `It's $$ "$x$" \`} {
		var script strings.Builder
		require.NoError(t, migrations.Print(&script, schema))
		require.ErrorContains(t, testdb.ExecScript(t.Context(), owner, script.String()), "permission denied for database")
		exec(t, pool, "CREATE SCHEMA "+pgx.Identifier{schema}.Sanitize()+" AUTHORIZATION "+role)
		require.NoError(t, testdb.ExecScript(t.Context(), owner, script.String()))
		require.NoError(t, migrator(t, owner, schema).Check(t.Context()))
	}
}
