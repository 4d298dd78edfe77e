//go:build unix

package program

import (
	"os/exec"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestWithoutBashOnlyAShellWithPipefailIsUsed(t *testing.T) {
	onlySh := func(standIn string) func(string) (string, error) {
		return func(name string) (string, error) {
			if name != "sh" {
				return "", exec.ErrNotFound
			}
			return exec.LookPath(standIn)
		}
	}
	args, err := findShell(onlySh("true"))
	require.NoError(t, err)
	assert.Len(t, args, 1, "it gets none of bash's own options")
	_, err = findShell(onlySh("false")) // it refuses its options
	assert.ErrorContains(t, err, "install bash")
}
