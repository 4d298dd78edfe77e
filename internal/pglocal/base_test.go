//go:build unix

package pglocal_test

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/pglocal"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestWithoutACacheFolderTheClusterIsInAPrivateTemporaryOne(t *testing.T) {
	if os.Geteuid() == 0 {
		t.Skip("root has a folder of its own; TestPackageWorksWithoutRoot runs this as another user")
	}
	temp, readOnly := t.TempDir(), t.TempDir()
	require.NoError(t, os.Chmod(readOnly, 0o500))
	t.Setenv("TMPDIR", temp)
	t.Setenv("XDG_CACHE_HOME", "")
	t.Setenv(pglocal.CacheDirEnv, "")
	base := filepath.Join(temp, "coppice-"+itoa(os.Geteuid()))
	for _, home := range []string{"", readOnly, filepath.Join(readOnly, "missing"), os.DevNull} {
		t.Setenv("HOME", home)
		require.Equal(t, base, filepath.Dir(path(t, pglocal.Options{})), "HOME=%s", home)
	}

	// Programs are run from that folder, so other users must not be able to write to it.
	require.NoError(t, os.Chmod(base, 0o777))
	_, err := pglocal.Path(t.Context(), pglocal.Options{})
	require.ErrorContains(t, err, pglocal.CacheDirEnv)
	require.NoError(t, os.Remove(base))
	require.NoError(t, os.Symlink(readOnly, base))
	_, err = pglocal.Path(t.Context(), pglocal.Options{})
	require.ErrorContains(t, err, pglocal.CacheDirEnv)
}

// The umask belongs to the process, so this test does not run in parallel.
func TestTheServerStartsUnderAStrictUmask(t *testing.T) {
	testspeed.Slow(t)
	o := pglocal.Options{Folder: filepath.Join(testFolder(t), "a", "b"), Unsafe: true}
	defer syscall.Umask(syscall.Umask(0o077))
	require.Equal(t, "1", queryText(t, start(t, o).URL(), "SELECT 1"))
}
