package cli

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/util/shell"
)

func TestTheProgramIsSpelledAsItWasStarted(t *testing.T) {
	t.Parallel()
	const path, temporary = "github.com/coppicehq/coppice", "/tmp/go-build123/b001/exe/coppice"
	cached := "/home/me/.cache/go-build/ab/" + strings.Repeat("ab", 32) + "-d/coppice"
	root := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(root, "go.mod"), []byte("module "+path+"\n"), 0o600))
	for _, c := range []struct{ arg0, dir, want string }{
		{"coppice", root, "coppice"},
		{"./bin/coppice", root, "./bin/coppice"},
		{"/opt/my tools/coppice", root, "'/opt/my tools/coppice'"},
		{temporary, root, "go run ./cmd/coppice"},
		{cached, root, "go run ./cmd/coppice"},
		{cached, filepath.Join(root, "cmd", "coppice"), "go run ."},
		{cached, filepath.Join(root, "docs"), "go run ../cmd/coppice"},
		{cached, t.TempDir(), "go run " + path + "/cmd/coppice"},
		{cached, "", "go run " + path + "/cmd/coppice"},
	} {
		require.Equal(t, c.want, programWords(c.arg0, c.dir, debug.Module{Path: path, Version: "(devel)"}))
	}
	require.Equal(t, "go run "+path+"/cmd/coppice@v0.2.0",
		programWords(cached, root, debug.Module{Path: path, Version: "v0.2.0", Sum: "h1:x"}))
}

func TestSuggestedCommandsNameTheDatabaseButNotItsPassword(t *testing.T) {
	t.Parallel()
	const public, secret = "postgres://app@db/shop", "postgres://app:hunter2@db/shop"
	for _, c := range []struct {
		flags commonFlags
		env   map[string]string
		want  string
		note  bool
	}{
		{},
		{env: map[string]string{cacheEnv: "/cache"}, note: true},
		{flags: commonFlags{schema: "jobs"}, want: " --schema jobs"},
		{env: map[string]string{schemaEnv: "jobs", databaseEnv: public}, want: " --database-url " + public + " --schema jobs"},
		{flags: commonFlags{schema: "coppice"}, env: map[string]string{schemaEnv: "jobs"}, want: " --schema coppice"},
		{flags: commonFlags{databaseURL: "host=db user=app"}, want: " --database-url 'host=db user=app'"},
		{flags: commonFlags{databaseURL: secret}, want: " --database-url " + public, note: true},
		{env: map[string]string{databaseEnv: secret + "\n"}, want: ` --database-url "$COPPICE_DATABASE_URL"`},
		{flags: commonFlags{databaseURL: secret}, env: map[string]string{"DATABASE_URL": secret}, want: ` --database-url "$DATABASE_URL"`},
	} {
		a := (&console{env: c.env}).app(nil, nil)
		a.flags = c.flags
		a.pinEnvironment()
		in := a.invocation
		require.Equal(t, "coppice tree list --queue 'a $b'"+c.want, in.command("tree", "list", "--queue", "a $b"))
		require.Equal(t, c.note, in.note != "")
	}
}

func TestPasswordsAreRemovedFromEveryFormOfConnectionString(t *testing.T) {
	t.Parallel()
	for database, want := range map[string]string{
		"postgres://app:hunter2@a:1,b:2/shop?sslmode=disable":       "postgres://app@a:1,b:2/shop?sslmode=disable",
		"postgresql://app:hun%40ter:2@[::1]:5432":                   "postgresql://app@[::1]:5432",
		"postgres://app:hun@ter2@db/shop":                           "postgres://app@db/shop",
		"postgres://app:hun?ter2@db/shop":                           "postgres://app@db/shop",
		"postgres://app:hun?t=er2@db/shop":                          "postgres://app@db/shop",
		"postgres://db:5432/shop?user=a@b&password=hunter2":         "postgres://db:5432/shop?user=a@b",
		"postgres://db/shop?%70assword=hunter2&sslpassword=hunter2": "postgres://db/shop",
		"postgres://app:hunter2@db?application_name=a@b":            "postgres://app@db?application_name=a@b",
		"password=hunter2 host=db":                                  "host=db",
		`host=db password = 'hun \' ter=2' user=app`:                "host=db user=app",
		`host=db password=hun\ ter2 application_name='password=x'`:  "host=db application_name='password=x'",
	} {
		require.Equal(t, want, withoutPasswords(database))
		if config, err := pgconn.ParseConfig(database); err == nil && config.Password != "" {
			require.NotContains(t, want, config.Password)
		}
	}
}

func TestHintsNameTheProgramAndItsDatabase(t *testing.T) {
	t.Parallel()
	in := invocation{program: "go run ./cmd/coppice", flags: []string{" --schema jobs"}}
	for message, want := range map[string]string{
		"(see coppice job show 5)":               "(see go run ./cmd/coppice job show 5 --schema jobs)",
		"run: coppice demo --resume 7":           "run: go run ./cmd/coppice demo --resume 7 --schema jobs",
		"`coppice migrate up --schema jobs`":     "`go run ./cmd/coppice migrate up --schema jobs`",
		"(see coppice tree show --help)":         "(see go run ./cmd/coppice tree show --help)",
		"delete it with `coppice db reset`":      "delete it with `go run ./cmd/coppice db reset`",
		`held by coppice demo in schema coppice`: `held by coppice demo in schema coppice`,
	} {
		require.Equal(t, want, in.rewrite(message))
	}
}

func TestSuggestedCommandsKeepTheDatabaseAndSchemaOfTheCommandLine(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.addAlbumTree()
	f.insert("dead_jobs", row{"id": 20, "effect": "coppice job x", "reason": "effect_in_flight"})
	f.exec(`SELECT setval('{s}.job_ids', 100), setval('{s}.worker_ids', 100)`)
	s := newConsole(t)
	s.env["DATABASE_URL"] = f.URL
	database, _ := s.app(nil, nil).databaseWord(f.URL)
	flags := " --database-url " + database + " --schema " + shell.Quote(f.Schema)
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"dlq", "show", "20"}, "coppice dlq edit 20 --step-done 'coppice job x'" + flags + "\n"},
		{[]string{"dlq", "retry", "20", "--dry-run"}, "coppice dlq edit 20 --step-done 'coppice job x'" + flags + "\n"},
		{[]string{"dlq", "delete", "--id", "20", "--leave", "--yes"}, "coppice bulk cancel 1" + flags + "\n"},
		{[]string{"dlq", "show", "5"}, "(see coppice job show 5" + flags + ")"},
		{[]string{"dlq", "retry", "5"}, "(see coppice job show 5" + flags + ")"},
		{[]string{"job", "hold", "20", "--yes"}, "coppice dlq show 20" + flags},
		{[]string{"job", "show", "99"}, "coppice audit" + flags + " --job 99"},
		{[]string{"job", "explain", "20"}, `"coppice dlq retry` + flags + `"`},
		{[]string{"tree", "show", "1", "--depth", "1"}, "coppice tree show 7" + flags},
		{[]string{"doctor"}, `"coppice dlq groups` + flags + `"`},
	} {
		got := s.run(append(c.args, "--database-url", f.URL, "--schema", f.Schema)...)
		assert.Contains(t, got.out+got.err, c.want, c.args)
	}
	got := s.run("dlq", "list", "--database-url", f.URL, "--schema", "other")
	assert.Contains(t, got.err, "`coppice migrate up --database-url "+database+" --schema other`")
	assert.Contains(t, f.run("dlq", "show", "5").err, "(see coppice job show 5)", "the environment still applies")
}

func TestSuggestedCommandsKeepNamesLiteral(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("sh"); err != nil {
		t.Skip("no sh")
	}
	for _, name := range []string{"charge $5 to $(echo RAN)", "-`echo RAN` it's \u202e\x1b"} {
		f := newFilterFixture(t)
		_, err := f.Pool.Exec(t.Context(), "UPDATE "+f.Schema+".dead_jobs SET effect = $1 WHERE id = 1", name)
		require.NoError(t, err)
		f.exec(`DELETE FROM {s}.dead_jobs WHERE id <> 1; DELETE FROM {s}.queues`)
		f.run("limit", "set", "--max", "1", "--", name).ok()
		f.run("queue", "pause", "--", name).ok()
		for line, flag := range map[string]string{
			"dlq retry 1 --dry-run": "--step-done ", "limit list --limit 1": "--after ", "queue list --limit 1": "--after ",
		} {
			got := f.run(strings.Fields(line)...)
			_, word, found := strings.Cut(got.out+got.err, flag)
			require.True(t, found, line)
			word, _, _ = strings.Cut(word, "\n")
			out, err := exec.CommandContext(t.Context(), "sh", "-c", "printf %s "+word).Output()
			require.NoError(t, err)
			assert.Equal(t, name, string(out), line)
		}
	}
}

func TestTheCommandsSuggestedForStepsSurviveAShell(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	steps := []string{"charge $5 to $(echo RAN)", "it's `echo RAN` \\", "--all", "tab\tand \u202e"}
	f.insert("dead_jobs", row{"id": 1, "reason": "effect_in_flight", "effect": strings.Join(steps, ", ")})
	commands := regexp.MustCompile(`coppice dlq edit .*`).FindAllString(f.run("dlq", "show", "1").ok(), -1)
	require.Len(t, commands, len(steps))
	for i, command := range commands {
		sh := exec.CommandContext(t.Context(), "sh")
		sh.Stdin = strings.NewReader(`coppice() { printf '%s\n' "$@"; }; ` + command)
		out, err := sh.Output()
		require.NoError(t, err)
		args := strings.Split(strings.TrimSuffix(string(out), "\n"), "\n")
		require.Equal(t, []string{"dlq", "edit", "1", "--step-done", steps[i]}, args)
		f.run(args...).ok()
	}
}
