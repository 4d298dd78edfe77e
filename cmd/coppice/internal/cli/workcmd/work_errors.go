package workcmd

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/workconfig"
	"github.com/coppicehq/coppice/internal/util/human"
)

// maxRepeats is how many commands can have the same error before they share a line.
const maxRepeats = 5

// errorLines returns a line for each error. One missing program can break every step, and its lines would hide all others.
func (l *loading) errorLines() (lines []string) {
	files := map[string][]string{} // by cause, with an element for each error
	for _, e := range l.errs {
		if cause := sharedCause(e); cause != "" {
			files[cause] = append(files[cause], filepath.Base(e.File))
		}
	}
	listed := map[string]bool{}
	for _, e := range l.errs {
		line := human.OneLine(e.Error(), app.MaxErrorBytes)
		cause := sharedCause(e)
		if listed[cause] {
			continue
		}
		if len(files[cause]) > maxRepeats {
			listed[cause] = true
			others := files[cause][1:]
			line += fmt.Sprintf(" (and %s more times, in %s)", human.Count(len(others)), human.OneLine(strings.Join(slices.Compact(others), ", "), 300))
		}
		lines = append(lines, line)
	}
	return lines
}

// sharedCause returns the text of an error without its field, if one correction outside the files may resolve many like it.
func sharedCause(e *workconfig.FileError) string {
	if strings.HasPrefix(e.Problem, "too many errors") {
		return e.Problem
	}
	field, cause, _ := strings.Cut(e.Problem, ": ")
	if slices.Contains([]string{".command", ".finalizer", ".dir"}, filepath.Ext(field)) && !strings.HasPrefix(cause, "expected ") {
		return cause
	}
	return ""
}
