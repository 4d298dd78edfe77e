package cli

import (
	"os"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/shell"
	"github.com/coppicehq/coppice/internal/testcheck"
	"github.com/coppicehq/coppice/internal/testspeed"
	"github.com/coppicehq/coppice/store"
)

func TestSuggestedCommandsKeepTheDatabaseAndSchemaOfTheCommandLine(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.album()
	w.put("dead_jobs", row{"id": 20, "effect": "coppice job x", "reason": "effect_in_flight"})
	w.exec(`SELECT setval('{s}.job_ids', 100), setval('{s}.worker_ids', 100)`)
	s := newShell(t)
	s.env["DATABASE_URL"] = w.URL
	database, _ := (&App{Env: func(name string) string { return s.env[name] }}).databaseWord(w.URL)
	flags := " --database-url " + database + " --schema " + shell.Quote(w.Schema)
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"dlq", "show", "20"}, "coppice dlq edit 20 --step-done 'coppice job x'" + flags + "\n"},
		{[]string{"dlq", "retry", "20", "--dry-run"}, "coppice dlq edit 20 --step-done 'coppice job x'" + flags + "\n"},
		{[]string{"dlq", "delete", "--id", "20", "--leave", "--yes"}, "coppice dlq bulk cancel 1" + flags + "\n"},
		{[]string{"dlq", "show", "5"}, "(see coppice job show 5" + flags + ")"},
		{[]string{"dlq", "retry", "5"}, "(see coppice job show 5" + flags + ")"},
		{[]string{"job", "hold", "20", "--yes"}, "coppice dlq show 20" + flags},
		{[]string{"job", "show", "99"}, "coppice audit" + flags + " --job 99"},
		{[]string{"job", "explain", "20"}, `"coppice dlq retry` + flags + `"`},
		{[]string{"tree", "show", "1", "--depth", "1"}, "coppice tree show 7" + flags},
		{[]string{"doctor"}, `"coppice dlq groups` + flags + `"`},
	} {
		got := s.run(append(c.args, "--database-url", w.URL, "--schema", w.Schema)...)
		assert.Contains(t, got.out+got.err, c.want, c.args)
	}
	got := s.run("dlq", "list", "--database-url", w.URL, "--schema", "other")
	assert.Contains(t, got.err, "`coppice migrate up --database-url "+database+" --schema other`")
	assert.Contains(t, w.run("dlq", "show", "5").err, "(see coppice job show 5)", "the environment still applies")
	st, err := store.New(w.Pool, w.Schema)
	require.NoError(t, err)
	testcheck.AssertInvariants(t, st)
}

func TestPrintedSQLKeepsInvisibleCharactersOfTheSchemaName(t *testing.T) {
	t.Parallel()
	const schema = "a\u200cb" // Persian words have this character
	require.Contains(t, newShell(t).run("migrate", "print", "--schema", schema).ok(), `CREATE SCHEMA IF NOT EXISTS "`+schema+`"`)
}

func TestMigrateDownSaysWhetherJobsAreDeleted(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	assert.Contains(t, w.run("migrate", "down", "--to", "1").err, "Jobs and dead letters are kept.")
	assert.Contains(t, w.run("migrate", "down", "--to", "0").err, "All jobs and dead letters are deleted.")
}

func TestDoctorAcceptsADatabaseURLThatNamesThePrivateServer(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	folder := t.TempDir()
	for _, path := range []string{folder + "/..", folder} { // root's server runs as another account
		require.NoError(t, os.Chmod(path, 0o755))
	}
	s := newShell(t)
	s.env = map[string]string{cacheEnv: folder}
	defer func() { s.run("db", "stop").ok() }()
	s.env["DATABASE_URL"] = s.run("db", "start").ok()
	got := s.run("doctor")
	require.Regexp(t, `(?m)^healthy`, got.out)
	require.NotContains(t, got.err, "ignored")
}
