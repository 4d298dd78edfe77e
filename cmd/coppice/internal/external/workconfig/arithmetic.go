package workconfig

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/cmd/coppice/internal/external/placeholder"
	"github.com/coppicehq/coppice/tree"
)

// This file refuses values such as a[$(date)], whose command a shell runs if it evaluates the value as an expression.

var (
	// arithmetic matches the usual places where bash evaluates a value as an expression.
	arithmetic = regexp.MustCompile(`\(\(|\$\[|\[\[.*\s-(eq|ne|lt|le|gt|ge|v)\s|\blet\s|\b(declare|local|typeset)\s+-\w*i|\$\{(!|\w+(\[|:[^-=?+]))|\]\+?=`)
	// valueAsName matches commands that take a value as the name of a variable, which may have an index too.
	valueAsName = regexp.MustCompile(`((\[|\btest|\bprintf)\s+-v|\b(unset|read|declare|local)(\s+-[rv])?)\s+"?\$|\b(declare|local|typeset)\s+-\w*n`)

	expansionInIndex = regexp.MustCompile("(?s)\\w\\[.*[$`]")
	commandInIndex   = regexp.MustCompile("(?s)\\w\\[.*(\\$[({]|`).*\\]")
	plainIndex       = regexp.MustCompile(`\[[\w ]*\]`)

	fileWord     = regexp.MustCompile(`[\pL\pN_./+-]+`)
	shellShebang = regexp.MustCompile(`^#!.*\b(ba|k|z)?sh\b`)
)

// checkArithmetic refuses a value that a shell of the command might run. Outside a "script" it refuses only an index with a
// command, because most such programs never evaluate their values.
func (t *template) checkArithmetic(text string) error {
	if !strings.Contains(text, "[") || !strings.ContainsAny(text, "$`") || !expansionInIndex.MatchString(text) {
		return nil
	}
	if arithmetic.MatchString(t.script) || (commandInIndex.MatchString(plainIndex.ReplaceAllString(text, "")) && t.reachesArithmetic()) {
		return fmt.Errorf("the script does arithmetic, in which %q could run as code", tree.Clip(text, 100))
	}
	return nil
}

// checkFilled checks a text whose placeholders were replaced. It accepts an index that the file itself has written.
func (t *template) checkFilled(written, filled string) error {
	if filled == written || expansionInIndex.MatchString(written) {
		return nil
	}
	return t.checkArithmetic(filled)
}

// reachesArithmetic searches the shell code in the command's arguments, and the shell files that they name, directly or through others.
func (t *template) reachesArithmetic() bool {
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
		if arithmetic.MatchString(text) || valueAsName.MatchString(text) {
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
