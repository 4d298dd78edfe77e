package migrations_test

import (
	"bytes"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/migrations"
)

func TestCheckErrorsIncludeTheRemedy(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	ctx, pool := t.Context(), database(t)
	const schema = migrations.DefaultSchema
	m := migrator(t, pool, schema)
	want := migrations.Latest()

	var missing *migrations.MissingError
	require.ErrorAs(t, m.Check(ctx), &missing)
	assert.Equal(t, migrations.MissingError{Schema: schema, Want: want}, *missing)
	assert.ErrorContains(t, missing, "run `coppice migrate up`")

	_, err := m.Up(ctx)
	require.NoError(t, err)
	require.NoError(t, m.Check(ctx))
	require.NoError(t, migrations.Check(ctx, pool, schema))

	require.NoError(t, second(m.DownTo(ctx, 0)))
	require.NoError(t, second(m.UpTo(ctx, 1)))
	var outdated *migrations.OutdatedError
	require.ErrorAs(t, m.Check(ctx), &outdated)
	assert.Equal(t, migrations.OutdatedError{Schema: schema, Have: 1, Want: want}, *outdated)
	assert.ErrorContains(t, outdated, "run `coppice migrate up`")

	_, err = m.Up(ctx)
	require.NoError(t, err)
	exec(t, pool, `INSERT INTO coppice.goose_db_version (version_id, is_applied) VALUES (9999, true)`)
	var newer *migrations.NewerError
	for name, err := range map[string]error{
		"Check": m.Check(ctx), "Up": second(m.Up(ctx)), "DownTo": second(m.DownTo(ctx, 0)),
	} {
		require.ErrorAs(t, err, &newer, name)
		assert.Equal(t, migrations.NewerError{Schema: schema, Have: 9999, Want: want}, *newer, name)
		assert.ErrorContains(t, newer, "upgrade the program")
	}
	assert.NotEmpty(t, tables(t, pool, schema), "nothing is reverted")
}

// Many programs use goose for their own tables.
func TestVersionTableOfAnotherApplicationIsRejected(t *testing.T) {
	t.Parallel()
	ctx, pool := t.Context(), database(t)
	exec(t, pool, `CREATE SCHEMA app;
		CREATE TABLE app.goose_db_version (id serial, version_id bigint, is_applied boolean, tstamp timestamp);
		INSERT INTO app.goose_db_version (version_id, is_applied) VALUES (0, true), (1, true)`)
	m := migrator(t, pool, "app")
	for _, newest := range []int{1, 12} {
		exec(t, pool, fmt.Sprintf(`INSERT INTO app.goose_db_version (version_id, is_applied) VALUES (%d, true)`, newest))
		for name, err := range map[string]error{
			"Check": m.Check(ctx), "Up": second(m.Up(ctx)), "DownTo": second(m.DownTo(ctx, 0)),
		} {
			require.ErrorAs(t, err, new(*migrations.TakenError), name)
		}
	}
	assert.Empty(t, tables(t, pool, "app"))
}

// Migrating up would fail on the existing tables, and leave a version table that claims that there are none.
func TestTablesWithALostVersionTableAreNotRecreated(t *testing.T) {
	t.Parallel()
	ctx, pool := t.Context(), database(t)
	m := migrator(t, pool, migrations.DefaultSchema)
	require.NoError(t, second(m.Up(ctx)))
	for _, lose := range []string{`DELETE FROM coppice.goose_db_version WHERE version_id > 0`, `DROP TABLE coppice.goose_db_version`} {
		exec(t, pool, lose)
		for name, err := range map[string]error{
			"Check": m.Check(ctx), "Up": second(m.Up(ctx)), "DownTo": second(m.DownTo(ctx, 0)),
		} {
			require.ErrorAs(t, err, new(*migrations.LostError), name)
			require.ErrorContains(t, err, "restore goose_db_version")
		}
	}
	var sql strings.Builder
	require.NoError(t, migrations.Print(&sql, migrations.DefaultSchema))
	for _, statement := range regexp.MustCompile(`;( +--.*)?\n`).Split(sql.String(), -1) {
		if strings.Contains(statement, "goose_db_version") {
			exec(t, pool, statement[max(0, strings.LastIndex(statement, "CREATE TABLE")):])
		}
	}
	require.NoError(t, m.Check(ctx), "the remedy in the error works")
}

// second returns the error of a pair.
func second[T any](_ T, err error) error { return err }

func TestCheckLeavesNoPreparedStatement(t *testing.T) {
	t.Parallel()
	ctx, pool := t.Context(), database(t)
	_, err := migrator(t, pool, migrations.DefaultSchema).Up(ctx)
	require.NoError(t, err)
	conn, err := pgx.ConnectConfig(ctx, pool.Config().ConnConfig)
	require.NoError(t, err)
	defer conn.Close(ctx) //nolint:errcheck // The database is dropped next.

	require.NoError(t, migrations.Check(ctx, conn, migrations.DefaultSchema))
	var prepared int
	require.NoError(t, conn.QueryRow(ctx, `SELECT count(*) FROM pg_prepared_statements`, pgx.QueryExecModeExec).Scan(&prepared))
	assert.Zero(t, prepared)
}

func TestStatusListsEveryMigration(t *testing.T) {
	t.Parallel()
	ctx, pool := t.Context(), database(t)
	m := migrator(t, pool, "Status of")

	before, err := m.Status(ctx)
	require.NoError(t, err)
	require.NotEmpty(t, before)
	for _, s := range before {
		assert.True(t, s.Pending(), s.Name)
	}
	var missing *migrations.MissingError
	require.ErrorAs(t, m.Check(ctx), &missing, "Status creates nothing")

	_, err = m.Up(ctx)
	require.NoError(t, err)
	after, err := m.Status(ctx)
	require.NoError(t, err)
	require.Len(t, after, len(before))
	for i, s := range after {
		assert.Equal(t, before[i].Version, s.Version)
		assert.Equal(t, before[i].Name, s.Name)
		assert.WithinDuration(t, time.Now(), s.AppliedAt, time.Minute)
	}
}

func TestPrintMakesTheSameTablesAsUp(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for _, schema := range []string{migrations.DefaultSchema, `our "job's" -- $$`} {
		t.Run(schema, func(t *testing.T) {
			t.Parallel()
			ctx, printed, migrated := t.Context(), database(t), database(t)
			var sql bytes.Buffer
			require.NoError(t, migrations.Print(&sql, schema))
			exec(t, printed, sql.String())
			_, err := migrator(t, migrated, schema).Up(ctx)
			require.NoError(t, err)

			assert.Equal(t, catalog(t, migrated, schema), catalog(t, printed, schema))
			m := migrator(t, printed, schema)
			require.NoError(t, m.Check(ctx))
			applied, err := m.Up(ctx)
			require.NoError(t, err)
			assert.Empty(t, applied)
			_, err = m.DownTo(ctx, 0)
			require.NoError(t, err)
		})
	}
}

func TestSuggestedCommandQuotesTheSchema(t *testing.T) {
	t.Parallel()
	for schema, command := range map[string]string{
		migrations.DefaultSchema: "run `coppice migrate up`",
		"jobs":                   "run `coppice migrate up --schema jobs`",
		`My "odd" schema`:        "run `coppice migrate up --schema 'My \"odd\" schema'`",
		"it's":                   "run `coppice migrate up --schema 'it'\\''s'`",
	} {
		require.ErrorContains(t, &migrations.MissingError{Schema: schema, Want: 1}, command)
		require.ErrorContains(t, &migrations.OutdatedError{Schema: schema, Want: 1}, command)
	}
}
