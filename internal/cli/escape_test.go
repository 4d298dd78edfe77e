package cli

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestSuggestedCommandsKeepNamesLiteral(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("sh"); err != nil {
		t.Skip("no sh")
	}
	for _, name := range []string{"charge $5 to $(echo RAN)", "-`echo RAN` it's \u202e\x1b"} {
		w := newMixedWorld(t)
		_, err := w.Pool.Exec(t.Context(), "UPDATE "+w.Schema+".dead_jobs SET effect = $1 WHERE id = 1", name)
		require.NoError(t, err)
		w.exec(`DELETE FROM {s}.dead_jobs WHERE id <> 1; DELETE FROM {s}.queues`)
		w.run("limit", "set", "--max", "1", "--", name).ok()
		w.run("queue", "pause", "--", name).ok()
		for line, flag := range map[string]string{
			"dlq retry 1 --dry-run": "--step-done ", "limit list --limit 1": "--after ", "queue list --limit 1": "--after ",
		} {
			got := w.run(strings.Fields(line)...)
			_, word, found := strings.Cut(got.out+got.err, flag)
			require.True(t, found, line)
			word, _, _ = strings.Cut(word, "\n")
			out, err := exec.CommandContext(t.Context(), "sh", "-c", "printf %s "+word).Output()
			require.NoError(t, err)
			assert.Equal(t, name, string(out), line)
		}
	}
}

func TestInvisibleCharactersAreEscaped(t *testing.T) {
	t.Parallel()
	w := newMixedWorld(t)
	const text = "a\u009b\u202e\u200b\u200f\u00ad\ufeff\U000e0041\x7fü"
	const escaped = `a\u009b\u202e\u200b\u200f\u00ad\ufeff\udb40\udc41\u007fü`
	_, err := w.Pool.Exec(t.Context(), "UPDATE "+w.Schema+`.dead_jobs SET error = $1, args = to_json($1::text) WHERE id = 1`, text)
	require.NoError(t, err)
	for _, line := range []string{"dlq show 1 --json", "dlq list --json", "dlq groups --json", "dlq show 1", "dlq list", "job show 1", "job explain 1"} {
		got := w.run(strings.Fields(line)...)
		assert.Contains(t, got.out, escaped, line)
		assert.NotRegexp(t, `[\x7f-\x9f\p{Cf}]`, got.out+got.err, line)
	}
	job := readJSON[map[string]any](w.run("dlq", "show", "1", "--json"))
	assert.Equal(t, text, job["args"])
	assert.Equal(t, `"`+text+"\"\n", w.run("dlq", "show", "1", "--args").ok(), "byte for byte into a file")
	w.terminal = true
	assert.Equal(t, `"`+escaped+"\"\n", w.run("dlq", "show", "1", "--args").ok())
}
