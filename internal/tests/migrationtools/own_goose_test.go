package migrationtools

import (
	"context"
	"database/sql"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/pressly/goose/v3"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/pglocal"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/migrations"
	"github.com/coppicehq/coppice/store/storetype"
)

// onPrivateServer returns an application on a new private server, where the role has the name of Coppice's schema.
func onPrivateServer(t *testing.T) *application {
	t.Helper()
	folder, err := os.MkdirTemp("", "pg") //nolint:usetesting // the server's account must be able to reach it
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, os.RemoveAll(folder)) })
	require.NoError(t, os.Chmod(folder, 0o755))
	server, err := pglocal.Start(t.Context(), pglocal.Options{Folder: folder})
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, server.Close(context.Background())) })
	pool, err := pgxpool.New(t.Context(), server.URL())
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	m, err := migrations.ForPool(pool, "coppice")
	require.NoError(t, err)
	return &application{t: t, db: &testdb.DB{URL: server.URL(), Pool: pool}, driver: "goose", folder: t.TempDir(), schema: "coppice", coppice: m}
}

// pathWarnings returns what doctor says about the search path of a new connection.
func (a *application) pathWarnings() []storetype.Problem {
	a.db.Pool.Reset()
	d, err := a.store().Diagnose(a.t.Context())
	require.NoError(a.t, err)
	require.Empty(a.t, d.Problems)
	return slices.DeleteFunc(d.Warnings, func(p storetype.Problem) bool { return !strings.Contains(p.Detail, "search_path") })
}

// Each part continues from the one before.
func TestOwnGooseKeepsItsVersionsWhereRoleAndSchemaShareAName(t *testing.T) {
	t.Parallel()
	a := onPrivateServer(t)
	a.upTo(migrations.Latest())
	a.addJob()
	a.add("00001_users", `CREATE TABLE users ();`, ``)
	require.NoError(t, a.tool().up())
	a.exec(`TABLE public.users`)
	require.Empty(t, a.pathWarnings())

	// A database with the default path gets a statement that cures it.
	a.exec(`ALTER DATABASE coppice RESET search_path;
		CREATE TABLE coppice.history_20200101 PARTITION OF coppice.history FOR VALUES FROM ('2020-01-01') TO ('2020-01-02')`)
	warnings := a.pathWarnings()
	require.Len(t, warnings, 1)
	require.Len(t, warnings[0].SQL, 1, warnings[0].Remedy)
	a.exec(warnings[0].SQL[0])
	require.Empty(t, a.pathWarnings())
	a.add("00002_orders", `CREATE TABLE orders ();`, ``)
	require.NoError(t, a.tool().up())
	a.exec(`TABLE public.orders`)

	// A migration that is numbered by the time is recorded among Coppice's. The manual's statements move it.
	a.exec(`ALTER ROLE coppice IN DATABASE coppice RESET search_path`)
	a.add("20260101120000_carts", `CREATE TABLE carts (id serial PRIMARY KEY); CREATE TYPE size AS ENUM ();
		CREATE FUNCTION total() RETURNS integer RETURN 1;`, ``)
	require.NoError(t, a.tool().up())
	require.ErrorContains(t, a.coppice.Check(t.Context()), `"Your own goose"`)
	guide, err := os.ReadFile("../../../docs/reference/database-settings.md")
	require.NoError(t, err)
	a.exec(string(regexp.MustCompile(`(?s)BEGIN;.*?COMMIT;`).Find(guide)))
	require.NoError(t, a.coppice.Check(t.Context()))

	// Its objects are in Coppice's schema, so another path would hide them.
	warnings = a.pathWarnings()
	require.Len(t, warnings, 1)
	assert.Empty(t, warnings[0].SQL)
	assert.Contains(t, warnings[0].Remedy, "(function coppice.total(), table coppice.carts, type coppice.size)")
	assert.Contains(t, warnings[0].Remedy, "-table public.goose_db_version")
	a.add("20260102120000_note", `ALTER TABLE carts ADD note text;`, ``)
	db, err := sql.Open("pgx/v5", a.db.URL)
	require.NoError(t, err)
	provider, err := goose.NewProvider(goose.DialectPostgres, db, os.DirFS(a.folder), goose.WithTableName("public.goose_db_version"))
	require.NoError(t, err)
	applied, err := provider.Up(t.Context())
	require.NoError(t, err)
	require.NoError(t, db.Close())
	assert.Len(t, applied, 1)
	a.checkJob()
}
