//go:build unix

package program

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestANewerBashIsFoundOutsidePath(t *testing.T) {
	t.Parallel()
	args, err := findShell(func(name string) (string, error) {
		if name == "/opt/homebrew/bin/bash" {
			return exec.LookPath("true")
		}
		return exec.LookPath("false") // it refuses its options
	})
	require.NoError(t, err)
	assert.True(t, isNewBash(args))
}

func TestAnOldBashGetsNoTrapThatWouldErasePipeStatus(t *testing.T) {
	t.Parallel()
	hasTrap := func(start, line string) bool {
		return strings.Contains(strings.Join(scriptIn(strings.Fields(start), "set +e\n"+line).Args, " "), recordLine)
	}
	assert.False(t, hasTrap("bash", "a | b; echo ${PIPESTATUS[0]}"))
	assert.False(t, hasTrap("bash", ". ./library"))
	assert.True(t, hasTrap("bash", "find . -name a"))
	assert.True(t, hasTrap("bash -O inherit_errexit", "a | b; echo ${PIPESTATUS[0]}"))
}
