package cli

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/internal/util/shell"
)

func TestSuggestedCommandsKeepTheDatabaseAndSchemaOfTheCommandLine(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.addAlbumTree()
	f.insert("dead_jobs", row{"id": 20, "effect": "coppice job x", "reason": "effect_in_flight"})
	f.exec(`SELECT setval('{s}.job_ids', 100), setval('{s}.worker_ids', 100)`)
	s := newConsole(t)
	s.env["DATABASE_URL"] = f.URL
	database := shell.Quote(f.URL)
	if password := f.Pool.Config().ConnConfig.Password; password != "" && strings.Contains(f.URL, password) {
		database = `"$DATABASE_URL"`
	}
	flags := " --database-url " + database + " --schema " + shell.Quote(f.Schema)
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"dlq", "show", "20"}, "coppice dlq edit 20 --step-done 'coppice job x'" + flags + "\n"},
		{[]string{"dlq", "retry", "20", "--dry-run"}, "coppice dlq edit 20 --step-done 'coppice job x'" + flags + "\n"},
		{[]string{"dlq", "delete", "--id", "20", "--no-wait", "--yes"}, "coppice bulk cancel 1" + flags + "\n"},
		{[]string{"dlq", "show", "5"}, "(see coppice job show 5" + flags + ")"},
		{[]string{"dlq", "retry", "5"}, "(see coppice job show 5" + flags + ")"},
		{[]string{"job", "hold", "20", "--yes"}, "coppice dlq show 20" + flags},
		{[]string{"job", "show", "99"}, "coppice audit" + flags + " --job 99"},
		{[]string{"job", "explain", "20"}, `"coppice dlq retry` + flags + `"`},
		{[]string{"tree", "show", "1", "--depth", "1"}, "coppice tree show 7" + flags},
		{[]string{"doctor"}, `"coppice dlq causes` + flags + `"`},
	} {
		got := s.run(append(c.args, "--database-url", f.URL, "--schema", f.Schema)...)
		assert.Contains(t, got.out+got.err, c.want, c.args)
	}
	got := s.run("dlq", "list", "--database-url", f.URL, "--schema", "other")
	assert.Contains(t, got.err, "`coppice migrate up --database-url "+database+" --schema other`")
	assert.Contains(t, f.run("dlq", "show", "5").err, "(see coppice job show 5)", "the environment still applies")
}

func TestSuggestedCommandsKeepNamesLiteral(t *testing.T) {
	testspeed.Slow(t)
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
