//go:build unix

package program

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestTheLauncherOfWSLIsRecognized(t *testing.T) {
	t.Parallel()
	for path, want := range map[string]bool{
		`C:\Windows\System32\bash.exe`: true, `d:/WINNT/Sysnative/BASH.EXE`: true, `C:\Users\a\AppData\Local\Microsoft\WindowsApps\bash.exe`: true,
		`C:\Program Files\Git\bin\bash.exe`: false, `C:\Windows\System32\wsl.exe`: false, `bash.exe`: false,
		`C:\Windows\System32\config\systemprofile\Git\bin\bash.exe`: false,
	} {
		assert.Equal(t, want, isWSLLauncher(path), path)
	}
}

// windowsWith returns a search on a drive that has WSL's launcher first in PATH, and some other programs. All of them succeed.
func windowsWith(t *testing.T, programs ...string) (s *search, drive string) {
	t.Helper()
	drive = t.TempDir()
	succeeds, err := exec.LookPath("true")
	require.NoError(t, err)
	for _, name := range append(programs, "Windows/System32/bash") {
		path := filepath.Join(drive, name+".exe")
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
		require.NoError(t, os.Symlink(succeeds, path))
	}
	dirs := []string{drive + "/Windows/System32", drive + "/msys", drive + "/tools/cmd"}
	env := map[string]string{"PATH": strings.Join(dirs, ":"), "ProgramFiles": drive + "/apps", "LOCALAPPDATA": drive + "/me"}
	return &search{onWindows: true, getenv: func(name string) string { return env[name] }, lookPath: func(name string) (string, error) {
		for _, dir := range dirs {
			if path, err := exec.LookPath(filepath.Join(dir, name+".exe")); err == nil {
				return path, nil
			}
		}
		return exec.LookPath(name + ".exe")
	}}, drive
}

func TestOnWindowsAnotherBashIsTakenInsteadOfWSL(t *testing.T) {
	t.Parallel()
	for _, bash := range []string{"msys/bash", "tools/bin/bash", "apps/Git/bin/bash", "me/Programs/Git/bin/bash"} {
		s, drive := windowsWith(t, bash, "tools/cmd/git")
		want := filepath.Join(drive, bash+".exe")
		path, err := s.inPath("bash", drive, nil)
		require.NoError(t, err)
		assert.Equal(t, want, path)
		args, err := s.shell()
		require.NoError(t, err)
		assert.Equal(t, want, args[0])
	}
}

func TestOnWindowsWSLAloneIsAnError(t *testing.T) {
	t.Parallel()
	s, drive := windowsWith(t)
	_, err := s.inPath("bash", drive, nil)
	assert.ErrorIs(t, err, errOnlyWSL)
	s, _ = windowsWith(t)
	_, err = s.shell()
	assert.ErrorIs(t, err, errOnlyWSL)
}
