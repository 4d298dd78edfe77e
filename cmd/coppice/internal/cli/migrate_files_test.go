package cli

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/migrations"
)

func TestMigrateFilesWritesEachMigrationOnce(t *testing.T) {
	t.Parallel()
	s := newConsole(t)
	folder := filepath.Join(t.TempDir(), "db", "migrations")
	s.run("migrate", "files", folder).fails(exitUsage, "missing --tool")
	s.run("migrate", "files", folder, "--tool", "flyway").fails(exitUsage, "expected golang-migrate or goose")
	s.run("migrate", "files", folder, "--tool", "goose", "--from", "9999").fails(exitUsage, "unknown version 9999")
	require.NoDirExists(t, folder)

	name := filepath.Join(folder, fmt.Sprint("000001_coppice_v", migrations.Latest()))
	require.Equal(t, name+".up.sql\n"+name+".down.sql\n", s.run("migrate", "files", folder, "--tool", "golang-migrate").ok())
	require.Contains(t, s.run("migrate", "files", folder, "--tool", "golang-migrate").err, "nothing to do")
	require.Contains(t, s.run("migrate", "files", folder, "--tool", "golang-migrate", "--schema", "jobs").ok(), "000002_")
}
