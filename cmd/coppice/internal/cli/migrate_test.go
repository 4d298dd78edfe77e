package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/migrations"
)

func TestMigrateGoesUpAndDown(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	s := newConsole(t).on(testdb.NewWith(t, testdb.Empty{}))
	before := s.run("migrate", "status", "--json")
	require.Equal(t, exitFailed, before.code)
	status := parseJSON[view.MigrationStatus](t, before.out)
	require.False(t, status.Current)
	require.Empty(t, status.Migrations[0].Applied)
	s.run("migrate", "status").fails(exitFailed, "run `coppice migrate up`")

	up := s.run("migrate", "up")
	up.ok()
	require.Contains(t, up.err, "applied 1, 00001_coppice.sql, in ")
	require.Contains(t, s.run("migrate", "up").err, "nothing to do")
	status = readJSON[view.MigrationStatus](s.run("migrate", "status", "--json"))
	require.True(t, status.Current)
	require.Equal(t, migrations.Latest(), status.Migrations[len(status.Migrations)-1].Version)
	require.Contains(t, s.run("migrate", "status").ok(), "00001_coppice.sql")

	s.run("migrate", "up", "--to", "9999").fails(exitUsage, "unknown version 9999")
	s.run("migrate", "down", "--yes").fails(exitUsage, "restore a backup")
	s.run("migrate", "down", "--to", "151", "--yes").fails(exitUsage, "restore a backup")
	down := s.run("migrate", "down", "--to", "0", "--yes")
	down.ok()
	require.Contains(t, down.err, "dropped Coppice's tables")
	require.Contains(t, s.run("migrate", "down", "--to", "0", "--yes").err, "nothing to do")
}

func TestMigrateDownAsksFirst(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.exec(`SELECT {s}.insert_job('mail')`)
	got := f.run("migrate", "down", "--to", "0")
	got.fails(exitUsage, "pass --yes")
	require.Contains(t, got.err, "It deletes 1 live job, 0 dead letters and 0 ended jobs")
	f.terminal = true
	for answer, code := range map[string]int{"": exitFailed, "\n": exitFailed, "n\n": exitFailed, "yesterday\n": exitFailed} {
		f.stdin = answer
		f.run("migrate", "down", "--to", "0").fails(code, "aborted: no changes made")
	}
	require.True(t, readJSON[view.MigrationStatus](f.run("migrate", "status", "--json")).Current)
	f.stdin = "y\n"
	f.run("migrate", "down", "--to", "0").ok()
	f.run("migrate", "up").ok() // the invariant check needs the current schema
}

func TestMigratePrintNeedsNoDatabase(t *testing.T) {
	t.Parallel()
	require.Contains(t, newConsole(t).run("migrate", "print", "--schema", "mine").ok(), `CREATE SCHEMA IF NOT EXISTS "mine"`)
}

func TestMigratePrintWritesAnUpgrade(t *testing.T) {
	t.Parallel()
	db := testdb.NewWith(t, testdb.Empty{})
	s := newConsole(t).on(db)
	s.run("migrate", "up", "--to", "1").ok()
	err := testdb.ExecScript(t.Context(), db.Pool, s.run("migrate", "print", "--from", "1").ok())
	require.NoError(t, err)
	require.Equal(t, migrations.Latest(), readJSON[view.MigrationStatus](s.run("migrate", "status", "--json")).Version)
	s.run("migrate", "print", "--from", "9999").fails(exitUsage, "unknown version 9999")
}

func TestCommandsWorkOnANewerCompatibleSchema(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.exec(`INSERT INTO {s}.goose_db_version (version_id, is_applied) VALUES (999, true)`)
	f.exec(`COMMENT ON TABLE {s}.goose_db_version IS 'Coppice schema version 999; oldest program version 2'`)
	status := f.run("migrate", "status")
	status.ok()
	require.Contains(t, status.err, "version 999, which is newer than this program and compatible")
	require.Contains(t, f.run("migrate", "up").err, "nothing to do")
	f.run("dlq", "list").ok()
	f.run("migrate", "down", "--to", "0", "--yes").fails(exitDatabase, "upgrade the program")
}

func TestPrintedSQLKeepsInvisibleCharactersOfTheSchemaName(t *testing.T) {
	t.Parallel()
	const schema = "a\u200cb" // Persian words have this character
	require.Contains(t, newConsole(t).run("migrate", "print", "--schema", schema).ok(), `CREATE SCHEMA IF NOT EXISTS "`+schema+`"`)
}
