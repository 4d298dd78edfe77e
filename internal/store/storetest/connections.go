package storetest

import (
	"context"
	"crypto/rand"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testdb"
	"github.com/coppicehq/coppice/store"
)

// WithSetting returns a store for whose connections something is set.
func (k *Fixture) WithSetting(setting, value string) *store.Store {
	k.T.Helper()
	config, err := pgxpool.ParseConfig(k.DB.URL)
	require.NoError(k.T, err)
	config.ConnConfig.RuntimeParams[setting] = value
	pool, err := pgxpool.NewWithConfig(k.T.Context(), config)
	require.NoError(k.T, err)
	k.T.Cleanup(pool.Close)
	s, err := store.New(pool, k.DB.Schema)
	require.NoError(k.T, err)
	return s
}

func ErrorOf[T any](_ T, err error) error { return err }

// WithInterceptor returns a store whose statements are replaced by what instead returns for their names, unless that is "".
func (k *Fixture) WithInterceptor(instead func(name string, args []any) string) *store.Store {
	k.T.Helper()
	config := k.DB.Pool.Config()
	config.ConnConfig.Tracer = testdb.Intercept(func(_ context.Context, sql string, args []any) string {
		return instead(StatementName(sql), args)
	})
	s, _ := k.WithConfig(config)
	return s
}

// WithRole is a store whose role may do what the grants say; {owner} is who owns the tables.
func (k *Fixture) WithRole(grants string) *store.Store {
	k.T.Helper()
	ctx := context.Background()
	admin, err := pgx.Connect(ctx, k.DB.Admin)
	require.NoError(k.T, err)
	role := "role_" + strings.ToLower(rand.Text())
	config := k.DB.Pool.Config()
	names := strings.NewReplacer("{role}", role, "{owner}", pgx.Identifier{config.ConnConfig.User}.Sanitize())
	_, err = admin.Exec(ctx, names.Replace(`CREATE ROLE {role} LOGIN PASSWORD 'oak'; `+grants))
	require.NoError(k.T, err)
	k.T.Cleanup(func() {
		_, err := admin.Exec(ctx, names.Replace(`DROP OWNED BY {role}; DROP ROLE {role}`))
		require.NoError(k.T, err)
		require.NoError(k.T, admin.Close(ctx))
	})
	config.ConnConfig.User, config.ConnConfig.Password = role, "oak"
	pool, err := pgxpool.NewWithConfig(ctx, config)
	require.NoError(k.T, err)
	k.T.Cleanup(pool.Close)
	s, err := store.New(pool, k.DB.Schema)
	require.NoError(k.T, err)
	return s
}

// WorkerGrants is what docs/operations.md, Roles, has a worker's role get from the owner of the tables.
const WorkerGrants = `GRANT USAGE ON SCHEMA coppice TO {role};
	GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA coppice TO {role};
	GRANT USAGE ON ALL SEQUENCES IN SCHEMA coppice TO {role};
	ALTER DEFAULT PRIVILEGES FOR ROLE {owner} IN SCHEMA coppice GRANT SELECT, INSERT, UPDATE, DELETE ON TABLES TO {role}`

// WithConfig returns a store on a new pool, which is closed with the test.
func (k *Fixture) WithConfig(config *pgxpool.Config) (*store.Store, *pgxpool.Pool) {
	k.T.Helper()
	pool, err := pgxpool.NewWithConfig(k.T.Context(), config)
	require.NoError(k.T, err)
	k.T.Cleanup(pool.Close)
	s, err := store.New(pool, k.DB.Schema)
	require.NoError(k.T, err)
	return s, pool
}
