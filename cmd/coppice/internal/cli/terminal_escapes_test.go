//go:build unix

package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestWhatAStepPrintsCannotControlTheTerminal(t *testing.T) {
	t.Parallel()
	const printed = "a\x1b]0;title\a\x1b[2J\x1b[31m\x1b[1A\r\u009bz"
	d := newServedDir(t, "name: p\nsteps: {s: {script: 'cat text >&2; cat text'}}")
	d.write("text", printed+"\n")

	assert.Equal(t, printed+"\n", d.start("--new").ok(), "a pipe gets the result as it is")
	assert.Equal(t, printed, parseJSON[string](t, d.start("--new", "--json").ok()))
	d.insertRun()
	served := d.serveFile("--show-stderr")
	d.terminal = true
	local := d.start("--new", "--show-stderr")
	assert.Equal(t, printed, parseJSON[string](t, d.start("--new", "--json").ok()))

	const shown = "a\ufffd]0;title\ufffd\ufffd[2J\ufffd[31m\ufffd[1A\ufffd\\u009bz\n"
	assert.Equal(t, shown, local.ok())
	for _, stderr := range []string{served.err, local.err} {
		assert.Contains(t, stderr, ": "+shown)
		assert.False(t, strings.ContainsAny(stderr, "\a\r\u009b"), "%q", stderr)
	}
}
