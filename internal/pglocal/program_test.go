//go:build unix

package pglocal

import (
	"os"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

// writeProgram writes an executable file. It blocks forks meanwhile: a child would inherit the open file until it
// execs, and the kernel does not run a file that is open for writing ("text file busy").
func writeProgram(t *testing.T, path, content string) {
	t.Helper()
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	require.NoError(t, os.WriteFile(path, []byte(content), 0o755))
}

func TestAProgramCanBeRunAsSoonAsItIsWritten(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	folder := t.TempDir()
	for range 8 {
		t.Run("", func(t *testing.T) {
			t.Parallel()
			for range 20 {
				fakeServer(t, folder+"/"+t.Name(), "17.5")
				b, err := inspect(t.Context(), folder+"/"+t.Name())
				require.NoError(t, err)
				require.Equal(t, "17.5", b.version)
			}
		})
	}
}
