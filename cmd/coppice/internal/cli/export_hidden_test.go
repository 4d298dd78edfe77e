package cli

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestTheExportOfAHiddenQueueFails(t *testing.T) {
	t.Parallel()
	f, file := newFixture(t), filepath.Join(t.TempDir(), "dead.jsonl")
	f.insert("dead_jobs", row{"id": 1, "queue": "mail", "kind": "send", "args": `"plain"`})
	f.insert("dead_jobs", row{"id": 2, "queue": "pay", "args": `"secret"`})
	f.insert("dead_jobs", row{"id": 3, "queue": "pay", "args": `"secret"`})
	f.runWords("dlq dismiss 3 --why gone --yes").ok()
	f.runWords("queue hide pay").ok()
	for _, command := range []string{"dlq export", "dlq export 2", "dlq export --dismissed", "dlq export --format csv", "job search --format jsonl"} {
		ran := f.runWords(command)
		ran.fails(exitFailed, `queue "pay" is hidden, so the export would lack its args, results and errors; pass --reveal`)
		assert.Empty(t, ran.out, command)
		assert.Contains(t, f.runWords(command+" --reveal").ok(), "secret", command)
	}
	f.run("dlq", "export", "--output", file).fails(exitFailed, "--reveal")
	assert.NoFileExists(t, file)
	for _, command := range []string{"dlq export --queue mail", "dlq export --kind send", "job search --format jsonl --kind send"} {
		assert.Contains(t, f.runWords(command).ok(), "plain", command)
	}
}
