package migrationtools

import (
	"context"
	"database/sql"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/golang-migrate/migrate/v4"
	"github.com/golang-migrate/migrate/v4/database"
	pgx5 "github.com/golang-migrate/migrate/v4/database/pgx/v5"
	"github.com/golang-migrate/migrate/v4/database/postgres"
	"github.com/golang-migrate/migrate/v4/source/iofs"
	"github.com/jackc/pgx/v5"
	"github.com/pressly/goose/v3"
	"github.com/pressly/goose/v3/lock"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/migrations"
)

func TestMain(m *testing.M) { testdb.Main(m) }

// application has a database, whose owner is no superuser, and a folder of migrations.
type application struct {
	t       *testing.T
	db      *testdb.DB
	driver  string // goose, or a driver of golang-migrate
	folder  string
	schema  string
	coppice *migrations.Migrator
}

func forEachDriver(t *testing.T, test func(*testing.T, string)) {
	t.Helper()
	for _, driver := range []string{"postgres", "pgx5", "goose"} {
		t.Run(driver, func(t *testing.T) {
			t.Parallel()
			test(t, driver)
		})
	}
}

func newApplication(t *testing.T, driver, schema string) *application {
	t.Helper()
	db := testdb.NewWith(t, testdb.Empty{})
	m, err := migrations.ForPool(db.Pool, schema)
	require.NoError(t, err)
	return &application{t: t, db: db, driver: driver, folder: t.TempDir(), schema: schema, coppice: m}
}

// add writes one of the application's own migrations.
func (a *application) add(name, up, down string) {
	files := map[string]string{".up.sql": up, ".down.sql": down}
	if a.driver == "goose" {
		files = map[string]string{".sql": "-- +goose Up\n" + up + "\n-- +goose Down\n" + down + "\n"}
	}
	for suffix, text := range files {
		require.NoError(a.t, os.WriteFile(filepath.Join(a.folder, name+suffix), []byte(text), 0o600))
	}
}

func (a *application) toolName() string {
	if a.driver == "goose" {
		return "goose"
	}
	return "golang-migrate"
}

func (a *application) addCoppice(from int64) {
	_, err := migrations.WriteFiles(a.folder, migrations.FileOptions{Tool: a.toolName(), Schema: a.schema, From: from})
	require.NoError(a.t, err)
}

// upTo migrates with Coppice's own migrator.
func (a *application) upTo(version int64) {
	_, err := a.coppice.UpTo(a.t.Context(), version)
	require.NoError(a.t, err)
}

func (a *application) version() int64 {
	version, err := a.coppice.Version(a.t.Context())
	require.NoError(a.t, err)
	return version
}

// tool is a replica's migration tool, on one connection.
type tool struct {
	up, down func() error
	clean    func() error            // after the first migration has failed
	force    func(version int) error // only of golang-migrate
}

func (a *application) tool() tool {
	t := a.t
	name := "pgx/v5"
	if a.driver == "postgres" {
		name = "postgres"
	}
	db, err := sql.Open(name, a.db.URL)
	require.NoError(t, err)
	db.SetMaxOpenConns(1)
	require.NoError(t, db.Ping())
	t.Cleanup(func() { assert.NoError(t, db.Close()) })

	var driver database.Driver
	switch a.driver {
	case "goose":
		return a.goose(db)
	case "postgres":
		driver, err = postgres.WithInstance(db, &postgres.Config{})
	default:
		driver, err = pgx5.WithInstance(db, &pgx5.Config{})
	}
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, driver.Close()) })
	source, err := iofs.New(os.DirFS(a.folder), ".")
	require.NoError(t, err)
	m, err := migrate.NewWithInstance("iofs", source, a.driver, driver)
	require.NoError(t, err)
	m.LockTimeout = time.Hour
	return tool{
		up:    func() error { return cause(m.Up()) },
		down:  func() error { return cause(m.Down()) },
		clean: func() error { return m.Force(database.NilVersion) },
		force: m.Force,
	}
}

// cause returns the server's error. That of golang-migrate quotes the whole file, and so contains every message.
func cause(err error) error {
	if failed, ok := errors.AsType[database.Error](err); ok {
		return failed.OrigErr
	}
	if errors.Is(err, migrate.ErrNoChange) {
		return nil
	}
	return err
}

func (a *application) goose(db *sql.DB) tool {
	locker, err := lock.NewPostgresSessionLocker(lock.WithLockTimeout(1, 600))
	require.NoError(a.t, err)
	provider, err := goose.NewProvider(goose.DialectPostgres, db, os.DirFS(a.folder), goose.WithSessionLocker(locker))
	require.NoError(a.t, err)
	return tool{
		up:    func() error { return second(provider.Up(a.t.Context())) },
		down:  func() error { return second(provider.DownTo(a.t.Context(), 0)) },
		clean: func() error { return nil },
	}
}

func second[T any](_ T, err error) error { return err }

func (a *application) exec(sql string) {
	require.NoError(a.t, second(a.db.Pool.Exec(a.t.Context(), sql)))
}

func (a *application) list(sql string, args ...any) []string {
	rows, err := a.db.Pool.Query(a.t.Context(), sql, args...)
	require.NoError(a.t, err)
	lines, err := pgx.CollectRows(rows, pgx.RowTo[string])
	require.NoError(a.t, err)
	return lines
}

// hold runs sql in a transaction that stays open until release is called.
func (a *application) hold(sql string) (release func()) {
	tx, err := a.db.Pool.Begin(a.t.Context())
	require.NoError(a.t, err)
	release = func() { _ = tx.Rollback(context.Background()) }
	a.t.Cleanup(release)
	require.NoError(a.t, second(tx.Exec(a.t.Context(), sql)))
	return release
}

// awaitEvent waits until a session has the given wait event.
func (a *application) awaitEvent(event string) {
	require.Eventually(a.t, func() bool {
		return len(a.list(`SELECT pid::text FROM pg_stat_activity WHERE datname = current_database() AND wait_event = $1`, event)) > 0
	}, 3*time.Minute, 20*time.Millisecond)
}

// catalog describes the objects in Coppice's schema, except golang-migrate's table.
func (a *application) catalog() []string {
	return a.list(`WITH ns AS (SELECT oid FROM pg_namespace WHERE nspname = $1),
			relation AS (SELECT * FROM pg_class WHERE relnamespace = (TABLE ns) AND relname !~ '^(schema_migrations|history_\d)')
		SELECT concat_ws(' ', relname, reloptions, relreplident, obj_description(oid, 'pg_class'), pg_get_indexdef(oid)) FROM relation
		UNION ALL SELECT concat_ws(' ', relname, attname, atttypid::regtype, attnotnull)
			FROM relation r JOIN pg_attribute ON attrelid = r.oid AND attnum > 0 AND NOT attisdropped
		UNION ALL SELECT pg_get_constraintdef(c.oid) FROM relation r JOIN pg_constraint c ON conrelid = r.oid
		UNION ALL SELECT pg_get_triggerdef(t.oid) FROM relation r JOIN pg_trigger t ON tgrelid = r.oid
		UNION ALL SELECT concat_ws(' ', proname, md5(pg_get_functiondef(oid)), proacl) FROM pg_proc WHERE pronamespace = (TABLE ns)
		UNION ALL SELECT typname::text FROM pg_type WHERE typnamespace = (TABLE ns) AND typtype = 'd'
		ORDER BY 1`, a.schema)
}

// wantedCatalog returns the catalog that Coppice's own migrator creates.
func wantedCatalog(t *testing.T, schema string) []string {
	t.Helper()
	a := newApplication(t, "", schema)
	a.upTo(migrations.Latest())
	return a.catalog()
}
