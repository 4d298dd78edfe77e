package worker

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/workconfig"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/util/human"
)

// maxLineBytes limits the line of one error.
const maxLineBytes = 2_000

// maxRepeats is how many commands can have the same error before they share a line.
const maxRepeats = 5

// ErrorLines returns a line for each error. One missing program can break every step, and its lines would hide all others.
func (l *Loading) ErrorLines() (lines []string) {
	files := map[string][]string{} // by cause, with an element for each error
	for _, e := range l.errs {
		if cause := sharedCause(e); cause != "" {
			files[cause] = append(files[cause], filepath.Base(e.File))
		}
	}
	listed := map[string]bool{}
	for _, e := range l.errs {
		line := human.OneLine(e.Error(), maxLineBytes)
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

// View returns the outcome in the form of --dry-run --json.
func (l *Loading) View(showNeeds bool) view.WorkCheck {
	missing := func(noun string) []string {
		return append([]string{}, slices.Compact(slices.Sorted(slices.Values(l.missing[noun])))...)
	}
	v := view.WorkCheck{
		OK: len(l.errs) == 0, Files: append([]string{}, l.paths...), Pipelines: []string{}, Kinds: []string{}, Errors: []view.WorkCheckError{},
		Warnings: append([]string{}, l.warnings...), MissingVariables: missing("variable"), MissingFiles: missing("file"),
	}
	var pipelines []*workconfig.Pipeline
	for _, file := range l.pipelines {
		v.Pipelines = append(v.Pipelines, file.Name)
		pipelines = append(pipelines, file.Pipeline)
	}
	if showNeeds && v.OK {
		v.Needs = workconfig.DescribeNextWaits(pipelines, time.Now())
	}
	for _, kind := range l.Kinds {
		v.Kinds = append(v.Kinds, kind.Name)
	}
	for _, e := range l.errs {
		v.Errors = append(v.Errors, view.WorkCheckError{File: e.File, Line: e.Line, Message: e.Problem})
	}
	return v
}
