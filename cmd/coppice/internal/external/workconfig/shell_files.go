package workconfig

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/coppicehq/coppice/cmd/coppice/internal/external/placeholder"
)

var (
	fileWord     = regexp.MustCompile(`[\pL\pN_./+-]+`)
	shellShebang = regexp.MustCompile(`^#!.*\b(ba|k|z)?sh\b`)
)

// anyShellCode searches the shell code in the command's arguments, and the shell files that they name, directly or through others.
func (t *template) anyShellCode(matches func(script string) bool) bool {
	var scripts []string
	seen := map[string]bool{}
	addFiles := func(words []string) {
		for i, word := range words {
			afterShell := i > 0 && (placeholder.IsShell(words[i-1]) || words[i-1] == "." || words[i-1] == "source")
			for _, dir := range t.dirs {
				if path := (&loader{dir: dir}).resolve(word); !seen[path] {
					text := readShellFile(path, afterShell)
					seen[path] = text != ""
					scripts = append(scripts, text)
				}
			}
		}
	}
	for _, args := range [][]string{t.args, t.finalizer} {
		addFiles(args)
		for _, i := range placeholder.ShellScripts(args) {
			scripts = append(scripts, args[i])
		}
	}
	for len(scripts) > 0 {
		text := scripts[0]
		scripts = scripts[1:]
		if matches(text) {
			return true
		}
		addFiles(fileWord.FindAllString(text, -1))
	}
	return false
}

// readShellFile returns "" unless a path names a shell script.
func readShellFile(path string, afterShell bool) string {
	const maxBytes = 1 << 20
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() || info.Size() == 0 || info.Size() > maxBytes {
		return ""
	}
	text, _ := os.ReadFile(path) //nolint:gosec // G304: the user's command names it
	if afterShell || slices.Contains([]string{".sh", ".bash"}, filepath.Ext(path)) || shellShebang.Match(text) {
		return string(text)
	}
	return ""
}
