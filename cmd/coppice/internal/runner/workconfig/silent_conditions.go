package workconfig

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/placeholder"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/shellscript"
)

// In a shell, "if" takes an exit code, but here it takes a result. A step that only runs "test -f x" prints nothing if the file is there,
// so the steps that depend on it are skipped. If the file is missing, it fails. They never run.

// findSilentConditions reports the conditions that can answer only by their exit codes.
func (l *pipelineLoader) findSilentConditions() {
	for _, s := range l.Steps {
		if c := l.Step(s.If); c != nil && c.Each == nil && l.onlyTests(&c.Kind.template) {
			l.mistakef(c.at, `this prints nothing, so the steps with "if: %s" never run: a condition is a result, and not an exit code; `+
				`write script: if TEST; then echo true; else echo false; fi`, c.Name)
		}
	}
}

// onlyTests reports whether a command certainly prints nothing. It may be a script, a shell file or the test itself.
func (l *pipelineLoader) onlyTests(t *template) bool {
	script := t.script
	switch inline := t.shellArguments(); {
	case script != "":
	case len(t.args) == 0: // a signal
		return false
	case len(inline) > 0:
		script = inline[0]
	case len(t.args) > 1 && placeholder.IsShell(t.args[0]):
		script = readShellFile(l.resolve(t.args[1]), true)
	case strings.Contains(t.args[0], "/"):
		script = readShellFile(l.resolve(t.args[0]), false)
	}
	if script == "" {
		return isSilent(t.args)
	}
	facts := shellscript.Analyze(script)
	return facts.SyntaxError == "" && !slices.ContainsFunc(facts.Printing, func(words []string) bool { return !isSilent(words) })
}

// isSilent reports whether a command is known to print nothing.
func isSilent(words []string) bool {
	hasOption := func(letter string) bool {
		return slices.ContainsFunc(words[1:], func(word string) bool {
			if strings.HasPrefix(word, "--") {
				return word == "--quiet" || word == "--silent"
			}
			return strings.HasPrefix(word, "-") && strings.Contains(word, letter)
		})
	}
	switch filepath.Base(words[0]) {
	case "test", "[", "true", "false", ":", "exit", "cd", "set":
		return true
	case "grep", "egrep", "fgrep", "rg":
		return hasOption("q")
	case "cmp":
		return hasOption("s")
	}
	return false
}
