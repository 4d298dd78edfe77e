//go:build unix

package cli

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/migrations"
)

// dumpSchema runs the manual's recipe, with the pg_dump of the database's server.
func dumpSchema(t *testing.T, db *testdb.DB) string {
	t.Helper()
	admin, err := pgx.Connect(t.Context(), db.Admin)
	require.NoError(t, err)
	var bin string
	require.NoError(t, admin.QueryRow(t.Context(), `SELECT setting FROM pg_config WHERE name = 'BINDIR'`).Scan(&bin))
	require.NoError(t, admin.Close(t.Context()))
	if _, err := os.Stat(filepath.Join(bin, "pg_dump")); err != nil {
		t.Skipf("the server has no pg_dump: %v", err)
	}
	guide, err := os.ReadFile("../../../../docs/guides/migrations.md")
	require.NoError(t, err)
	cmd := exec.Command("sh", "-c", string(regexp.MustCompile(`(?m)^pg_dump .*`).Find(guide))+" && cat schema.sql")
	cmd.Dir = t.TempDir()
	cmd.Env = append(os.Environ(), "COPPICE_DATABASE_URL="+db.URL, "PATH="+bin+":"+os.Getenv("PATH"))
	dump, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", dump)
	return string(dump)
}

func loadSchema(t *testing.T, dump string) (*testdb.DB, *console) {
	t.Helper()
	db := testdb.NewWith(t, testdb.Empty{})
	require.NoError(t, testdb.ExecScript(t.Context(), db.Pool, dump+"; RESET ALL"))
	return db, newConsole(t).on(db)
}

func TestSchemaDumpIsStableAndBuildsAWorkingDatabase(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	work := func(db *testdb.DB, s *console) {
		s.run("reaper", "run").ok()
		require.NoError(t, db.Pool.QueryRow(t.Context(), `SELECT coppice.insert_job('mail')`).Scan(nil))
		s.run("work", "--until-idle", "--kind", "mail", "--", "true").ok()
		var partition string
		require.NoError(t, db.Pool.QueryRow(t.Context(),
			`SELECT tableoid::regclass::text FROM coppice.history WHERE state = 'completed'`).Scan(&partition))
		require.Regexp(t, `history_\d{8}$`, partition)
		s.run("doctor").ok()
	}
	original, s := loadSchema(t, "")
	s.run("migrate", "up").ok()
	dump := dumpSchema(t, original)
	work(original, s)
	require.Equal(t, dump, dumpSchema(t, original))

	built, s := loadSchema(t, dump)
	require.NotContains(t, s.run("migrate", "status").ok(), " pending")
	require.Contains(t, s.run("migrate", "up").err, "nothing to do")
	work(built, s)

	s.run("migrate", "down", "--to", "0", "--yes").ok()
	s.run("migrate", "up", "--to", "77").ok()
	_, s = loadSchema(t, dumpSchema(t, built))
	s.run("migrate", "status").fails(exitFailed, "is at version 77")
	require.Contains(t, s.run("migrate", "up").err, fmt.Sprint("applied ", migrations.Latest()))
	s.run("doctor").ok()
}

// pg_restore creates the tables and comments, then loads the rows, and then builds the indexes.
func TestUnfinishedRestoreIsNotTakenForASchemaDump(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.exec(`TRUNCATE {s}.goose_db_version`)
	f.run("migrate", "status").ok()
	f.exec(`ALTER TABLE {s}.goose_db_version DROP CONSTRAINT goose_db_version_pkey`)
	f.run("migrate", "status").fails(exitDatabase, "versions are lost")
}
