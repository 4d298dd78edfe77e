package cli

import (
	"slices"
	"strings"
	"testing"
	"unicode"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testspeed"
)

// TestWordsInTheDatabaseCannotActUponTheTerminal has all words that programs choose, or that errors bring along, repaint the terminal and break lines, and looks
// at them with every command that only looks.
func TestWordsInTheDatabaseCannotActUponTheTerminal(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	w := newWorld(t)
	w.album()
	w.exec(`INSERT INTO {s}.queues (name, paused_at, paused_by) VALUES ('media', now(), 'x');
		INSERT INTO {s}.limits (key, max_running) VALUES ('l', 1);
		INSERT INTO {s}.audit (root_id, job_id, action, queue, actor, reason, detail) VALUES (1, 4, 'hold', 'q', 'x', 'x', '{"key": "\u001b[2J"}');
		INSERT INTO {s}.passes (name, host, pid, error) VALUES ('rescue', 'x', 1, 'x')`)
	for table, columns := range map[string]string{
		"jobs":       "kind queue child_key group_key limit_key dedup_key closing_by closing_why",
		"dead_jobs":  "kind queue child_key group_key limit_key dropped_key error effect",
		"history":    "kind queue child_key error actor",
		"job_errors": "error stack", "queues": "name paused_by", "limits": "key", "workers": "name host", "audit": "queue actor reason", "passes": "host error",
	} {
		for column := range strings.FieldsSeq(columns) {
			w.exec("UPDATE {s}." + table + " SET " + column + ` = E'\x1b[2J\x07\r\n\u0085\x7f\u202e\u2066\x27"|' || ctid::text`)
		}
	}
	w.exec(`UPDATE {s}.jobs SET tags = ARRAY[kind], meta = json_build_object(kind, kind);
		UPDATE {s}.dead_jobs SET tags = ARRAY[kind], meta = json_build_object(kind, kind)`)
	var seen []string
	for _, line := range gaps() {
		line = slices.DeleteFunc(line, func(word string) bool { return word == "" || strings.HasSuffix(word, "=") })
		if slices.Contains(line, "--yes") || slices.Contains(seen, strings.Join(line, " ")) {
			continue
		}
		seen = append(seen, strings.Join(line, " "))
		for _, id := range []string{"1", "4"} {
			got := w.run(strings.Fields(strings.ReplaceAll(strings.Join(line, " "), " 1", " "+id))...)
			said := got.out + got.err
			i := strings.IndexFunc(said, func(r rune) bool {
				return unicode.IsControl(r) && r != '\n' && r != '\t' || unicode.Is(unicode.Bidi_Control, r)
			})
			require.Negative(t, i, "%q: %q", line, said)
		}
	}
	require.Contains(t, seen, "tree show 1")
	require.Contains(t, seen, "dlq show 1")
}
