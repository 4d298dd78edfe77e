package program

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
)

// The bash.exe that comes with Windows starts a shell in WSL, which gets none of the caller's variables. A script would run there
// with empty params, so a search for bash passes over it.

var errOnlyWSL = errors.New("needs bash, but the only one here is the launcher of WSL, in which params and other variables would be empty; " +
	"install Git for Windows, or run coppice inside WSL")

// search looks for programs. Its fields let tests on any system play Windows.
type search struct {
	onWindows bool
	getenv    func(name string) string
	lookPath  func(name string) (string, error)

	sawWSL bool
}

func newSearch(lookPath func(string) (string, error)) *search {
	return &search{onWindows: runtime.GOOS == "windows", getenv: os.Getenv, lookPath: lookPath}
}

// find returns the path of a program, or "" if there is none, or only WSL's launcher.
func (s *search) find(name string) string {
	path, err := s.lookPath(name)
	if err != nil {
		return ""
	}
	if s.onWindows && isWSLLauncher(path) {
		s.sawWSL = true
		return ""
	}
	return path
}

func isWSLLauncher(path string) bool {
	parts := strings.FieldsFunc(strings.ToLower(path), func(r rune) bool { return r == '/' || r == '\\' })
	if len(parts) < 2 || parts[len(parts)-1] != "bash.exe" {
		return false
	}
	return slices.Contains([]string{"system32", "sysnative", "syswow64"}, parts[len(parts)-2]) || slices.Contains(parts, "windowsapps")
}

// bashDirs returns where bash may be although PATH lacks it. The PATH of cron and launchd lacks the directories of Homebrew and
// MacPorts, and Git for Windows adds only that of git itself.
func (s *search) bashDirs() (dirs []string) {
	if !s.onWindows {
		return []string{"/bin", "/opt/homebrew/bin", "/usr/local/bin", "/opt/local/bin"}
	}
	if git := s.find("git"); strings.EqualFold(filepath.Base(filepath.Dir(git)), "cmd") {
		dirs = append(dirs, filepath.Join(git, "..", "..", "bin"))
	}
	for _, root := range []string{
		s.getenv("ProgramW6432"), s.getenv("ProgramFiles"), s.getenv("ProgramFiles(x86)"), filepath.Join(s.getenv("LOCALAPPDATA"), "Programs"),
	} {
		if filepath.IsAbs(root) {
			dirs = append(dirs, filepath.Join(root, "Git", "bin"))
		}
	}
	return dirs
}
