package cli

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testdb"
	"github.com/coppicehq/coppice/internal/testspeed"
)

func TestCommandsNameTheVariablesThatTheyIgnore(t *testing.T) {
	t.Parallel()
	// The private server cannot start below a file. The warning has to come before that.
	file := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(file, nil, 0o600))
	for name, advice := range map[string]string{
		"DATABASE_URL": `--database-url "$DATABASE_URL"`, "PGHOST": "--database-url postgres://", "PGSERVICE": "--database-url postgres://",
	} {
		s := newShell(t)
		s.env = map[string]string{cacheEnv: file, name: "secret"}
		for _, words := range [][]string{{"tree", "list"}, {"migrate", "up"}, {"bench", "flat"}} {
			got := s.run(words...)
			got.fails(exitDatabase, "warning: "+name+" is set but ignored")
			require.Contains(t, got.err, advice)
			require.NotContains(t, got.err, "secret")
		}
	}
	s := newShell(t).on(testdb.New(t))
	s.env["DATABASE_URL"] = "secret"
	require.NotContains(t, s.run("tree", "list").err, "ignored", "the database was named")
}

func TestDoctorDoesNotCallThePrivateServerHealthyInPlaceOfAnother(t *testing.T) {
	testspeed.Slow(t)
	folder := t.TempDir()
	for _, path := range []string{folder + "/..", folder} { // root's server runs as another account
		require.NoError(t, os.Chmod(path, 0o755))
	}
	s := newShell(t)
	s.env = map[string]string{cacheEnv: folder, "DATABASE_URL": "postgres://ann:secret@127.0.0.1:1/app", "PGSERVICE": "secret"}
	t.Setenv("PGSERVICE", "secret") // where the driver looks
	got := s.run("doctor")
	require.Equal(t, exitFailed, got.code, got.out+got.err)
	require.Regexp(t, `^database: .* on the private PostgreSQL`, got.out)
	require.Contains(t, got.out, "problem: DATABASE_URL, PGSERVICE are set but ignored")
	require.NotContains(t, got.out, "healthy")
	require.NotContains(t, got.out+got.err, "secret")
}
