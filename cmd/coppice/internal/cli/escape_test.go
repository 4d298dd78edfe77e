package cli

import (
	"slices"
	"strings"
	"testing"
	"unicode"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestInvisibleCharactersAreEscaped(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFilterFixture(t)
	const text = "a\u009b\u202e\u200b\u200f\u00ad\ufeff\U000e0041\x7fü"
	const escaped = `a\u009b\u202e\u200b\u200f\u00ad\ufeff\udb40\udc41\u007fü`
	_, err := f.Pool.Exec(t.Context(), "UPDATE "+f.Schema+`.dead_jobs SET error = $1, args = to_json($1::text) WHERE id = 1`, text)
	require.NoError(t, err)
	for _, line := range []string{
		"dlq show 1 --json", "dlq list --json", "dlq causes --by-fingerprint --json",
		"dlq show 1", "dlq list", "job show 1", "job explain 1",
	} {
		got := f.run(strings.Fields(line)...)
		assert.Contains(t, got.out, escaped, line)
		assert.NotRegexp(t, `[\x7f-\x9f\p{Cf}]`, got.out+got.err, line)
	}
	job := readJSON[map[string]any](f.run("dlq", "show", "1", "--json"))
	assert.Equal(t, text, job["args"])
	assert.Equal(t, `"`+text+"\"\n", f.run("dlq", "show", "1", "--args").ok(), "byte for byte into a file")
	f.terminal = true
	assert.Equal(t, `"`+escaped+"\"\n", f.run("dlq", "show", "1", "--args").ok())
}

// Every text that applications or errors supply gets escape sequences and line breaks, and every read-only command
// prints it.
func TestStoredTextCannotControlTheTerminal(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.addAlbumTree()
	f.exec(`INSERT INTO {s}.queues (name, paused_at, paused_by) VALUES ('media', now(), 'x');
		INSERT INTO {s}.limits (key, max_running) VALUES ('l', 1);
		INSERT INTO {s}.audit (root_id, job_id, action, queue, actor, reason, detail)
		VALUES (1, 4, 'hold', 'q', 'x', 'x', '{"key": "\u001b[2J"}');
		INSERT INTO {s}.passes (name, host, pid, error) VALUES ('rescue', 'x', 1, 'x')`)
	for table, columns := range map[string]string{
		"jobs":       "kind queue child_key group_key limit_key dedup_key closing_by closing_why",
		"dead_jobs":  "kind queue child_key group_key limit_key dropped_key error effect",
		"history":    "kind queue child_key error actor",
		"job_errors": "error stack", "queues": "name paused_by", "limits": "key",
		"workers": "name host", "audit": "queue actor reason", "passes": "host error",
	} {
		for column := range strings.FieldsSeq(columns) {
			f.exec("UPDATE {s}." + table + " SET " + column + ` = E'\x1b[2J\x07\r\n\u0085\x7f\u202e\u2066\x27"|' || ctid::text`)
		}
	}
	f.exec(`UPDATE {s}.jobs SET tags = ARRAY[kind], meta = json_build_object(kind, kind);
		UPDATE {s}.dead_jobs SET tags = ARRAY[kind], meta = json_build_object(kind, kind);
		TRUNCATE {s}.dead_tallies, {s}.dead_changes;
		INSERT INTO {s}.dead_changes (n, queue, kind, reason, fingerprint) SELECT 1, queue, kind, reason, fingerprint FROM {s}.dead_jobs`)
	var seen []string
	for _, line := range commandTemplates() {
		line = slices.DeleteFunc(line, func(word string) bool { return word == "" || strings.HasSuffix(word, "=") })
		if slices.Contains(line, "--yes") || slices.Contains(seen, strings.Join(line, " ")) {
			continue
		}
		seen = append(seen, strings.Join(line, " "))
		for _, id := range []string{"1", "4"} {
			got := f.run(strings.Fields(strings.ReplaceAll(strings.Join(line, " "), " 1", " "+id))...)
			output := got.out + got.err
			i := strings.IndexFunc(output, func(r rune) bool {
				return unicode.IsControl(r) && r != '\n' && r != '\t' || unicode.Is(unicode.Bidi_Control, r)
			})
			require.Negative(t, i, "%q: %q", line, output)
		}
	}
	require.Contains(t, seen, "tree show 1")
	require.Contains(t, seen, "dlq show 1")
}
