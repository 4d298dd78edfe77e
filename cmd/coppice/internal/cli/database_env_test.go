package cli

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestCommandsAskWhichDatabaseIsMeant(t *testing.T) {
	t.Parallel()
	cache := filepath.Join(t.TempDir(), "cache")
	for name, url := range map[string]string{"DATABASE_URL": `"$DATABASE_URL"`, "PGHOST": "postgres://", "PGSERVICE": "postgres://"} {
		s := newConsole(t)
		s.env = map[string]string{app.CacheEnv: cache, name: "secret"}
		for _, words := range [][]string{{"job", "insert", "--kind", "mail"}, {"migrate", "up"}, {"doctor"}, {"work", "--until-idle", "--kind", "mail", "--", "true"}} {
			got := s.run(words...)
			got.fails(exitDatabase, name+" is set, but COPPICE_DATABASE_URL is not")
			require.Contains(t, got.err, "export COPPICE_DATABASE_URL="+url+"\n")
			require.Contains(t, got.err, `export COPPICE_DATABASE_URL="$(coppice db start)"`)
			require.NotContains(t, got.out+got.err, "secret")
		}
	}
	s := newConsole(t).on(testdb.New(t))
	s.env["DATABASE_URL"] = "secret"
	s.run("job", "insert", "--kind", "mail").ok()
}

func TestLocalRunUsesThePrivateServerBesideAnotherDatabase(t *testing.T) {
	testspeed.Slow(t)
	s := newPrivateConsole(t)
	s.env["DATABASE_URL"], s.env["PGSERVICE"] = "postgres://ann:secret@127.0.0.1:1/app", "secret"
	t.Setenv("PGSERVICE", "secret") // the driver reads the real environment
	rows := filepath.Join(t.TempDir(), "rows.csv")
	require.NoError(t, os.WriteFile(rows, []byte("program\ntrue\n"), 0o600))
	s.run("run", "--each", rows, "--", "echo", "{program}").ok()

	got := s.run("run", "--each", rows, "--", "false", "{program}")
	got.fails(exitFailed, "DATABASE_URL, PGSERVICE are set, but this uses the private PostgreSQL")
	require.Contains(t, got.err, ` --database-url "$(coppice db start)"`, "a suggested command is not refused")
	require.NotContains(t, got.out+got.err, "secret")
}

func TestDoctorAcceptsADatabaseURLThatNamesThePrivateServer(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	s := newPrivateConsole(t)
	defer func() { s.run("db", "stop").ok() }()
	s.env["DATABASE_URL"] = s.run("db", "start").ok()
	got := s.run("doctor")
	require.Regexp(t, `(?m)^healthy`, got.out)
}
