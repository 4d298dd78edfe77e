//go:build unix

package pglocal_test

import (
	"io"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/pglocal"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

// startProcessAsOwner starts a process of the account that owns a folder.
func startProcessAsOwner(t *testing.T, folder string) int {
	t.Helper()
	cmd := exec.Command("cat") // waits for its input to end
	_, err := cmd.StdinPipe()
	require.NoError(t, err)
	runAsOwner(t, cmd, folder)
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		require.NoError(t, cmd.Process.Kill())
		require.Error(t, cmd.Wait())
	})
	return cmd.Process.Pid
}

func runAsOwner(t *testing.T, cmd *exec.Cmd, folder string) {
	t.Helper()
	info, err := os.Stat(folder)
	require.NoError(t, err)
	owner := info.Sys().(*syscall.Stat_t)
	if int(owner.Uid) != os.Geteuid() {
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: owner.Uid, Gid: owner.Gid}}
	}
}

// As root, this runs the package's tests again as an unprivileged user. Other users run them that way already.
func TestPackageWorksWithoutRoot(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	if os.Geteuid() != 0 {
		return
	}
	nobody, err := user.Lookup("nobody")
	require.NoError(t, err)
	uid, err := strconv.Atoi(nobody.Uid)
	require.NoError(t, err)
	gid, err := strconv.Atoi(nobody.Gid)
	require.NoError(t, err)

	folder := testFolder(t)
	home := filepath.Join(folder, "home")
	require.NoError(t, os.Mkdir(home, 0o700))
	require.NoError(t, os.Chown(home, uid, gid))
	// The user "nobody" cannot read the binary that go test built.
	self := filepath.Join(folder, filepath.Base(os.Args[0]))
	copyProgram(t, os.Args[0], self)
	cmd := exec.Command(self, "-test.run="+
		"Durable|Listens|DoesNotRunAsRoot|Adopted|KilledServer|ProcessID|InterruptedInit|TwoPrograms|InTheCacheFolder|WithoutACacheFolder",
		"-test.v")
	cmd.Dir = home
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + home, "TMPDIR=" + home}
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}}
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, string(out))
	require.Contains(t, string(out), "--- PASS: TestTheServerDoesNotRunAsRoot")
}

func copyProgram(t *testing.T, from, to string) {
	t.Helper()
	syscall.ForkLock.RLock() // a process forked meanwhile would inherit the file, open for writing
	defer syscall.ForkLock.RUnlock()
	in, err := os.Open(from)
	require.NoError(t, err)
	defer func() { _ = in.Close() }()
	out, err := os.OpenFile(to, os.O_CREATE|os.O_WRONLY, 0o755)
	require.NoError(t, err)
	_, err = io.Copy(out, in)
	require.NoError(t, err)
	require.NoError(t, out.Close())
}

func TestClusterIsInTheCacheFolderByDefault(t *testing.T) {
	home := t.TempDir()
	t.Setenv("HOME", home)
	t.Setenv("XDG_CACHE_HOME", "")
	t.Setenv(pglocal.CacheDirEnv, "")
	base := filepath.Dir(path(t, pglocal.Options{}))
	if os.Geteuid() == 0 {
		require.NotContains(t, base, home, "other accounts cannot enter root's home")
	} else {
		require.Contains(t, base, home)
	}
	t.Setenv(pglocal.CacheDirEnv, "/by/env")
	require.Equal(t, "/by/env", filepath.Dir(path(t, pglocal.Options{})))
	require.Equal(t, "/by/option", filepath.Dir(path(t, pglocal.Options{Folder: "/by/option"})))
}

func path(t *testing.T, o pglocal.Options) string {
	t.Helper()
	p, err := pglocal.Path(t.Context(), o)
	require.NoError(t, err)
	return p
}

func TestRootRefusesFoldersThatOthersCanChange(t *testing.T) {
	t.Parallel()
	folder := testFolder(t)
	base := filepath.Join(folder, "base")
	require.NoError(t, os.Mkdir(base, 0o755))
	require.NoError(t, os.Chmod(base, 0o777))
	_, err := pglocal.Start(t.Context(), pglocal.Options{Folder: base, Unsafe: true})
	if os.Geteuid() != 0 {
		require.NoError(t, err) // only root's folders are checked
		require.NoError(t, pglocal.Stop(t.Context(), pglocal.Options{Folder: base, Unsafe: true, Force: true}))
		return
	}
	require.ErrorContains(t, err, "is writable by other users")
	require.NoError(t, os.Chmod(base, 0o755))
	require.NoError(t, os.Chown(base, 65534, 65534))
	_, err = pglocal.Start(t.Context(), pglocal.Options{Folder: base})
	require.ErrorContains(t, err, "root requires a database folder that it owns")
	_, err = pglocal.Start(t.Context(), pglocal.Options{Folder: filepath.Join(base, "below")})
	require.ErrorContains(t, err, "root requires a database folder that it owns")
	// A folder that the server's account cannot enter.
	require.NoError(t, os.Chown(base, 0, 0))
	require.NoError(t, os.Chmod(base, 0o700))
	_, err = pglocal.Start(t.Context(), pglocal.Options{Folder: base})
	require.ErrorContains(t, err, "none of the accounts")
	require.ErrorContains(t, err, base)
}
