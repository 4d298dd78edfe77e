package workconfig

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/placeholder"
)

var (
	fileWord     = regexp.MustCompile(`\$?[\pL\pN_./+-]+`)
	shellShebang = regexp.MustCompile(`^#!.*\b(ba|k|z)?sh\b`)
)

// maxSearchDirs limits the directories in which the files of one command are looked for.
const maxSearchDirs = 16

// shellFile is a shell script that a command names.
type shellFile struct{ path, text string }

// anyShellCode searches the shell code in the command's arguments, and the shell files that they name.
func (t *template) anyShellCode(matches func(script string) bool) bool {
	return slices.ContainsFunc(t.shellArguments(), matches) ||
		slices.ContainsFunc(t.shellFiles(), func(f shellFile) bool { return matches(f.text) })
}

func (t *template) shellArguments() (scripts []string) {
	for _, args := range [][]string{t.args, t.finalizer} {
		for _, i := range placeholder.ShellScripts(args) {
			scripts = append(scripts, args[i])
		}
	}
	return scripts
}

// shellFiles returns the shell files that the command names, directly or through others.
func (t *template) shellFiles() []shellFile { return t.searchFiles().files }

func (t *template) searchFiles() fileSearch {
	home := t.folder.current()
	s := fileSearch{dirs: slices.Compact([]string{home.dir, home.resolve(t.dir)})}
	s.addWords(t.args)
	s.addWords(t.finalizer)
	for _, script := range t.shellArguments() {
		s.addWords(fileWord.FindAllString(script, -1))
	}
	for i := 0; i < len(s.files); i++ { // the list grows
		s.addWords(fileWord.FindAllString(s.files[i].text, -1))
	}
	return s
}

// fileSearch finds shell files without running anything, so it tries every directory that a path may be relative to.
type fileSearch struct {
	dirs   []string
	files  []shellFile
	others []string // the paths of named files that are not shell scripts
}

func (s *fileSearch) addWords(words []string) {
	var previous string
	for _, word := range words {
		afterShell := placeholder.IsShell(previous) || previous == "." || previous == "source"
		names := []string{word}
		if start, rest, ok := strings.Cut(word, "/"); ok && (start == "" || start[0] == '$') { // as in "$(dirname "$0")/lib.sh"
			names = append(names, rest)
		}
		for _, dir := range s.dirs {
			for _, name := range names {
				path := (&folder{dir: dir}).resolve(name)
				if previous == "cd" {
					s.addDir(path)
				} else {
					s.addFile(path, afterShell)
				}
			}
		}
		previous = word
	}
}

func (s *fileSearch) addDir(path string) {
	if len(s.dirs) == maxSearchDirs || slices.Contains(s.dirs, path) {
		return
	}
	if info, err := os.Stat(path); err == nil && info.IsDir() { //nolint:gosec // G703: the operator's own file names it
		s.dirs = append(s.dirs, path)
	}
}

func (s *fileSearch) addFile(path string, afterShell bool) {
	if slices.ContainsFunc(s.files, func(f shellFile) bool { return f.path == path }) {
		return
	}
	switch text := readSmallFile(path); {
	case text == "":
	case afterShell, isShellFile(path, text):
		s.files = append(s.files, shellFile{path, text})
		s.addDir(filepath.Dir(path))
	default:
		s.others = append(s.others, path)
	}
}

func isShellFile(path, text string) bool {
	return slices.Contains([]string{".sh", ".bash"}, filepath.Ext(path)) || shellShebang.MatchString(text)
}

// readShellFile returns "" unless a path names a shell script.
func readShellFile(path string, afterShell bool) string {
	if text := readSmallFile(path); afterShell || isShellFile(path, text) {
		return text
	}
	return ""
}

// readSmallFile returns "" unless a path names a regular file that is small enough to be a script.
func readSmallFile(path string) string {
	const maxBytes = 1 << 20
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() || info.Size() == 0 || info.Size() > maxBytes { //nolint:gosec // G703: likewise
		return ""
	}
	text, _ := os.ReadFile(path) //nolint:gosec // G304: the user's command names it
	return string(text)
}
